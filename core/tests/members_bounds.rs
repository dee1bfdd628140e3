//! Tests the limits on members, invitations and statements, and clusters with heavy membership churn.

use std::collections::BTreeSet;

use symbolon_core::admin::{Join, PeerInfo, SubmitStatements, join_message};
use symbolon_core::config::{
    INVITATION_TTL, MAX_INVITATIONS, MAX_MEMBERS, MAX_OUT, MAX_PEERS, MAX_RECORDS_PER_FRAME, MAX_STATEMENTS_AT_ONCE,
};
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::node_id;
use symbolon_core::replica::Table;
use symbolon_core::state::{NodeRecord, Statement, StatementKind};
use symbolon_core::wire::message::{Message, RawRecord};
use symbolon_core::wire::{record, row};

use crate::common::forger::cluster_id;
use crate::members_common::{PublishStatements, World};

fn fake_node(number: u32) -> NodeId {
    NodeId(std::array::from_fn(|at| number.to_be_bytes()[at % 4]))
}

fn submit_statements(world: &mut World, statements: &[Statement]) {
    for some in statements.chunks(MAX_STATEMENTS_AT_ONCE) {
        world.cluster.ask(0, SubmitStatements(some.to_vec())).expect("the key signed it");
    }
}

#[test]
fn open_invitations_per_member_are_limited() {
    let mut world = World::of(2);
    let first = world.invite(0).expect("a member invites");
    for _ in 1..MAX_INVITATIONS {
        world.invite(0).expect("there is room");
    }
    let refused = world.invite(0).expect_err("it is full").to_string();
    assert!(refused.contains("limit of open invitations"), "{refused}");
    world.invite(1).expect("each member has its own");
    let newcomer = world.add_unjoined();
    world.request_join(0, newcomer, &first).expect("it is good");
    world.invite(0).expect("one that was used is not open any more");
    assert!(world.invite(0).is_err());
    world.cluster.elapsed_ms += INVITATION_TTL.as_millis() as u64 + 1; // Everybody sleeps.
    world.invite(0).expect("all are over");
}

#[test]
fn limit_of_removed_nodes_requires_a_roster_reset() {
    let mut world = World::of(1);
    let out: Vec<Statement> =
        (0..MAX_OUT as u32).map(|number| world.key_statement(StatementKind::Remove, fake_node(number))).collect();
    submit_statements(&mut world, &out);
    world.cluster.run_ms(10);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.add_unjoined());
    let refused = world.request_join(0, newcomer, &invitation).expect_err("no more could leave").to_string();
    assert!(refused.contains("symbolon node renew"), "{refused}");
    let anew = [StatementKind::Admit, StatementKind::Reset].map(|kind| world.key_statement(kind, world.id(0)));
    submit_statements(&mut world, &anew);
    world.cluster.run_ms(10);
    let statements = world.cluster.nodes[0].view.roster.statements().count();
    assert_eq!(statements, anew.len(), "older ones are over");
    let guest = world.add_member(0);
    world.settle();
    assert_eq!(world.members(guest).len(), 2);
}

#[test]
fn member_statements_do_not_grow_the_pin_store() {
    let mut world = World::of(2);
    let (key, thief, now) = (world.key.public(), world.cluster.nodes[1].keys.clone(), world.cluster.now(0).wall);
    let statements = (0..500)
        .map(|number| Statement::sign(thief.signer(), &key, (StatementKind::Admit, fake_node(number)), None, now));
    world.cluster.ask(1, PublishStatements(statements.collect()));
    world.settle();
    assert!(world.members(0).len() > 500);
    let beside = |world: &World| {
        let rows = world.cluster.nodes[0].disk.keys();
        rows.filter(|(table, key)| *table == Table::Pinned && row::is_statement_key(key)).count()
    };
    assert_eq!(beside(&world), 2, "only what the cluster key said");
    // The database is lost but the cluster file is not, so an expelled node stays expelled.
    world.expel(0, 1);
    world.settle();
    world.cluster.kill(0);
    world.cluster.lose_disk(0);
    world.cluster.boot(0).expect("an empty disk boots");
    assert!(world.cluster.nodes[0].view.roster.is_removed(world.id(1)));
}

/// The record of a node that does not exist.
fn fake_record(world: &World, seed: &NodeRecord) -> (NodeId, RawRecord) {
    let (_, key) = world.cluster.nodes[1].crypto.generate_signing_key();
    let node = NodeId(node_id(&key.public()));
    let unsigned = NodeRecord { node, gossip_key: key.public(), token_keys: Vec::new(), ..seed.clone() };
    let signed = record::sign(unsigned, &*key, &cluster_id("test"));
    (node, (signed.raw, signed.signature))
}

