//! The subjects of imported users: what apps receive, which values are refused, and conflicts between nodes.

use std::collections::BTreeMap;

use symbolon_core::admin::{DeleteUser, RenameUser, SetDisabled};
use symbolon_core::apps::AppIdentity;
use symbolon_core::login::imported::{self, SourceSubjects};
use symbolon_core::oauth::{Authorize, SendLogoutTokens};
use symbolon_core::request::{Change, Context, Decision, DecisionResult, Outcome, Refusal, Work};
use symbolon_core::state::{
    Client, CollectionValue, Credential, FormerSubjects, MAX_SUBJECT_BYTES, Profile, Sub, SubjectOwnership,
    UserRange, View,
};

use crate::common::cluster::Cluster;
use crate::common::cluster::Write;
use crate::common::requests::{invalid_field, new_user};
use crate::oauth_fixture::claims;
use crate::oauth_fixture::flow::{EVA, Flow};
use symbolon_core::state::{CellId, Value, status};

pub const UUID: &str = "0b7e7f5c-3c1a-4d0e-9a51-6f2d8c4b1e77";
const FEDERATED: &str = "f:0b7e7f5c:eva \"e\"";

type Factors = Box<dyn Fn(&Context<'_>, &str, Sub) -> Vec<Change> + Send + Sync>;

/// Creates a user with the password `secret`, as an import does.
pub struct ImportUser {
    pub name: String,
    pub sub: Option<String>,
    pub by_app: BTreeMap<String, String>,
    pub is_disabled: bool,
    pub factors: Factors,
}

pub fn user(name: &str, sub: Option<&str>) -> ImportUser {
    let (name, sub, factors) = (name.to_owned(), sub.map(str::to_owned), Box::new(no_factors));
    ImportUser { name, sub, by_app: BTreeMap::new(), is_disabled: false, factors }
}

fn no_factors(_: &Context<'_>, _: &str, _: Sub) -> Vec<Change> {
    Vec::new()
}

impl Decision for ImportUser {
    type Value = Sub;
    type Fault = Refusal;

    const NAME: &'static str = "import_user";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Sub> {
        let (name, sub, by_app) = (self.name.as_str(), self.sub.as_deref(), &self.by_app);
        let source = SourceSubjects { source: "csv", sub, by_app, email: None, is_disabled: self.is_disabled };
        let imported::ImportedSubjects { sub, mut changes, .. } = imported::derive_subjects(on.state, name, source)?;
        changes.push(Change::put(name, &Profile { sub: Some(sub), ..Profile::default() })?);
        changes.push(Change::put(name, &sub)?);
        changes.push(Change::put(name, &Credential::new("secret".into(), on.now.wall, sub))?);
        changes.extend((self.factors)(on, name, sub));
        Ok((sub, changes))
    }
}

fn add(cluster: &mut Cluster, name: &str) -> Sub {
    cluster.ask(0, new_user(name, &[], None)).expect("the name is free")
}

fn delete(cluster: &mut Cluster, name: &str) {
    cluster.ask(0, DeleteUser { name: name.into() }).expect("the user exists");
}

fn is_disabled(view: &View, name: &str) -> bool {
    view.user(name).expect("the user exists").is_disabled
}

#[test]
fn any_valid_subject_is_kept_and_only_lowercase_uuids_become_the_users_own() {
    let mut cluster = Cluster::with_nodes(1);
    let longest = "x".repeat(MAX_SUBJECT_BYTES);
    let cases = [
        (UUID, false),
        ("1B7E7F5C-3C1A-4D0E-9A51-6F2D8C4B1E77", true),
        // The form that marks a user of an upstream provider.
        ("2b7e7f5c-3c1a-8d8e-9a51-6f2d8c4b1e77", true),
        (FEDERATED, true),
        (longest.as_str(), true),
    ];
    for (number, (subject, is_stored)) in cases.into_iter().enumerate() {
        let name = format!("user{number}");
        let sub = cluster.ask(0, user(&name, Some(subject))).expect("a valid subject");
        let view = &cluster.nodes[0].view;
        assert_eq!(view.public_subject(&name, sub), subject);
        assert_eq!(view.former_subjects(&name, sub).is_some(), is_stored, "{subject}");
        assert!(!is_disabled(view, &name));
        assert_eq!(view.subject_ownership(subject), Some(SubjectOwnership::User(name)));
    }
    for subject in ["", " a", "a\n", "é", &"y".repeat(MAX_SUBJECT_BYTES + 1), &UUID.to_uppercase(), FEDERATED] {
        assert_eq!(invalid_field(cluster.ask(0, user("other", Some(subject)))).as_deref(), Some("sub"), "{subject}");
    }
    let client = cluster.create_client(0);
    assert_eq!(invalid_field(cluster.ask(0, user("other", Some(&client)))).as_deref(), Some("sub"));
    cluster.ask(0, ImportUser { is_disabled: true, ..user("idle", Some("idle-1")) }).expect("a valid subject");
    assert!(is_disabled(&cluster.nodes[0].view, "idle"));
}

