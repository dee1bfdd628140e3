//! Tests that admin requests are authorized when they commit, including callers who lose their rights during a
//! request and indirect privilege escalation.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value as Json, json};
use symbolon_core::admin::apply::{self, ApplyRun, ApplySteps, DesiredObject, Plan};
use symbolon_core::admin::import::{Import, Options, Records, UserRecord};
use symbolon_core::admin::*;
use symbolon_core::login::{LinkPurpose, MakeEnrolmentLink, MakeLink, RevokeAppPasswords, Session, session};
use symbolon_core::oauth::RevokeConsent;
use symbolon_core::request::{Actor, Question, Refusal, UserDenial};
use symbolon_core::state::{Enrolment, ObjectKind, TokenDenial, TokenGrant, TokenRole};
use symbolon_core::testkit::{ADMINS, USER};

use crate::common::cluster::Cluster;
use crate::common::requests::user_with_hash;

type Verdict = Result<(), Refusal>;

const LACKS_GRANT: Verdict = Err(Refusal::Forbidden(TokenDenial::Grant(TokenGrant::Administrators)));

/// One node with the administrator ada, the help desk member hal, and the user eva.
fn cluster_with_roles() -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    cluster.restart_with(0, |config| config.helper_group = "helpdesk".into());
    cluster.run_ms(2_000);
    for name in ["helpdesk", "ops"] {
        cluster.add_group(0, name);
    }
    for user in [
        user_with_hash("ada", &[ADMINS, "ops"]),
        user_with_hash("hal", &["helpdesk"]),
        user_with_hash("eva", &["ops"]),
    ] {
        cluster.expect_ok(0, user);
    }
    cluster
}

fn request_as<T: Send + 'static>(
    cluster: &mut Cluster,
    caller: &Principal,
    question: impl Question<Answer = Result<T, Refusal>>,
) -> Verdict {
    cluster.ask(0, OnBehalfOf(caller.clone(), question)).map(drop)
}

fn session_of(cluster: &Cluster, user: &str, age_minutes: u64) -> Principal {
    let (_, new) =
        cluster.read(0, |on| session::issue_session(on, user, on.state.user(user)?.sub, &["pwd"])).expect("a user");
    let authenticated = new.authenticated.before(Duration::from_secs(60 * age_minutes));
    Principal::Session(Arc::new(Session { authenticated, ..new }))
}

fn token(cluster: &mut Cluster, name: &str, role: TokenRole, grants: &[TokenGrant]) -> Principal {
    cluster.api_token_actor(name, role, grants).into()
}

fn plan_object(cluster: &Cluster, run: &ApplyRun, object: DesiredObject) -> Plan {
    cluster.read(0, |on| apply::plan(on, run, &[object])).expect("a plan")
}

/// Applies one object with the operator's plan, so that only the commit can refuse it. The caller's own plan must
/// predict the result.
fn apply_as(
    cluster: &mut Cluster,
    caller: &Principal,
    name: &str,
    force: bool,
    object: impl Fn() -> DesiredObject,
) -> Verdict {
    let problem = plan_object(cluster, &apply_run(caller.actor(), name, force), object()).problems.pop();
    let run = apply_run(Actor::Operator, name, force);
    let steps = plan_object(cluster, &run, object()).steps.into_iter().filter(|(index, _)| index.is_some());
    let steps = steps.map(|(_, step)| (object(), step.digest)).collect();
    let verdict = request_as(cluster, caller, ApplySteps { run, steps });
    assert_eq!(problem.map(|problem| problem.refusal), verdict.clone().err());
    verdict
}

fn apply_run(actor: Actor, name: &str, force: bool) -> ApplyRun {
    ApplyRun { configuration: name.into(), actor, adopt: force, delete: false, overwrite: force, same_users: false }
}

fn object(kind: ObjectKind, name: &'static str, fields: Json) -> impl Fn() -> DesiredObject {
    move || DesiredObject::new(kind, name, fields.as_object().cloned())
}

fn leave_group(user: &str, group: &str) -> SetMembership {
    SetMembership { user: user.into(), group: group.into(), belongs: false }
}

fn policies(values: Json) -> SetPolicies {
    SetPolicies { values, replaces: false, author: None }
}

