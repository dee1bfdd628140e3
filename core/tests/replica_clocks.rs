//! Tests of clocks: a node with a wrong clock harms only itself, and reports why it does not serve.

use symbolon_core::admin::{CreateClient, NewClientCredentials, PutItem};
use symbolon_core::fault::Reject;
use symbolon_core::oauth::{ClientRequest, Form, IssueToken};
use symbolon_core::replica::Event;
use symbolon_core::request::{Unavailable, try_from_view};
use symbolon_core::state::{CellId, EntryId, Scope};

use crate::common::cluster::{Cluster, RevokeAll, scope, shop_client};

fn unready_reasons(cluster: &Cluster, index: usize) -> Vec<&'static str> {
    cluster.nodes[index].view.readiness.reasons.iter().map(|(name, _)| *name).collect()
}

fn accepts_writes(cluster: &mut Cluster, index: usize) -> bool {
    let call = cluster.begin_request(index, scope(&format!("s{}", cluster.elapsed_ms)), None);
    cluster.run_ms(1);
    match cluster.answers.remove(&call).expect("it is answered at once") {
        (Ok(_), _) => true,
        (Err(Unavailable::Down(_)), _) => false,
        (Err(other), _) => panic!("{other:?}"),
    }
}

#[test]
fn wrong_clock_affects_only_its_own_node() {
    for skew_ms in [30_000, -30_000, 3_600_000, -3_600_000] {
        let mut cluster = Cluster::with_nodes(3);
        cluster.run_ms(3_000);
        cluster.kill(2);
        cluster.nodes[2].skew_ms = skew_ms;
        cluster.boot(2).expect("its disk is sound");
        cluster.run_ms(60_000);
        let why = unready_reasons(&cluster, 2);
        assert!(why.contains(&"clock_outvoted"), "{skew_ms}: {why:?}");
        assert!(!accepts_writes(&mut cluster, 2));
        for index in 0..2 {
            assert_eq!(unready_reasons(&cluster, index), Vec::<&str>::new(), "{skew_ms}");
            assert!(accepts_writes(&mut cluster, index));
        }
        cluster.nodes[2].skew_ms = 0;
        cluster.run_ms(120_000);
        assert_eq!(unready_reasons(&cluster, 2), Vec::<&str>::new(), "{skew_ms}: its peers confirm the mended clock");
        assert!(accepts_writes(&mut cluster, 2));
        cluster.run_ms(5_000);
        cluster.assert_converged();
    }
}

#[test]
fn boot_time_of_a_fast_clock_is_corrected_only_after_peers_confirm_the_clock() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(3_000);
    cluster.kill(2);
    let true_boot = cluster.now(2).wall;
    cluster.nodes[2].skew_ms = 3_600_000;
    cluster.boot(2).expect("its disk is intact");
    let fast_boot = cluster.now(2).wall;
    cluster.run_ms(5_000);
    cluster.nodes[2].skew_ms = -60_000;
    cluster.run_ms(60_000);
    assert_eq!(cluster.nodes[2].view.booted, fast_boot, "no peer confirms a clock that is behind");
    cluster.nodes[2].skew_ms = 0;
    cluster.run_ms(120_000);
    assert_eq!(cluster.nodes[2].view.booted, true_boot);
    let stale = cluster.reject_counts(2, 0, Reject::Stale);
    cluster.define_scope(0, "after.the.correction");
    cluster.run_ms(5_000);
    assert_eq!(cluster.reject_counts(2, 0, Reject::Stale), stale);
    cluster.assert_converged();
}

#[test]
fn clock_step_confirmed_by_peers_is_accepted() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.nodes[0].skew_ms = -9_000;
    cluster.run_ms(60_000);
    cluster.nodes[0].skew_ms = 9_000;
    cluster.run_ms(1);
    assert_eq!(unready_reasons(&cluster, 0), [] as [&str; 0], "nobody has looked at the clock yet");
    assert!(!accepts_writes(&mut cluster, 0));
    cluster.run_ms(60_000);
    assert!(accepts_writes(&mut cluster, 0), "{:?}", unready_reasons(&cluster, 0));
}

