//! Tests inbound SCIM: the life cycle of provisioned users and groups, their sign-ins, and the limits of a source.

mod predecessors;
mod twins;

use std::time::Duration;

use serde_json::{Value, json};
use symbolon_core::admin::apply::{self, ApplyRun, ApplySteps, DesiredObject};
use symbolon_core::admin::scim::*;
use symbolon_core::admin::*;
use symbolon_core::config::Upstream;
use symbolon_core::login::{LinkUpstream, LogInFromUpstream, UpstreamFault};
use symbolon_core::request::{Actor, Context, Question, Refusal, WorkResults};
use symbolon_core::state::Namespace::{self, Groups, Users};
use symbolon_core::state::{
    ObjectKind, SectionName, SectionSettings, SettingValue, SubjectOwnership, TokenDenial, TokenRole, UserConflict,
    View,
};
use symbolon_core::testkit::{ADMINS, PASSWORD, USER};

use crate::common::cluster::Cluster;
use crate::common::requests::{new_user, work_identity};
use crate::oauth_fixture::World;

const SOURCE: &str = "hr";

pub struct Fixture {
    pub cluster: Cluster,
    token: Actor,
    /// The node that receives the requests.
    node: usize,
}

fn token_request(role: TokenRole) -> CreateApiToken {
    let (name, lifetime) = (role.name().into(), Duration::from_secs(86_400));
    CreateApiToken { name, role, grants: [].into(), lifetime, owner: Some(USER.into()), creator: Actor::Operator }
}

/// Splits the fields of a request. `members` replaces all members.
fn input(mut attributes: ScimAttributes, fields: &Value) -> ScimInput {
    attributes.extend(fields.as_object().expect("an object").clone());
    let active = attributes.remove("active").and_then(|active| active.as_bool());
    let add = attributes.remove("members").map(|ids| serde_json::from_value(ids).expect("IDs"));
    let members = MemberEdit { replace: add.is_some(), add: add.unwrap_or_default(), remove: [].into() };
    ScimInput { attributes, active, members }
}

impl Fixture {
    pub fn new(nodes: usize) -> Fixture {
        let mut cluster = Cluster::with_nodes(nodes);
        let work = Upstream { name: "work".into(), issuer: "https://work.example".into(), ..Upstream::default() };
        cluster.edit_configs(|config| config.upstreams = vec![Upstream { adds_users: true, ..work.clone() }]);
        cluster.run_ms(5_000);
        let mut f = Fixture { cluster, token: Actor::Operator, node: 0 };
        f.save_source(&["IT = admins"]);
        let id = f
            .ask(CreateScimToken { source: SOURCE.into(), token: token_request(TokenRole::Scim) })
            .expect("valid")
            .id;
        f.token = Actor::ApiToken(f.view().token_access(&id).expect("it exists").into());
        f.cluster.run_ms(2_000);
        f
    }

    pub fn view(&self) -> &View {
        &self.cluster.nodes[self.node].view
    }

    fn ask<Q: Question>(&mut self, question: Q) -> Q::Answer {
        self.cluster.ask(self.node, question)
    }

    fn save_source(&mut self, mappings: &[&str]) {
        let values = [
            ("provider".into(), SettingValue::Text("work".into())),
            ("link_claim".into(), SettingValue::Text("oid".into())),
            ("groups".into(), SettingValue::List(mappings.iter().map(|it| (*it).to_owned()).collect())),
        ];
        let settings = SectionSettings { values: values.into(), ..SectionSettings::default() };
        let save = SaveSettings::section(self.view(), SectionName::ScimSource(SOURCE.into()), settings);
        self.ask(SaveSettings { same_users: true, ..save }).expect("valid");
    }

    pub fn create(&mut self, kind: Namespace, fields: Value) -> Result<ScimResource, Refusal> {
        let input = input(ScimAttributes::new(), &fields);
        self.ask(OnBehalfOf(self.token.clone(), CreateScimResource { source: SOURCE.into(), kind, input }))
    }

    fn hire(&mut self) -> ScimResource {
        let emails = json!([{ "value": "Eva@work.example" }]);
        self.create(Users, json!({ "userName": "Eva", "externalId": "e1", "emails": emails })).expect("a new user")
    }

