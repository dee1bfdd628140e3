//! Tests that admin requests are authorized when they commit, including callers who lose their rights during a
//! request and indirect privilege escalation.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value as Json, json};
use symbolon_core::admin::apply::{self, ApplyRun, ApplySteps, DesiredObject, Plan};
use symbolon_core::admin::import::{Import, Options, Records, UserRecord};
use symbolon_core::admin::*;
use symbolon_core::config::Config;
use symbolon_core::login::{LinkPurpose, MakeEnrolmentLink, MakeLink, RevokeAppPasswords, Session, session};
use symbolon_core::oauth::RevokeConsent;
use symbolon_core::request::{Actor, Context, Question, Refusal, UserDenial, WorkResults};
use symbolon_core::state::{Enrolment, ObjectKind, TokenDenial, TokenGrant, TokenRole};
use symbolon_core::testkit::{ADMINS, USER};

use crate::common::cluster::Cluster;

type Verdict = Result<(), Refusal>;

const LACKS_GRANT: Verdict = Err(Refusal::Forbidden(TokenDenial::Grant(TokenGrant::Administrators)));

/// One node with the administrator ada, the help desk member hal, and the user eva.
struct Fixture(Cluster);

impl Fixture {
    fn new() -> Fixture {
        let mut f = Fixture(Cluster::with_nodes(1));
        f.0.kill(0);
        f.0.nodes[0].config = Arc::new(Config { helper_group: "helpdesk".into(), ..(*f.0.nodes[0].config).clone() });
        f.0.boot(0).expect("an intact disk");
        f.0.run_ms(2_000);
        for name in ["helpdesk", "ops"] {
            f.expect_ok(EditGroup { name: name.into(), fields: json!({}) });
        }
        for user in [
            add_user_request("ada", &[ADMINS, "ops"]),
            add_user_request("hal", &["helpdesk"]),
            add_user_request("eva", &["ops"]),
        ] {
            f.expect_ok(user);
        }
        f
    }

    fn expect_ok<T>(&mut self, question: impl Question<Answer = Result<T, Refusal>>) -> T {
        self.0.ask(0, question).expect("a valid request")
    }

    fn request_as<T: Send + 'static>(
        &mut self,
        caller: &Principal,
        question: impl Question<Answer = Result<T, Refusal>>,
    ) -> Verdict {
        self.0.ask(0, OnBehalfOf(caller.clone(), question)).map(drop)
    }

    fn read<T>(&self, read: impl FnOnce(&Context<'_>) -> T) -> T {
        let node = &self.0.nodes[0];
        read(&Context { state: &node.view, known: &WorkResults::default(), now: self.0.now(0), crypto: &node.crypto })
    }

    fn session(&self, user: &str, age_minutes: u64) -> Principal {
        let (_, new) =
            self.read(|on| session::issue_session(on, user, on.state.user(user)?.sub, &["pwd"])).expect("a user");
        let authenticated = new.authenticated.before(Duration::from_secs(60 * age_minutes));
        Principal::Session(Arc::new(Session { authenticated, ..new }))
    }

    fn token(&mut self, name: &str, role: TokenRole, grants: &[TokenGrant]) -> Principal {
        let (name, grants, owner) = (name.into(), grants.iter().copied().collect(), Some(USER.into()));
        let (lifetime, creator) = (DEFAULT_TOKEN_LIFETIME, Actor::Operator);
        let created = self.expect_ok(CreateApiToken { name, role, grants, lifetime, owner, creator });
        Actor::ApiToken(self.0.nodes[0].view.token_access(&created.id).expect("a token").into()).into()
    }

    fn plan(&self, run: &ApplyRun, object: DesiredObject) -> Plan {
        self.read(|on| apply::plan(on, run, &[object])).expect("a plan")
    }

    /// Applies one object with the operator's plan, so that only the commit can refuse it. The caller's own plan must
    /// predict the result.
    fn apply(&mut self, caller: &Principal, name: &str, force: bool, object: impl Fn() -> DesiredObject) -> Verdict {
        let problem = self.plan(&apply_run(caller.actor(), name, force), object()).problems.pop();
        let run = apply_run(Actor::Operator, name, force);
        let steps = self.plan(&run, object()).steps.into_iter().filter(|(index, _)| index.is_some());
        let steps = steps.map(|(_, step)| (object(), step.digest)).collect();
        let verdict = self.request_as(caller, ApplySteps { run, steps });
        assert_eq!(problem.map(|problem| problem.refusal), verdict.clone().err());
        verdict
    }
}

fn apply_run(actor: Actor, name: &str, force: bool) -> ApplyRun {
    ApplyRun { configuration: name.into(), actor, adopt: force, delete: false, overwrite: force, same_users: false }
}

fn object(kind: ObjectKind, name: &'static str, fields: Json) -> impl Fn() -> DesiredObject {
    move || DesiredObject::new(kind, name, fields.as_object().cloned())
}

