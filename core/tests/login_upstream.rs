//! Tests upstream sign-ins while administrators concurrently add and delete users.

use serde_json::json;
use symbolon_core::admin::{DeleteUser, SetDisabled};
use symbolon_core::config::Upstream;
use symbolon_core::login::*;
use symbolon_core::request::{Question, downcast_answer};

use crate::common::cluster::{Cluster, FaultProfile};
use crate::common::requests::{new_user, work_identity};

fn two_nodes() -> Cluster {
    cluster_with_provider(2)
}

fn cluster_with_provider(count: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(count);
    cluster.edit_configs(|config| {
        let work = Upstream { name: "work".into(), issuer: "https://work.example".into(), ..Upstream::default() };
        let groups = vec![("all".into(), "staff".into())];
        config.upstreams = vec![Upstream { adds_users: true, groups_claim: "groups".into(), groups, ..work }];
    });
    cluster.run_ms(5_000);
    cluster
}

/// A sign-in of the upstream account `bob`.
fn bob_login() -> LogInFromUpstream {
    LogInFromUpstream(work_identity("1", &json!({ "preferred_username": "bob", "groups": "all" })))
}

fn expect_session(answer: <LogInFromUpstream as Question>::Answer) -> IssuedSession {
    answer.expect("the provider vouches for him").signed_in().expect("he has no second factor")
}

fn sign_in_bob(cluster: &mut Cluster, index: usize) -> IssuedSession {
    let answer = cluster.ask(index, bob_login());
    expect_session(answer)
}

/// Lets bob's unlinked account create a user with this name, and approves that user.
fn approve_new_user(cluster: &mut Cluster, index: usize, name: &str) {
    assert_eq!(cluster.ask(index, bob_login()).map(drop), Err(UpstreamFault::Disabled));
    cluster.expect_ok(index, SetDisabled { name: name.into(), disabled: false });
}

/// Lets the account sign in again after its user has ceased to exist.
fn approve_bob(cluster: &mut Cluster, index: usize) {
    assert_eq!(cluster.ask(index, bob_login()).map(drop), Err(UpstreamFault::Disabled));
    let name = cluster.view(index).users_awaiting_approval().next().expect("the new user").to_owned();
    cluster.expect_ok(index, SetDisabled { name, disabled: false });
}

/// A user can unlink the account that created them only while its provider is not configured.
fn without_provider<T>(cluster: &mut Cluster, index: usize, act: impl FnOnce(&mut Cluster) -> T) -> T {
    let mut providers = Vec::new();
    cluster.edit_config(index, |config| providers = std::mem::take(&mut config.upstreams));
    let result = act(cluster);
    cluster.edit_config(index, |config| config.upstreams = providers);
    result
}

#[test]
fn upstream_user_does_not_take_over_concurrently_created_user() {
    // Bob is signed in after 40 ms, once the other node has replied that it has no such user. Its writes take 20 ms.
    for added_after_ms in [30, 45] {
        let mut cluster = two_nodes();
        let mut faults = FaultProfile::new(1, 0, 0, 0);
        faults.least_ms = 20;
        cluster.faults = Some(faults);
        let coming = cluster.begin_request(0, bob_login(), None);
        cluster.run_ms(added_after_ms);
        let given = new_user("bob", &[], None);
        let given = cluster.ask(1, given).expect("nobody here has this name yet");
        cluster.run_ms(100);
        let (answer, _) = cluster.answers.remove(&coming).expect("he has an answer");
        let newcomer = expect_session(downcast_answer::<LogInFromUpstream>(answer.expect("it is decided")));
        assert_eq!(newcomer.session.user, "bob");

        cluster.run_ms(5_000);
        cluster.assert_converged();
        for index in 0..2 {
            assert_eq!(cluster.nodes[index].view.user("bob").expect("he is there").sub, given);
            assert!(!cluster.is_session_valid(index, &newcomer.cookie), "the name belongs to somebody else");
        }
        approve_bob(&mut cluster, 1);
        let again = sign_in_bob(&mut cluster, 1).session;
        assert_eq!(again.user, "bob-2");
        assert!(again.sub != given && again.sub != newcomer.session.sub);
    }
}

