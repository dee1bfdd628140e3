//! Tests the periodic recheck of users against the LDAP directory. The tests supply the directory's responses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Map, Value, json};
use symbolon_core::config::{Config, Upstream};
use symbolon_core::login::*;
use symbolon_core::oauth::{Authorize, SendAppLogout};
use symbolon_core::request::{Change, DirectoryResponse};
use symbolon_core::state::Credential;
use symbolon_core::time::Wall;

use crate::common::cluster::{Cluster, Write};
use crate::common::requests::WithDirectoryResponse;
use crate::login_app_passwords::{add_ldap_app, request};

struct Fixture {
    cluster: Cluster,
    directory: BTreeMap<String, DirectoryAccount>,
    cookies: Vec<String>,
}

fn username(number: usize) -> String {
    format!("user{number}")
}

fn claims(number: usize, groups: &[&str]) -> Map<String, Value> {
    Map::from_iter([("preferred_username".into(), json!(username(number))), ("groups".into(), json!(groups))])
}

impl Fixture {
    /// A cluster in which so many directory users are signed in, all of them in the mapped group.
    fn new(nodes: usize, users: usize) -> Fixture {
        let mut cluster = Cluster::with_nodes(nodes);
        let directory = Upstream {
            name: "directory".into(),
            issuer: "directory".into(),
            adds_users: true,
            groups_claim: "groups".into(),
            groups: vec![("it".into(), "staff".into()), ("sales".into(), "sellers".into())],
            ..Upstream::default()
        };
        cluster.edit_configs(|config| config.directory = Some(directory.clone()));
        let mut fixture = Fixture { cluster, directory: BTreeMap::new(), cookies: Vec::new() };
        for number in 0..users {
            let cookie = fixture.restore_and_sign_in(number);
            fixture.cookies.push(cookie);
        }
        fixture
    }

    fn restore_and_sign_in(&mut self, number: usize) -> String {
        self.directory.insert(username(number), DirectoryAccount::Active(Some(claims(number, &["it"]))));
        let log_in = LogIn { username: username(number), password: "secret".to_owned().into() };
        let passed = self
            .cluster
            .ask(0, WithDirectoryResponse(log_in, self.directory_response(&username(number))))
            .expect("a sign-in");
        passed.signed_in().expect("no second factor").cookie.to_string()
    }

    fn directory_response(&self, subject: &str) -> DirectoryResponse {
        match self.directory.get(subject) {
            Some(DirectoryAccount::Active(Some(claims))) => {
                DirectoryResponse::Person { subject: subject.into(), claims: claims.clone() }
            }
            Some(DirectoryAccount::Active(None)) => DirectoryResponse::Silent,
            Some(DirectoryAccount::Locked) | None => DirectoryResponse::Nobody,
        }
    }

    /// Surveys all users. The directory fails after `batches` answers.
    fn plan_recheck(&self, index: usize, accepted: usize, batches: usize) -> RecheckPlan {
        let (view, mut recheck, mut answered) = (&self.cluster.nodes[index].view, Recheck::default(), 0);
        while let Some(subjects) = recheck.next_batch(view) {
            assert!(subjects.len() <= 100);
            let batch =
                DirectoryBatch { accounts: self.directory.clone(), is_directory_empty: self.directory.is_empty() };
            recheck.receive(view, self.cluster.now(index).wall, (answered < batches).then_some(batch));
            answered += 1;
        }
        recheck.finish(accepted)
    }

    fn apply(&mut self, index: usize, plan: RecheckPlan) -> Vec<RecheckOutcome> {
        let questions =
            plan.users.into_iter().map(|user| RecheckUser { answer: self.directory_response(&user.subject), user });
        Vec::from_iter(questions).into_iter().map(|question| self.cluster.ask(index, question)).collect()
    }

    fn recheck(&mut self, index: usize) -> Vec<RecheckOutcome> {
        let plan = self.plan_recheck(index, 0, usize::MAX);
        self.apply(index, plan)
    }

