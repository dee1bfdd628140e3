//! What a SCIM source may do to the rules of a group that it deletes, and with the name of a deleted user.

use serde_json::json;
use symbolon_core::admin::{DeleteUser, EditClient};
use symbolon_core::state::Namespace::{Groups, Users};
use symbolon_core::testkit::ADMINS;

use crate::common::requests::new_user;
use crate::scim_sources::Fixture;

#[test]
fn source_deletes_a_group_that_an_access_rule_names() {
    let mut f = Fixture::new(1);
    let sales = f.create(Groups, json!({ "displayName": "Sales" })).expect("a new group");
    f.cluster.add_app(0, "crm", json!({ "redirect_uris": ["https://crm.example/back"] })).expect("a new app");
    f.cluster.expect_ok(0, EditClient { id: "crm".into(), profile: json!({ "for": ["Sales", ADMINS] }) });

    f.delete(Groups, &sales.id);
    let rule = f.view().get::<symbolon_core::state::AppRule>("crm").expect("a rule");
    assert_eq!(rule.groups, Some([ADMINS.to_owned()].into()));
}

#[test]
fn user_keeps_their_name_if_the_source_assigns_that_of_a_deleted_user() {
    let mut f = Fixture::new(1);
    f.cluster.confirmed = symbolon_core::request::Confirmations::NONE;
    f.cluster.expect_ok(0, new_user("former", &[], None));
    f.cluster.expect_ok(0, DeleteUser { name: "former".into() });
    let hired = f.create(Users, json!({ "userName": "kim" })).expect("a new user");

    f.patch(Users, &hired.id, json!({ "userName": "former" })).expect("the record changes");
    assert_eq!(f.view().user_name("kim"), "kim");
}
