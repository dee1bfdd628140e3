//! Tests cluster membership. Removed nodes are ignored, fake nodes that an attacker admitted do not remain members,
//! and no honest node loses its membership.

use std::sync::Arc;

use sha2::Digest;
use symbolon_core::admin::{
    HostFault, JoinByHost, Leave, LeaveOutcome, PinPeer, RevokeEverything, SubmitStatements, join_message,
};
use symbolon_core::config::{Config, Hosts, INVITATION_TTL, MAX_MEMBERS, MAX_STATEMENTS_AT_ONCE};
use symbolon_core::crdt::NodeId;
use symbolon_core::replica::Table;
use symbolon_core::request::{Change, Context, Outcome, Question};
use symbolon_core::state::{EntryId, EntryKind, EntryValue, Statement, StatementKind};
use symbolon_core::wire::row;

use crate::members_common::{PublishStatements, World, run_random_history};

#[test]
fn membership_stays_consistent_in_random_histories() {
    for seed in 0..8 {
        run_random_history(seed).unwrap_or_else(|problem| panic!("seed {seed}: {problem}"));
    }
}

#[test]
fn invitation_admits_one_node_within_an_hour() {
    let mut world = World::of(2);
    let invitation = world.invite(0).expect("a member invites");
    let (newcomer, other) = (world.add_unjoined(), world.add_unjoined());
    world.cluster.run_ms(1_000);
    assert!(world.request_join(1, newcomer, &invitation).is_ok(), "any member opens");
    assert!(world.request_join(1, newcomer, &invitation).is_ok(), "the answer may have been lost");
    world.start_joined(1, newcomer);
    world.cluster.run_ms(1_000);
    let refused = world.request_join(0, other, &invitation).expect_err("used is used").to_string();
    assert!(refused.contains("another node has already used"), "{refused}");
    let late = world.invite(0).expect("a member invites");
    world.cluster.run_ms(INVITATION_TTL.as_millis() as u64);
    let refused = world.request_join(0, other, &late).expect_err("it is over").to_string();
    assert!(refused.contains("expired"), "{refused}");
    let void = world.invite(0).expect("a member invites");
    world.expel(1, 0);
    world.cluster.run_ms(1_000);
    assert!(world.request_join(1, other, &void).is_err(), "whoever was put out may have made it");
}

#[test]
fn cluster_size_is_limited() {
    let mut world = World::of(1);
    let number = |number: usize| NodeId(std::array::from_fn(|at| (number >> (8 * (at % 8))) as u8));
    let all: Vec<Statement> =
        (1..MAX_MEMBERS).map(|at| world.key_statement(StatementKind::Admit, number(at))).collect();
    let too_many = all[..=MAX_STATEMENTS_AT_ONCE].to_vec();
    assert!(world.cluster.ask(0, SubmitStatements(too_many)).is_err());
    for some in all.chunks(MAX_STATEMENTS_AT_ONCE) {
        world.cluster.ask(0, SubmitStatements(some.to_vec())).expect("the key signed it");
    }
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.add_unjoined());
    let refused = world.request_join(0, newcomer, &invitation).expect_err("it is full").to_string();
    assert!(refused.contains("maximum number of members"), "{refused}");
}

#[test]
fn removed_node_is_rejected_by_peers_and_stops_serving() {
    let mut world = World::of(3);
    world.expel(0, 2);
    world.settle();
    let out = world.id(2);
    for index in [0, 1] {
        let view = &world.cluster.nodes[index].view;
        assert!(!view.pinned.contains_key(&out) && view.token_keys.values().all(|key| key.owner != out));
        let seed = world.cluster.peer_info(2);
        assert!(world.cluster.ask(index, PinPeer(seed)).is_err(), "it is out for ever");
    }
    world.cluster.define_scope(2, "written-apart");
    world.settle();
    assert!(!world.cluster.converged());
}

