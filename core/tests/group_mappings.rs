//! Tests the memberships that group mappings grant: their origin, and the authorization of changes that cause them.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use symbolon_core::admin::apply::{self, ApplyRun, DesiredObject, Plan};
use symbolon_core::admin::scim::{CreateScimResource, MemberEdit, ScimInput};
use symbolon_core::admin::*;
use symbolon_core::login::{ExternalIdentity, LogInFromUpstream, Session, session};
use symbolon_core::request::{Actor, Context, Question, Refusal, UserDenial, WorkResults};
use symbolon_core::state::{
    Namespace, ObjectKind, SectionName, SectionSettings, SettingValue, TokenDenial, TokenGrant, TokenRole, View,
};
use symbolon_core::testkit::{ADMINS, USER};

use crate::common::cluster::Cluster;

const NEEDS_GRANT: Result<(), Refusal> = Err(Refusal::Forbidden(TokenDenial::Grant(TokenGrant::Administrators)));

/// A cluster in which the provider `work` and the source `hr` both know eva, who is in the source's group IT.
struct Fixture(Cluster);

fn provider() -> SectionName {
    SectionName::Upstream("work".into())
}

fn source() -> SectionName {
    SectionName::ScimSource("hr".into())
}

fn membership(group: &str, belongs: bool) -> SetMembership {
    SetMembership { user: "eva".into(), group: group.into(), belongs }
}

impl Fixture {
    fn new(nodes: usize) -> Fixture {
        let mut f = Fixture(Cluster::with_nodes(nodes));
        f.0.run_ms(5_000);
        f.map(provider(), &[]);
        f.map(source(), &[]);
        let eva = f.provision(Namespace::Users, &json!({ "userName": "eva", "externalId": "e1" }), &[]);
        f.provision(Namespace::Groups, &json!({ "displayName": "IT" }), &[eva]);
        f.0.run_ms(2_000);
        f
    }

    fn view(&self) -> &View {
        &self.0.nodes[0].view
    }

