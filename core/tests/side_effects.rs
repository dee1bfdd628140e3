//! A request that would grant more than it names is refused until it is confirmed, and a new object inherits nothing
//! from a deleted one with its name.

#![allow(clippy::unwrap_used, reason = "a failure in a helper fails the test")]

use serde_json::{Value, json};
use symbolon_core::admin::*;
use symbolon_core::request::{Confirmations, Question, Refusal, SideEffect};
use symbolon_core::state::{CollectionInfo, CollectionValue, DenialReason, Scope, TokenRole};

use crate::common::cluster::{Cluster, scope};
use crate::common::requests::{new_user, plain, user_with_hash};

const APP: &str = "wiki";

fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    cluster.confirmed = Confirmations::NONE;
    cluster.add_group(0, "staff");
    cluster.expect_ok(0, user_with_hash("eva", &["staff"]));
    cluster
}

fn add_wiki(cluster: &mut Cluster, mut profile: Value) {
    profile["redirect_uris"] = json!(["https://wiki.example/back"]);
    profile["client_name"] = json!(APP);
    profile["client_id"] = json!(APP);
    let options = ClientOptions::take(&mut profile).unwrap();
    cluster.expect_ok(0, CreateClientWithOptions(new_client(&profile).unwrap(), options));
}

/// Asserts that the request changes nothing without the confirmation, and succeeds with it.
#[track_caller]
pub fn assert_needs<T, Q: Question<Answer = Result<T, Refusal>>>(
    cluster: &mut Cluster,
    effect: SideEffect,
    request: impl Fn() -> Q,
) {
    let before = cluster.view(0).cells.vector().clone();
    cluster.confirmed = SideEffect::ALL.iter().copied().filter(|other| *other != effect).collect();
    match cluster.ask(0, request()) {
        Err(Refusal::ConfirmationRequired(missing)) => assert_eq!(missing.effect, effect),
        other => panic!("{:?}", other.map(drop)),
    }
    assert_eq!(*cluster.view(0).cells.vector(), before);

    cluster.confirmed = effect.into();
    assert_eq!(cluster.ask(0, request()).map(drop), Ok(()));
    cluster.confirmed = Confirmations::NONE;
}

#[test]
fn deleted_users_name_needs_confirmation_in_any_spelling() {
    let mut cluster = cluster();
    cluster.expect_ok(0, RenameUser { user: "eva".into(), name: "berg".into() });
    cluster.expect_ok(0, DeleteUser { name: "eva".into() });
    cluster.expect_ok(0, user_with_hash("tom", &[]));

    assert_needs(&mut cluster, SideEffect::ReusedName, || user_with_hash(" Eva", &[]));
    assert_needs(&mut cluster, SideEffect::ReusedName, || RenameUser { user: "tom".into(), name: "berg".into() });
    cluster.expect_ok(0, RenameUser { user: "tom".into(), name: "tom".into() });
    cluster.expect_ok(0, RenameUser { user: "tom".into(), name: "berg".into() });
}

#[test]
fn recreated_group_gets_no_access_from_the_deleted_one() {
    let mut cluster = cluster();
    add_wiki(&mut cluster, json!({ "for": ["staff"] }));
    cluster.expect_ok(0, DeleteGroup { name: "staff".into() });
    cluster.add_group(0, "staff");
    cluster.expect_ok(0, SetMembership { user: "eva".into(), group: "staff".into(), belongs: true });
    assert_eq!(cluster.view(0).may_use("eva", APP), Err(DenialReason::InNoGroup([].into())));
}

#[test]
fn name_of_a_role_group_is_not_reused_silently() {
    let mut cluster = cluster();
    add_wiki(&mut cluster, json!({ "recipe": { "recipe": "grafana", "editor": "staff" } }));
    cluster.expect_ok(0, DeleteGroup { name: "staff".into() });
    cluster.add_group(0, "outsiders");

    assert!(cluster.ask(0, RenameGroup { group: "outsiders".into(), name: "staff".into() }).is_err());
    assert_needs(&mut cluster, SideEffect::ReusedName, || EditGroup { name: "staff".into(), fields: json!({}) });
}

#[test]
fn new_app_does_not_silently_take_over_a_role_group() {
    for deletes_app in [true, false] {
        let mut cluster = cluster();
        let recipe = json!({ "recipe": "grafana", "editor": "staff" });
        add_wiki(&mut cluster, json!({ "recipe": recipe }));
        match deletes_app {
            true => cluster.expect_ok(0, DeleteClient { id: APP.into() }),
            false => cluster.expect_ok(0, DeleteGroup { name: "staff".into() }),
        }

        let profile =
            json!({ "client_name": "new", "redirect_uris": ["https://new.example/back"], "recipe": recipe });
        let create = || CreateClientWithOptions(new_client(&profile).unwrap(), ClientOptions::default());
        assert_needs(&mut cluster, SideEffect::ReusedName, create);
    }
}

