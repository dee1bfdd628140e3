//! Members join and leave. Removed nodes are ignored, nodes that a thief invented do not stay, and no honest node loses
//! its membership.

use std::sync::Arc;

use sha2::Digest;
use symbolon_core::admin::{Departure, EndEverything, HostFault, JoinByHost, Leave, PinPeer, TellRoster, joining};
use symbolon_core::ask::{Change, Context, Outcome, Question};
use symbolon_core::config::{Config, Hosts, INVITATION_TTL, MAX_MEMBERS, MAX_STATEMENTS_AT_ONCE};
use symbolon_core::crdt::NodeId;
use symbolon_core::replica::{Event, Table};
use symbolon_core::state::{EntryId, EntryKind, EntryValue, Statement, StatementKind};
use symbolon_core::wire::row;

use crate::members_common::{Utter, World, campaign};

#[test]
fn members_come_and_go_in_any_weather() {
    for seed in 0..8 {
        campaign(seed).unwrap_or_else(|problem| panic!("seed {seed}: {problem}"));
    }
}

#[test]
fn an_invitation_brings_in_one_node_within_an_hour() {
    let mut world = World::of(2);
    let invitation = world.invite(0).expect("a member invites");
    let (newcomer, other) = (world.stranger(), world.stranger());
    world.cluster.run_ms(1_000);
    assert!(world.knock(1, newcomer, &invitation).is_ok(), "any member opens");
    assert!(world.knock(1, newcomer, &invitation).is_ok(), "the answer may have been lost");
    world.enter(1, newcomer);
    world.cluster.run_ms(1_000);
    let refused = world.knock(0, other, &invitation).expect_err("used is used").to_string();
    assert!(refused.contains("another node has already used"), "{refused}");
    let late = world.invite(0).expect("a member invites");
    world.cluster.run_ms(INVITATION_TTL.as_millis() as u64);
    let refused = world.knock(0, other, &late).expect_err("it is over").to_string();
    assert!(refused.contains("expired"), "{refused}");
    let void = world.invite(0).expect("a member invites");
    world.expel(1, 0);
    world.cluster.run_ms(1_000);
    assert!(world.knock(1, other, &void).is_err(), "whoever was put out may have made it");
}

#[test]
fn a_cluster_has_so_many_members_and_no_more() {
    let mut world = World::of(1);
    let number = |number: usize| NodeId(std::array::from_fn(|at| (number >> (8 * (at % 8))) as u8));
    let all: Vec<Statement> = (1..MAX_MEMBERS).map(|at| world.by_key(StatementKind::Admit, number(at))).collect();
    let too_many = all[..=MAX_STATEMENTS_AT_ONCE].to_vec();
    assert!(world.cluster.ask(0, TellRoster(too_many)).is_err());
    for some in all.chunks(MAX_STATEMENTS_AT_ONCE) {
        world.cluster.ask(0, TellRoster(some.to_vec())).expect("the key signed it");
    }
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.stranger());
    let refused = world.knock(0, newcomer, &invitation).expect_err("it is full").to_string();
    assert!(refused.contains("maximum number of members"), "{refused}");
}

#[test]
fn whoever_is_out_is_heard_by_nobody_and_serves_nobody() {
    let mut world = World::of(3);
    world.expel(0, 2);
    world.settle();
    let out = world.id(2);
    for place in [0, 1] {
        let view = &world.cluster.nodes[place].view;
        assert!(!view.pinned.contains_key(&out) && view.token_keys.values().all(|key| key.owner != out));
        let seed = world.cluster.seed_of(2);
        assert!(world.cluster.ask(place, PinPeer(seed)).is_err(), "it is out for ever");
    }
    world.cluster.define(2, "written-apart");
    world.settle();
    assert!(!world.cluster.converged());
}

#[test]
fn member_that_lost_its_database_unpins_the_invitee_of_an_expelled_node() {
    let mut world = World::of(3);
    let invitee = world.grow(2);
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
    assert!(view.roster.is_out(world.id(2)));
    assert_eq!(view.pinned.keys().copied().collect::<Vec<_>>(), [world.id(1)]);
    assert!(view.token_keys.values().all(|key| key.owner != id));
}