    fn read<T>(&self, read: impl FnOnce(&Context<'_>) -> T) -> T {
        let crypto = &self.0.nodes[0].crypto;
        read(&Context { state: self.view(), known: &WorkResults::default(), now: self.0.now(0), crypto })
    }

    fn run<T>(&mut self, question: impl Question<Answer = Result<T, Refusal>>) -> T {
        self.0.ask(0, question).expect("the operator may do this")
    }

    fn provision(&mut self, kind: Namespace, fields: &Value, members: &[String]) -> String {
        let members = MemberEdit { add: members.iter().cloned().collect(), ..MemberEdit::default() };
        let input = ScimInput { attributes: fields.as_object().expect("an object").clone(), active: None, members };
        self.run(CreateScimResource { source: "hr".into(), kind, input }).id
    }

    fn settings(&self, section: SectionName, mappings: &[&str]) -> SaveSettings {
        let texts: &[(&str, &str)] = match section == provider() {
            true => &[("issuer", "https://work.example"), ("client_id", "symbolon")],
            false => &[("provider", "work")],
        };
        let groups = ("groups".to_owned(), SettingValue::List(mappings.iter().map(|it| (*it).to_owned()).collect()));
        let texts = texts.iter().map(|(key, text)| ((*key).to_owned(), SettingValue::Text((*text).to_owned())));
        let settings = SectionSettings { values: texts.chain([groups]).collect(), ..SectionSettings::default() };
        SaveSettings::section(self.view(), section, settings)
    }

    fn map(&mut self, section: SectionName, mappings: &[&str]) {
        self.run(self.settings(section, mappings));
    }

    /// Signs eva in at the provider, and returns whether she is then an administrator.
    fn sign_in(&mut self, node: usize, groups: &[&str]) -> bool {
        let claims = json!({ "sub": "e1", "groups": groups }).as_object().expect("an object").clone();
        let who = ExternalIdentity { upstream: "work".into(), subject: "e1".into(), claims, authenticated: None };
        self.0.ask(node, LogInFromUpstream(who)).expect("the provider knows her");
        self.0.nodes[node].view.is_admin("eva")
    }

    fn token_without_grants(&mut self) -> Actor {
        let (name, grants, owner) = ("plain".into(), [].into(), Some(USER.into()));
        let (role, lifetime, creator) = (TokenRole::Admin, DEFAULT_TOKEN_LIFETIME, Actor::Operator);
        let id = self.run(CreateApiToken { name, role, grants, lifetime, owner, creator }).id;
        Actor::ApiToken(self.view().token_access(&id).expect("it exists").into())
    }

    fn plan(&self, section: SectionName, mappings: &[&str]) -> Plan {
        let (configuration, actor) = ("main".to_owned(), Actor::Operator);
        let run = ApplyRun { configuration, actor, adopt: true, delete: false, overwrite: false, same_users: false };
        let object = DesiredObject::new(ObjectKind::Settings, &section.to_string(), Some(Default::default()));
        let object = DesiredObject { checked: Ok(self.settings(section, mappings).updates.pop()), ..object };
        self.read(|on| apply::plan(on, &run, &[object])).expect("a plan")
    }
}

#[test]
fn removing_a_providers_mapping_withdraws_only_what_it_granted() {
    let mut f = Fixture::new(1);
    f.map(provider(), &["it = admins", "ops = admins"]);
    assert!(f.sign_in(0, &["it"]));
    f.map(provider(), &["it = admins"]);
    assert!(f.view().is_admin("eva"));
    f.map(provider(), &["ops = admins"]);
    assert!(!f.view().is_admin("eva") && f.view().is_admin(USER));

    assert!(f.sign_in(0, &["ops"]));
    f.run(RemoveSettings { section: provider() });
    assert!(!f.view().is_admin("eva"));

    f.map(provider(), &["it = admins"]);
    f.run(membership(ADMINS, true));
    assert!(f.sign_in(0, &["it"]));
    f.map(provider(), &[]);
    assert!(f.view().is_admin("eva"), "an administrator added her");
}

#[test]
fn membership_with_two_grantors_ends_with_the_last_mapping() {
    for order in [[provider(), source()], [source(), provider()]] {
        let mut f = Fixture::new(1);
        f.map(provider(), &["IT = admins"]);
        assert!(f.sign_in(0, &["IT"]));
        f.map(source(), &["IT = admins"]);
        for (section, remains) in order.into_iter().zip([true, false]) {
            f.map(section, &[]);
            assert_eq!(f.view().is_admin("eva"), remains);
        }
    }
}

#[test]
fn sign_in_without_the_providers_group_keeps_only_what_the_source_grants() {
    let mut f = Fixture::new(1);
    f.map(provider(), &["ops = admins", "ops = staff"]);
    f.map(source(), &["IT = admins"]);
    assert!(f.sign_in(0, &["ops"]) && f.view().is_member("eva", "staff"));
    assert!(f.sign_in(0, &[]), "the source still grants the role");
    assert!(!f.view().is_member("eva", "staff"));
}

#[test]
fn removal_by_hand_lasts_until_the_grantor_or_an_administrator_grants_again() {
    for section in [provider(), source()] {
        let mut f = Fixture::new(1);
        f.map(section.clone(), &["IT = admins"]);
        assert!(f.sign_in(0, &["IT"]));
        f.run(membership(ADMINS, false));
        assert!(f.view().overridden_mapped_groups("eva").contains(ADMINS));
        f.map(section, &["IT = admins", "Sales = staff"]);
        assert!(!f.sign_in(0, &["IT"]));

        let list = |f: &mut Fixture, is_listed: bool| {
            f.run(membership("IT", is_listed));
            f.sign_in(0, if is_listed { &["IT"] } else { &[] })
        };
        assert!(!list(&mut f, false) && list(&mut f, true));
        f.run(membership(ADMINS, false));
        f.run(membership(ADMINS, true));
        assert!(f.view().overridden_mapped_groups("eva").is_empty());
        assert!(list(&mut f, true) && !list(&mut f, false), "the mapping still manages the membership");
    }
}

#[test]
fn sign_in_concurrent_with_the_mappings_removal_leaves_no_role() {
    let mut f = Fixture::new(2);
    f.map(provider(), &["it = admins"]);
    assert!(!f.sign_in(0, &[]));
    f.0.run_ms(2_000);
    f.0.set_partitioned(0, 1, true);
    f.map(provider(), &[]);
    assert!(f.sign_in(1, &["it"]));
    f.0.set_partitioned(0, 1, false);
    f.0.run_ms(30_000);
    f.0.assert_converged();
    assert!(!f.view().is_admin("eva"));
}

#[test]
fn mapped_membership_is_protected_like_a_direct_one() {
    let mut f = Fixture::new(1);
    let eva = f.view().scim_record(Namespace::Users, "eva").unwrap().id.clone();
    f.provision(Namespace::Groups, &json!({ "displayName": "Staff" }), &[eva]);
    f.map(source(), &["IT = admins", "Staff = mfa"]);
    let row =
        BulkEdit::plan(f.view(), "eva", Default::default(), Some(&["Staff".into(), "mfa".into()].into()), false);
    assert_eq!(row, Ok(BulkEdit::default()), "a row that omits IT keeps the role");
    let sub = f.view().user("eva").unwrap().sub.to_string();
    let leave = BulkEdit { remove_groups: ["IT".into()].into(), ..BulkEdit::default() };
    assert!(leave.check(f.view(), "eva", &sub).is_err());

    let (_, new) = f.read(|on| session::issue_session(on, USER, on.state.user(USER)?.sub, &["pwd"])).unwrap();
    let authenticated = new.authenticated.before(Duration::from_secs(1800));
    let stale = Principal::Session(Arc::new(Session { authenticated, in_browser: true, ..new }));
    assert_eq!(f.0.ask(0, OnBehalfOf(stale.clone(), membership("IT", false))), Ok(()));
    assert_eq!(f.0.ask(0, OnBehalfOf(stale, membership("IT", true))), Err(UserDenial::NotRecentForRole.into()));

    f.run(SetPolicies { values: json!({ "two_factor_groups": ["mfa"] }), replaces: false, author: None });
    let token = f.token_without_grants();
    assert_eq!(f.0.ask(0, OnBehalfOf(token.clone(), membership("Staff", false))), Ok(()), "she has no role");
    f.run(membership("Staff", true));
    f.run(membership("IT", true));
    assert_eq!(f.0.ask(0, OnBehalfOf(token, membership("Staff", false))), NEEDS_GRANT);
}

#[test]
fn plan_shows_demotions_and_refuses_the_last_one() {
    for section in [provider(), source()] {
        let mut f = Fixture::new(1);
        f.map(section.clone(), &["IT = admins"]);
        assert!(f.sign_in(0, &["IT"]));
        let plan = f.plan(section.clone(), &["I T = admins"]);
        assert_eq!(plan.steps[0].1.notes, [("role_withdrawn", "eva".to_owned())]);
        f.run(SetMembership { user: USER.into(), group: ADMINS.into(), belongs: false });
        assert_eq!(f.plan(section.clone(), &["I T = admins"]).problems.len(), 1);
        let edit = f.settings(section.clone(), &["I T = admins"]);
        assert!(matches!(f.0.ask(0, edit), Err(Refusal::Invalid(invalid)) if invalid.field == "groups"));
        assert!(f.view().is_admin("eva"));
        assert!(f.plan(section, &["IT = admins", "Sales = staff"]).problems.is_empty());
    }
}

#[test]
fn copying_an_administrators_address_needs_the_grant_under_the_policy() {
    let mut f = Fixture::new(1);
    let edit = |name: &str, profile| EditUser { name: name.into(), profile, password: None };
    let protect =
        |is_on| SetPolicies { values: json!({ "protect_admin_addresses": is_on }), replaces: false, author: None };
    f.run(edit(USER, json!({ "email": "boss@example.org" })));
    let token = f.token_without_grants();
    for (is_on, profile, expected) in [
        (true, json!({ "email": "Boss@example.org" }), NEEDS_GRANT),
        (true, json!({ "email": "eva@example.org" }), Ok(())),
        (false, json!({ "email": "boss@example.org" }), Ok(())),
        (true, json!({ "name": "Eva" }), Ok(())),
        (true, json!({ "email_verified": true }), NEEDS_GRANT),
    ] {
        f.run(protect(is_on));
        assert_eq!(f.0.ask(0, OnBehalfOf(token.clone(), edit("eva", profile))).map(drop), expected);
    }
}
