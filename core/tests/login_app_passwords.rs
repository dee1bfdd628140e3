//! Tests app passwords: which apps accept them, which events revoke them, and that a revocation is permanent.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use symbolon_core::admin::*;
use symbolon_core::config::{MAX_APP_PASSWORDS, MAX_CREDENTIAL_TTL};
use symbolon_core::crdt::ExpiringMap;
use symbolon_core::login::*;
use symbolon_core::replica::Table;
use symbolon_core::request::Refusal;
use symbolon_core::state::{AppPassword, DenialReason, MAX_APP_PASSWORD_NAME_BYTES, View};
use symbolon_core::testkit;

use crate::common::cluster::Cluster;
use crate::common::requests::{login, new_user, plain};

const PASSWORD: &str = "a long enough secret";
const DAY: Duration = Duration::from_secs(24 * 3600);

pub fn add_ldap_app(cluster: &mut Cluster, id: &str) {
    cluster.add_app(0, id, json!({ "ldap": true })).expect("a new app");
}

fn add_eva(cluster: &mut Cluster) {
    cluster.ask(0, new_user("eva", &[], plain(PASSWORD))).expect("a new user");
}

/// A cluster with the user eva, and the LDAP apps mail and calendar.
fn cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    add_eva(&mut cluster);
    add_ldap_app(&mut cluster, "mail");
    add_ldap_app(&mut cluster, "calendar");
    cluster.run_ms(2_000);
    cluster
}

fn sign_in(cluster: &mut Cluster, index: usize) -> Session {
    cluster.sign_in(index, "eva", PASSWORD).session
}

pub fn request(session: &Session, name: &str) -> CreateAppPassword {
    CreateAppPassword { session: session.clone(), client: "mail".into(), name: name.into(), lifetime: None }
}

fn create(cluster: &mut Cluster, index: usize) -> CreatedAppPassword {
    let session = sign_in(cluster, index);
    cluster.ask(index, request(&session, &format!("phone {index}"))).expect("a valid request")
}

fn check(cluster: &Cluster, index: usize, password: &str) -> Result<Arc<str>, AppPasswordDenial> {
    cluster.nodes[index].view.check_app_password("mail", "eva", password, cluster.now(index).wall)
}

/// The result when all expiring entries are gone.
fn check_later(cluster: &Cluster, index: usize, password: &str) -> Result<Arc<str>, AppPasswordDenial> {
    let later = cluster.now(index).wall.after(2 * MAX_CREDENTIAL_TTL);
    let view = View { entries: ExpiringMap::new(later), ..View::clone(&cluster.nodes[index].view) };
    view.check_app_password("mail", "eva", password, later)
}

fn refused_field(cluster: &mut Cluster, request: CreateAppPassword) -> String {
    match cluster.ask(0, request) {
        Err(AccountFault::Invalid(invalid)) => invalid.field.to_string(),
        other => panic!("expected an invalid field: {other:?}"),
    }
}

fn set_rule(cluster: &mut Cluster, profile: serde_json::Value) {
    cluster.ask(0, EditClient { id: "mail".into(), profile }).expect("a valid rule");
}

fn set_denial(cluster: &mut Cluster, client: &str, denied: bool) {
    let denial = SetDenial { user: "eva".into(), client: client.into(), denied, by: "operator".into() };
    cluster.ask(0, denial).expect("both exist");
}

/// Sets up an authenticator app, and returns a recovery code.
fn add_authenticator(cluster: &mut Cluster) -> String {
    let session = sign_in(cluster, 0);
    cluster.add_authenticator(0, session).1[0].to_string()
}

type RevokingEvent = fn(&mut Cluster);