#[test]
fn upstream_user_shares_no_password_or_groups_with_a_namesake() {
    let mut cluster = two_nodes();
    cluster.add_group(0, "staff");
    let mut faults = FaultProfile::new(1, 0, 0, 0);
    faults.least_ms = 20;
    cluster.faults = Some(faults);
    let coming = cluster.begin_request(0, bob_login(), None);
    cluster.run_ms(45);
    let (answer, _) = cluster.answers.remove(&coming).expect("he has an answer");
    let session = expect_session(downcast_answer::<LogInFromUpstream>(answer.expect("it is decided"))).session;
    cluster.set_partitioned(0, 1, true);
    cluster.ask(1, new_user("bob", &[], None)).expect("nobody here has this name yet");
    let password = || "the newcomer's own".to_owned().into();
    cluster.ask(0, ChangePassword { session, password: password() }).expect("he has just signed in");
    assert!(cluster.nodes[0].view.is_member("bob", "staff"));

    cluster.heal(0, 1, 5_000);
    for index in 0..2 {
        let answer = cluster.ask(index, LogIn { username: "bob".into(), password: password() });
        assert_eq!(answer.map(|_| ()), Err(LoginFault::BadCredentials));
        assert!(!cluster.nodes[index].view.is_member("bob", "staff"));
    }
}

#[test]
fn deleted_upstream_user_returns_as_a_new_user() {
    let mut cluster = two_nodes();
    let first = sign_in_bob(&mut cluster, 0).session;
    for index in [1, 0] {
        let before = sign_in_bob(&mut cluster, index).session;
        cluster.ask(index, DeleteUser { name: before.user.clone() }).expect("he is there");
        cluster.run_ms(1_000);
        approve_bob(&mut cluster, 1 - index);
        let after = sign_in_bob(&mut cluster, 1 - index).session;
        assert!(after.sub != before.sub && after.sub != first.sub, "apps would take him for whom they knew");
        cluster.run_ms(1_000);
        assert_eq!(sign_in_bob(&mut cluster, index).session.sub, after.sub, "he stays who he is now");
    }
}

#[test]
fn unlinked_account_creates_another_user_who_awaits_approval() {
    let mut cluster = two_nodes();
    let session = sign_in_bob(&mut cluster, 0).session;
    let account =
        |cluster: &Cluster| cluster.nodes[0].view.upstream_identities("bob").first().map(|own| own.0.clone());
    let removes =
        |session: &Session, account: &str| UnlinkUpstream { session: session.clone(), account: account.into() };
    let own = account(&cluster).expect("it is listed");
    let refused = cluster.ask(0, removes(&session, &own)).expect_err("he could not sign in any more");
    assert!(refused.to_string().contains("only sign-in method"), "{refused}");

    let password = || "a password of his own".to_owned().into();
    cluster.ask(0, ChangePassword { session, password: password() }).expect("he has just signed in");
    let session = sign_in_bob(&mut cluster, 0);
    cluster.ask(0, removes(&session.session, "somebody else's")).expect("nothing is to be done");
    assert_eq!(account(&cluster), Some(own.clone()));
    without_provider(&mut cluster, 0, |cluster| cluster.ask(0, removes(&session.session, &own)))
        .expect("he has a password");
    cluster.run_ms(1_000);
    assert_eq!(account(&cluster), None);
    assert!(!cluster.is_session_valid(1, &session.cookie), "what the account had opened is over");

    approve_new_user(&mut cluster, 1, "bob-2");
    let stranger = sign_in_bob(&mut cluster, 1).session;
    assert_eq!(stranger.user, "bob-2");
    assert_ne!(stranger.sub, session.session.sub);
    let bob = cluster.ask(1, LogIn { username: "bob".into(), password: password() });
    assert_eq!(bob.expect("his password").signed_in().expect("one factor").session.sub, session.session.sub);
}