    pub fn patch(&mut self, kind: Namespace, id: &str, fields: Value) -> Result<ScimResource, Refusal> {
        let edit: ScimEdit = Box::new(move |_, current| Ok(input(current.attributes.clone(), &fields)));
        let update = UpdateScimResource { source: SOURCE.into(), kind, id: id.into(), edit };
        self.ask(OnBehalfOf(self.token.clone(), update))
    }

    fn set_active(&mut self, id: &str, active: bool) -> Result<bool, Refusal> {
        self.patch(Users, id, json!({ "active": active })).map(|user| user.active)
    }

    pub fn delete(&mut self, kind: Namespace, id: &str) {
        let deletion = DeleteScimResource { source: SOURCE.into(), kind, id: id.into() };
        self.ask(OnBehalfOf(self.token.clone(), deletion)).expect("it exists");
    }

    fn approve(&mut self, user_name: &str, user: Option<&str>) {
        let (source, user_name) = (SOURCE.into(), user_name.into());
        self.ask(ApproveScimLink { source, user_name, user: user.map(str::to_owned) }).expect("valid");
    }

    fn sign_in(&mut self, subject: &str, oid: &str) -> Result<String, UpstreamFault> {
        let who = work_identity(subject, &json!({ "oid": oid, "preferred_username": "eva" }));
        Ok(self.ask(LogInFromUpstream(who))?.signed_in().expect("no second factor").session.user)
    }

    /// Runs a step on each side of a partition, and heals it.
    fn concurrently(&mut self, steps: [&dyn Fn(&mut Fixture); 2]) {
        self.cluster.run_ms(2_000);
        self.cluster.set_partitioned(0, 1, true);
        for (node, step) in steps.into_iter().enumerate() {
            self.node = node;
            step(self);
        }
        self.cluster.heal(0, 1, 30_000);
    }
}

#[test]
fn user_is_created_renamed_deactivated_and_deleted() {
    let mut f = Fixture::new(1);
    let id = f.hire().id;
    assert_eq!(f.view().user("eva").unwrap().sub.to_string(), id);
    assert!(f.view().has_sign_in_method("eva"), "a password link must not bypass the provider");
    assert_eq!(
        f.view().scim_find(SOURCE, Users, ScimLookup::Email, "eva@WORK.example")[0].attributes["userName"],
        "Eva"
    );
    assert_eq!(f.view().scim_resource("other", Users, &id), None);
    assert_eq!(f.sign_in("s1", "e1").unwrap(), "eva");
    assert_eq!(f.sign_in("s2", "e1"), Err(UpstreamFault::Stranger));

    f.patch(Users, &id, json!({ "userName": "Eve", "emails": [] })).unwrap();
    assert_eq!((f.view().user_name("eva"), &f.view().user("eva").unwrap().profile.email), ("eve", &None));
    assert!(f.view().scim_find(SOURCE, Users, ScimLookup::Name, "eva").is_empty());
    assert_eq!(f.view().exposure("eva"), None);
    assert_eq!(f.set_active(&id, false), Ok(false));
    assert_eq!(f.sign_in("s1", "e1"), Err(UpstreamFault::Disabled));
    assert_eq!(f.set_active(&id, true), Ok(true));

    f.delete(Users, &id);
    assert!(f.view().user("eva").is_none() && f.view().scim_ids(SOURCE, Users).is_empty());
    assert_eq!(f.sign_in("s1", "e1"), Err(UpstreamFault::Disabled));
    assert_ne!(f.hire().id, id);
    assert_eq!(f.sign_in("s1", "e1").unwrap(), "eva");
}