#[test]
fn session_that_loses_its_rights_during_a_request_writes_nothing() {
    let check = |event: fn(&mut Cluster), denial: UserDenial, name_is_refused: bool| {
        let cluster = &mut cluster_with_roles();
        let ada = session_of(cluster, "ada", 0);
        assert_eq!(request_as(cluster, &ada, user_with_hash("first", &[ADMINS])), Ok(()));
        event(cluster);
        assert_eq!(request_as(cluster, &ada, user_with_hash("second", &[])), Err(denial.into()));
        assert_eq!(
            request_as(cluster, &ada, EndAppAccess(RevokeConsent { user: "eva".into(), client: "x".into() })),
            Err(denial.into())
        );
        assert_eq!(request_as(cluster, &ada.actor().into(), user_with_hash("second", &[])).is_err(), name_is_refused);
    };
    check(|cluster| cluster.expect_ok(0, leave_group("ada", ADMINS)), UserDenial::Role, true);
    check(
        |cluster| cluster.expect_ok(0, SetDisabled { name: "ada".into(), disabled: true }),
        UserDenial::SessionEnded,
        true,
    );
    check(|cluster| cluster.expect_ok(0, EndSessions { user: "ada".into() }), UserDenial::SessionEnded, false);
    check(
        |cluster| cluster.expect_ok(0, policies(json!({ "two_factor": "everyone" }))),
        UserDenial::SessionEnded,
        false,
    );
    let replace = |cluster: &mut Cluster| {
        cluster.expect_ok(0, DeleteUser { name: "ada".into() });
        cluster.expect_ok(0, user_with_hash("ada", &[ADMINS]));
    };
    check(replace, UserDenial::SessionEnded, false);
}

#[test]
fn help_desk_changes_only_links_and_app_passwords_of_users_without_a_role() {
    let cluster = &mut cluster_with_roles();
    let (hal, refused) = (session_of(cluster, "hal", 60), Err(UserDenial::Role.into()));
    let revoke = |user: &str| RevokeAppPasswords { user: user.into(), id: None };
    assert_eq!(
        request_as(cluster, &hal, MakeLink { user: "eva".into(), purpose: LinkPurpose::Reset, maker: hal.actor() }),
        Ok(())
    );
    assert_eq!(request_as(cluster, &hal, revoke("eva")), Ok(()));
    assert_eq!(request_as(cluster, &hal, revoke("ada")), refused);
    assert_eq!(request_as(cluster, &hal, ResetFactors { name: "eva".into() }), refused);
    for other in [session_of(cluster, "eva", 0), Actor::Client("wiki".into()).into()] {
        assert_eq!(request_as(cluster, &other, revoke("eva")), refused);
    }
}

#[test]
fn old_session_of_a_script_makes_no_privileged_changes() {
    let cluster = &mut cluster_with_roles();
    let (recent, old) = (session_of(cluster, "ada", 14), session_of(cluster, "ada", 16));
    assert_eq!(request_as(cluster, &recent, user_with_hash("first", &[ADMINS])), Ok(()));
    assert_eq!(request_as(cluster, &old, user_with_hash("ordinary", &[])), Ok(()));
    assert_eq!(request_as(cluster, &old, SetDisabled { name: "first".into(), disabled: true }), Ok(()));
    let refused = Err(UserDenial::NotRecent.into());
    assert_eq!(request_as(cluster, &old, user_with_hash("second", &[ADMINS])), refused);
    let reset = MakeLink { user: USER.into(), purpose: LinkPurpose::Reset, maker: old.actor() };
    assert_eq!(request_as(cluster, &old, reset), refused);
    assert_eq!(request_as(cluster, &old, MakeEnrolmentLink { user: USER.into(), maker: old.actor() }), refused);
}

#[test]
fn ownership_record_that_controls_a_role_needs_the_grant() {
    let cluster = &mut cluster_with_roles();
    let limited = token(cluster, "ci", TokenRole::Admin, &[]);
    let deploy = token(cluster, "deploy", TokenRole::Admin, &[TokenGrant::Administrators]);
    let ben = |fields| object(ObjectKind::User, "ben", fields);
    let administrator = ben(json!({ "groups": [ADMINS] }));
    assert_eq!(apply_as(cluster, &deploy, "main", false, &administrator), Ok(()));
    assert_eq!(apply_as(cluster, &limited, "main", false, &administrator), Ok(()));
    assert_eq!(
        apply_as(cluster, &limited, "main", false, ben(json!({ "groups": [ADMINS, "ops"], "nickname": "B" }))),
        Ok(())
    );
    assert_eq!(apply_as(cluster, &limited, "other", true, &administrator), LACKS_GRANT);

    cluster.expect_ok(0, leave_group("ben", ADMINS));
    assert_eq!(apply_as(cluster, &limited, "main", true, ben(json!({}))), LACKS_GRANT);
    assert_eq!(apply_as(cluster, &deploy, "main", false, &administrator), Ok(()));
    assert!(!cluster.nodes[0].view.is_admin("ben"));

    // The files still list the name, so it must not pass to an account that the token controls.
    assert_eq!(request_as(cluster, &limited, DeleteUser { name: "ben".into() }), Ok(()));
    assert_eq!(apply_as(cluster, &limited, "main", true, ben(json!({}))), LACKS_GRANT);
    assert_eq!(apply_as(cluster, &limited, "main", true, object(ObjectKind::User, "eva", json!({}))), Ok(()));
    assert_eq!(request_as(cluster, &limited, RenameUser { user: "eva".into(), name: "Ben".into() }), LACKS_GRANT);
}