#[test]
fn member_that_lost_its_database_unpins_invitees_without_receiving_their_admissions_again() {
    let mut world = World::of(2);
    let mut invitees = Vec::new();
    for inviter in [0, 1, 3] {
        invitees.push(world.grow(inviter));
        world.settle();
    }
    assert_eq!(invitees, [2, 3, 4]);
    (0..5).for_each(|place| world.cluster.kill(place));
    world.cluster.lose_disk(0);
    world.cluster.boot(0).expect("the node boots without its database");
    assert_eq!(world.cluster.nodes[0].view.pinned.len(), 4);
    let expulsion = world.by_key(StatementKind::Remove, world.id(1));
    world.cluster.ask(0, TellRoster(vec![expulsion])).expect("the key signed it");
    let pinned: Vec<NodeId> = world.cluster.nodes[0].view.pinned.keys().copied().collect();
    assert_eq!(pinned, [world.id(2)], "only the node's own invitee remains");
    let rows = world.cluster.nodes[0].disk.keys();
    let stored = rows.filter(|(table, key)| *table == Table::Pinned && row::is_statement_key(key)).count();
    assert_eq!(stored, 3 + 1, "the statements of the cluster key, and the one admission that is still needed");
}

#[test]
fn member_that_lost_its_database_unpins_a_peer_whose_inviter_it_never_pinned() {
    let mut world = World::of(2);
    let (inviter, invitee) = (world.stranger(), world.stranger());
    (1..4).for_each(|place| world.cluster.kill(place));
    let (key, now) = (world.key.public(), world.cluster.now(0).wall);
    for (author, subject) in [(1, inviter), (inviter, invitee)] {
        let signer = world.cluster.nodes[author].keys.signer();
        let admission = Statement::sign(signer, &key, (StatementKind::Admit, world.id(subject)), None, now);
        world.cluster.ask(0, TellRoster(vec![admission])).expect("a member signed it");
    }
    let seed = world.cluster.seed_of(invitee);
    world.cluster.ask(0, PinPeer(seed)).expect("it can be pinned");
    world.cluster.kill(0);
    world.cluster.lose_disk(0);
    world.cluster.boot(0).expect("the node boots without its database");
    let pinned = &world.cluster.nodes[0].view.pinned;
    assert!(pinned.contains_key(&world.id(invitee)) && !pinned.contains_key(&world.id(inviter)));
    let expulsion = world.by_key(StatementKind::Remove, world.id(1));
    world.cluster.ask(0, TellRoster(vec![expulsion])).expect("the key signed it");
    assert!(world.cluster.nodes[0].view.pinned.is_empty());
}

#[test]
fn what_was_said_long_ago_can_be_ended() {
    let mut world = World::of(1);
    for _ in 0..3 {
        let guest = world.grow(0);
        world.settle();
        assert!(world.leave(guest));
    }
    let stays = world.grow(0);
    world.settle();
    let said = |world: &World| world.cluster.nodes[0].view.roster.statements().count();
    assert_eq!(said(&world), 1 + 2 * 3 + 1, "each came, and most went");
    let anew = world.by_key(StatementKind::Reset, world.id(0));
    world.cluster.run_ms(10);
    let all = [0, stays].map(|place| world.by_key(StatementKind::Admit, world.id(place)));
    world.cluster.ask(0, TellRoster(all.into_iter().chain([anew]).collect())).expect("the key signed it");
    world.settle();
    assert_eq!(said(&world), 3);
    assert_eq!(world.members(stays), [0, stays].map(|place| world.id(place)).into());
}

#[test]
fn the_last_one_of_whom_others_rest_needs_the_key() {
    let mut world = World::of(1);
    let (second, third) = (world.grow(0), 2);
    world.settle();
    assert_eq!(world.grow(second), third);
    world.settle();
    assert!(matches!(world.cluster.ask(0, Leave), Ok(Departure::NeedsKey(resting)) if resting.len() == 2));
    assert!(world.leave(second), "the first one signs in whom it had brought in");
    let all = [0, third].map(|place| world.id(place));
    assert_eq!(world.members(0), all.into());
    assert_eq!(world.members(third), all.into());
}

#[test]
fn an_invitation_made_ahead_ends_with_its_maker() {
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
    world.cluster.ask(0, Plant(EntryId::new(EntryKind::INVITATION, name), EntryValue::new(&forged.to_bytes())));
    world.cluster.run_ms(61_000);
    let newcomer = world.stranger();
    let refused = world.knock(0, newcomer, &invitation).expect_err("its maker is out").to_string();
    assert!(refused.contains("a node was expelled after"), "{refused}");
}

/// A question that stores an arbitrary entry, as any member could.
struct Plant(EntryId, EntryValue);

impl Question for Plant {
    type Answer = ();

    const NAME: &'static str = "plant";

