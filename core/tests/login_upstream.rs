//! People whom another provider vouches for, on a cluster whose administrators add and delete users at the same time.

use serde_json::{Value, json};
use symbolon_core::admin::{AddUser, DeleteUser, EditGroup, SetDisabled};
use symbolon_core::ask::{Question, at_once, typed};
use symbolon_core::config::Upstream;
use symbolon_core::login::*;

use crate::common::cluster::{Cluster, Weather};

fn two_nodes() -> Cluster {
    nodes(2)
}

fn nodes(count: usize) -> Cluster {
    let mut cluster = Cluster::of(count);
    for place in 0..count {
        let work = Upstream { name: "work".into(), issuer: "https://work.example".into(), ..Upstream::default() };
        let mut config = (*cluster.nodes[place].config).clone();
        let groups = vec![("all".into(), "staff".into())];
        config.upstreams = vec![Upstream { adds_users: true, groups_claim: "groups".into(), groups, ..work }];
        cluster.reconfigure(place, config);
    }
    cluster.run_ms(5_000);
    cluster
}

/// Somebody whom the other provider calls bob.
fn bob() -> LogInFromUpstream {
    let Value::Object(claims) = json!({ "preferred_username": "bob", "groups": "all" }) else { panic!("an object") };
    LogInFromUpstream(Vouched { upstream: "work".into(), subject: "1".into(), claims, authenticated: None })
}

fn signed_in(answer: <LogInFromUpstream as Question>::Answer) -> LoggedIn {
    answer.expect("the provider vouches for him").signed_in().expect("he has no second factor")
}

fn bob_comes(cluster: &mut Cluster, place: usize) -> LoggedIn {
    let answer = cluster.ask(place, bob());
    signed_in(answer)
}

fn is_open(cluster: &Cluster, place: usize, cookie: &str) -> bool {
    let node = &cluster.nodes[place];
    at_once(&OpenSession { cookie: cookie.to_owned().into() }, &node.view, cluster.now(place), &node.crypto)
        .is_some_and(|opened| opened.is_ok())
}

#[test]
fn a_newcomer_never_becomes_whom_an_administrator_adds_at_the_same_time() {
    // Bob is signed in after 40 ms, once the other node has replied that it has no such user. Its writes take 20 ms.
    for added_after_ms in [30, 45] {
        let mut cluster = two_nodes();
        let mut weather = Weather::new(1, 0, 0, 0);
        weather.least_ms = 20;
        cluster.weather = Some(weather);
        let coming = cluster.begin(0, bob(), None);
        cluster.run_ms(added_after_ms);
        let given = AddUser { name: "bob".into(), profile: json!({}), groups: Default::default(), password: None };
        let given = cluster.ask(1, given).expect("nobody here has this name yet");
        cluster.run_ms(100);
        let (answer, _) = cluster.answers.remove(&coming).expect("he has an answer");
        let newcomer = signed_in(typed::<LogInFromUpstream>(answer.expect("it is decided")));
        assert_eq!(newcomer.session.user, "bob");

        cluster.run_ms(5_000);
        cluster.assert_converged();
        for place in 0..2 {
            assert_eq!(cluster.nodes[place].view.user("bob").expect("he is there").sub, given);
            assert!(!is_open(&cluster, place, &newcomer.cookie), "the name belongs to somebody else");
        }
        let again = bob_comes(&mut cluster, 1).session;
        assert_eq!(again.user, "bob-2");
        assert!(again.sub != given && again.sub != newcomer.session.sub);
    }
}

#[test]
fn the_password_and_groups_of_a_newcomer_are_not_those_of_another_with_his_name() {
    let mut cluster = two_nodes();
    cluster.ask(0, EditGroup { name: "staff".into(), fields: json!({}) }).expect("it is new");
    let mut weather = Weather::new(1, 0, 0, 0);
    weather.least_ms = 20;
    cluster.weather = Some(weather);
    let coming = cluster.begin(0, bob(), None);
    cluster.run_ms(45);
    let (answer, _) = cluster.answers.remove(&coming).expect("he has an answer");
    let session = signed_in(typed::<LogInFromUpstream>(answer.expect("it is decided"))).session;
    cluster.split(0, 1, true);
    let given = AddUser { name: "bob".into(), profile: json!({}), groups: Default::default(), password: None };
    cluster.ask(1, given).expect("nobody here has this name yet");
    let password = || "the newcomer's own".to_owned().into();
    cluster.ask(0, ChangePassword { session, password: password() }).expect("he has just signed in");
    assert!(cluster.nodes[0].view.is_member("bob", "staff"));

    cluster.split(0, 1, false);
    cluster.run_ms(5_000);
    cluster.assert_converged();
    for place in 0..2 {
        let answer = cluster.ask(place, LogIn { username: "bob".into(), password: password() });
        assert_eq!(answer.map(|_| ()), Err(LoginFault::BadCredentials));
        assert!(!cluster.nodes[place].view.is_member("bob", "staff"));
    }
}

#[test]
fn whoever_was_deleted_comes_back_as_somebody_else() {
    let mut cluster = two_nodes();
    let first = bob_comes(&mut cluster, 0).session;
    for place in [1, 0] {
        let before = bob_comes(&mut cluster, place).session;
        cluster.ask(place, DeleteUser { name: before.user.clone() }).expect("he is there");
        cluster.run_ms(1_000);
        let after = bob_comes(&mut cluster, 1 - place).session;
        assert!(after.sub != before.sub && after.sub != first.sub, "apps would take him for whom they knew");
        cluster.run_ms(1_000);
        assert_eq!(bob_comes(&mut cluster, place).session.sub, after.sub, "he stays who he is now");
    }
}