#[test]
fn batched_group_deletion_needs_the_grant_and_spares_a_recreated_group() {
    let cluster = &mut cluster_with_roles();
    let limited = token(cluster, "ci", TokenRole::Admin, &[]);
    cluster.expect_ok(0, policies(json!({ "two_factor_groups": ["ops"] })));
    let count_members = |cluster: &Cluster| cluster.read(0, |on| on.state.membership_count("ops"));
    let batch = cluster.read(0, |on| PrepareGroupDeletion::new(on.state, "ops"));
    assert_eq!(request_as(cluster, &limited, batch.clone()), LACKS_GRANT);
    assert_eq!(count_members(cluster), 2);
    cluster.expect_ok(0, batch.clone());
    assert_eq!(count_members(cluster), 0);
    cluster.expect_ok(0, FinishGroupDeletion(batch.clone()));

    cluster.add_group(0, "ops");
    cluster.expect_ok(0, user_with_hash("kim", &["ops"]));
    let gone = Err(Refusal::not_found("group", "ops"));
    assert_eq!(cluster.ask(0, batch.clone()), gone);
    assert_eq!(cluster.ask(0, FinishGroupDeletion(batch)), gone);
    assert_eq!(count_members(cluster), 1);
}

#[test]
fn two_factor_requirement_and_name_of_an_administrator_need_the_grant() {
    let cluster = &mut cluster_with_roles();
    let limited = token(cluster, "ci", TokenRole::Admin, &[]);
    cluster.expect_ok(0, policies(json!({ "two_factor_groups": ["ops"] })));
    for (user, expected) in [("eva", Ok(())), ("ada", LACKS_GRANT)] {
        assert_eq!(request_as(cluster, &limited, leave_group(user, "ops")), expected);
        assert_eq!(
            request_as(cluster, &limited, RenameUser { user: user.into(), name: format!("{user}2") }),
            expected
        );
    }
    assert_eq!(request_as(cluster, &limited, RenameGroup { group: ADMINS.into(), name: "root".into() }), LACKS_GRANT);
    assert_eq!(request_as(cluster, &limited, DeleteGroup { name: "ops".into() }), LACKS_GRANT);
    assert_eq!(apply_as(cluster, &limited, "main", true, object(ObjectKind::Group, "ops", json!({}))), LACKS_GRANT);
    let lift = || policies(json!({ "two_factor_groups": [] }));
    assert_eq!(
        request_as(cluster, &limited, lift()),
        Err(Refusal::Forbidden(TokenDenial::Grant(TokenGrant::Settings)))
    );
    cluster.expect_ok(0, lift());
    assert_eq!(request_as(cluster, &limited, leave_group("ada", "ops")), Ok(()));
}

#[test]
fn user_who_lost_a_factor_in_an_import_needs_an_enrolment_link() {
    let cluster = &mut cluster_with_roles();
    cluster.expect_ok(0, policies(json!({ "two_factor": "everyone" })));
    let user = |name: &str, needs_link| UserRecord {
        name: name.into(),
        profile: json!({}),
        needs_link,
        ..UserRecord::default()
    };
    let records = Records { users: vec![user("kim", Some("SMS".into())), user("tom", None)], ..Records::default() };
    cluster.expect_ok(
        0,
        Import { options: Options { source: "csv".into(), ..Options::default() }, records, is_partial: false },
    );
    let needs_link = |user| cluster.read(0, |on| on.state.enrolment(user, on.now.wall)).map(Enrolment::needs_link);
    assert_eq!(["kim", "tom"].map(needs_link), [Some(true), Some(false)]);
}

#[test]
fn plan_of_a_read_only_token_does_not_confirm_a_client_secret() {
    let cluster = &mut cluster_with_roles();
    let (reader, writer) =
        (token(cluster, "plan", TokenRole::ReadOnly, &[]), token(cluster, "ci", TokenRole::Admin, &[]));
    let app = |secret: &str| DesiredObject {
        secrets: [("client_secret".to_owned(), Some(secret.repeat(8).into()))].into(),
        ..object(ObjectKind::App, "wiki", json!({ "for": "everyone" }))()
    };
    assert_eq!(apply_as(cluster, &writer, "main", false, || app("right")), Ok(()));
    for (caller, differs) in [(reader, false), (writer, true)] {
        let plan =
            |secret| format!("{:?}", plan_object(cluster, &apply_run(caller.actor(), "main", true), app(secret)));
        assert_eq!(plan("right") != plan("wrong"), differs);
    }
}
