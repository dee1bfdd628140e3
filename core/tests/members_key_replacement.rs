//! Tests the replacement of a stolen cluster key.

use std::collections::BTreeSet;
use std::sync::Arc;

use symbolon_core::admin::{KeyReplacement, ReplaceClusterKey, SubmitStatements};
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::{PublicPoint, SigningKey, node_id};
use symbolon_core::replica::Table;
use symbolon_core::request::Refusal;
use symbolon_core::state::{Activity, Statement, StatementKind};

use crate::common::cluster::fast_crypto;
use crate::members_common::{PublishStatements, World};

fn new_key(seed: u8) -> Arc<dyn SigningKey> {
    fast_crypto(seed).generate_signing_key().1
}

fn replace(
    world: &mut World,
    on: usize,
    key: &dyn SigningKey,
    kept: &[usize],
    expelled: &[usize],
) -> Result<KeyReplacement, Refusal> {
    let now = world.cluster.now(on).wall;
    let sign = |kind, index: &usize| Statement::sign(key, &key.public(), (kind, world.id(*index)), None, now);
    let admissions = kept.iter().map(|index| sign(StatementKind::Admit, index));
    let statements = admissions.chain(expelled.iter().map(|index| sign(StatementKind::Remove, index))).collect();

    let outcome = world.cluster.ask(on, ReplaceClusterKey(statements));
    world.settle();
    outcome
}

fn trusted_key(world: &World, index: usize) -> PublicPoint {
    *world.cluster.nodes[index].view.roster.key().expect("it has a key")
}

fn ids(world: &World, indexes: &[usize]) -> BTreeSet<NodeId> {
    indexes.iter().map(|index| world.id(*index)).collect()
}

#[test]
fn each_node_switches_only_by_its_own_command_and_then_ignores_the_old_key() {
    let mut world = World::of(3);
    let key = new_key(50);
    assert_eq!(replace(&mut world, 0, &*key, &[0, 1], &[2]), Ok(KeyReplacement::Replaced));
    assert_eq!([trusted_key(&world, 0), trusted_key(&world, 1)], [key.public(), world.key.public()]);
    assert_eq!(Vec::from_iter(world.cluster.view(0).members_with_other_cluster_key()), [world.id(1)]);

    assert_eq!(replace(&mut world, 1, &*key, &[1], &[]), Ok(KeyReplacement::Replaced));
    let expulsion = world.key_statement(StatementKind::Remove, world.id(1));
    assert!(world.cluster.ask(0, SubmitStatements(vec![expulsion.clone()])).is_err());
    world.cluster.ask(0, PublishStatements(vec![expulsion]));
    world.settle();

    for index in [0, 1] {
        let view = world.cluster.view(index);
        assert_eq!(world.members(index), ids(&world, &[0, 1]));
        assert!(view.readiness.is_ready() && !view.pinned.contains_key(&world.id(2)));
        assert_eq!(view.members_with_other_cluster_key().count(), 0);
    }
}

#[test]
fn replacement_requires_a_decision_about_every_member() {
    let mut world = World::of(3);
    let outcome = replace(&mut world, 0, &*new_key(50), &[0, 1], &[]);
    assert_eq!(outcome, Ok(KeyReplacement::Undecided(vec![world.id(2)])));
    assert_eq!(trusted_key(&world, 0), world.key.public());
}

#[test]
fn expulsion_with_the_old_key_needs_a_decision_although_another_member_kept_the_node() {
    for is_kept in [true, false] {
        let mut world = World::of(3);
        let key = new_key(50);
        assert_eq!(replace(&mut world, 0, &*key, &[0, 1, 2], &[]), Ok(KeyReplacement::Replaced));
        world.expel(1, 2);
        world.settle();
        assert_eq!(replace(&mut world, 1, &*key, &[1], &[]), Ok(KeyReplacement::Undecided(vec![world.id(2)])));

        let (kept, expelled): (&[usize], &[usize]) = if is_kept { (&[1, 2], &[]) } else { (&[1], &[2]) };
        assert_eq!(replace(&mut world, 1, &*key, kept, expelled), Ok(KeyReplacement::Replaced));
        assert_eq!(world.members(0).contains(&world.id(2)), is_kept);
    }
}

#[test]
fn replaced_key_is_never_trusted_again() {
    let mut world = World::of(2);
    let (old, keys) = (world.key.clone(), [new_key(50), new_key(51)]);
    for key in &keys {
        assert_eq!(replace(&mut world, 0, &**key, &[0, 1], &[]), Ok(KeyReplacement::Replaced));
    }
    assert!(replace(&mut world, 0, &*old, &[0, 1], &[]).is_err());
    assert!(replace(&mut world, 0, &*keys[0], &[0, 1], &[]).is_err());

    // The configuration still names the first key, and no peer answers.
    world.cluster.kill(1);
    world.cluster.kill(0);
    world.cluster.lose_disk(0);
    world.cluster.boot(0).expect("the pinned peers name the key");
    assert_eq!(trusted_key(&world, 0), keys[1].public());
}