    fn decide(&self, on: &Context<'_>) -> Outcome<()> {
        let Plant(entry, value) = self;
        let expiry = on.now.wall.after(std::time::Duration::from_secs(7200));
        let change = Change::Enter { entry: *entry, value: value.clone(), expiry, owner: None };
        Outcome::Done { answer: (), changes: vec![change] }
    }
}

#[test]
fn a_newcomer_whose_door_died_is_let_in_by_another() {
    let mut world = World::of(3);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.stranger());
    world.knock(0, newcomer, &invitation).expect("the invitation is good");
    world.cluster.run_ms(1_000);
    world.cluster.kill(0);
    let id = world.id(newcomer);
    assert!(world.cluster.nodes[1].view.roster.is_member(id), "what was said has spread");
    world.knock(1, newcomer, &invitation).expect("the same node may ask again");
    assert!(world.cluster.nodes[1].view.pinned.contains_key(&id), "and is heard from now on");
}

#[test]
fn a_flood_of_statements_moves_nobody_else() {
    let mut world = World::of(3);
    let (key, thief, now) = (world.key.public(), world.cluster.nodes[2].keys.clone(), world.cluster.now(0).wall);
    let invented = |number: u32| NodeId(std::array::from_fn(|at| number.to_be_bytes()[at % 4]));
    let flood = (0..1500)
        .map(|number| Statement::sign(thief.signer(), &key, (StatementKind::Admit, invented(number)), None, now));
    world.cluster.ask(2, Utter(flood.collect()));
    world.settle();
    world.settle();
    let members = world.members(0);
    assert!(members.len() < 1300, "a member's word goes so far and no further: {}", members.len());
    assert!((0..3).all(|place| members.contains(&world.id(place))));
    world.expel(0, 2);
    world.settle();
    assert_eq!(world.members(1), [0, 1].map(|place| world.id(place)).into());
    // An unknown field gives the same statement a different hash, and thus a different id.
    let statement = world.by_key(StatementKind::Admit, world.id(0));
    let mut bytes = statement.to_bytes();
    bytes[0] += 1;
    bytes.extend([9, 0]);
    let hash = sha2::Sha256::digest(&bytes);
    let name = std::array::from_fn(|at| hash[at]);
    assert!(Statement::from_bytes(&bytes).is_some());
    assert!(Statement::of_entry(name, &EntryValue::new(&bytes)).is_none());
}

#[test]
fn what_a_thief_read_opens_nothing() {
    let mut world = World::of(3);
    let read = world.wrapping(2);
    assert!(!read.is_empty());
    world.expel(0, 2);
    world.settle();
    let administrators = world.cluster.ask(1, EndEverything).expect("it is asked of a member");
    world.settle();
    let view = &world.cluster.nodes[1].view;
    assert!(!administrators.is_empty() && administrators.iter().all(|name| view.is_admin(name)));
    for place in [0, 1] {
        assert!(world.wrapping(place).is_disjoint(&read), "{place} goes on with a key that a thief has");
        let view = &world.cluster.nodes[place].view;
        assert!(view.wrapping.sealing().is_some(), "people can sign in again");
        let named = view.wrapping_keys().filter(|(id, _)| view.wrapping.get(*id).is_none()).count();
        assert_eq!(named, 0, "{place} lacks a key that others seal with");
    }
}

#[test]
fn where_the_directory_names_the_nodes_nobody_else_joins() {
    let mut world = World::of(2);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.stranger());
    let say = |world: &mut World, names: &[&str], is_current: bool| {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        let hosts = Some(Hosts { names, is_current });
        for place in [0, 1] {
            let config = Config { directory_hosts: hosts.clone(), ..(*world.cluster.nodes[place].config).clone() };
            world.cluster.nodes[place].config = Arc::new(config.clone());
            world.cluster.handle(place, Event::Reconfigure(Arc::new(config)));
        }
        world.settle();
    };
    let refused = |world: &mut World| world.knock(0, newcomer, &invitation).expect_err("it may not join").to_string();
    say(&mut world, &["n1", "n2"], true);
    assert!(refused(&mut world).contains("not listed in the directory or in gossip.allowed_nodes"));
    say(&mut world, &["n1", "n2", "n3"], false);
    assert!(refused(&mut world).contains("the directory is unreachable"));
    say(&mut world, &["n1", "n2", "n3"], true);
    world.knock(0, newcomer, &invitation).expect("the directory names it");
    world.enter(0, newcomer);
    world.settle();
    world.cluster.define(newcomer, "by-the-newcomer");
    world.settle();
    assert!(world.cluster.converged());

    // Members keep gossiping while the directory is down. A node that it no longer lists is ignored.
    say(&mut world, &["n1", "n2", "n3"], false);
    world.cluster.define(newcomer, "while-it-is-silent");
    world.settle();
    assert!(world.cluster.converged());
    say(&mut world, &[], true);
    world.cluster.define(newcomer, "by-nobody");
    world.settle();
    assert!(!world.cluster.converged());
}

