//! A member that a returning node does not know proves its membership, and the returning node catches up with it.

use std::collections::BTreeSet;

use symbolon_core::admin::SubmitStatements;
use symbolon_core::config::Config;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Table;
use symbolon_core::state::{Activity, StatementKind};

use crate::members_common::World;

const STALE: usize = 1;
/// Longer than a heartbeat, after which a node tries an unreachable peer again.
const RETRY_MS: u64 = 45_000;

/// A cluster that a node joined through the first member while the second one was off. Returns the newcomer too.
fn join_during_absence(founders: usize) -> (World, usize) {
    let mut world = World::of(founders);
    world.cluster.kill(STALE);
    let newcomer = world.add_member(0);
    world.settle();
    world.cluster.define_scope(newcomer, "missed");
    world.settle();
    (world, newcomer)
}

fn pins(world: &World, node: usize, peer: usize) -> bool {
    world.cluster.nodes[node].view.pinned.contains_key(&world.id(peer))
}

fn isolation(world: &World, node: usize) -> Option<&'static str> {
    world.cluster.nodes[node].view.readiness.apart.as_ref().map(|(name, _)| *name)
}

fn last_presentation(world: &World) -> Vec<u8> {
    let mut frames = world.cluster.frames.iter().map(|(_, _, frame)| frame);
    frames.rfind(|frame| frame.starts_with(b"symbolon/presentation")).expect("a node presented itself").clone()
}

#[test]
fn returning_node_admits_a_newer_member_and_catches_up_before_it_validates() {
    for absence_ms in [1_000, 120_000] {
        let (mut world, newcomer) = join_during_absence(2);
        world.cluster.kill(0);
        world.cluster.run_ms(absence_ms);
        world.cluster.boot(STALE).unwrap();
        for _ in 0..RETRY_MS / 50 {
            world.cluster.run_ms(50);
            assert_eq!(isolation(&world, newcomer), None);
            let view = &world.cluster.nodes[STALE].view;
            let has_missed_change = view.cells.iter().any(|(id, _)| &*id.id == "missed");
            assert!(!pins(&world, STALE, newcomer) || has_missed_change || !view.may(Activity::Validate));
        }
        world.cluster.assert_converged();
        assert!(world.cluster.unready_reasons(STALE).is_empty());
        let audit = world.cluster.nodes[STALE].disk.iter().filter(|((table, _), _)| *table == Table::Audit);
        assert_eq!(audit.filter(|(_, line)| String::from_utf8_lossy(line).contains("present_membership")).count(), 1);
    }
}

#[test]
fn node_that_learns_of_the_presenter_from_a_peer_keeps_validating() {
    let (mut world, newcomer) = join_during_absence(2);
    world.cluster.set_partitioned(STALE, 0, true);
    let disk = world.cluster.nodes[STALE].disk.clone();
    world.cluster.boot(STALE).unwrap();
    world.cluster.run_ms(RETRY_MS);
    let presentation = last_presentation(&world);
    world.cluster.kill(STALE);
    world.cluster.nodes[STALE].disk = disk;
    world.cluster.set_partitioned(STALE, newcomer, true);
    world.cluster.boot(STALE).unwrap();
    world.cluster.run_ms(10_000);

    world.cluster.set_partitioned(STALE, 0, false);
    assert_eq!(world.cluster.inject_frame(STALE, presentation), Err(Reject::Busy));
    for _ in 0..100 {
        assert!(world.cluster.nodes[STALE].view.may(Activity::Validate));
        world.cluster.run_ms(50);
    }
    assert!(pins(&world, STALE, newcomer));
}

#[test]
fn returning_node_follows_a_renewal_and_the_departure_of_its_only_peer() {
    let (mut world, newcomer) = join_during_absence(2);
    let mut renewal = vec![world.key_statement(StatementKind::Reset, world.id(0))];
    renewal.extend([0, STALE, newcomer].map(|node| world.key_statement(StatementKind::Admit, world.id(node))));
    world.cluster.ask(0, SubmitStatements(renewal)).unwrap();
    assert!(world.leave(0));
    world.cluster.boot(STALE).unwrap();
    world.cluster.run_ms(RETRY_MS);
    world.cluster.assert_converged();
    assert_eq!(world.members(STALE), BTreeSet::from([world.id(STALE), world.id(newcomer)]));
}

#[test]
fn presenter_is_refused_if_a_reachable_peer_knows_of_its_expulsion() {
    let (mut world, newcomer) = join_during_absence(3);
    // Obtain a presentation without delivering it.
    let disk = world.cluster.nodes[STALE].disk.clone();
    [0, 2].into_iter().for_each(|peer| world.cluster.set_partitioned(STALE, peer, true));
    world.cluster.boot(STALE).unwrap();
    world.cluster.run_ms(RETRY_MS);
    let presentation = last_presentation(&world);
    world.cluster.kill(STALE);
    world.cluster.kill(newcomer);
    world.cluster.nodes[STALE].disk = disk;
    world.expel(0, newcomer);
    world.cluster.boot(STALE).unwrap();
    world.cluster.run_ms(2_000);

    // The peer at first refuses the round because of its clock.
    world.cluster.nodes[2].skew_ms = 60_000;
    world.cluster.set_partitioned(STALE, 2, false);
    assert_eq!(world.cluster.inject_frame(STALE, presentation.clone()), Err(Reject::Busy));
    world.cluster.run_ms(1_000);
    world.cluster.nodes[2].skew_ms = 0;
    for _ in 0..RETRY_MS / 50 {
        assert!(!pins(&world, STALE, newcomer));
        world.cluster.run_ms(50);
    }
    assert_eq!(world.cluster.inject_frame(STALE, presentation), Err(Reject::NotAdmitted));
}