#[test]
fn number_of_linked_accounts_is_limited() {
    let mut cluster = two_nodes();
    let session = sign_in_bob(&mut cluster, 0).session;
    for number in 1..=MAX_LINKED_ACCOUNTS {
        let who = ExternalIdentity { subject: format!("another {number}"), ..bob_login().0 };
        let tied = cluster.ask(0, LinkUpstream { who, session: session.clone() });
        assert_eq!(tied, if number < MAX_LINKED_ACCOUNTS { Ok(()) } else { Err(UpstreamFault::TooMany) });
    }
    assert_eq!(cluster.nodes[0].view.upstream_identities("bob").len(), MAX_LINKED_ACCOUNTS);
}

/// Bob, who has just signed in through a provider, gets a password and unlinks the provider's account.
fn unlink_account(cluster: &mut Cluster, index: usize) -> Session {
    let session = sign_in_bob(cluster, index).session;
    cluster.ask(index, ChangePassword { session, password: "one of his own".to_owned().into() }).expect("he is new");
    let session = sign_in_bob(cluster, index).session;
    let account = cluster.nodes[index].view.upstream_identities(&session.user)[0].0.clone();
    without_provider(cluster, index, |cluster| {
        cluster.ask(index, UnlinkUpstream { session: session.clone(), account })
    })
    .expect("he has a password");
    session
}

#[test]
fn relinked_account_never_gives_two_users_one_subject() {
    let mut cluster = two_nodes();
    let first = unlink_account(&mut cluster, 0);
    approve_new_user(&mut cluster, 0, "bob-2");
    let second = unlink_account(&mut cluster, 0);
    let password = "one of his own".to_owned();
    let back = cluster.ask(0, LogIn { username: "bob".into(), password: password.into() });
    let session = back.expect("his password").signed_in().expect("one factor").session;
    cluster.ask(0, LinkUpstream { who: bob_login().0, session: session.clone() }).expect("nobody has it");
    let account = cluster.nodes[0].view.upstream_identities("bob")[0].0.clone();
    without_provider(&mut cluster, 0, |cluster| cluster.ask(0, UnlinkUpstream { session, account }))
        .expect("he has a password");
    approve_new_user(&mut cluster, 0, "bob-3");
    let third = sign_in_bob(&mut cluster, 0).session;
    assert_eq!([&first.user, &second.user, &third.user], ["bob", "bob-2", "bob-3"]);
    assert!(third.sub != first.sub && third.sub != second.sub);
}

#[test]
fn an_account_that_was_removed_on_one_side_of_a_partition_is_removed() {
    let mut cluster = cluster_with_provider(4);
    let part = |cluster: &mut Cluster, apart: bool| {
        for (one, other) in [(0, 2), (0, 3), (1, 2), (1, 3)] {
            cluster.set_partitioned(one, other, apart);
        }
        cluster.run_ms(5_000);
    };
    part(&mut cluster, true);
    let there = sign_in_bob(&mut cluster, 2).session;
    let here = unlink_account(&mut cluster, 0);
    assert_eq!(here.sub, there.sub, "he is one person");
    part(&mut cluster, false);
    cluster.assert_converged();
    for index in [0, 2] {
        assert!(cluster.nodes[index].view.upstream_identities("bob").is_empty());
    }
    approve_new_user(&mut cluster, 2, "bob-2");
    assert_eq!(sign_in_bob(&mut cluster, 2).session.user, "bob-2");
}

#[test]
fn removing_an_account_is_no_way_around_being_disabled() {
    let mut cluster = two_nodes();
    let session = unlink_account(&mut cluster, 0);
    cluster.ask(0, SetDisabled { name: session.user, disabled: true }).expect("he is there");
    assert_eq!(cluster.ask(0, bob_login()).map(|_| ()), Err(UpstreamFault::Disabled));
}