#[test]
fn key_that_another_member_has_replaced_is_refused() {
    let mut world = World::of(2);
    let keys = [new_key(50), new_key(51)];
    for key in &keys {
        assert_eq!(replace(&mut world, 0, &**key, &[0, 1], &[]), Ok(KeyReplacement::Replaced));
    }
    assert!(replace(&mut world, 1, &*keys[0], &[1], &[]).is_err());
    assert_eq!(replace(&mut world, 1, &*keys[1], &[1], &[]), Ok(KeyReplacement::Replaced));
}

#[test]
fn node_restored_from_an_earlier_backup_trusts_the_latest_key() {
    let mut world = World::of(2);
    let backup = world.cluster.nodes[0].disk.clone();
    let keys = [new_key(50), new_key(51)];
    for key in &keys {
        for index in [0, 1] {
            assert_eq!(replace(&mut world, index, &**key, &[0, 1], &[]), Ok(KeyReplacement::Replaced));
        }
    }

    world.cluster.kill(0);
    world.cluster.nodes[0].disk = backup;
    world.cluster.boot(0).expect("the backup is sound");
    world.cluster.run_ms(20_000);
    assert_eq!(trusted_key(&world, 0), keys[1].public());
    assert_eq!(world.members(0), ids(&world, &[0, 1]));
}

#[test]
fn unfinished_replacement_is_still_reported_after_500_days() {
    let mut world = World::of(2);
    assert_eq!(replace(&mut world, 0, &*new_key(50), &[0, 1], &[]), Ok(KeyReplacement::Replaced));

    for _ in 0..25 {
        world.cluster.elapsed_ms += 20 * 24 * 3_600_000;
        world.cluster.run_ms(60_000);
    }
    assert_eq!(Vec::from_iter(world.cluster.view(0).members_with_other_cluster_key()), [world.id(1)]);
}

#[test]
fn member_that_the_thief_expelled_rejoins_under_the_new_key() {
    let mut world = World::of(2);
    world.expel(0, 1);
    world.settle();
    assert!(!world.cluster.view(1).readiness.is_ready());

    let key = new_key(50);
    for index in [0, 1] {
        assert_eq!(replace(&mut world, index, &*key, &[0, 1], &[]), Ok(KeyReplacement::Replaced));
    }
    world.cluster.define_scope(0, "later");
    world.cluster.run_ms(30_000);
    let view = world.cluster.view(1);
    assert!(view.readiness.is_ready() && view.cells.iter().any(|(id, _)| &*id.id == "later"));
}

#[test]
fn other_members_can_neither_replace_a_nodes_key_nor_prevent_its_replacement() {
    let mut world = World::of(2);
    let (old, key, thiefs) = (world.key.public(), new_key(50), new_key(51));
    let (thief, now) = (world.cluster.nodes[1].keys.clone(), world.cluster.now(1).wall);
    let replacement = |from: &PublicPoint, to: &PublicPoint| {
        let content = (StatementKind::ReplaceKey, NodeId(node_id(to)));
        Statement::sign(thief.signer(), from, content, Some(node_id(from)), now)
    };
    let author = world.cluster.nodes[0].keys.gossip_key();
    let statements = vec![
        Statement::sign(&*thiefs, &thiefs.public(), (StatementKind::Admit, world.id(0)), None, now),
        replacement(&old, &thiefs.public()),
        Statement { author, ..replacement(&old, &thiefs.public()) },
        Statement { author, ..replacement(&key.public(), &old) },
    ];
    world.cluster.ask(1, PublishStatements(statements));
    world.settle();

    assert_eq!(trusted_key(&world, 0), old);
    assert_eq!(replace(&mut world, 0, &*key, &[0], &[1]), Ok(KeyReplacement::Replaced));
}

#[test]
fn node_that_a_later_key_expelled_stops_serving_although_it_missed_the_replacements() {
    for is_running in [true, false] {
        let mut world = World::of(2);
        world.cluster.run_ms(60_000);
        if !is_running {
            world.cluster.kill(1);
            replace(&mut world, 0, &*new_key(50), &[0, 1], &[]).unwrap();
        }
        replace(&mut world, 0, &*new_key(51), &[0], &[1]).unwrap();
        if !is_running {
            world.cluster.boot(1).unwrap();
        }

        world.cluster.run_ms(30_000);
        let view = world.cluster.view(1);
        assert!(!view.may(Activity::Validate) && view.readiness.reasons.iter().any(|it| it.0 == "not_a_member"));
    }
}

#[test]
fn node_starts_with_the_new_key_after_a_restore_has_merged_the_statements_of_both() {
    let mut world = World::of(1);
    let mut old_rows = world.cluster.nodes[0].disk.clone();
    old_rows.retain(|(table, _), _| *table == Table::Pinned);
    let key = new_key(50);
    replace(&mut world, 0, &*key, &[0], &[]).unwrap();

    world.cluster.kill(0);
    world.cluster.nodes[0].disk.extend(old_rows);
    world.cluster.boot(0).unwrap();
    assert_eq!(trusted_key(&world, 0), key.public());
}
