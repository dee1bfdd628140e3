//! Tests a user's session list: what it shows, what it drops, and that no session depends on it.

use std::net::IpAddr;
use std::time::Duration;

use proptest::prelude::*;
use symbolon_core::admin::{EndListedSession, EndSessions, UserStatus};
use symbolon_core::config::{Config, TokenConfig};
use symbolon_core::crdt::Entry;
use symbolon_core::login::{AddToSessionList, IssuedSession};
use symbolon_core::request::Refusal;
use symbolon_core::state::{
    AppListing, EntryValue, ListedSession, MAX_LISTED_PER_USER, RevocationStamp, Sub, list_entry_id,
};
use symbolon_core::time::Wall;

use crate::common::cluster::Cluster;
use crate::common::requests::{new_user, plain};

const FIREFOX: u8 = 0x57;

/// Signs alice in, and lists the session, as nodes do.
fn sign_in(cluster: &mut Cluster, index: usize) -> IssuedSession {
    let logged_in = cluster.sign_in(index, "alice", "alice123");
    let address: IpAddr = "203.0.113.7".parse().expect("an address");
    let session = logged_in.session.clone();
    cluster.ask(index, AddToSessionList { session, browser: FIREFOX, address: Some(address) });
    logged_in
}

fn listed_sessions(cluster: &Cluster, index: usize) -> Vec<ListedSession> {
    cluster.nodes[index].view.sessions_of("alice", cluster.now(index).wall)
}

fn session_ids(cluster: &Cluster, index: usize) -> Vec<[u8; 16]> {
    listed_sessions(cluster, index).iter().map(|session| session.sid).collect()
}

#[test]
fn ending_a_listed_session_on_any_node_keeps_the_others() {
    let mut cluster = Cluster::with_nodes(3);
    let phone = sign_in(&mut cluster, 0);
    cluster.run_ms(10_000);
    let laptop = sign_in(&mut cluster, 1);
    cluster.run_ms(10_000);
    for index in 0..3 {
        assert_eq!(session_ids(&cluster, index), [laptop.session.sid, phone.session.sid], "the latest stands first");
    }
    let shown = &listed_sessions(&cluster, 2)[0];
    assert_eq!((shown.browser, shown.address), (FIREFOX, "203.0.113.7".parse().ok()));
    assert_eq!(shown.since.seconds(), laptop.session.authenticated.seconds());

    cluster.ask(2, EndListedSession { user: "alice".into(), sid: phone.session.sid }).expect("it is listed");
    cluster.run_ms(5_000);
    for index in 0..3 {
        assert!(
            !cluster.is_session_valid(index, &phone.cookie) && cluster.is_session_valid(index, &laptop.cookie),
            "at node {index}"
        );
        assert_eq!(session_ids(&cluster, index), [laptop.session.sid]);
    }
    let again = EndListedSession { user: "alice".into(), sid: phone.session.sid };
    assert_eq!(cluster.ask(0, again), Ok(()), "who presses twice hears of no mistake");
}

#[test]
fn user_cannot_end_another_users_session() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.ask(0, new_user("eva", &[], plain("quiet maple harbor"))).expect("she is new");
    let alice = sign_in(&mut cluster, 0);
    let refused = cluster.ask(0, EndListedSession { user: "eva".into(), sid: alice.session.sid });
    assert!(matches!(refused, Err(Refusal::NotFound { what: "session", .. })), "{refused:?}");
    assert!(cluster.is_session_valid(0, &alice.cookie));
}

#[test]
fn session_can_be_ended_before_its_listing_replicates() {
    let mut cluster = Cluster::with_nodes(2);
    sign_in(&mut cluster, 1);
    cluster.run_ms(10_000);
    let phone = sign_in(&mut cluster, 0);
    assert!(!session_ids(&cluster, 1).contains(&phone.session.sid), "nobody hurries for the list");
    cluster
        .ask(1, EndListedSession { user: "alice".into(), sid: phone.session.sid })
        .expect("the other node knows it");
    assert!(!cluster.is_session_valid(1, &phone.cookie));
}

#[test]
fn full_list_drops_oldest_sessions_without_ending_them() {
    let mut cluster = Cluster::with_nodes(2);
    let mut all = Vec::new();
    for number in 0..MAX_LISTED_PER_USER + 8 {
        all.push(sign_in(&mut cluster, number % 2));
        cluster.run_ms(3_000);
    }
    let latest: Vec<[u8; 16]> = all.iter().rev().take(MAX_LISTED_PER_USER).map(|one| one.session.sid).collect();
    let sub = all[0].session.sub;
    for index in 0..2 {
        assert_eq!(session_ids(&cluster, index), latest);
        let value = cluster.nodes[index].view.entries.get(&list_entry_id(sub)).expect("she has a list");
        assert!(value.bytes().len() <= 64 * MAX_LISTED_PER_USER, "{} bytes", value.bytes().len());
        assert!(all.iter().all(|session| cluster.is_session_valid(index, &session.cookie)));
    }
}