    fn is_session_valid(&mut self, cookie: &str) -> bool {
        self.cluster.ask(0, OpenSession { cookie: cookie.to_owned().into() }).is_ok()
    }

    fn session_validity(&mut self) -> Vec<bool> {
        self.cookies.clone().iter().map(|cookie| self.is_session_valid(cookie)).collect()
    }

    fn set_groups(&mut self, number: usize, groups: &[&str]) {
        self.directory.insert(username(number), DirectoryAccount::Active(Some(claims(number, groups))));
    }

    fn is_staff(&self, number: usize) -> bool {
        self.cluster.nodes[0].view.is_member(&username(number), "staff")
    }
}

#[test]
fn recheck_revokes_app_passwords_permanently() {
    let mut fixture = Fixture::new(1, 2);
    add_ldap_app(&mut fixture.cluster, "mail");
    let passwords = [0, 1].map(|number| {
        let cookie = fixture.cookies[number].clone().into();
        let session = fixture.cluster.ask(0, OpenSession { cookie }).expect("a session");
        fixture.cluster.ask(0, request(&session, "phone")).expect("a valid request").password
    });
    let accepted = |fixture: &Fixture| {
        let (view, now) = (&fixture.cluster.nodes[0].view, fixture.cluster.now(0).wall);
        [0, 1].map(|number| view.check_app_password("mail", &username(number), &passwords[number], now).is_ok())
    };
    assert_eq!(accepted(&fixture), [true, true]);
    fixture.directory.insert(username(0), DirectoryAccount::Locked);
    fixture.recheck(0);
    assert_eq!(accepted(&fixture), [false, true]);
    fixture.restore_and_sign_in(0);
    assert_eq!(accepted(&fixture), [false, true]);
    let config = Config::clone(&fixture.cluster.nodes[0].config);
    fixture.cluster.reconfigure(0, Config { directory: None, ..config });
    assert_eq!(accepted(&fixture), [false, false], "no recheck is possible without a directory");
}

#[test]
fn recheck_logs_only_a_locked_user_out_of_their_apps() {
    let mut fixture = Fixture::new(1, 2);
    let profile = json!({
        "client_name": "wiki",
        "redirect_uris": ["https://app.example/back"],
        "backchannel_logout_uri": "https://app.example/out",
    });
    fixture.cluster.add_app(0, "wiki", profile).expect("a new app");
    let query = "client_id=wiki&response_type=code&scope=openid&code_challenge_method=S256\
                 &code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
    for cookie in fixture.cookies.clone() {
        fixture.cluster.ask(0, Authorize::new(query, Some(cookie.into())));
    }

    fixture.directory.insert(username(0), DirectoryAccount::Locked);
    fixture.recheck(0);

    let view = fixture.cluster.view(0);
    let now = fixture.cluster.now(0).wall;
    let has_due_logout = [0, 1].map(|number| {
        let records = view.app_session_records(&username(number));
        records.into_iter().any(|record| !SendAppLogout::all_due(view, record, now).is_empty())
    });
    assert_eq!(has_due_logout, [true, false]);
}

#[test]
fn recheck_stops_above_a_tenth_but_tolerates_one_user() {
    // Users, missing users, the number that the operator accepts, and whether the recheck stops.
    let cases = [
        (3, 1, 0, false),
        (3, 2, 0, true),
        (3, 2, 2, false),
        (3, 3, 2, true),
        (1, 1, 0, true), // The directory shows no one at all.
        (1, 1, 1, false),
        (30, 3, 0, false),
        (30, 4, 0, true),
    ];
    for (users, missing, accepted, stops) in cases {
        let mut fixture = Fixture::new(1, users);
        fixture.directory.retain(|user, _| !(0..missing).any(|number| username(number) == *user));
        let plan = fixture.plan_recheck(0, accepted, usize::MAX);
        assert_eq!((plan.checked, plan.missing, plan.is_stopped), (users, missing, stops));
        fixture.apply(0, plan);
        assert_eq!(fixture.session_validity(), Vec::from_iter((0..users).map(|number| stops || number >= missing)));
    }
}