#[test]
fn refused_request_changes_nothing() {
    let mut f = Fixture::new(1);
    let user = f.hire();
    assert!(matches!(f.create(Users, json!({ "userName": USER })), Err(Refusal::Collision(_))));
    for taken in [json!({ "userName": "EVA" }), json!({ "userName": "x", "externalId": "e1" })] {
        assert!(matches!(f.create(Users, taken), Err(Refusal::Exists { .. })));
    }
    for invalid in
        [json!({ "userName": "eve", "emails": [{ "value": "x" }] }), json!({ "title": "x".repeat(16 << 10) })]
    {
        assert!(matches!(f.patch(Users, &user.id, invalid), Err(Refusal::Invalid(_))));
    }
    assert!(f.create(Groups, json!({ "displayName": "IT", "members": [user.id, "unknown"] })).is_err());
    assert!(f.view().scim_ids(SOURCE, Groups).is_empty() && f.view().user_name("eva") == "eva");
    assert_eq!(f.view().scim_resource(SOURCE, Users, &user.id).unwrap().attributes, user.attributes);
}

#[test]
fn user_who_signed_in_before_provisioning_keeps_their_subject() {
    let mut f = Fixture::new(1);
    f.sign_in("s1", "e1").unwrap();
    let sub = f.view().user("eva").unwrap().sub;
    assert!(f.create(Users, json!({ "userName": "eva", "externalId": "e2" })).is_err());
    let id = f.hire().id;
    assert_eq!(f.view().user("eva").unwrap().sub, sub);
    assert_eq!(f.view().scim_ids(SOURCE, Users), [id.as_str()]);
    f.set_active(&id, false).unwrap();
    assert!(f.view().user("eva").unwrap().is_disabled);
}

/// Provisions eva, who is also the user `local`, and returns her SCIM ID.
fn hire_with_local_duplicate(f: &mut Fixture, has_role: bool) -> String {
    let id = f.hire().id;
    f.ask(new_user("local", &[], Some(Password::Hash(PASSWORD.into())))).expect("a user");
    f.ask(SetMembership { user: "local".into(), group: ADMINS.into(), belongs: has_role }).expect("a user");
    assert!(f.view().unmanaged_leavers(SOURCE).is_empty());
    let session = f.cluster.sign_in(f.node, "local", PASSWORD).session;
    f.ask(LinkUpstream { who: work_identity("s1", &json!({})), session }).expect("a link");
    assert_eq!(f.sign_in("s1", "e1").as_deref(), Ok("local"));
    id
}

#[test]
fn local_user_whose_provisioned_duplicate_was_deleted_is_reported_until_provisioned_again() {
    let mut f = Fixture::new(1);
    hire_with_local_duplicate(&mut f, false);
    f.ask(DeleteUser { name: "eva".into() }).unwrap();
    assert_eq!(f.view().orphaned_users(SOURCE), ["local"]);
    let id = f.hire().id;
    assert!(f.view().orphaned_users(SOURCE).is_empty());
    assert_eq!(f.set_active(&id, false), Ok(false));
    assert!(!f.view().is_active_user("local"));
}

#[test]
fn leavers_local_duplicate_is_disabled_unless_it_has_a_role_and_is_reported() {
    for has_role in [false, true] {
        let mut f = Fixture::new(1);
        let id = hire_with_local_duplicate(&mut f, has_role);
        assert_eq!(f.set_active(&id, false), Ok(false));
        assert_eq!(f.view().is_active_user("local"), has_role);
        let reported = Vec::from_iter(has_role.then_some("local"));
        assert_eq!(f.view().unmanaged_leavers(SOURCE), reported);
        assert_eq!(f.set_active(&id, false), Ok(false), "the source may repeat its request");
        f.set_active(&id, true).unwrap();
        assert!(f.view().unmanaged_leavers(SOURCE).is_empty());

        f.delete(Users, &id);
        f.cluster.run_ms(1_000);
        f.save_source(&[]);
        f.ask(SetMembership { user: "local".into(), group: ADMINS.into(), belongs: false }).unwrap();
        assert_eq!(f.view().unmanaged_leavers(SOURCE), reported, "the user is still active");
        assert!(f.view().orphaned_users(SOURCE).is_empty(), "the source itself deleted the duplicate");
    }
}

#[test]
fn active_user_whom_an_administrator_deleted_is_refused_until_provisioned_again() {
    let mut f = Fixture::new(1);
    f.hire();
    f.sign_in("s1", "e1").unwrap();
    f.ask(DeleteUser { name: "eva".into() }).unwrap();
    assert_eq!(f.sign_in("s1", "e1"), Err(UpstreamFault::Disabled));
    f.hire();
    assert_eq!(f.sign_in("s1", "e1").unwrap(), "eva");
}

