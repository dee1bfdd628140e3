//! Tests that a node detects another process signing with its identity, and that a restored database raises no alarm.

use symbolon_core::crdt::{Cell, DottedStore, Hlc, Incarnation, Op, ReplicaId};
use symbolon_core::replica::Fact;
use symbolon_core::state::{CellId, Scope, Statement, StatementKind, Value};
use symbolon_core::time::Wall;
use symbolon_core::wire::mark::Mark;
use symbolon_core::wire::message::{DeltaPart, Message};

use crate::common::cluster::{Cluster, scope};
use crate::common::forger::cluster_id;
use crate::members_common::{PublishStatements, World};

/// Longer than the allowed clock skew, so that no new event can be mistaken for one from before the start.
const BEYOND_SKEW_MS: u64 = 30_000;

/// An attacker with a copy of the victim's identity sends another node a scope in the victim's name.
fn forge_write(cluster: &mut Cluster, victim: usize, at: usize, stamp: Wall) {
    let identity = &cluster.nodes[victim].view.identity;
    let replica = ReplicaId { node: identity.node, incarnation: Incarnation(identity.incarnation.0 - 1) };
    let value = Value::of(&Scope { description: "from a thief".into(), ..Scope::default() }).expect("it is short");
    let op = Op { dot: replica.dot(1), hlc: Hlc::at(stamp), value: Some(value) };
    let cell = Cell::from_ops(vec![op]).expect("a live value");
    let mark = Mark::sign(cluster.nodes[victim].keys.signer(), &cluster_id("test"), replica, 1);
    let cells = vec![(CellId::of::<Scope>("stolen"), cell)];
    let message = Message {
        changes: vec![(replica, 1)],
        digest: DottedStore::<CellId, Value>::default().root(),
        part: Some(DeltaPart { index: 0, last: true, full: false, floor: Vec::new(), marks: vec![mark], cells }),
        ..cluster.message(victim, at)
    };
    cluster.send_as(victim, at, message).expect("the peer cannot tell");
}

/// How often a node reported an impersonation, and how many of its changes it reported as lost.
fn impersonation_reports(cluster: &Cluster, index: usize) -> (usize, u64) {
    let facts = &cluster.nodes[index].facts;
    let alarms = facts.iter().filter(|fact| matches!(fact, Fact::Impersonated { .. })).count();
    let lost = facts.iter().map(|fact| if let Fact::Restored { ops, .. } = fact { *ops } else { 0 });
    (alarms, lost.sum())
}

#[test]
fn a_write_that_a_node_never_made_is_an_alarm() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(BEYOND_SKEW_MS);
    let now = cluster.now(0).wall;
    forge_write(&mut cluster, 0, 1, now);
    cluster.run_ms(5_000);
    assert_eq!(impersonation_reports(&cluster, 0), (1, 0));
    assert_eq!(cluster.alarms(0), ["impersonated"]);
    assert!(cluster.nodes[0].view.readiness.is_ready(), "it serves on");
    assert_eq!(cluster.stats(0).impersonations, 1);
    for index in [1, 2] {
        assert_eq!(impersonation_reports(&cluster, index), (0, 0), "it is not about {index}");
        assert!(cluster.alarms(index).is_empty());
    }
}

#[test]
fn backdated_forged_write_is_treated_as_a_lost_write() {
    let mut cluster = Cluster::with_nodes(3);
    let early = cluster.now(0).wall;
    cluster.run_ms(BEYOND_SKEW_MS);
    forge_write(&mut cluster, 0, 1, early);
    cluster.run_ms(5_000);
    assert_eq!(impersonation_reports(&cluster, 0), (0, 1), "the line in the log names both causes");
    assert!(cluster.alarms(0).is_empty());
    assert_eq!(cluster.stats(0).restored_ops, 1);
}

#[test]
fn restored_database_raises_no_alarm() {
    let mut cluster = Cluster::with_nodes(3);
    let backup = cluster.nodes[0].disk.clone();
    cluster.run_ms(BEYOND_SKEW_MS);
    cluster.define_scope(0, "late");
    cluster.run_ms(100);
    cluster.kill(0);
    cluster.nodes[0].disk = backup;
    cluster.nodes[0].facts.clear();
    cluster.boot(0).expect("an old disk is sound");
    cluster.run_ms(2 * BEYOND_SKEW_MS);
    let (alarmed, lost) = impersonation_reports(&cluster, 0);
    assert!(alarmed == 0 && lost > 0, "{alarmed} {lost}");
    assert!(cluster.alarms(0).is_empty());
    cluster.begin_request(0, scope("later"), None);
    cluster.run_ms(5_000);
    cluster.assert_converged();
}

#[test]
fn a_clone_is_noticed_by_its_original() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(BEYOND_SKEW_MS);
    let clone = cluster.add("clone");
    cluster.kill(clone);
    cluster.nodes[clone].keys = cluster.nodes[0].keys.clone();
    cluster.nodes[clone].disk = cluster.nodes[0].disk.clone();
    cluster.run_ms(1_000);
    cluster.boot(clone).expect("a copied disk is sound");
    cluster.run_ms(60_000);
    assert!(impersonation_reports(&cluster, 0).0 > 0, "{:?}", cluster.nodes[0].facts);
}

#[test]
fn admission_signed_with_a_stolen_identity_is_detected() {
    let mut world = World::of(3);
    world.cluster.run_ms(BEYOND_SKEW_MS);
    let (key, victim, now) = (world.key.public(), world.cluster.nodes[2].keys.clone(), world.cluster.now(0).wall);
    let invented = world.add_unjoined();
    let sign = |word| Statement::sign(victim.signer(), &key, (word, world.id(invented)), None, now);
    let said_in_its_name = sign(StatementKind::Admit);
    // Another member cannot raise the alarm: a statement counts by its signature.
    let mut unsigned = sign(StatementKind::TakeOver);
    unsigned.signature[0] ^= 1;
    world.cluster.ask(1, PublishStatements(vec![unsigned]));
    world.settle();
    assert_eq!(impersonation_reports(&world.cluster, 2), (0, 0));
    world.cluster.ask(1, PublishStatements(vec![said_in_its_name]));
    world.settle();
    assert_eq!(impersonation_reports(&world.cluster, 2), (1, 0));
    assert_eq!(impersonation_reports(&world.cluster, 0), (0, 0));
    // The node's own statement comes back from its peers, and raises no alarm.
    world.invite(2).expect("it is a member");
    world.add_member(2);
    world.settle();
    assert_eq!(impersonation_reports(&world.cluster, 2), (1, 0));
}