#[test]
fn removal_is_written_once_in_a_cluster_and_no_longer_counts_as_missing() {
    let mut fixture = Fixture::new(2, 3);
    for number in 0..2 {
        fixture.directory.remove(&username(number));
        fixture.cluster.run_ms(5000);
        let concurrent = fixture.plan_recheck(1, 0, usize::MAX);
        assert_eq!(fixture.recheck(0), [RecheckOutcome::Revoked]);
        fixture.cluster.run_ms(5000);
        assert_eq!(fixture.apply(1, concurrent), [RecheckOutcome::Unchanged]);
        assert_eq!((fixture.recheck(0), fixture.recheck(1)), (vec![], vec![]));
        assert!(fixture.cluster.nodes[1].view.user(&username(number)).is_some_and(|user| !user.is_disabled));
    }
    assert_eq!(fixture.session_validity(), [false, false, true]);
    assert_eq!([0, 1, 2].map(|number| fixture.is_staff(number)), [false, false, true]);
}

#[test]
fn restored_user_signs_in_again_and_can_be_revoked_again_before_the_next_recheck() {
    let mut fixture = Fixture::new(1, 2);
    fixture.directory.insert(username(0), DirectoryAccount::Locked);
    assert_eq!(fixture.recheck(0), [RecheckOutcome::Revoked]);
    let cookie = fixture.restore_and_sign_in(0);
    assert!(fixture.is_session_valid(&cookie) && fixture.is_staff(0));
    assert_eq!(fixture.session_validity(), [false, true]);
    fixture.directory.insert(username(0), DirectoryAccount::Locked);
    assert_eq!(fixture.recheck(0), [RecheckOutcome::Revoked]);
    assert!(!fixture.is_session_valid(&cookie));
}

#[test]
fn webhooks_report_the_end_and_the_return_of_a_directory_account() {
    use symbolon_core::delivery::webhook::WebhookMessage;
    let mut fixture = Fixture::new(1, 2);
    let webhook = symbolon_core::state::Webhook::from_settings("hr", &Default::default());
    let latest_event = |fixture: &Fixture| {
        let rows =
            fixture.cluster.nodes[0].disk.iter().filter(|(key, _)| key.0 == symbolon_core::replica::Table::Audit);
        let message = Vec::from_iter(rows.filter_map(|(_, row)| WebhookMessage::from_entry(row, ""))).pop().unwrap();
        serde_json::from_slice::<Value>(&message.to_request(&webhook, Wall(0)).body).unwrap()["data"]["events"][0]
            .take()
    };
    let sub = fixture.cluster.nodes[0].view.user("user0").unwrap().sub.to_string();
    fixture.cluster.run_ms(1000);
    fixture.directory.insert(username(0), DirectoryAccount::Locked);
    fixture.recheck(0);
    assert_eq!(latest_event(&fixture), json!({ "type": "user.disabled", "subject": "user0", "sub": sub }));
    fixture.cluster.run_ms(1000);
    fixture.restore_and_sign_in(0);
    assert_eq!(latest_event(&fixture), json!({ "type": "user.enabled", "subject": "user0", "sub": sub }));
}

#[test]
fn stopped_recheck_acts_only_on_locked_accounts() {
    let mut fixture = Fixture::new(1, 4);
    fixture.directory = BTreeMap::from([
        (username(0), DirectoryAccount::Locked),
        (username(1), DirectoryAccount::Active(Some(claims(1, &[])))),
    ]);
    assert_eq!(fixture.recheck(0), [RecheckOutcome::Revoked]);
    assert_eq!(fixture.session_validity(), [false, true, true, true]);
    assert!(fixture.is_staff(1));
}