#[test]
fn membership_whose_grants_end_on_both_sides_of_a_partition_is_withdrawn() {
    let mut f = Fixture::new(2);
    f.save_source(&["Sales = staff", "Support = staff"]);
    let (eva, max) = (f.hire().id, f.create(Users, json!({ "userName": "max" })).unwrap().id);
    let [sales, support] = ["Sales", "Support"]
        .map(|name| f.create(Groups, json!({ "displayName": name, "members": [eva, max] })).unwrap().id);
    f.cluster.run_ms(10_000);
    let leave = |f: &mut Fixture, group: &str| {
        f.patch(Groups, group, json!({ "members": [max] })).unwrap();
        assert!(f.view().is_member("eva", "staff"));
    };
    f.concurrently([&|f| leave(f, &sales), &|f| leave(f, &support)]);
    assert!(!f.view().is_member("eva", "staff") && f.view().is_member("max", "staff"));
}

#[test]
fn source_cannot_undo_an_administrators_disabling() {
    let disable = |f: &mut Fixture| f.ask(SetDisabled { name: "eva".into(), disabled: true }).unwrap();
    for nodes in [1, 2] {
        let mut f = Fixture::new(nodes);
        let id = f.hire().id;
        let deactivate = |f: &mut Fixture| assert_eq!(f.set_active(&id, false), Ok(false));
        if nodes == 1 {
            deactivate(&mut f);
            disable(&mut f);
        } else {
            f.concurrently([&disable, &deactivate]);
        }
        deactivate(&mut f);
        assert_eq!(f.set_active(&id, true), Err(Refusal::Forbidden(TokenDenial::DisabledByAdministrator)));
        f.delete(Users, &id);
        let again = f.hire();
        assert!(!again.active && f.set_active(&again.id, true).is_err());
    }
}

#[test]
fn only_a_mapping_grants_a_role_and_its_end_withdraws_it() {
    let mut f = Fixture::new(1);
    let id = f.hire().id;
    let namesake = f.create(Groups, json!({ "displayName": ADMINS, "members": [id] })).unwrap();
    assert_eq!(namesake.key, format!("{ADMINS} (hr)"));
    let group = f.create(Groups, json!({ "displayName": "IT" })).unwrap().id;
    let lesser = f.ask(token_request(TokenRole::Admin)).unwrap().id;
    let lesser = Actor::ApiToken(f.view().token_access(&lesser).unwrap().into());
    assert!(
        f.ask(OnBehalfOf(lesser, SetMembership { user: "eva".into(), group: "IT".into(), belongs: true })).is_err()
    );
    assert!(!f.view().has_role("eva"));

    for (fields, is_admin) in [
        (json!({ "members": [id] }), true),
        (json!({ "members": [] }), false),
        (json!({ "members": [id], "displayName": "Sales" }), false),
        (json!({ "displayName": "IT" }), true),
    ] {
        f.patch(Groups, &group, fields).unwrap();
        assert_eq!(f.view().is_admin("eva"), is_admin);
    }
    for takeover in [json!({ "externalId": "e2" }), json!({ "emails": [{ "value": "x@work.example" }] })] {
        assert_eq!(f.patch(Users, &id, takeover), Err(Refusal::Forbidden(TokenDenial::PrivilegedUser)));
    }
    f.save_source(&["IT = staff"]);
    assert!(!f.view().is_admin("eva") && f.view().is_member("eva", "staff"));
    f.delete(Groups, &group);
    assert!(!f.view().is_member("eva", "staff"));
}