#[test]
fn failed_clock_confirmation_is_retried_soon() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.nodes[0].skew_ms = -9_000;
    cluster.run_ms(60_000);
    cluster.frames.clear();
    while cluster.frames.len() < 2 {
        cluster.run_ms(100); // A heartbeat was just sent, and the next one is far off.
    }
    cluster.nodes[0].skew_ms = 9_000;
    cluster.silent.insert((1, 0));
    assert!(!accepts_writes(&mut cluster, 0), "the clock jumped");
    let gossip = cluster.nodes[0].config.gossip.clone();
    cluster.run_ms(gossip.round_timeout.as_millis() as u64);
    cluster.silent.clear();
    assert!(!accepts_writes(&mut cluster, 0), "the answer got lost");
    cluster.run_ms(4 * gossip.interval.as_millis() as u64);
    assert!(
        accepts_writes(&mut cluster, 0),
        "within some intervals, though no heartbeat is due: {:?}",
        unready_reasons(&cluster, 0)
    );
}

#[test]
fn operator_can_accept_the_clock_of_a_lone_node_before_it_has_settled() {
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(1_000);
    cluster.nodes[0].skew_ms = 60_000;
    cluster.run_ms(30_000);
    assert_eq!(unready_reasons(&cluster, 0), ["clock_jumped"]);
    assert!(!accepts_writes(&mut cluster, 0));
    cluster.handle(0, Event::AcceptClock);
    assert!(accepts_writes(&mut cluster, 0));
    assert!(unready_reasons(&cluster, 0).is_empty());
    // The node boots with a clock that is behind its own earlier writes.
    cluster.kill(0);
    cluster.nodes[0].skew_ms = 0;
    cluster.boot(0).expect("its disk is sound");
    cluster.run_ms(10);
    assert!(unready_reasons(&cluster, 0).contains(&"clock_behind"), "{:?}", unready_reasons(&cluster, 0));
    assert!(!accepts_writes(&mut cluster, 0));
    cluster.handle(0, Event::AcceptClock);
    cluster.run_ms(2_000);
    assert!(accepts_writes(&mut cluster, 0), "{:?}", unready_reasons(&cluster, 0));
}

#[test]
fn ops_carry_the_order_in_which_they_were_seen() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.nodes[0].skew_ms = 9_000;
    cluster.run_ms(30_000);
    let read = |text: &str| PutItem { fields: serde_json::json!({ "description": text }), ..scope("read") };
    cluster.ask(0, read("ahead")).expect("a good scope");
    cluster.run_ms(100);
    cluster.ask(1, read("behind, but later")).expect("a good scope");
    cluster.run_ms(100);
    for node in &cluster.nodes {
        assert_eq!(node.view.get::<Scope>("read").expect("defined").description, "behind, but later");
    }
}

#[test]
fn writes_continue_after_a_fast_majority_is_corrected() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(3_000);
    cluster.nodes[0].skew_ms = 600_000;
    cluster.nodes[1].skew_ms = 600_000;
    cluster.run_ms(30_000);
    assert!(accepts_writes(&mut cluster, 0), "they confirm each other: {:?}", unready_reasons(&cluster, 0));
    cluster.run_ms(5_000);
    cluster.nodes[0].skew_ms = 0;
    cluster.nodes[1].skew_ms = 0;
    cluster.run_ms(60_000);
    assert!(cluster.converged(), "each heard it of somebody whose own it is not");
    assert!(accepts_writes(&mut cluster, 2), "{:?}", unready_reasons(&cluster, 2));
    cluster.run_ms(5_000);
    cluster.assert_converged();
    assert!((0..3).all(|index| unready_reasons(&cluster, index).is_empty()));
}