#[test]
fn removals_are_deferred_only_if_several_users_lose_groups_and_no_user_has_any() {
    // Each user's new groups, the number that the operator accepts, and the number of deferred removals.
    let cases: [(&[&[&str]], usize, usize); 6] = [
        (&[&[], &[]], 0, 2),
        (&[&[], &[], &[]], 2, 3),
        (&[&[], &[], &[]], 3, 0),
        (&[&[]], 0, 0),
        (&[&[], &["it"]], 0, 0),
        (&[&[], &[], &["sales"]], 0, 0),
    ];
    for (all, accepted, deferred) in cases {
        let mut fixture = Fixture::new(1, all.len());
        all.iter().enumerate().for_each(|(number, groups)| fixture.set_groups(number, groups));
        let plan = fixture.plan_recheck(0, accepted, usize::MAX);
        assert_eq!((plan.removals_deferred, plan.is_stopped), (deferred, false), "{all:?} {accepted}");
        fixture.apply(0, plan);
        for (number, groups) in all.iter().enumerate() {
            assert_eq!(fixture.is_staff(number), deferred > 0 || groups.contains(&"it"), "{all:?} {accepted}");
        }
    }
}

#[test]
fn confirming_missing_users_signs_them_out_but_does_not_confirm_deferred_removals() {
    let mut fixture = Fixture::new(1, 4);
    fixture.directory.clear();
    (2..4).for_each(|number| fixture.set_groups(number, &[]));
    let plan = fixture.plan_recheck(0, 2, usize::MAX);
    assert_eq!(plan.removals_deferred, 2);
    assert_eq!(fixture.apply(0, plan), [RecheckOutcome::Revoked; 2]);
    assert_eq!([0, 1, 2, 3].map(|number| fixture.is_staff(number)), [false, false, true, true]);
}

#[test]
fn removing_all_groups_requires_both_lookups_to_agree() {
    let mut fixture = Fixture::new(1, 1);
    fixture.set_groups(0, &["it", "sales"]);
    let plan = fixture.plan_recheck(0, 0, usize::MAX);
    fixture.set_groups(0, &[]);
    assert_eq!(fixture.apply(0, plan), [RecheckOutcome::Unchanged]);
    assert!(fixture.is_staff(0));
}

#[test]
fn failure_in_a_later_batch_signs_no_missing_user_out() {
    let mut fixture = Fixture::new(1, 101);
    fixture.directory.remove(&username(0));
    for batches in [0, 1] {
        let plan = fixture.plan_recheck(0, usize::MAX, batches);
        assert!(plan.users.is_empty() && !plan.is_stopped);
    }
    assert_eq!(fixture.plan_recheck(0, 0, 2).checked, 101);
}

#[test]
fn revoking_requires_both_lookups_to_agree_and_no_local_password() {
    let mut fixture = Fixture::new(1, 4);
    let all = fixture.directory.clone();
    fixture.directory.retain(|user, _| *user == username(3));
    fixture.directory.insert(username(3), DirectoryAccount::Active(Some(claims(3, &[]))));
    let plan = fixture.plan_recheck(0, 3, usize::MAX);
    // The second lookup finds user0 and fails for user1. user2 has a local password by then, and user3 is missing.
    fixture.directory =
        BTreeMap::from([(username(0), all[&username(0)].clone()), (username(1), DirectoryAccount::Active(None))]);
    let sub = fixture.cluster.nodes[0].view.user(&username(2)).expect("a user").sub;
    let password = Change::put(username(2), &Credential::new("local".into(), Wall(0), sub)).expect("a valid value");
    fixture.cluster.ask(0, Write(vec![password]));
    assert_eq!(fixture.apply(0, plan), [RecheckOutcome::Unchanged; 4]);
    assert_eq!(fixture.session_validity(), [true; 4]);
}

#[test]
fn nodes_recheck_at_different_times_of_the_interval() {
    let (cluster, interval) = (Cluster::with_nodes(3), Duration::from_secs(300));
    let mut phases_s = BTreeSet::new();
    for now_s in [0, 1, 99, 100, 271, 299, 1_800_000_123] {
        for node in &cluster.nodes {
            let pause = Recheck::time_until_next(&node.view, Wall::from_seconds(now_s), interval);
            assert!((30..330).contains(&pause.as_secs()), "{pause:?}");
            phases_s.insert((now_s + pause.as_secs()) % 300);
        }
    }
    assert_eq!(phases_s, BTreeSet::from([0, 100, 200]));
}