#[test]
fn local_changes_do_not_block_the_withdrawal_of_a_role() {
    let mut f = Fixture::new(1);
    let (eva, max) = (f.hire().id, f.create(Users, json!({ "userName": "max" })).unwrap().id);
    let group = f.create(Groups, json!({ "displayName": "IT", "members": [eva, max] })).unwrap().id;
    f.ask(DeleteUser { name: "max".into() }).unwrap();
    f.patch(Groups, &group, json!({ "members": [max] })).unwrap();
    assert!(!f.view().is_admin("eva"));

    f.patch(Groups, &group, json!({ "members": [eva] })).unwrap();
    f.ask(SetMembership { user: USER.into(), group: "IT".into(), belongs: true }).unwrap();
    f.delete(Groups, &group);
    assert!(!f.view().is_admin("eva") && f.view().is_admin(USER));
}

#[test]
fn new_group_does_not_take_a_name_that_is_referenced_elsewhere() {
    let mut f = Fixture::new(1);
    let values = [("groups".into(), SettingValue::List(vec!["Finance = payroll".into()]))];
    let settings = SectionSettings { values: values.into(), ..SectionSettings::default() };
    f.ask(SaveSettings::section(f.view(), SectionName::ScimSource("other".into()), settings)).unwrap();
    assert_eq!(f.create(Groups, json!({ "displayName": "payroll" })).unwrap().key, "payroll (hr)");
}

#[test]
fn token_ends_with_the_recovery_of_its_creator_but_not_with_their_disabling() {
    let mut f = Fixture::new(1);
    f.ask(crate::common::requests::user_with_hash("ada", &[ADMINS])).expect("a new user");
    let creator = Actor::User("ada".into());
    let token = CreateApiToken { name: "by-ada".into(), creator, ..token_request(TokenRole::Scim) };
    let token = f.ask(CreateScimToken { source: SOURCE.into(), token }).expect("valid").token;

    f.ask(SetDisabled { name: "ada".into(), disabled: true }).expect("she exists");
    assert!(f.ask(AuthenticateApiToken { token: token.clone() }).is_ok());
    f.ask(EndSessions { user: "ada".into() }).expect("she exists");
    assert_eq!(f.ask(AuthenticateApiToken { token }).err(), Some(ApiTokenFault::Revoked));
}

#[test]
fn token_is_confined_and_ends_with_its_source() {
    let mut f = Fixture::new(1);
    let (id, token) = (f.hire().id, f.token.clone());
    let denied = Err(Refusal::Forbidden(TokenDenial::Role));
    assert_eq!(f.ask(OnBehalfOf(token.clone(), SetDisabled { name: USER.into(), disabled: true })), denied);
    let promotion = SetMembership { user: "eva".into(), group: ADMINS.into(), belongs: true };
    assert_eq!(f.ask(OnBehalfOf(token.clone(), promotion)), denied);
    let password = Some(Password::Hash("hash".into()));
    assert_eq!(f.ask(OnBehalfOf(token, EditUser { name: "eva".into(), profile: json!({}), password })), denied);

    f.create(Groups, json!({ "displayName": "IT", "members": [id] })).unwrap();
    assert!(f.view().is_admin("eva"));
    f.ask(RemoveSettings { section: SectionName::ScimSource(SOURCE.into()) }).unwrap();
    assert!(f.view().is_member("eva", "IT") && !f.view().is_admin("eva"));
    f.save_source(&[]);
    assert_eq!(f.set_active(&id, false), Err(Refusal::Forbidden(TokenDenial::Inactive)));
}

#[test]
fn concurrent_creations_under_one_name_yield_one_user_and_edits_merge() {
    let mut f = Fixture::new(2);
    f.concurrently([&|f| _ = f.hire(), &|f| _ = f.hire()]);
    assert!(f.view().is_active_user("eva"));
    let [id] =
        f.view().scim_ids(SOURCE, Users).into_iter().map(str::to_owned).collect::<Vec<_>>().try_into().unwrap();

    let set = |f: &mut Fixture, field: &str| _ = f.patch(Users, &id, json!({ field: "x" })).unwrap();
    f.concurrently([&|f| set(f, "title"), &|f| set(f, "nickName")]);
    let merged = f.view().scim_resource(SOURCE, Users, &id).unwrap().attributes;
    assert!(merged.contains_key("title") && merged.contains_key("nickName"));
}