/// The events on the first node that revoke all of eva's passwords for mail. Each is undone where that is possible.
const REVOKING_EVENTS: [(&str, RevokingEvent); 11] = [
    ("revoking all", |cluster| {
        cluster.ask(0, RevokeAppPasswords { user: "eva".into(), id: None }).expect("she exists");
    }),
    ("signing out everywhere", |cluster| cluster.ask(0, EndSessions { user: "eva".into() }).expect("she exists")),
    ("resetting factors", |cluster| cluster.ask(0, ResetFactors { name: "eva".into() }).expect("she exists")),
    ("setting a password", |cluster| {
        let edit = EditUser { name: "eva".into(), profile: json!({}), password: plain("set by an administrator") };
        cluster.ask(0, edit).expect("she exists");
    }),
    ("changing her password", |cluster| {
        let change =
            ChangePassword { session: sign_in(cluster, 0), password: "one that she chose".to_owned().into() };
        cluster.ask(0, change).expect("a fresh session");
    }),
    ("adding a second factor", |cluster| drop(add_authenticator(cluster))),
    ("disabling", |cluster| {
        for disabled in [true, false] {
            cluster.ask(0, SetDisabled { name: "eva".into(), disabled }).expect("she exists");
        }
    }),
    ("denying", |cluster| {
        set_denial(cluster, "mail", true);
        set_denial(cluster, "mail", false);
    }),
    ("deleting the user", |cluster| {
        cluster.ask(0, DeleteUser { name: "eva".into() }).expect("she exists");
        add_eva(cluster);
    }),
    ("deleting the app", |cluster| {
        cluster.ask(0, DeleteClient { id: "mail".into() }).expect("it exists");
        add_ldap_app(cluster, "mail");
    }),
    ("revoking everything", |cluster| drop(cluster.ask(0, RevokeEverything).expect("it cannot fail"))),
];

#[test]
fn password_opens_one_app_for_one_user_in_any_spelling_and_only_its_hash_is_stored() {
    let mut cluster = cluster(2);
    let password = create(&mut cluster, 0).password.to_string();
    cluster.run_ms(2_000);
    let letters = password.replace('-', "");
    let pasted = [" ", "\u{a0}", "\u{2011}", "\u{2013}"].map(|separator| password.replace('-', separator) + " \r\n");
    for typed in [password.clone(), letters.clone(), password.to_uppercase()].into_iter().chain(pasted) {
        assert!(is_app_password(&typed));
        assert_eq!(check(&cluster, 1, &typed).as_deref(), Ok("eva"));
    }
    let padded = password.clone() + &" ".repeat(64);
    for typed in ["", PASSWORD, "symbolonisaloginservices", &letters[1..], &format!("{letters}a"), &padded] {
        assert!(!is_app_password(typed), "{typed}");
        assert_eq!(check(&cluster, 1, typed), Err(AppPasswordDenial::Wrong));
    }
    let (view, now) = (cluster.nodes[1].view.clone(), cluster.now(1).wall);
    let guess = "symb-aaaa-aaaa-aaaa-aaaa-aaaa";
    for (app, user, typed) in
        [("calendar", "eva", &*password), ("mail", testkit::USER, &password), ("mail", "eva", guess)]
    {
        assert_eq!(view.check_app_password(app, user, typed, now), Err(AppPasswordDenial::Wrong));
    }
    let stale = View { is_caught_up: false, ..View::clone(&view) };
    assert_eq!(stale.check_app_password("mail", "eva", &password, now), Err(AppPasswordDenial::NotReady));
    for secret in [&password, &letters].map(String::as_bytes) {
        assert!(cluster.nodes[0].disk.values().all(|row| !row.windows(secret.len()).any(|part| part == secret)));
    }
    assert!(cluster.ask(0, LogIn { username: "eva".into(), password: password.into() }).is_err());
}

#[test]
fn each_ending_is_permanent_and_reaches_a_password_that_is_created_concurrently() {
    for (name, end) in REVOKING_EVENTS {
        let mut cluster = cluster(2);
        let earlier = create(&mut cluster, 0);
        cluster.run_ms(2_000);
        cluster.set_partitioned(0, 1, true);
        end(&mut cluster);
        let concurrent = create(&mut cluster, 1);
        assert!(check_later(&cluster, 1, &concurrent.password).is_ok(), "{name}");
        cluster.set_partitioned(0, 1, false);
        cluster.run_ms(20_000);
        for (index, created) in [(0, &earlier), (1, &earlier), (0, &concurrent), (1, &concurrent)] {
            assert!(check(&cluster, index, &created.password).is_err(), "{name}");
            assert!(check_later(&cluster, index, &created.password).is_err(), "{name}");
            assert!(cluster.nodes[index].view.app_passwords("eva").is_empty(), "{name}");
        }
    }
}