#[test]
fn member_that_lost_its_database_unpins_the_invitee_of_an_expelled_node() {
    let mut world = World::of(3);
    let invitee = world.add_member(2);
    world.settle();
    let id = world.id(invitee);
    assert!(world.cluster.nodes[0].view.pinned.contains_key(&id));
    world.cluster.kill(0);
    world.cluster.lose_disk(0);
    world.gone.insert(invitee);
    world.expel(1, 2);
    world.settle();
    // The node then receives the admission and the expulsion in one message.
    world.cluster.kill(2);
    world.cluster.kill(invitee);
    world.cluster.boot(0).expect("the node boots without its database");
    world.settle();
    let view = &world.cluster.nodes[0].view;
    assert!(view.roster.is_removed(world.id(2)));
    assert_eq!(view.pinned.keys().copied().collect::<Vec<_>>(), [world.id(1)]);
    assert!(view.token_keys.values().all(|key| key.owner != id));
}

#[test]
fn member_that_lost_its_database_unpins_invitees_without_receiving_their_admissions_again() {
    let mut world = World::of(2);
    let mut invitees = Vec::new();
    for inviter in [0, 1, 3] {
        invitees.push(world.add_member(inviter));
        world.settle();
    }
    assert_eq!(invitees, [2, 3, 4]);
    (0..5).for_each(|index| world.cluster.kill(index));
    world.cluster.lose_disk(0);
    world.cluster.boot(0).expect("the node boots without its database");
    assert_eq!(world.cluster.nodes[0].view.pinned.len(), 4);
    let expulsion = world.key_statement(StatementKind::Remove, world.id(1));
    world.cluster.ask(0, SubmitStatements(vec![expulsion])).expect("the key signed it");
    let pinned: Vec<NodeId> = world.cluster.nodes[0].view.pinned.keys().copied().collect();
    assert_eq!(pinned, [world.id(2)], "only the node's own invitee remains");
    let rows = world.cluster.nodes[0].disk.keys();
    let stored = rows.filter(|(table, key)| *table == Table::Pinned && row::is_statement_key(key)).count();
    assert_eq!(stored, 3 + 1, "the statements of the cluster key, and the one admission that is still needed");
}

#[test]
fn member_that_lost_its_database_unpins_a_peer_whose_inviter_it_never_pinned() {
    let mut world = World::of(2);
    let (inviter, invitee) = (world.add_unjoined(), world.add_unjoined());
    (1..4).for_each(|index| world.cluster.kill(index));
    let (key, now) = (world.key.public(), world.cluster.now(0).wall);
    for (author, subject) in [(1, inviter), (inviter, invitee)] {
        let signer = world.cluster.nodes[author].keys.signer();
        let admission = Statement::sign(signer, &key, (StatementKind::Admit, world.id(subject)), None, now);
        world.cluster.ask(0, SubmitStatements(vec![admission])).expect("a member signed it");
    }
    world.cluster.pin(0, invitee);
    world.cluster.kill(0);
    world.cluster.lose_disk(0);
    world.cluster.boot(0).expect("the node boots without its database");
    let pinned = &world.cluster.nodes[0].view.pinned;
    assert!(pinned.contains_key(&world.id(invitee)) && !pinned.contains_key(&world.id(inviter)));
    let expulsion = world.key_statement(StatementKind::Remove, world.id(1));
    world.cluster.ask(0, SubmitStatements(vec![expulsion])).expect("the key signed it");
    assert!(world.cluster.nodes[0].view.pinned.is_empty());
}

