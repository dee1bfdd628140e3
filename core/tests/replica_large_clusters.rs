//! Tests large clusters, in which a new node needs more node records than fit into one gossip message.

use symbolon_core::admin::PinPeer;
use symbolon_core::config::{MAX_FORMER_INCARNATIONS, MAX_RECORDS_PER_FRAME};
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;

use crate::common::cluster::Cluster;

fn pin_each_other(cluster: &mut Cluster, one: usize, other: usize) {
    let (first, second) = (cluster.peer_info(one), cluster.peer_info(other));
    cluster.begin_request(one, PinPeer(second), None);
    cluster.begin_request(other, PinPeer(first), None);
}

#[test]
fn new_node_receives_more_author_records_than_fit_in_a_frame() {
    const MEMBERS: usize = MAX_RECORDS_PER_FRAME + 6;
    let mut cluster = Cluster::unpinned(1);
    // Each node joins, gossips, and leaves again.
    for place in 1..MEMBERS {
        cluster.add(&format!("n{}", place + 1));
        pin_each_other(&mut cluster, 0, place);
        while cluster.nodes[0].view.nodes.len() <= place {
            cluster.run_ms(20);
            assert!(cluster.elapsed_ms < 60_000, "n{} is not heard", place + 1);
        }
        cluster.kill(place);
        cluster.frames.clear();
    }
    assert_eq!(cluster.nodes[0].view.nodes.len(), MEMBERS, "one has heard of all");

    let newcomer = cluster.add("newcomer");
    pin_each_other(&mut cluster, 0, newcomer);
    cluster.run_ms(5_000);
    assert!(cluster.converged(), "the newcomer holds what they wrote");
    assert_eq!(cluster.nodes[newcomer].view.nodes.len(), MEMBERS + 1);
    let put_off = |fact: &&Fact| matches!(fact, Fact::DeltaDeferred { .. });
    let times = cluster.nodes[newcomer].facts.iter().filter(put_off).count();
    assert!((1..=3).contains(&times), "it waited for the records of some: {times} times");
    let rejected = |fact: &Fact| matches!(fact, Fact::Rejected { reason: Reject::Forged, .. });
    assert!(cluster.nodes.iter().all(|node| !node.facts.iter().any(rejected)), "and nobody lied");
    assert!(cluster.nodes[newcomer].view.readiness.is_ready());
}

/// Departed nodes had many incarnations, none of which learned of the earlier ones. A record of each is kept and
/// relayed.
#[test]
fn new_node_receives_former_incarnations_across_several_frames() {
    const MEMBERS: usize = 2 * MAX_RECORDS_PER_FRAME / MAX_FORMER_INCARNATIONS + 1;
    let mut cluster = Cluster::unpinned(1);
    for place in 1..=MEMBERS {
        cluster.add(&format!("n{}", place + 1));
        cluster.silent.insert((0, place)); // The node only sends, so it never learns of its former keys.
        for incarnation in 0..=MAX_FORMER_INCARNATIONS {
            if incarnation > 0 {
                cluster.nodes[place].disk.clear();
                cluster.boot(place).expect("an empty disk boots");
            }
            pin_each_other(&mut cluster, 0, place);
            let id = cluster.nodes[place].keys.node();
            let known = |cluster: &Cluster| cluster.nodes[0].view.nodes.get(&id).map(|record| record.incarnation);
            let begun = cluster.elapsed_ms;
            while known(&cluster) != Some(cluster.replica_id(place).incarnation) {
                cluster.run_ms(1);
                assert!(
                    cluster.elapsed_ms < begun + 10_000,
                    "incarnation {incarnation} of n{} is not heard",
                    place + 1
                );
            }
            cluster.kill(place);
            cluster.frames.clear();
            cluster.run_ms(2); // Two incarnations from the same millisecond cannot be ordered.
        }
    }
    let former = cluster.nodes[0].view.former.len();
    assert!(former >= 2 * MAX_RECORDS_PER_FRAME, "two frames of former records, and more: {former}");

    let newcomer = cluster.add("newcomer");
    pin_each_other(&mut cluster, 0, newcomer);
    cluster.run_ms(20_000);
    assert_eq!(cluster.nodes[newcomer].view.nodes.len(), MEMBERS + 2, "it has heard of all");
    assert_eq!(cluster.nodes[newcomer].view.former.len(), former);
    assert!(cluster.converged());
}