#[test]
fn presenter_outside_the_allowlist_remains_not_admitted() {
    let (mut world, newcomer) = join_during_absence(2);
    world.cluster.kill(0);
    world.cluster.boot(STALE).unwrap();
    let config = (*world.cluster.nodes[STALE].config).clone();
    let allowed_nodes = [world.id(0).to_string()].into_iter().collect();
    world.cluster.reconfigure(STALE, Config { allowed_nodes, ..config.clone() });
    world.cluster.run_ms(2 * RETRY_MS);
    assert!(!pins(&world, STALE, newcomer));
    assert_eq!(isolation(&world, newcomer), Some("not_admitted"));

    world.cluster.reconfigure(STALE, config);
    world.cluster.run_ms(RETRY_MS);
    assert_eq!(isolation(&world, newcomer), None);
    world.cluster.assert_converged();
}

#[test]
fn node_that_is_expelled_by_a_member_it_does_not_know_stops_serving() {
    let (mut world, newcomer) = join_during_absence(2);
    world.cluster.kill(0);
    world.cluster.boot(STALE).unwrap();
    world.expel(newcomer, STALE);
    world.cluster.run_ms(10_000);
    assert!(world.cluster.unready_reasons(STALE).contains(&"not_a_member"));
}

#[test]
fn damaged_presentations_are_refused_and_rate_limited() {
    let (mut world, _) = join_during_absence(2);
    world.cluster.kill(0);
    world.cluster.boot(STALE).unwrap();
    world.cluster.run_ms(RETRY_MS);
    let valid = last_presentation(&world);
    for index in (0..valid.len()).step_by(valid.len() / 20) {
        let mut altered = valid.clone();
        altered[index] ^= 1;
        for damaged in [altered, valid[..index].to_vec()] {
            let outcome = world.cluster.inject_frame(STALE, damaged);
            let is_wrong = matches!(outcome, Ok(_) | Err(Reject::Busy | Reject::Unavailable | Reject::Forged));
            assert!(!is_wrong, "{index}: {outcome:?}");
        }
        world.cluster.run_ms(200);
    }
    let outcomes: Vec<_> = (0..100).map(|_| world.cluster.inject_frame(STALE, valid.clone())).collect();
    assert_eq!((&outcomes[0], &outcomes[99]), (&Err(Reject::Busy), &Err(Reject::Unavailable)));
    world.cluster.run_ms(1_000);
    assert_eq!(world.cluster.inject_frame(STALE, valid), Err(Reject::Busy));
}

/// A cluster whose stale member has expelled the inviter of a newcomer that it does not know, and now rejects that.
fn reject_invitee() -> (World, usize) {
    let (mut world, newcomer) = join_during_absence(2);
    world.cluster.kill(0);
    world.cluster.kill(newcomer);
    world.cluster.boot(STALE).expect("the node starts");
    world.settle();
    world.expel(STALE, 0);
    assert_eq!(world.cluster.alarms(STALE), [""; 0]);

    world.cluster.boot(newcomer).expect("the node starts");
    world.cluster.run_ms(5_000);
    (world, newcomer)
}

#[test]
fn missed_invitee_of_an_expelled_member_is_reported_until_it_is_kept() {
    let (mut world, newcomer) = reject_invitee();
    for _ in 0..30 {
        assert_eq!(world.cluster.alarms(STALE), ["invitee_rejected"]);
        world.cluster.run_ms(10_000);
    }
    let view = world.cluster.nodes[STALE].view.clone();
    assert_eq!(view.readiness.rejected_invitees[0].node, world.id(newcomer));
    assert_eq!(view.readiness.rejected_invitees[0].inviters, [world.id(0)]);
    assert!(!view.nodes.contains_key(&world.id(newcomer)), "nothing from a rejected node is stored");
    assert_eq!(view.roster.orphaned().count(), 0);

    let admission = world.key_statement(StatementKind::Admit, world.id(newcomer));
    world.cluster.ask(STALE, SubmitStatements(vec![admission])).unwrap();
    assert_eq!(world.cluster.alarms(STALE), [""; 0]);
    world.cluster.run_ms(RETRY_MS);
    world.cluster.assert_converged();
    assert_eq!(world.cluster.unready_reasons(newcomer), [""; 0]);
}

#[test]
fn rejected_invitee_is_forgotten_once_it_is_expelled_or_stopped() {
    let (mut world, newcomer) = reject_invitee();
    world.expel(STALE, newcomer);
    world.cluster.run_ms(RETRY_MS);
    assert_eq!(world.cluster.alarms(STALE), [""; 0]);

    let (mut world, newcomer) = reject_invitee();
    world.cluster.kill(newcomer);
    world.cluster.run_ms(3 * RETRY_MS);
    assert_eq!(world.cluster.alarms(STALE), [""; 0]);
}