#[test]
fn fake_nodes_cannot_crowd_out_members() {
    let mut world = World::of(2);
    let seed = (**world.cluster.nodes[1].view.nodes.get(&world.id(1)).expect("its own record")).clone();
    let free_slots = MAX_PEERS - MAX_MEMBERS;
    let (ids, records): (Vec<NodeId>, Vec<RawRecord>) = (0..=free_slots).map(|_| fake_record(&world, &seed)).unzip();
    let show = |world: &mut World, some: &[RawRecord]| {
        let message = Message { records: some.to_vec(), ..world.cluster.message(1, 0) };
        world.cluster.send_as(1, 0, message).expect("each record is valid");
    };
    records.chunks(MAX_RECORDS_PER_FRAME).for_each(|some| show(&mut world, some));
    assert_eq!(world.cluster.nodes[0].view.nodes.len(), free_slots);
    let last = ids[free_slots];
    assert!(!world.cluster.nodes[0].view.nodes.contains_key(&last), "it came too late");
    let member = world.key_statement(StatementKind::Admit, last);
    world.cluster.ask(0, SubmitStatements(vec![member])).expect("the key signed it");
    show(&mut world, &records[free_slots..]);
    assert!(world.cluster.nodes[0].view.nodes.contains_key(&last), "there is room for a member");
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn twenty_nodes_join_at_once_through_three_members() {
    let mut world = World::of(3);
    let invitations: Vec<_> = (0..20).map(|at| (at % 3, world.invite(at % 3).expect("it may invite"))).collect();
    let newcomers: Vec<_> = invitations.into_iter().map(|(door, code)| (door, code, world.add_unjoined())).collect();
    for (door, invitation, newcomer) in &newcomers {
        world.request_join(*door, *newcomer, invitation).expect("the invitation is good");
    }
    for (door, _, newcomer) in &newcomers {
        world.start_joined(*door, *newcomer);
    }
    world.cluster.run_ms(20_000);
    let all: BTreeSet<NodeId> = (0..23).map(|index| world.id(index)).collect();
    for index in 0..23 {
        assert_eq!(world.members(index), all, "{index}");
        assert_eq!(world.cluster.nodes[index].view.pinned.len(), 22, "{index}");
        assert!(world.cluster.nodes[index].view.readiness.is_ready(), "{index}");
    }
    world.cluster.assert_converged();
}

#[test]
fn nodes_come_and_go_and_the_roster_stays_small() {
    let mut world = World::of(2);
    let (key, kem_key) = (world.key.public(), world.cluster.peer_info(0).kem_key);
    for round in 0..200 {
        // Such a node need not run: it only asks to join, and then announces that it leaves.
        let invitation = world.invite(round % 2).expect("a member invites");
        let (_, guest) = world.cluster.nodes[0].crypto.generate_signing_key();
        let (node, address) = (NodeId(node_id(&guest.public())), format!("https://guest-{round}"));
        let node = PeerInfo {
            node,
            gossip_key: guest.public(),
            kem_key: kem_key.clone(),
            address,
            terms: Default::default(),
        };
        let (statements, code) = (join_message(&node), invitation.key(&world.cluster.nodes[0].crypto));
        let leaves = (StatementKind::Remove, node.node);
        let (by_invitation, by_newcomer) = (code.sign(&statements), guest.sign(&statements));
        let join = Join { node, invitation: code.public(), by_invitation, by_newcomer };
        world.cluster.ask(round % 2, join).expect("the invitation is good");
        let leaves = Statement::sign(&*guest, &key, leaves, None, world.cluster.now(0).wall);
        world.cluster.ask(round % 2, SubmitStatements(vec![leaves])).expect("it is a member");
    }
    world.settle();
    let roster = world.cluster.nodes[0].view.roster.clone();
    assert_eq!(roster.members().count(), 2);
    assert_eq!(roster.statements().count(), 2 + 2 * 200, "each came and went, and nothing else is remembered");
    assert_eq!(world.cluster.nodes[0].view.pinned.len(), 1, "it speaks with the other member alone");
    let anew = [(StatementKind::Admit, 0), (StatementKind::Admit, 1), (StatementKind::Reset, 0)];
    let anew = anew.map(|(kind, index)| world.key_statement(kind, world.id(index)));
    submit_statements(&mut world, &anew);
    world.settle();
    for node in &world.cluster.nodes[..2] {
        assert_eq!(node.view.roster.statements().count(), anew.len());
    }
}

#[test]
fn founding_node_can_be_expelled_first() {
    let mut world = World::of(1);
    for _ in 0..3 {
        world.add_member(0);
        world.settle();
    }
    world.expel(1, 0);
    world.settle();
    let stay: BTreeSet<NodeId> = (1..4).map(|index| world.id(index)).collect();
    for index in 1..4 {
        assert_eq!(world.members(index), stay, "{index}");
    }
    let newcomer = world.add_member(3);
    world.settle();
    assert!(world.members(1).contains(&world.id(newcomer)), "they go on, and grow");
}

#[test]
fn an_invitation_that_is_used_on_both_sides_of_a_partition_brings_in_two() {
    let mut world = World::of(2);
    let invitation = world.invite(0).expect("a member invites");
    world.cluster.run_ms(1_000);
    world.cluster.set_partitioned(0, 1, true);
    let (one, other) = (world.add_unjoined(), world.add_unjoined());
    world.request_join(0, one, &invitation).expect("nobody here used it");
    world.request_join(1, other, &invitation).expect("nobody here used it either");
    world.cluster.set_partitioned(0, 1, false);
    world.start_joined(0, one);
    world.start_joined(1, other);
    world.cluster.run_ms(40_000);
    for index in 0..4 {
        assert_eq!(world.members(index).len(), 4, "{index}");
        let alarms: Vec<_> = world.cluster.nodes[index].view.readiness.alarms.iter().map(|(name, _)| *name).collect();
        assert_eq!(alarms, ["invitation_used_twice"], "{index}");
    }
    let third = world.add_unjoined();
    assert!(world.request_join(0, third, &invitation).is_err(), "it brings in nobody else");
    world.expel(0, other);
    world.settle();
    assert!(world.cluster.nodes[0].view.readiness.alarms.is_empty(), "the stranger is out");
}