#[test]
fn name_of_the_help_desk_group_is_not_reused_silently() {
    let mut cluster = cluster();
    cluster.add_group(0, "helpdesk");
    cluster.expect_ok(0, DeleteGroup { name: "helpdesk".into() });
    assert_needs(&mut cluster, SideEffect::ReusedName, || EditGroup { name: "helpdesk".into(), fields: json!({}) });
}

#[test]
fn renamed_role_group_keeps_its_name_in_the_app() {
    let mut cluster = cluster();
    cluster.add_group(0, "crew");
    add_wiki(&mut cluster, json!({ "current_names": true, "recipe": { "recipe": "grafana", "editor": "staff" } }));
    for group in ["staff", "crew"] {
        cluster.expect_ok(0, RenameGroup { group: group.into(), name: format!("new-{group}") });
    }

    let view = cluster.view(0);
    let sent =
        ["staff", "crew"].map(|key| view.name_for_app(view.get(APP), symbolon_core::state::Namespace::Groups, key));
    assert_eq!(sent, ["staff", "new-crew"]);
}

#[test]
fn deleted_scope_needs_confirmation_only_while_an_app_may_request_it() {
    let mut cluster = cluster();
    let kind = CollectionInfo::lookup(Scope::COLLECTION).unwrap();
    ["salaries", "unused"].iter().for_each(|name| cluster.define_scope(0, name));
    add_wiki(&mut cluster, json!({ "scope": "openid salaries" }));
    for id in ["salaries", "unused"] {
        cluster.expect_ok(0, RemoveItem { kind, id: id.into() });
    }

    cluster.expect_ok(0, scope("unused"));
    assert_needs(&mut cluster, SideEffect::ReusedName, || scope("salaries"));
}

#[test]
fn recreated_app_has_only_its_own_rule_but_keeps_denials() {
    let mut cluster = cluster();
    cluster.expect_ok(0, user_with_hash("tom", &[]));
    add_wiki(&mut cluster, json!({ "for": ["staff"], "second_factor": "required" }));
    cluster.expect_ok(0, SetDenial { user: "eva".into(), client: APP.into(), denied: true, by: "root".into() });
    cluster.expect_ok(0, DeleteClient { id: APP.into() });

    add_wiki(&mut cluster, json!({}));
    assert_eq!(cluster.view(0).may_use("tom", APP), Ok(()));
    assert!(matches!(cluster.view(0).may_use("eva", APP), Err(DenialReason::Denied { .. })));
}

#[test]
fn replacing_a_verified_address_needs_its_status_or_confirmation() {
    let mut cluster = cluster();
    let edit = |profile| EditUser { name: "eva".into(), profile, password: None };
    cluster.expect_ok(0, edit(json!({ "email": "a@example.org" })));
    cluster.expect_ok(0, edit(json!({ "email": "b@example.org" })));
    cluster.expect_ok(0, edit(json!({ "email": "c@example.org", "email_verified": true })));

    assert_needs(&mut cluster, SideEffect::UnverifiedAddress, || edit(json!({ "email": "d@example.org" })));
    assert_eq!(cluster.view(0).user("eva").unwrap().profile.verified_address(), None);
}

#[test]
fn role_for_exposed_credentials_needs_confirmation() {
    let mut cluster = cluster();
    let token = cluster.api_token_actor("script", TokenRole::Admin, &[]);
    cluster.expect_ok(0, OnBehalfOf(token, user_with_hash("tom", &[])));
    let promote = |user: &str| SetMembership { user: user.into(), group: "admins".into(), belongs: true };

    cluster.expect_ok(0, promote("eva"));
    assert_needs(&mut cluster, SideEffect::ExposedCredentials, || promote("tom"));
    assert!(cluster.view(0).is_admin("tom"));
}

#[test]
fn weak_password_is_refused_whoever_sets_it() {
    let mut cluster = cluster();
    for password in ["1", "passwordpassword"] {
        assert!(matches!(cluster.ask(0, new_user("tom", &[], plain(password))), Err(Refusal::Invalid(_))));
        let edit = EditUser { name: "eva".into(), profile: json!({}), password: plain(password) };
        assert!(matches!(cluster.ask(0, edit), Err(Refusal::Invalid(_))));
    }
}

#[test]
fn offboarded_user_is_not_enabled_in_bulk() {
    let mut cluster = cluster();
    cluster.expect_ok(0, user_with_hash("tom", &[]));
    cluster.expect_ok(0, SetDisabled { name: "tom".into(), disabled: true });
    cluster.expect_ok(0, OffboardUser { name: "eva".into(), by: "root".into() });

    let (view, enable) = (cluster.view(0), BulkEdit { disabled: Some(false), ..BulkEdit::default() });
    let is_accepted = |name| enable.check(view, name, &view.user(name).unwrap().sub.to_string()).is_ok();
    assert_eq!(["tom", "eva"].map(is_accepted), [true, false]);
}