#[test]
fn revoking_one_password_or_denying_another_app_leaves_the_rest_valid() {
    let mut cluster = cluster(2);
    cluster.ask(0, EndSessions { user: "eva".into() }).expect("she exists");
    cluster.run_ms(2_000);
    let (kept, lost) = (create(&mut cluster, 1), create(&mut cluster, 0));
    let revocation = |user: &str, id: &str| RevokeAppPasswords { user: user.into(), id: Some(id.into()) };
    assert!(matches!(cluster.ask(0, revocation(testkit::USER, &lost.id)), Err(Refusal::NotFound { .. })));
    let refusal = cluster.ask(0, revocation("eva", &lost.password)).expect_err("it is not an ID");
    assert!(!refusal.to_string().contains(&*lost.password));
    cluster.ask(1, revocation("eva", &lost.id)).expect("the peer looks it up");
    set_denial(&mut cluster, "calendar", true);
    cluster.run_ms(2_000);
    assert_eq!(check(&cluster, 0, &lost.password), Err(AppPasswordDenial::Wrong));
    assert!(check(&cluster, 0, &kept.password).is_ok() && check_later(&cluster, 0, &kept.password).is_ok());
}

#[test]
fn accepting_a_backup_revokes_its_passwords() {
    let mut cluster = cluster(2);
    let created = create(&mut cluster, 0);
    cluster.run_ms(2_000);
    (0..2).for_each(|index| cluster.kill(index));
    let meta =
        testkit::disk_rows(&cluster.nodes[0].disk).find(|row| row.table == Table::Meta).expect("it has booted");
    let restored = meta.mark_restored(cluster.now(0).wall).expect("a meta row");
    testkit::write(&mut cluster.nodes[0].disk, vec![restored]);
    cluster.boot(0).expect("an intact disk");
    cluster.run_ms(40_000);
    assert_eq!(check(&cluster, 0, &created.password), Err(AppPasswordDenial::NotReady));
    cluster.ask(0, AcceptDatabase).expect("it is unconfirmed");
    cluster.run_ms(40_000);
    let denial = check_later(&cluster, 0, &created.password);
    assert!(matches!(denial, Err(AppPasswordDenial::Revoked | AppPasswordDenial::Wrong)), "{denial:?}");
}

#[test]
fn password_counts_as_the_factors_of_its_creation() {
    let mut cluster = cluster(1);
    let single = create(&mut cluster, 0);
    let lacks_factor = Err(AppPasswordDenial::Denied(DenialReason::NoSecondFactor));
    let policies = |values| SetPolicies { values, replaces: true, author: None };
    cluster.ask(0, policies(json!({ "two_factor": "everyone" }))).expect("valid policies");
    assert_eq!(check(&cluster, 0, &single.password), lacks_factor);
    cluster.ask(0, policies(json!({}))).expect("valid policies");
    assert!(check(&cluster, 0, &single.password).is_ok());
    set_rule(&mut cluster, json!({ "second_factor": "required" }));
    assert_eq!(check(&cluster, 0, &single.password), lacks_factor);

    let code = add_authenticator(&mut cluster);
    let log_in = login("eva", PASSWORD);
    let Ok(FirstFactorResult::Half(Ticket(ticket))) = cluster.ask(0, log_in) else {
        panic!("she has a second factor")
    };
    let proof = FactorProof::Code(code.into());
    let session = cluster.ask(0, VerifySecondFactor { ticket, proof }).expect("a recovery code").session;
    let weak = Session { amr: vec!["pwd".into()], ..session.clone() };
    assert_eq!(cluster.ask(0, request(&weak, "laptop")).err(), Some(AccountFault::SignInAgain));
    let double = cluster.ask(0, request(&session, "laptop")).expect("two factors");
    assert!(check(&cluster, 0, &double.password).is_ok());

    let view = &cluster.nodes[0].view;
    let record = AppPassword { is_mfa: false, ..view.app_passwords("eva")[0].1.clone() };
    assert_eq!(view.app_password_status("eva", &record, cluster.now(0).wall), AppPasswordStatus::Suspended);
}