fn add_user_request(name: &str, groups: &[&str]) -> AddUser {
    let groups = groups.iter().map(|group| (*group).to_owned()).collect();
    AddUser { name: name.into(), profile: json!({}), groups, password: Some(Password::Hash("hash".into())) }
}

fn leave_group(user: &str, group: &str) -> SetMembership {
    SetMembership { user: user.into(), group: group.into(), belongs: false }
}

fn policies(values: Json) -> SetPolicies {
    SetPolicies { values, replaces: false, author: None }
}

#[test]
fn session_that_loses_its_rights_during_a_request_writes_nothing() {
    let check = |event: fn(&mut Fixture), denial: UserDenial, name_is_refused: bool| {
        let f = &mut Fixture::new();
        let ada = f.session("ada", 0);
        assert_eq!(f.request_as(&ada, add_user_request("first", &[ADMINS])), Ok(()));
        event(f);
        assert_eq!(f.request_as(&ada, add_user_request("second", &[])), Err(denial.into()));
        assert_eq!(
            f.request_as(&ada, EndAppAccess(RevokeConsent { user: "eva".into(), client: "x".into() })),
            Err(denial.into())
        );
        assert_eq!(f.request_as(&ada.actor().into(), add_user_request("second", &[])).is_err(), name_is_refused);
    };
    check(|f| f.expect_ok(leave_group("ada", ADMINS)), UserDenial::Role, true);
    check(|f| f.expect_ok(SetDisabled { name: "ada".into(), disabled: true }), UserDenial::SessionEnded, true);
    check(|f| f.expect_ok(EndSessions { user: "ada".into() }), UserDenial::SessionEnded, false);
    check(|f| f.expect_ok(policies(json!({ "two_factor": "everyone" }))), UserDenial::SessionEnded, false);
    let replace = |f: &mut Fixture| {
        f.expect_ok(DeleteUser { name: "ada".into() });
        f.expect_ok(add_user_request("ada", &[ADMINS]));
    };
    check(replace, UserDenial::SessionEnded, false);
}

#[test]
fn help_desk_changes_only_links_and_app_passwords_of_users_without_a_role() {
    let f = &mut Fixture::new();
    let (hal, refused) = (f.session("hal", 60), Err(UserDenial::Role.into()));
    let revoke = |user: &str| RevokeAppPasswords { user: user.into(), id: None };
    assert_eq!(
        f.request_as(&hal, MakeLink { user: "eva".into(), purpose: LinkPurpose::Reset, maker: hal.actor() }),
        Ok(())
    );
    assert_eq!(f.request_as(&hal, revoke("eva")), Ok(()));
    assert_eq!(f.request_as(&hal, revoke("ada")), refused);
    assert_eq!(f.request_as(&hal, ResetFactors { name: "eva".into() }), refused);
    for other in [f.session("eva", 0), Actor::Client("wiki".into()).into()] {
        assert_eq!(f.request_as(&other, revoke("eva")), refused);
    }
}

#[test]
fn old_session_of_a_script_makes_privileged_changes_only_without_the_policy() {
    let f = &mut Fixture::new();
    let (recent, old) = (f.session("ada", 14), f.session("ada", 16));
    assert_eq!(f.request_as(&recent, add_user_request("first", &[ADMINS])), Ok(()));
    assert_eq!(f.request_as(&old, add_user_request("ordinary", &[])), Ok(()));
    assert_eq!(f.request_as(&old, SetDisabled { name: "first".into(), disabled: true }), Ok(()));
    for expected in [Err(UserDenial::NotRecent.into()), Ok(())] {
        assert_eq!(f.request_as(&old, add_user_request("second", &[ADMINS])), expected);
        assert_eq!(
            f.request_as(&old, MakeLink { user: USER.into(), purpose: LinkPurpose::Reset, maker: old.actor() }),
            expected
        );
        assert_eq!(f.request_as(&old, MakeEnrolmentLink { user: USER.into(), maker: old.actor() }), expected);
        f.expect_ok(policies(json!({ "require_recent_sign_in": false })));
    }
}

#[test]
fn ownership_record_that_controls_a_role_needs_the_grant() {
    let f = &mut Fixture::new();
    let limited = f.token("ci", TokenRole::Admin, &[]);
    let deploy = f.token("deploy", TokenRole::Admin, &[TokenGrant::Administrators]);
    let ben = |fields| object(ObjectKind::User, "ben", fields);
    let administrator = ben(json!({ "groups": [ADMINS] }));
    assert_eq!(f.apply(&deploy, "main", false, &administrator), Ok(()));
    assert_eq!(f.apply(&limited, "main", false, &administrator), Ok(()));
    assert_eq!(f.apply(&limited, "main", false, ben(json!({ "groups": [ADMINS, "ops"], "nickname": "B" }))), Ok(()));
    assert_eq!(f.apply(&limited, "other", true, &administrator), LACKS_GRANT);

    f.expect_ok(leave_group("ben", ADMINS));
    assert_eq!(f.apply(&limited, "main", true, ben(json!({}))), LACKS_GRANT);
    assert_eq!(f.apply(&deploy, "main", false, &administrator), Ok(()));
    assert!(!f.0.nodes[0].view.is_admin("ben"));

    // The files still list the name, so it must not pass to an account that the token controls.
    assert_eq!(f.request_as(&limited, DeleteUser { name: "ben".into() }), Ok(()));
    assert_eq!(f.apply(&limited, "main", true, ben(json!({}))), LACKS_GRANT);
    assert_eq!(f.apply(&limited, "main", true, object(ObjectKind::User, "eva", json!({}))), Ok(()));
    assert_eq!(f.request_as(&limited, RenameUser { user: "eva".into(), name: "Ben".into() }), LACKS_GRANT);
}