#[test]
fn roster_reset_discards_old_statements() {
    let mut world = World::of(1);
    for _ in 0..3 {
        let guest = world.add_member(0);
        world.settle();
        assert!(world.leave(guest));
    }
    let stays = world.add_member(0);
    world.settle();
    let said = |world: &World| world.cluster.nodes[0].view.roster.statements().count();
    assert_eq!(said(&world), 1 + 2 * 3 + 1, "each came, and most went");
    let reset = world.key_statement(StatementKind::Reset, world.id(0));
    world.cluster.run_ms(10);
    let all = [0, stays].map(|index| world.key_statement(StatementKind::Admit, world.id(index)));
    world.cluster.ask(0, SubmitStatements(all.into_iter().chain([reset]).collect())).expect("the key signed it");
    world.settle();
    assert_eq!(said(&world), 3);
    assert_eq!(world.members(stays), [0, stays].map(|index| world.id(index)).into());
}

#[test]
fn last_inviter_cannot_leave_without_the_cluster_key() {
    let mut world = World::of(1);
    let (second, third) = (world.add_member(0), 2);
    world.settle();
    assert_eq!(world.add_member(second), third);
    world.settle();
    assert!(matches!(world.cluster.ask(0, Leave), Ok(LeaveOutcome::NeedsKey(resting)) if resting.len() == 2));
    assert!(world.leave(second), "the first one signs in whom it had brought in");
    let all = [0, third].map(|index| world.id(index));
    assert_eq!(world.members(0), all.into());
    assert_eq!(world.members(third), all.into());
}

#[test]
fn invitation_is_invalid_after_its_creator_is_expelled() {
    let mut world = World::of(3);
    let (key, thief) = (world.key.public(), world.cluster.nodes[2].keys.clone());
    let invitation = world.invite(2).expect("a member invites");
    world.cluster.run_ms(1_000);
    world.expel(0, 2);
    world.settle();
    // The same invitation, dated after the expulsion.
    let name = world.cluster.nodes[0]
        .view
        .entries
        .range(EntryId::new(EntryKind::INVITATION, [0; 16])..=EntryId::new(EntryKind::INVITATION, [0xff; 16]));
    let name = name.map(|(id, _)| id.id).next().expect("all nodes heard of it");
    let later = world.cluster.now(0).wall.after(std::time::Duration::from_secs(60));
    let forged = Statement::sign(thief.signer(), &key, (StatementKind::Invites, NodeId(name)), None, later);
    world.cluster.ask(0, InsertEntry(EntryId::new(EntryKind::INVITATION, name), EntryValue::new(&forged.to_bytes())));
    world.cluster.run_ms(61_000);
    let newcomer = world.add_unjoined();
    let refused = world.request_join(0, newcomer, &invitation).expect_err("its maker is out").to_string();
    assert!(refused.contains("a node was expelled after"), "{refused}");
}

/// A question that stores an arbitrary entry, as any member could.
struct InsertEntry(EntryId, EntryValue);

impl Question for InsertEntry {
    type Answer = ();

    const NAME: &'static str = "plant";

    fn decide(&self, on: &Context<'_>) -> Outcome<()> {
        let InsertEntry(entry, value) = self;
        let expiry = on.now.wall.after(std::time::Duration::from_secs(7200));
        let change = Change::InsertEntry { entry: *entry, value: value.clone(), expiry, owner: None };
        Outcome::Done { answer: (), changes: vec![change] }
    }
}

#[test]
fn new_node_joins_through_another_member_when_its_inviter_fails() {
    let mut world = World::of(3);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.add_unjoined());
    world.request_join(0, newcomer, &invitation).expect("the invitation is good");
    world.cluster.run_ms(1_000);
    world.cluster.kill(0);
    let id = world.id(newcomer);
    assert!(world.cluster.nodes[1].view.roster.is_member(id), "what was said has spread");
    world.request_join(1, newcomer, &invitation).expect("the same node may ask again");
    assert!(world.cluster.nodes[1].view.pinned.contains_key(&id), "and is heard from now on");
}