#[test]
fn why_reports_an_ldap_app_that_refuses_the_account_password() {
    let mut cluster = cluster(1);
    let apps = ["mail".to_owned(), "calendar".to_owned(), cluster.create_client(0)];
    let needs = |cluster: &mut Cluster| {
        apps.clone().map(|client| {
            cluster.ask(0, ExplainAccess { user: "eva".into(), client }).expect("the app exists").needs_app_password
        })
    };
    assert_eq!(needs(&mut cluster), [false, false, false]);
    set_rule(&mut cluster, json!({ "second_factor": "required" }));
    assert_eq!(needs(&mut cluster), [true, false, false]);
    add_authenticator(&mut cluster);
    assert_eq!(needs(&mut cluster), [true, true, false]);
}

#[test]
fn password_expires_and_expired_ones_do_not_count_against_the_limit() {
    let mut cluster = cluster(1);
    let session = sign_in(&mut cluster, 0);
    let brief = CreateAppPassword { lifetime: Some(Duration::from_secs(60)), ..request(&session, "brief") };
    let brief = cluster.ask(0, brief).expect("the shortest lifetime");
    for number in 1..MAX_APP_PASSWORDS {
        cluster.ask(0, request(&session, &number.to_string())).expect("there is room");
    }
    assert_eq!(refused_field(&mut cluster, request(&session, "extra")), "passwords");
    cluster.run_ms(58_000);
    assert!(check(&cluster, 0, &brief.password).is_ok());
    cluster.run_ms(3_000);
    assert_eq!(check(&cluster, 0, &brief.password), Err(AppPasswordDenial::Expired));
    cluster.ask(0, request(&session, "extra")).expect("one has expired");
    assert_eq!(cluster.nodes[0].view.stored_app_passwords("eva").count(), MAX_APP_PASSWORDS);
    cluster.run_ms(240_000);
    assert_eq!(cluster.ask(0, request(&session, "late")).err(), Some(AccountFault::SignInAgain));
}

#[test]
fn invalid_requests_name_their_field() {
    let mut cluster = cluster(2);
    let (existing, session, openid) = (create(&mut cluster, 0), sign_in(&mut cluster, 0), cluster.create_client(0));
    set_denial(&mut cluster, "calendar", true);
    let named = |name: &str| request(&session, name);
    let invalid = [
        ("name", named(" ")),
        ("name", named(&"x".repeat(MAX_APP_PASSWORD_NAME_BYTES + 1))),
        ("name", named("two\nlines")),
        ("name", named("phone 0")),
        ("name", named(&existing.password)),
        ("name", named(&format!("phone:{}", *existing.password))),
        ("app", CreateAppPassword { client: openid, ..named("a") }),
        ("app", CreateAppPassword { client: "absent".into(), ..named("a") }),
        ("app", CreateAppPassword { client: "calendar".into(), ..named("a") }),
        ("expires_in", CreateAppPassword { lifetime: Some(Duration::from_secs(59)), ..named("a") }),
        ("expires_in", CreateAppPassword { lifetime: Some(MAX_APP_PASSWORD_LIFETIME + DAY), ..named("a") }),
    ];
    for (field, request) in invalid {
        assert_eq!(refused_field(&mut cluster, request), field);
    }
    cluster.ask(0, named(&"電".repeat(40))).expect("the longest name that the form allows");
    let apps: Vec<String> = cluster.nodes[0].view.apps_for_passwords(&session).map(|(id, _)| id.into()).collect();
    assert_eq!(apps, ["mail"]);
}

#[test]
fn user_with_an_app_password_is_inactive_only_after_it_expires() {
    let mut cluster = cluster(1);
    let session = sign_in(&mut cluster, 0);
    cluster.ask(0, CreateAppPassword { lifetime: Some(DAY * 60), ..request(&session, "phone") }).unwrap();
    let (view, now) = (&cluster.nodes[0].view, cluster.now(0).wall);
    let is_inactive = |days| UserStatus::Inactive(30).matches(view, "eva", now.after(DAY * days));
    assert_eq!([is_inactive(59), is_inactive(61)], [false, true]);
}