#[test]
fn subjects_survive_renames_and_are_never_inherited_or_reused() {
    let mut cluster = Cluster::with_nodes(1);
    let by_app = [("wiki".to_owned(), "sector-1".to_owned())].into();
    let sub = cluster.ask(0, ImportUser { by_app, ..user("eva", Some(FEDERATED)) }).expect("valid subjects");
    // The first lookup of a UUID builds the index, and the second finds a user who was added to it later.
    for name in ["early", "late"] {
        let native = add(&mut cluster, name).to_string();
        assert_eq!(cluster.nodes[0].view.subject_ownership(&native), Some(SubjectOwnership::User(name.into())));
        delete(&mut cluster, name);
        assert_eq!(cluster.nodes[0].view.subject_ownership(&native), Some(SubjectOwnership::Deleted));
    }
    cluster.ask(0, RenameUser { user: "eva".into(), name: "eve".into() }).expect("the name is free");
    for disabled in [true, false] {
        cluster.ask(0, SetDisabled { name: "eva".into(), disabled }).expect("she exists");
        let view = &cluster.nodes[0].view;
        assert_eq!(is_disabled(view, "eva"), disabled);
    }
    let view = &cluster.nodes[0].view;
    let identity = AppIdentity::for_user(view, &Client::default(), "eva").expect("she exists");
    assert_eq!(["wiki", "crm"].map(|app| identity.subject(view, app, "eva")), ["sector-1", FEDERATED]);

    delete(&mut cluster, "eva");
    let namesake = add(&mut cluster, "eva");
    let view = &cluster.nodes[0].view;
    assert_eq!(view.public_subject("eva", namesake), namesake.to_string());
    assert!(view.ids(FormerSubjects::COLLECTION, "").next().is_none() && !is_disabled(view, "eva"));
    for subject in [FEDERATED, "sector-1", &sub.to_string()] {
        assert_eq!(invalid_field(cluster.ask(0, user("other", Some(subject)))).as_deref(), Some("sub"), "{subject}");
    }
    let first = cluster.ask(0, user("ben", None)).expect("a new user");
    delete(&mut cluster, "ben");
    assert_ne!(cluster.ask(0, user("ben", None)).expect("a new user"), first);
}

#[test]
fn concurrent_imports_give_one_user_or_disable_both() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.set_partitioned(0, 1, true);
    let mut derived = Vec::new();
    for (place, names) in [["a1", "b1"], ["a2", "b2"]].into_iter().enumerate() {
        derived.push(cluster.ask(place, user("ben", None)).expect("a new user"));
        for (name, subject) in names.into_iter().zip([UUID, FEDERATED]) {
            cluster.ask(place, user(name, Some(subject))).expect("this side knows no conflict");
        }
    }
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert_eq!(derived[0], derived[1]);
    cluster.reboot(1);
    cluster.run_ms(10_000);
    let disabled = |view: &View| Vec::from_iter(view.disabled_users(&UserRange::after("")).map(str::to_owned));
    cluster.nodes.iter().for_each(|node| assert_eq!(disabled(&node.view), ["a1", "a2", "b1", "b2"]));
    let enabled = cluster.ask(0, SetDisabled { name: "a1".into(), disabled: false });
    assert_eq!(invalid_field(enabled).as_deref(), Some("sub"));
    cluster.ask(0, SetDisabled { name: "b1".into(), disabled: true }).expect("the user exists");

    delete(&mut cluster, "a2");
    delete(&mut cluster, "b2");
    cluster.run_ms(10_000);
    for node in &cluster.nodes {
        assert_eq!(disabled(&node.view), ["b1"]);
        assert_eq!(node.view.subject_ownership(UUID), Some(SubjectOwnership::User("a1".into())));
    }
}

#[test]
fn stored_status_of_an_enabled_user_with_former_subjects_is_not_a_denial() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.ask(0, user("eva", Some(FEDERATED))).expect("a valid subject");

    for (stored, expected) in [(2, false), (3, true)] {
        let status = Change::Put(CellId::new(status::USERS, "eva"), Value::from_bytes(&[stored]));
        cluster.ask(0, Write(vec![status]));
        assert_eq!(is_disabled(&cluster.nodes[0].view, "eva"), expected, "{stored}");
    }
}

/// Deletes eva, without a revocation: her absence ends her sessions as well.
fn delete_eva(flow: &mut Flow) {
    let Outcome::Done { changes, .. } = flow.world.decide(&DeleteUser { name: "eva".into() }) else {
        panic!("she exists")
    };
    for change in changes {
        if let Change::Put(cell, value) = change {
            flow.world.put_value(cell.collection, &cell.id, value);
        }
    }
    flow.world.remove::<Sub>("eva");
    flow.world.remove::<FormerSubjects>("eva");
}

#[test]
fn tokens_hints_and_logout_tokens_use_the_former_subject() {
    for (app, expected) in [("web", "sector-1"), ("phone", FEDERATED)] {
        let mut flow = Flow::new();
        flow.world.edit_client("web", |web| web.backchannel_logout_uri = Some("https://app.example/out".into()));
        let by_app = [(app.to_owned(), "sector-1".to_owned())].into();
        flow.world.put("eva", &FormerSubjects { sub: EVA, public: Some(FEDERATED.into()), by_app });
        let question = Authorize::new(&flow.query(""), Some(flow.cookie.clone().into()));
        let Outcome::Done { changes, .. } = flow.world.decide(&question) else { panic!("it is decided") };
        flow.apply(changes);

        let tokens = flow.redeem(&flow.code(), "").expect("a valid code");
        let hint = tokens.id_token.clone().expect("an ID token");
        let introspected = flow.world.introspect_json(&tokens.access_token);
        let userinfo = flow.userinfo(&tokens).expect("a valid token");
        for claims in [claims(&hint), claims(&tokens.access_token), introspected, userinfo] {
            assert_eq!(claims["sub"], expected, "{claims}");
        }
        assert_eq!(
            flow.redirect_params(&flow.query(&format!("&prompt=none&id_token_hint={hint}")), true)[0].0,
            "code"
        );

        let sid = flow.session().sid;
        delete_eva(&mut flow);
        let Outcome::Work(Work::SendLogoutToken { text, .. }) = flow.world.decide(&SendLogoutTokens { sid }) else {
            panic!("the app gets a logout token")
        };
        assert_eq!(claims(&text)["sub"], expected);
    }
}