#[test]
fn an_account_that_its_owner_removed_is_that_of_a_stranger() {
    let mut cluster = two_nodes();
    let session = bob_comes(&mut cluster, 0).session;
    let account =
        |cluster: &Cluster| cluster.nodes[0].view.upstream_identities("bob").first().map(|own| own.0.clone());
    let removes =
        |session: &Session, account: &str| UntieUpstream { session: session.clone(), account: account.into() };
    let own = account(&cluster).expect("it is listed");
    let refused = cluster.ask(0, removes(&session, &own)).expect_err("he could not sign in any more");
    assert!(refused.to_string().contains("only sign-in method"), "{refused}");

    let password = || "a password of his own".to_owned().into();
    cluster.ask(0, ChangePassword { session, password: password() }).expect("he has just signed in");
    let session = bob_comes(&mut cluster, 0);
    cluster.ask(0, removes(&session.session, "somebody else's")).expect("nothing is to be done");
    assert_eq!(account(&cluster), Some(own.clone()));
    cluster.ask(0, removes(&session.session, &own)).expect("he has a password");
    cluster.run_ms(1_000);
    assert_eq!(account(&cluster), None);
    assert!(!is_open(&cluster, 1, &session.cookie), "what the account had opened is over");

    let stranger = bob_comes(&mut cluster, 1).session;
    assert_eq!(stranger.user, "bob-2");
    assert_ne!(stranger.sub, session.session.sub);
    let bob = cluster.ask(1, LogIn { username: "bob".into(), password: password() });
    assert_eq!(bob.expect("his password").signed_in().expect("one factor").session.sub, session.session.sub);
}

#[test]
fn nobody_adds_accounts_without_end() {
    let mut cluster = two_nodes();
    let session = bob_comes(&mut cluster, 0).session;
    for number in 1..=MAX_ACCOUNTS {
        let who = Vouched { subject: format!("another {number}"), ..bob().0 };
        let tied = cluster.ask(0, TieUpstream { who, session: session.clone() });
        assert_eq!(tied, if number < MAX_ACCOUNTS { Ok(()) } else { Err(UpstreamFault::TooMany) });
    }
    assert_eq!(cluster.nodes[0].view.upstream_identities("bob").len(), MAX_ACCOUNTS);
}

/// Bob, who has just signed in through a provider, gets a password and unlinks the provider's account.
fn leaves_his_account(cluster: &mut Cluster, place: usize) -> Session {
    let session = bob_comes(cluster, place).session;
    cluster.ask(place, ChangePassword { session, password: "one of his own".to_owned().into() }).expect("he is new");
    let session = bob_comes(cluster, place).session;
    let account = cluster.nodes[place].view.upstream_identities(&session.user)[0].0.clone();
    cluster.ask(place, UntieUpstream { session: session.clone(), account }).expect("he has a password");
    session
}

#[test]
fn an_account_that_comes_and_goes_never_makes_two_users_one_person() {
    let mut cluster = two_nodes();
    let first = leaves_his_account(&mut cluster, 0);
    let second = leaves_his_account(&mut cluster, 0);
    let password = "one of his own".to_owned();
    let back = cluster.ask(0, LogIn { username: "bob".into(), password: password.into() });
    let session = back.expect("his password").signed_in().expect("one factor").session;
    cluster.ask(0, TieUpstream { who: bob().0, session: session.clone() }).expect("nobody has it");
    let account = cluster.nodes[0].view.upstream_identities("bob")[0].0.clone();
    cluster.ask(0, UntieUpstream { session, account }).expect("he has a password");
    let third = bob_comes(&mut cluster, 0).session;
    assert_eq!([&first.user, &second.user, &third.user], ["bob", "bob-2", "bob-3"]);
    assert!(third.sub != first.sub && third.sub != second.sub);
}

#[test]
fn an_account_that_was_removed_on_one_side_of_a_partition_is_removed() {
    let mut cluster = nodes(4);
    let part = |cluster: &mut Cluster, apart: bool| {
        for (one, other) in [(0, 2), (0, 3), (1, 2), (1, 3)] {
            cluster.split(one, other, apart);
        }
        cluster.run_ms(5_000);
    };
    part(&mut cluster, true);
    let there = bob_comes(&mut cluster, 2).session;
    let here = leaves_his_account(&mut cluster, 0);
    assert_eq!(here.sub, there.sub, "he is one person");
    part(&mut cluster, false);
    cluster.assert_converged();
    for place in [0, 2] {
        assert!(cluster.nodes[place].view.upstream_identities("bob").is_empty());
    }
    assert_eq!(bob_comes(&mut cluster, 2).session.user, "bob-2");
}

#[test]
fn removing_an_account_is_no_way_around_being_disabled() {
    let mut cluster = two_nodes();
    let session = leaves_his_account(&mut cluster, 0);
    cluster.ask(0, SetDisabled { name: session.user, disabled: true }).expect("he is there");
    assert_eq!(cluster.ask(0, bob()).map(|_| ()), Err(UpstreamFault::Disabled));
}