#[test]
fn batched_group_deletion_needs_the_grant_and_spares_a_recreated_group() {
    let f = &mut Fixture::new();
    let limited = f.token("ci", TokenRole::Admin, &[]);
    f.expect_ok(policies(json!({ "two_factor_groups": ["ops"] })));
    let count_members = |f: &Fixture| f.read(|on| on.state.membership_count("ops"));
    let batch = f.read(|on| PrepareGroupDeletion::new(on.state, "ops"));
    assert_eq!(f.request_as(&limited, batch.clone()), LACKS_GRANT);
    assert_eq!(count_members(f), 2);
    f.expect_ok(batch.clone());
    assert_eq!(count_members(f), 0);
    f.expect_ok(FinishGroupDeletion(batch.clone()));

    f.expect_ok(EditGroup { name: "ops".into(), fields: json!({}) });
    f.expect_ok(add_user_request("kim", &["ops"]));
    let gone = Err(Refusal::not_found("group", "ops"));
    assert_eq!(f.0.ask(0, batch.clone()), gone);
    assert_eq!(f.0.ask(0, FinishGroupDeletion(batch)), gone);
    assert_eq!(count_members(f), 1);
}

#[test]
fn two_factor_requirement_and_name_of_an_administrator_need_the_grant() {
    let f = &mut Fixture::new();
    let limited = f.token("ci", TokenRole::Admin, &[]);
    f.expect_ok(policies(json!({ "two_factor_groups": ["ops"] })));
    for (user, expected) in [("eva", Ok(())), ("ada", LACKS_GRANT)] {
        assert_eq!(f.request_as(&limited, leave_group(user, "ops")), expected);
        assert_eq!(f.request_as(&limited, RenameUser { user: user.into(), name: format!("{user}2") }), expected);
    }
    assert_eq!(f.request_as(&limited, RenameGroup { group: ADMINS.into(), name: "root".into() }), LACKS_GRANT);
    assert_eq!(f.request_as(&limited, DeleteGroup { name: "ops".into() }), LACKS_GRANT);
    assert_eq!(f.apply(&limited, "main", true, object(ObjectKind::Group, "ops", json!({}))), LACKS_GRANT);
    let lift = || policies(json!({ "two_factor_groups": [] }));
    assert_eq!(f.request_as(&limited, lift()), Err(Refusal::Forbidden(TokenDenial::Grant(TokenGrant::Settings))));
    f.expect_ok(lift());
    assert_eq!(f.request_as(&limited, leave_group("ada", "ops")), Ok(()));
}

#[test]
fn user_who_lost_a_factor_in_an_import_needs_an_enrolment_link() {
    let f = &mut Fixture::new();
    f.expect_ok(policies(json!({ "two_factor": "everyone" })));
    let user = |name: &str, needs_link| UserRecord {
        name: name.into(),
        profile: json!({}),
        needs_link,
        ..UserRecord::default()
    };
    let records = Records { users: vec![user("kim", Some("SMS".into())), user("tom", None)], ..Records::default() };
    f.expect_ok(Import {
        options: Options { source: "csv".into(), ..Options::default() },
        records,
        is_partial: false,
    });
    let needs_link = |user| f.read(|on| on.state.enrolment(user, on.now.wall)).map(Enrolment::needs_link);
    assert_eq!(["kim", "tom"].map(needs_link), [Some(true), Some(false)]);
}

#[test]
fn plan_of_a_read_only_token_does_not_confirm_a_client_secret() {
    let f = &mut Fixture::new();
    let (reader, writer) = (f.token("plan", TokenRole::ReadOnly, &[]), f.token("ci", TokenRole::Admin, &[]));
    let app = |secret: &str| DesiredObject {
        secrets: [("client_secret".to_owned(), Some(secret.repeat(8).into()))].into(),
        ..object(ObjectKind::App, "wiki", json!({ "for": "everyone" }))()
    };
    assert_eq!(f.apply(&writer, "main", false, || app("right")), Ok(()));
    for (caller, differs) in [(reader, false), (writer, true)] {
        let plan = |secret| format!("{:?}", f.plan(&apply_run(caller.actor(), "main", true), app(secret)));
        assert_eq!(plan("right") != plan("wrong"), differs);
    }
}