#[test]
fn user_disabled_by_source_and_files_is_enabled_by_neither() {
    let (mut f, world) = (Fixture::new(1), World::new());
    let id = f.hire().id;
    f.set_active(&id, false).unwrap();
    for disabled in [true, false] {
        let (configuration, actor) = ("main".to_owned(), Actor::Operator);
        let run = ApplyRun { configuration, actor, adopt: true, delete: false, overwrite: false, same_users: false };
        let user =
            || DesiredObject::new(ObjectKind::User, "eva", json!({ "disabled": disabled }).as_object().cloned());
        let (known, now) = (WorkResults::default(), world.clock_reading());
        let on = Context::new(f.view(), &known, now, &world.crypto);
        let digest = apply::plan(&on, &run, &[user()]).unwrap().steps.remove(0).1.digest;
        f.ask(ApplySteps { run, steps: vec![(user(), digest)] }).unwrap();
        assert_eq!(f.set_active(&id, true), Err(Refusal::Forbidden(TokenDenial::DisabledByAdministrator)));
    }
}

#[test]
fn role_granted_concurrently_with_the_mappings_removal_is_withdrawn() {
    let mut f = Fixture::new(2);
    let id = f.hire().id;
    let promote = |f: &mut Fixture| {
        f.create(Groups, json!({ "displayName": "IT", "members": [id] })).unwrap();
        assert!(f.view().is_admin("eva"));
    };
    f.concurrently([&|f| f.save_source(&[]), &promote]);
    assert!(!f.view().is_admin("eva"));
}

#[test]
fn existing_user_is_linked_only_by_an_approval_that_still_names_them() {
    let mut f = Fixture::new(1);
    let add = |f: &mut Fixture| f.ask(new_user("tom", &[], None)).unwrap();
    let create = |f: &mut Fixture| f.create(Users, json!({ "userName": "Tom", "externalId": "t1" }));
    add(&mut f);
    f.approve("tom", Some("tom"));
    f.ask(DeleteUser { name: "tom".into() }).unwrap();
    let sub = add(&mut f);
    assert!(matches!(create(&mut f), Err(Refusal::Collision(_))), "the approval was for the former user");
    f.approve("tom", None);
    f.approve("tom", Some("tom"));
    let id = create(&mut f).unwrap().id;
    f.set_active(&id, false).unwrap();
    assert!(f.view().user("tom").is_some_and(|user| user.sub == sub && user.is_disabled));
}

#[test]
fn separate_user_with_a_taken_name_gets_a_suffix() {
    let mut f = Fixture::new(1);
    let sub = f.ask(new_user("tom", &[], None)).unwrap();
    assert!(f.ask(ApproveScimLink { source: SOURCE.into(), user_name: " ".into(), user: None }).is_err());
    f.approve("tom", Some("tom"));
    f.approve("tom", None);
    let ScimResource { id, key, .. } = f.create(Users, json!({ "userName": "Tom", "externalId": "t1" })).unwrap();
    assert_eq!((key, f.set_active(&id, false)), (format!("tom-{id:.8}"), Ok(false)));
    assert!(f.view().user("tom").is_some_and(|user| user.sub == sub && !user.is_disabled));
    assert!(possible_leavers(&f).is_empty() && f.view().duplicate_users(1).is_empty());
}

#[test]
fn similar_user_whose_id_is_unknown_waits_for_a_sign_in_or_a_decision() {
    for signs_in_again in [true, false] {
        let mut f = Fixture::new(1);
        f.ask(RemoveSettings { section: SectionName::ScimSource(SOURCE.into()) }).unwrap();
        f.sign_in("s1", "e1").unwrap();
        f.save_source(&[]);
        f.token = Actor::Operator;
        let create = |f: &mut Fixture| f.create(Users, json!({ "userName": "eva@work.example", "externalId": "e1" }));
        assert!(matches!(create(&mut f), Err(Refusal::Collision(_))));
        if signs_in_again {
            f.sign_in("s1", "e1").unwrap();
        } else {
            f.approve("eva@work.example", None);
        }
        assert_eq!(create(&mut f).unwrap().key, if signs_in_again { "eva" } else { "eva@work.example" });
    }
}