#[test]
fn a_node_stops_issuing_at_the_instant_of_a_jump() {
    let mut cluster = Cluster::unpinned(1);
    let NewClientCredentials { id, secret } = cluster.ask(0, CreateClient(shop_client())).expect("a good client");
    let secret = secret.expect("it is confidential");
    let body = format!("grant_type=client_credentials&client_id={id}&client_secret={}", *secret);
    let question = IssueToken(ClientRequest::new(None, Form::parse(body.as_bytes()).expect("a form")));
    let issues = |cluster: &Cluster| {
        let node = &cluster.nodes[0];
        match try_from_view(&question, &node.view, cluster.now(0), &node.crypto).expect("the view is enough") {
            Ok(_) => true,
            Err(error) => {
                assert_eq!(error.status, 503);
                false
            }
        }
    };
    cluster.run_ms(3_600_000);
    assert!(issues(&cluster));
    for skew_ms in [60_000, -60_000, 86_400_000] {
        cluster.nodes[0].skew_ms = skew_ms;
        assert!(unready_reasons(&cluster, 0).is_empty(), "the replica has not heard of it");
        assert!(!issues(&cluster), "{skew_ms}");
    }
    cluster.nodes[0].skew_ms = 0;
    assert!(issues(&cluster), "it was gone before anybody dated anything by it");
    // A clock that is slewed within the budget is no jump, however long it takes.
    for _ in 0..40 {
        cluster.nodes[0].skew_ms += 1_000;
        cluster.run_ms(61_000);
        assert!(issues(&cluster), "{} ms", cluster.nodes[0].skew_ms);
    }
}

#[test]
fn nothing_is_written_before_a_peer_confirms_the_clock() {
    let mut cluster = Cluster::with_nodes(2);
    for answers in [true, false] {
        cluster.kill(0);
        cluster.silent.extend([(0, 1), (1, 0)]);
        cluster.boot(0).expect("its disk is sound");
        cluster.run_ms(1_000);
        assert!(!accepts_writes(&mut cluster, 0), "nobody has looked at its clock since it began");
        if answers {
            cluster.silent.clear();
        }
        cluster.run_ms(10_000);
        assert!(
            accepts_writes(&mut cluster, 0),
            "where no peer answers, its own clock counts: {:?}",
            unready_reasons(&cluster, 0)
        );
    }
}

#[test]
fn fast_clocks_recover_after_correction() {
    let mut cluster = Cluster::with_nodes(3);
    let (ended, hour) = (EntryId::session([1; 16]), std::time::Duration::from_secs(3600));
    let expiry = cluster.now(0).wall.after(hour);
    cluster.ask(0, RevokeAll(vec![(ended, expiry)]));
    cluster.run_ms(3_000);
    for index in [0, 1] {
        cluster.nodes[index].skew_ms = 2 * 3_600_000;
    }
    cluster.run_ms(60_000);
    let holds = |cluster: &Cluster| [0, 1, 2].map(|index| cluster.nodes[index].view.entries.contains(&ended));
    assert_eq!(holds(&cluster), [false, false, true], "most clocks confirm each other, so they purge");
    assert!(accepts_writes(&mut cluster, 0));
    for index in [0, 1] {
        cluster.nodes[index].skew_ms = 0;
    }
    cluster.run_ms(120_000);
    assert_eq!(holds(&cluster), [true; 3], "the one that was right gives it back");
    assert!((0..3).all(|index| unready_reasons(&cluster, index).is_empty()));
    cluster.begin_request(0, scope("after"), None);
    let stamp = cluster.nodes[0].view.cells.get(&CellId::of::<Scope>("after")).expect("written").last_modified();
    assert_eq!(stamp.wall(), cluster.now(0).wall, "its stamps follow its clock again");
    cluster.run_ms(5_000);
    cluster.assert_converged();
}