#[test]
fn statement_flood_does_not_affect_other_members() {
    let mut world = World::of(3);
    let (key, thief, now) = (world.key.public(), world.cluster.nodes[2].keys.clone(), world.cluster.now(0).wall);
    let invented = |number: u32| NodeId(std::array::from_fn(|at| number.to_be_bytes()[at % 4]));
    let flood = (0..1500)
        .map(|number| Statement::sign(thief.signer(), &key, (StatementKind::Admit, invented(number)), None, now));
    world.cluster.ask(2, PublishStatements(flood.collect()));
    world.settle();
    world.settle();
    let members = world.members(0);
    assert!(members.len() < 1300, "a member's word goes so far and no further: {}", members.len());
    assert!((0..3).all(|index| members.contains(&world.id(index))));
    world.expel(0, 2);
    world.settle();
    assert_eq!(world.members(1), [0, 1].map(|index| world.id(index)).into());
    // An unknown field gives the same statement a different hash, and thus a different id.
    let statement = world.key_statement(StatementKind::Admit, world.id(0));
    let mut bytes = statement.to_bytes();
    bytes[0] += 1;
    bytes.extend([9, 0]);
    let hash = sha2::Sha256::digest(&bytes);
    let name = std::array::from_fn(|at| hash[at]);
    assert!(Statement::from_bytes(&bytes).is_some());
    assert!(Statement::from_entry(name, &EntryValue::new(&bytes)).is_none());
}

#[test]
fn revoking_everything_replaces_an_expelled_nodes_wrapping_keys() {
    let mut world = World::of(3);
    let read = world.wrapping_key_ids(2);
    assert!(!read.is_empty());
    world.expel(0, 2);
    world.settle();
    let administrators = world.cluster.ask(1, RevokeEverything).expect("it is asked of a member");
    world.settle();
    let view = &world.cluster.nodes[1].view;
    assert!(!administrators.is_empty() && administrators.iter().all(|name| view.is_admin(name)));
    for index in [0, 1] {
        assert!(world.wrapping_key_ids(index).is_disjoint(&read), "{index} goes on with a key that a thief has");
        let view = &world.cluster.nodes[index].view;
        assert!(view.wrapping.sealing().is_some(), "people can sign in again");
        let named = view.wrapping_keys().filter(|(id, _)| view.wrapping.get(*id).is_none()).count();
        assert_eq!(named, 0, "{index} lacks a key that others seal with");
    }
}

#[test]
fn directory_allowlist_rejects_unlisted_nodes() {
    let mut world = World::of(2);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.add_unjoined());
    let say = |world: &mut World, names: &[&str], is_current: bool| {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        let hosts = Some(Hosts { names, is_current });
        for index in [0, 1] {
            world.cluster.edit_config(index, |config| config.directory_hosts = hosts.clone());
        }
        world.settle();
    };
    let refused =
        |world: &mut World| world.request_join(0, newcomer, &invitation).expect_err("it may not join").to_string();
    say(&mut world, &["n1", "n2"], true);
    assert!(refused(&mut world).contains("not listed in the directory or in gossip.allowed_nodes"));
    say(&mut world, &["n1", "n2", "n3"], false);
    assert!(refused(&mut world).contains("the directory is unreachable"));
    say(&mut world, &["n1", "n2", "n3"], true);
    world.request_join(0, newcomer, &invitation).expect("the directory names it");
    world.start_joined(0, newcomer);
    world.settle();
    world.cluster.define_scope(newcomer, "by-the-newcomer");
    world.settle();
    assert!(world.cluster.converged());

    // Members keep gossiping while the directory is down. A node that it no longer lists is ignored.
    say(&mut world, &["n1", "n2", "n3"], false);
    world.cluster.define_scope(newcomer, "while-it-is-silent");
    world.settle();
    assert!(world.cluster.converged());
    say(&mut world, &[], true);
    world.cluster.define_scope(newcomer, "by-nobody");
    world.settle();
    assert!(!world.cluster.converged());
}

