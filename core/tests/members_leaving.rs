//! Tests what remains of a former member: its last changes, and the signing keys that still verify tokens.

use std::time::Duration;

use symbolon_core::admin::{Leave, LeaveOutcome};
use symbolon_core::keys::MAX_ACCESS_TTL;
use symbolon_core::oauth::jwks;
use symbolon_core::state::{Scope, Statement, StatementKind};

use crate::members_common::{PublishStatements, World};

/// Whether the JWK Set of node `index` has the key after `delay`. The list of keys must agree.
fn is_published(world: &World, index: usize, kid: &str, delay: Duration) -> bool {
    let (view, at) = (&world.cluster.nodes[index].view, world.cluster.now(index).wall.after(delay));
    let is_published = jwks(view, at).to_string().contains(kid);
    assert_eq!(view.listed_token_keys(at).any(|key| *key.published.kid == *kid), is_published);
    assert_eq!(view.retired_key(kid, at).is_some(), is_published, "ID token hints follow the same rule");
    is_published
}

#[test]
fn keys_of_a_node_that_left_verify_for_one_token_lifetime() {
    let mut world = World::of(3);
    let kid = world.cluster.signing_kid(2);
    assert!(world.leave(2));
    world.cluster.reboot(1);
    let later = world.add_member(0);
    world.settle();
    for index in [0, 1, later] {
        assert!(is_published(&world, index, &kid, MAX_ACCESS_TTL - Duration::from_secs(600)), "on node {index}");
        assert!(!is_published(&world, index, &kid, MAX_ACCESS_TTL + Duration::from_secs(3600)), "on node {index}");
    }
}

#[test]
fn expulsion_after_a_departure_invalidates_the_keys_of_the_node_and_of_its_invitee() {
    let mut world = World::of(3);
    let invitee = world.add_member(2);
    world.settle();
    let kids = [2, invitee].map(|index| world.cluster.signing_kid(index));
    assert!(world.leave(invitee) && world.leave(2));
    assert!(kids.iter().all(|kid| is_published(&world, 1, kid, Duration::ZERO)));
    world.expel(0, 2);
    world.settle();
    assert!(kids.iter().all(|kid| !world.cluster.nodes[1].view.token_keys.contains_key(kid)));
}

#[test]
fn expulsion_invalidates_the_keys_of_a_departed_node_that_other_members_vouched_for() {
    let mut world = World::of(3);
    let invented = world.add_member(2);
    world.settle();
    let (kid, thief) = (world.cluster.signing_kid(invented), world.cluster.nodes[2].keys.clone());
    let (request, now) = ((StatementKind::TakeOver, world.id(invented)), world.cluster.now(2).wall);
    let request = Statement::sign(thief.signer(), &world.key.public(), request, None, now);
    world.cluster.ask(2, PublishStatements(vec![request]));
    world.cluster.run_ms(10_000);
    assert!(world.cluster.nodes[0].view.roster.members_without(world.id(2)).contains(&world.id(invented)));
    assert!(world.leave(invented) && is_published(&world, 0, &kid, Duration::ZERO));
    world.expel(0, 2);
    assert!(!world.cluster.nodes[0].view.token_keys.contains_key(&kid));
}

#[test]
fn key_published_after_the_first_departure_statement_does_not_verify() {
    let mut world = World::of(3);
    world.settle();
    let (kid, keys) = (world.cluster.signing_kid(2), world.cluster.nodes[2].keys.clone());
    let published = world.cluster.nodes[0].view.token_keys[&kid].published.published;
    let removal = (StatementKind::Remove, world.id(2));
    let times = [published.before(Duration::from_secs(1)), published.after(MAX_ACCESS_TTL)];
    let statements = times.map(|at| Statement::sign(keys.signer(), &world.key.public(), removal, None, at));
    world.cluster.ask(0, PublishStatements(statements.to_vec()));
    let view = &world.cluster.nodes[0].view;
    assert!(view.roster.has_left(world.id(2)) && !view.token_keys.contains_key(&kid));
}

#[test]
fn changes_of_a_node_that_left_while_its_peers_were_down_arrive_before_its_departure() {
    const SCOPES: usize = 40;
    for (part_cells, restarts) in [(1_000, true), (4, true), (4, false)] {
        let mut world = World::of(3);
        world.cluster.edit_config(2, |config| config.gossip.part_cells = part_cells);
        world.settle();
        (0..2).for_each(|index| world.cluster.kill(index));
        (0..SCOPES).for_each(|number| world.cluster.define_scope(2, &format!("late-{number}")));
        assert_eq!(world.cluster.ask(2, Leave), Ok(LeaveOutcome::Left));

        if restarts {
            world.cluster.kill(2);
        }
        (0..2).for_each(|index| world.cluster.boot(index).expect("its disk is intact"));
        if restarts {
            world.cluster.run_ms(5_000);
            world.cluster.boot(2).expect("its disk is intact");
        }
        world.cluster.run_ms(30_000);

        for index in 0..2 {
            let view = world.cluster.view(index);
            assert!(view.roster.has_left(world.id(2)), "{part_cells}, {restarts}");
            let received = (0..SCOPES).filter(|number| view.get::<Scope>(&format!("late-{number}")).is_some());
            assert_eq!(received.count(), SCOPES, "{part_cells}, {restarts}");
        }
    }
}

#[test]
fn changes_that_only_a_leaving_node_has_received_arrive_before_its_departure() {
    let mut world = World::of(3);
    world.cluster.edit_config(2, |config| config.gossip.part_cells = 4);
    world.settle();
    world.cluster.kill(0);
    (0..40).for_each(|number| world.cluster.define_scope(1, &format!("relayed-{number}")));
    world.cluster.run_ms(5_000);
    world.cluster.kill(1);
    assert_eq!(world.cluster.ask(2, Leave), Ok(LeaveOutcome::Left));

    world.cluster.boot(0).expect("its disk is intact");
    world.cluster.run_ms(30_000);

    let view = world.cluster.view(0);
    assert!(view.roster.has_left(world.id(2)) && view.get::<Scope>("relayed-39").is_some());
}