#[test]
fn long_names_former_names_and_subgroups_are_stored_or_skipped() {
    let mut f = Fixture::new(1);
    let long = "営".repeat(256);
    for (index, renamed) in ["gone", long.as_str()].into_iter().enumerate() {
        let name = format!("kim{index}@work.example");
        let old = f.create(Users, json!({ "userName": name, "displayName": long })).unwrap();
        let left = f.patch(Users, &old.id, json!({ "userName": renamed, "active": false })).unwrap();
        assert!(!left.active && left.attributes["userName"] == renamed);
        let new = f.create(Users, json!({ "userName": name })).unwrap();
        assert!(new.active && new.attributes["userName"] == name);
        assert_eq!(new.key, format!("{name}-{:.8}", new.id));
    }
    let (user, child) = (f.hire().id, f.create(Groups, json!({ "displayName": long })).unwrap().id);
    f.create(Groups, json!({ "displayName": "Sales", "members": [user, child] })).unwrap();
    assert_eq!(f.view().scim_members(SOURCE, "Sales"), [(user, "Eva".to_owned())]);
}

#[test]
fn recreating_a_user_does_not_escape_a_scheduled_offboarding() {
    let mut f = Fixture::new(1);
    let user = f.hire();
    let at = user.created.after(Duration::from_secs(3_600));
    f.ask(ScheduleOffboarding { name: "eva".into(), at, by: Actor::Operator }).unwrap();
    f.delete(Users, &user.id);
    assert!(!f.hire().active);
}

#[test]
fn mappable_attributes_follow_the_source() {
    let mut f = Fixture::new(1);
    let id = f.hire().id;
    let enterprise = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";
    for (sent, stored) in [(json!({ "department": "Sales" }), Some(vec!["Sales".to_owned()])), (json!({}), None)] {
        f.patch(Users, &id, json!({ enterprise: sent })).unwrap();
        let attributes = f.view().user("eva").unwrap().profile.attributes.clone().unwrap_or_default();
        assert_eq!(attributes.get("scim_department"), stored.as_ref());
    }
}

/// Adds the user `local`, who has eva's address.
fn enable(f: &mut Fixture, name: &str) -> Result<(), Refusal> {
    f.ask(SetDisabled { name: name.into(), disabled: false })
}

fn add_local_user(f: &mut Fixture, is_verified: bool) {
    let profile = json!({ "email": "eva@work.example", "email_verified": is_verified });
    f.ask(AddUser { profile, ..new_user("local", &[], None) }).expect("a new user");
}

fn possible_leavers(f: &Fixture) -> Vec<&str> {
    f.view().possible_leavers().map(|leaver| leaver.user).collect()
}

#[test]
fn every_match_with_an_unmanaged_user_needs_a_decision_that_lasts() {
    let emails = json!([{ "value": "x@corp.example" }, { "value": "EVA@work.example" }]);
    let by_address = json!({ "userName": "x", "emails": emails });
    for fields in [json!({ "userName": "tom@corp.example" }), json!({ "userName": "Eva@work.example" }), by_address] {
        let mut f = Fixture::new(1);
        add_local_user(&mut f, fields["emails"].is_array());
        f.ask(new_user("tom", &[], None)).unwrap();
        assert!(matches!(f.create(Users, fields.clone()), Err(Refusal::Collision(_))), "{fields}");

        f.approve(fields["userName"].as_str().unwrap(), None);
        let id = f.create(Users, fields).unwrap().id;
        f.set_active(&id, false).unwrap();
        assert!(possible_leavers(&f).is_empty() && f.view().duplicate_users(1).is_empty());
    }
}

#[test]
fn local_part_matches_a_user_with_another_address_only_if_they_have_a_provider_account() {
    for is_linked in [false, true] {
        let mut f = Fixture::new(1);
        let profile = json!({ "email": "alex@home.example" });
        f.ask(AddUser { profile, ..new_user("alex", &[], Some(Password::Hash(PASSWORD.into()))) }).unwrap();
        if is_linked {
            let session = f.cluster.sign_in(0, "alex", PASSWORD).session;
            f.ask(LinkUpstream { who: work_identity("s1", &json!({})), session }).unwrap();
        }

        assert_eq!(f.create(Users, json!({ "userName": "alex@corp.example" })).is_err(), is_linked);
    }
}