/// A new node presents a Kerberos ticket of this host.
fn join_by_host(world: &mut World, newcomer: usize, host: &str) -> Result<(), HostFault> {
    let (node, keys) = (world.cluster.peer_info(newcomer), &world.cluster.nodes[newcomer].keys);
    let by_newcomer = keys.signer().sign(&join_message(&node));
    world.cluster.ask(0, JoinByHost { node, principal: format!("HTTP/{host}@REALM"), by_newcomer })
}

#[track_caller]
fn assert_refused(world: &mut World, newcomer: usize, host: &str, why: &str) {
    let fault = join_by_host(world, newcomer, host).expect_err(why).to_string();
    assert!(fault.contains(why), "{fault}");
}

/// A new node on the host of another one.
fn add_node_on_same_host(world: &mut World, former: usize) -> usize {
    let (next, address) = (world.add_unjoined(), world.cluster.nodes[former].config.address.clone());
    world.cluster.nodes[next].config = Arc::new(Config { address, ..(*world.cluster.nodes[next].config).clone() });
    next
}

#[test]
fn listed_host_admits_one_node_at_a_time() {
    let mut world = World::of(2);
    let first = world.add_unjoined();
    assert_refused(&mut world, first, "n3", "in this cluster's realm");
    world.cluster.edit_config(0, |config| config.gossip.kerberos_realm = "OTHER".into());
    assert_refused(&mut world, first, "n3", "in this cluster's realm");
    world.cluster.edit_config(0, |config| config.gossip.kerberos_realm = "REALM".into());
    assert_refused(&mut world, first, "n3", "not listed in gossip.allowed_nodes or in the directory");
    world.cluster.edit_config(0, |config| config.directory_hosts = Some(Hosts::default()));
    assert_refused(&mut world, first, "n3", "the directory is unreachable");
    world.cluster.edit_config(0, |config| {
        config.directory_hosts = None;
        config.allowed_nodes = ["n2", "n3", "n4"].map(str::to_owned).into();
    });
    assert_refused(&mut world, first, "n4", "does not match its Kerberos ticket");
    assert_refused(&mut world, first, "n3@REALM", "does not match its Kerberos ticket");
    join_by_host(&mut world, first, "n3").expect("the allowlist names it");
    join_by_host(&mut world, first, "n3").expect("the answer may have been lost");
    world.start_joined(0, first);
    world.settle();

    // The next node on that host has other keys, and must wait until the first has left.
    let next = add_node_on_same_host(&mut world, first);
    assert_refused(&mut world, next, "n3", "this host already has a node");
    assert!(world.leave(first));
    join_by_host(&mut world, next, "n3").expect("the former node left");
    world.settle();
    world.expel(0, next);
    world.settle();
    let last = add_node_on_same_host(&mut world, next);
    assert_refused(&mut world, last, "n3", "an administrator must invite");
}

#[test]
fn host_of_an_expelled_node_requires_an_invitation() {
    let mut world = World::of(2);
    world.cluster.edit_config(0, |config| {
        config.gossip.kerberos_realm = "REALM".into();
        config.allowed_nodes = ["n2", "n3"].map(str::to_owned).into();
    });
    // An expelled node's host is refused however the node joined, even once the cluster has forgotten the expulsion.
    let former = world.add_member(0);
    world.settle();
    world.expel(0, former);
    world.settle();
    let next = add_node_on_same_host(&mut world, former);
    assert_refused(&mut world, next, "n3", "an administrator must invite");
    let reset = world.key_statement(StatementKind::Reset, world.id(0));
    world.cluster.run_ms(10);
    let all = [0, 1].map(|index| world.key_statement(StatementKind::Admit, world.id(index)));
    world.cluster.ask(0, SubmitStatements(all.into_iter().chain([reset]).collect())).expect("the key signed it");
    world.settle();
    assert!(!world.cluster.nodes[0].view.roster.is_removed(world.id(former)));
    assert_refused(&mut world, next, "n3", "an administrator must invite");
    let invitation = world.invite(0).expect("a member invites");
    world.request_join(0, next, &invitation).expect("an administrator invited it");
}