/// A new node presents a Kerberos ticket of this host.
fn knock_by_host(world: &mut World, newcomer: usize, host: &str) -> Result<(), HostFault> {
    let (node, keys) = (world.cluster.seed_of(newcomer), &world.cluster.nodes[newcomer].keys);
    let by_newcomer = keys.signer().sign(&joining(&node));
    world.cluster.ask(0, JoinByHost { node, principal: format!("HTTP/{host}@REALM"), by_newcomer })
}

#[track_caller]
fn is_refused(world: &mut World, newcomer: usize, host: &str, why: &str) {
    let fault = knock_by_host(world, newcomer, host).expect_err(why).to_string();
    assert!(fault.contains(why), "{fault}");
}

fn configure(world: &mut World, change: impl Fn(&mut Config)) {
    let mut config = (*world.cluster.nodes[0].config).clone();
    change(&mut config);
    world.cluster.nodes[0].config = Arc::new(config.clone());
    world.cluster.handle(0, Event::Reconfigure(Arc::new(config)));
}

/// A new node on the host of another one.
fn successor(world: &mut World, former: usize) -> usize {
    let (next, address) = (world.stranger(), world.cluster.nodes[former].config.address.clone());
    world.cluster.nodes[next].config = Arc::new(Config { address, ..(*world.cluster.nodes[next].config).clone() });
    next
}

#[test]
fn a_host_that_is_named_brings_in_one_node_after_the_other() {
    let mut world = World::of(2);
    let first = world.stranger();
    is_refused(&mut world, first, "n3", "in this cluster's realm");
    configure(&mut world, |config| config.gossip.kerberos_realm = "OTHER".into());
    is_refused(&mut world, first, "n3", "in this cluster's realm");
    configure(&mut world, |config| config.gossip.kerberos_realm = "REALM".into());
    is_refused(&mut world, first, "n3", "not listed in gossip.allowed_nodes or in the directory");
    configure(&mut world, |config| config.directory_hosts = Some(Hosts::default()));
    is_refused(&mut world, first, "n3", "the directory is unreachable");
    configure(&mut world, |config| {
        config.directory_hosts = None;
        config.allowed_nodes = ["n2", "n3", "n4"].map(str::to_owned).into();
    });
    is_refused(&mut world, first, "n4", "does not match its Kerberos ticket");
    is_refused(&mut world, first, "n3@REALM", "does not match its Kerberos ticket");
    knock_by_host(&mut world, first, "n3").expect("the allowlist names it");
    knock_by_host(&mut world, first, "n3").expect("the answer may have been lost");
    world.enter(0, first);
    world.settle();

    // The next node on that host has other keys, and must wait until the first has left.
    let next = successor(&mut world, first);
    is_refused(&mut world, next, "n3", "this host already has a node");
    assert!(world.leave(first));
    knock_by_host(&mut world, next, "n3").expect("the former node left");
    world.settle();
    world.expel(0, next);
    world.settle();
    let last = successor(&mut world, next);
    is_refused(&mut world, last, "n3", "an administrator must invite");
}

#[test]
fn the_host_of_a_node_that_was_put_out_takes_an_invitation() {
    let mut world = World::of(2);
    configure(&mut world, |config| {
        config.gossip.kerberos_realm = "REALM".into();
        config.allowed_nodes = ["n2", "n3"].map(str::to_owned).into();
    });
    // An expelled node's host is refused however the node joined, even once the cluster has forgotten the expulsion.
    let former = world.grow(0);
    world.settle();
    world.expel(0, former);
    world.settle();
    let next = successor(&mut world, former);
    is_refused(&mut world, next, "n3", "an administrator must invite");
    let anew = world.by_key(StatementKind::Reset, world.id(0));
    world.cluster.run_ms(10);
    let all = [0, 1].map(|place| world.by_key(StatementKind::Admit, world.id(place)));
    world.cluster.ask(0, TellRoster(all.into_iter().chain([anew]).collect())).expect("the key signed it");
    world.settle();
    assert!(!world.cluster.nodes[0].view.roster.is_out(world.id(former)));
    is_refused(&mut world, next, "n3", "an administrator must invite");
    let invitation = world.invite(0).expect("a member invites");
    world.knock(0, next, &invitation).expect("an administrator invited it");
}