#[test]
fn later_match_is_reported_at_a_deactivation_until_it_is_dismissed() {
    let mut f = Fixture::new(1);
    let id = f.hire().id;
    f.set_active(&id, false).unwrap();
    add_local_user(&mut f, false);
    for active in [false, true] {
        f.set_active(&id, active).unwrap();
        assert_eq!(possible_leavers(&f).is_empty(), active);
    }

    f.delete(Users, &id);
    f.ask(RemoveSettings { section: SectionName::ScimSource(SOURCE.into()) }).unwrap();
    assert_eq!(possible_leavers(&f), ["local"]);
    f.ask(SeparateUser { user: "local".into(), other: None }).unwrap();
    assert!(possible_leavers(&f).is_empty() && f.view().is_active_user("local"));
}

#[test]
fn merged_user_is_suspended_by_a_concurrent_deactivation_or_removal_from_a_group() {
    for is_removed in [false, true] {
        let mut f = Fixture::new(2);
        f.concurrently([&|f| _ = f.hire(), &|f| add_local_user(f, false)]);
        assert_eq!(f.view().duplicate_users(10).len(), 1);
        let id = f.view().scim_ids(SOURCE, Users)[0].to_owned();
        let group = f.create(Groups, json!({ "displayName": "IT", "members": [id] })).unwrap().id;

        let merge = |f: &mut Fixture| f.ask(MergeUsers { user: "local".into(), duplicate: "eva".into() }).unwrap();
        let restrict = |f: &mut Fixture| match is_removed {
            true => _ = f.patch(Groups, &group, json!({ "members": [] })).unwrap(),
            false => _ = f.set_active(&id, false).unwrap(),
        };
        f.concurrently([&merge, &restrict]);
        f.set_active(&id, true).unwrap();
        assert!(f.view().is_suspended_user("local"), "only an administrator ends a suspension");

        enable(&mut f, "local").unwrap();
        assert_eq!(f.view().is_admin("local"), !is_removed);
        assert_eq!(f.sign_in("s1", "e1").as_deref(), Ok("local"));
        assert!(f.view().duplicate_users(10).is_empty());
    }
}

#[test]
fn linked_user_is_reported_when_the_external_id_changes_and_after_the_sources_removal() {
    let mut f = Fixture::new(1);
    let id = hire_with_local_duplicate(&mut f, true);
    f.patch(Users, &id, json!({ "externalId": "e2" })).unwrap();
    assert_eq!(f.view().orphaned_users(SOURCE), ["local"]);

    f.patch(Users, &id, json!({ "externalId": "e1", "active": false })).unwrap();
    f.ask(RemoveSettings { section: SectionName::ScimSource(SOURCE.into()) }).unwrap();
    let view = f.view();
    assert!(view.scim_source_names().flat_map(|source| view.unmanaged_leavers(source)).eq(["local"]));
}

#[test]
fn refused_sign_in_reports_a_user_whose_duplicate_is_already_gone() {
    for is_deleted in [false, true] {
        let mut f = Fixture::new(1);
        let id = f.hire().id;
        let source = f.view().scim_source(SOURCE).unwrap();
        f.ask(new_user("local", &[], Some(Password::Hash(PASSWORD.into())))).unwrap();
        let session = f.cluster.sign_in(0, "local", PASSWORD).session;
        f.ask(LinkUpstream { who: work_identity("s1", &json!({})), session }).unwrap();
        f.set_active(&id, false).unwrap();
        if is_deleted {
            f.ask(DeleteUser { name: "eva".into() }).unwrap();
        }

        for expected in [vec!["local"], Vec::new()] {
            assert_eq!(f.view().unmanaged_provider_users(&source), expected);
            assert_eq!(f.sign_in("s1", "e1"), Err(UpstreamFault::Disabled));
            assert_eq!([possible_leavers(&f), f.view().orphaned_users(SOURCE)].concat(), expected);
            f.ask(SeparateUser { user: "local".into(), other: None }).unwrap();
        }
    }
}
