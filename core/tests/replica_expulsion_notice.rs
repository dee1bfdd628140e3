//! An expelled node is notified at once, over any open route, and stops serving. Only the cluster key can make it stop.

use symbolon_core::admin::SubmitStatements;
use symbolon_core::admission::{self, MembershipStatus};
use symbolon_core::state::{Statement, StatementKind};

use crate::members_common::{PublishStatements, World};

/// An expelled node must stop within this time.
const STOP_DEADLINE_MS: u64 = 1_000;

fn is_ready(world: &World, index: usize) -> bool {
    world.cluster.nodes[index].view.readiness.is_ready()
}

fn unready_reasons(world: &World, index: usize) -> Vec<&'static str> {
    world.cluster.nodes[index].view.readiness.reasons.iter().map(|(name, _)| *name).collect()
}

/// Three members that have served for a while, and so have no changes to exchange.
fn idle_cluster() -> World {
    let mut world = World::of(3);
    world.cluster.run_ms(60_000);
    assert!((0..3).all(|index| is_ready(&world, index)));
    world
}

#[test]
fn expelled_node_stops_serving_within_a_second() {
    let mut world = idle_cluster();
    world.expel(0, 2);
    world.cluster.run_ms(STOP_DEADLINE_MS);
    assert_eq!(unready_reasons(&world, 2), ["not_a_member"]);
    assert!(is_ready(&world, 0) && is_ready(&world, 1));
}

#[test]
fn notice_from_one_member_stops_the_expelled_node() {
    let mut world = idle_cluster();
    world.cluster.set_partitioned(0, 2, true);
    world.expel(0, 2);
    world.cluster.run_ms(STOP_DEADLINE_MS);
    assert_eq!(unready_reasons(&world, 2), ["not_a_member"]);
}

#[test]
fn offline_node_learns_of_its_expulsion_on_return() {
    let mut world = idle_cluster();
    world.cluster.kill(2);
    world.expel(0, 2);
    world.cluster.run_ms(60_000);
    world.cluster.boot(2).expect("its disk is sound");
    world.cluster.run_ms(STOP_DEADLINE_MS);
    assert!(unready_reasons(&world, 2).contains(&"not_a_member"), "{:?}", unready_reasons(&world, 2));
}

#[test]
fn unreachable_node_learns_of_its_expulsion_from_a_reply() {
    let mut world = idle_cluster();
    // The third node can call the others, but they cannot reach it.
    world.cluster.cut = [(0, 2), (1, 2)].into();
    world.expel(0, 2);
    world.cluster.run_ms(STOP_DEADLINE_MS);
    world.cluster.cut.clear();
    world.cluster.define_scope(2, "written-apart");
    world.cluster.run_ms(STOP_DEADLINE_MS);
    assert_eq!(unready_reasons(&world, 2), ["not_a_member"]);
    let known = &world.cluster.nodes[0].view.cells;
    assert!(known.iter().all(|(id, _)| &*id.id != "written-apart"));
}

#[test]
fn forged_expulsion_stops_no_node() {
    let mut world = idle_cluster();
    let (key, liar) = (world.key.public(), world.cluster.nodes[1].keys.clone());
    let wall = world.cluster.now(1).wall;
    let lie = Statement::sign(liar.signer(), &key, (StatementKind::Remove, world.id(2)), None, wall);
    world.cluster.ask(1, PublishStatements(vec![lie]));
    world.cluster.run_ms(60_000);
    assert!((0..3).all(|index| is_ready(&world, index)));
}

#[test]
fn invitee_of_an_expelled_node_also_stops() {
    let mut world = idle_cluster();
    let guest = world.add_member(2);
    world.cluster.run_ms(60_000);
    assert!(is_ready(&world, guest));
    let out = world.key_statement(StatementKind::Remove, world.id(2));
    world.cluster.ask(0, SubmitStatements(vec![out])).expect("the key signed it");
    // The node learns of its expulsion with its next request.
    world.cluster.run_ms(60_000);
    assert_eq!(unready_reasons(&world, guest), ["not_a_member"]);
}

#[test]
fn removed_nodes_stay_listed_for_a_day() {
    let mut world = idle_cluster();
    let out = world.id(2);
    let now = world.cluster.now(0).wall;
    world.expel(0, 2);
    world.cluster.run_ms(STOP_DEADLINE_MS);
    let view = world.cluster.nodes[0].view.clone();
    assert_eq!(admission::membership_status(&view, out), MembershipStatus::PutOut);
    assert_eq!(admission::membership_status(&view, world.id(1)), MembershipStatus::Member);
    let hours = |hours: u64| now.after(std::time::Duration::from_secs(hours * 3600));
    assert!(admission::is_listed(&view, out, hours(23)));
    assert!(!admission::is_listed(&view, out, hours(25)));
    assert!(admission::is_listed(&view, world.id(1), hours(25)));
}