#[test]
fn a_session_leaves_the_list_when_it_expires() {
    let mut cluster = Cluster::with_nodes(1);
    let tokens = TokenConfig { session_ttl: Duration::from_secs(60), ..TokenConfig::default() };
    let config = Config { tokens, ..(*cluster.nodes[0].config).clone() };
    cluster.reconfigure(0, config);
    let first = sign_in(&mut cluster, 0);
    cluster.run_ms(40_000);
    let second = sign_in(&mut cluster, 0);
    cluster.run_ms(25_000);
    assert_eq!(session_ids(&cluster, 0), [second.session.sid]);
    sign_in(&mut cluster, 0);
    let list = list_entry_id(first.session.sub);
    let bytes = cluster.nodes[0].view.entries.get(&list).expect("she has a list").bytes();
    let has = |sid: [u8; 16]| bytes.windows(16).any(|part| part == sid);
    assert!(has(second.session.sid) && !has(first.session.sid), "whoever writes clears up");
    cluster.run_ms(30 * 60_000);
    assert!(!cluster.nodes[0].view.entries.contains(&list), "nothing stays behind");
}

#[test]
fn user_is_inactive_only_if_the_replicated_record_covers_the_period() {
    let mut cluster = Cluster::with_nodes(2);
    let is_inactive = |cluster: &Cluster, at: Wall| {
        let view = &cluster.nodes[1].view;
        Some(UserStatus::parse("inactive-30", view, at).ok()??.matches(view, "alice", at))
    };
    let due = cluster.now(0).wall.after(Duration::from_secs(30 * 24 * 3600 + 60));
    assert_eq!(is_inactive(&cluster, due), None, "nothing is recorded");
    let tokens = TokenConfig { session_ttl: Duration::from_secs(60), ..TokenConfig::default() };
    cluster.reconfigure(0, Config { tokens, ..(*cluster.nodes[0].config).clone() });
    sign_in(&mut cluster, 0);
    cluster.run_ms(61 * 60_000);
    assert_eq!((is_inactive(&cluster, cluster.now(1).wall), is_inactive(&cluster, due)), (None, Some(true)));
    sign_in(&mut cluster, 0);
    cluster.run_ms(30 * 60_000);
    assert_eq!((cluster.nodes[1].view.last_sign_in("alice"), is_inactive(&cluster, due)), (None, Some(false)));
}

#[test]
fn the_end_of_all_sessions_empties_the_list() {
    let mut cluster = Cluster::with_nodes(2);
    sign_in(&mut cluster, 0);
    cluster.run_ms(5_000);
    cluster.ask(1, EndSessions { user: "alice".into() }).expect("a user");
    cluster.run_ms(5_000);
    assert_eq!([session_ids(&cluster, 0).len(), session_ids(&cluster, 1).len()], [0, 0]);
    let next = sign_in(&mut cluster, 1);
    cluster.run_ms(5_000);
    assert_eq!(session_ids(&cluster, 0), [next.session.sid], "and who signs in again is listed again");
}

#[test]
fn unlisted_session_is_valid() {
    let mut cluster = Cluster::with_nodes(2);
    let session = cluster.sign_in(0, "alice", "alice123");
    cluster.run_ms(5_000);
    assert!(
        listed_sessions(&cluster, 0).is_empty()
            && cluster.is_session_valid(0, &session.cookie)
            && cluster.is_session_valid(1, &session.cookie)
    );
    cluster.ask(1, EndSessions { user: "alice".into() }).expect("a user");
    cluster.run_ms(5_000);
    assert!(!cluster.is_session_valid(0, &session.cookie));
}

/// A session list with one entry: a browser or an app, with its start and its duration.
fn single_entry_list((name, since, lasts, is_app): (u8, u64, u64, bool)) -> EntryValue {
    let (since, expires) = (Wall(since * 1000), Wall((since + lasts) * 1000));
    let (sid, known) = ([name; 16], RevocationStamp::default());
    match is_app {
        true => {
            let app = AppListing {
                client: "grafana",
                sid,
                is_device: name.is_multiple_of(3),
                stays_connected: false,
                token_expires: None,
            };
            app.write(since, expires, &known)
        }
        false => ListedSession { sid, since, expires, browser: name, address: None }.write(&known),
    }
}

proptest! {
    /// Nodes receive sign-ins in any order, and some more than once.
    #[test]
    fn list_join_is_independent_of_order(
        lines in proptest::collection::vec((0_u8..70, 0_u64..60, 1_u64..90, any::<bool>()), 2..160),
        cut in any::<proptest::sample::Index>(),
    ) {
        let (id, lines) = (list_entry_id(Sub([1; 16])), lines.into_iter().map(single_entry_list).collect::<Vec<_>>());
        let all = |lines: &[EntryValue]| {
            let first = lines.first().cloned().unwrap_or_default();
            lines.iter().fold(first, |list, line| id.join(&list, line))
        };
        let (together, (some, others)) = (all(&lines), lines.split_at(cut.index(lines.len())));
        prop_assert_eq!(&id.join(&all(others), &all(some)), &together);
        let backwards: Vec<EntryValue> = lines.iter().rev().cloned().collect();
        prop_assert_eq!(&all(&backwards), &together);
        prop_assert_eq!(&id.join(&together, &together), &together);
    }
}
