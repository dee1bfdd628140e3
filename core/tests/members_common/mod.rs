//! A fixture for membership tests: nodes join, leave and are expelled, one is compromised, and the network
//! partitions.
#![allow(dead_code, reason = "each test uses a part of it")]

use std::collections::BTreeSet;
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use symbolon_core::admin::{
    Invitation, Invite, Join, Leave, LeaveOutcome, RevokeEverything, SubmitStatements, join_message,
};
use symbolon_core::config::Config;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::SigningKey;
use symbolon_core::request::{Change, Context, Outcome, Question, Refusal};
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::time::Wall;

use crate::common::cluster::{Cluster, fast_crypto};

pub struct World {
    pub cluster: Cluster,
    pub key: Arc<dyn SigningKey>,
    /// Nodes that left or were expelled.
    pub gone: BTreeSet<usize>,
    /// The compromised node, which also admits fake members.
    pub stolen: Option<usize>,
    fake_node_keys: Vec<Arc<dyn SigningKey>>,
    /// Each node's side of the network partition.
    partition_sides: Vec<u64>,
}

/// Publishes arbitrary membership statements, as a node that follows no rules would.
pub struct PublishStatements(pub Vec<Statement>);

impl Question for PublishStatements {
    type Answer = ();

    const NAME: &'static str = "utter";

    fn decide(&self, _: &Context<'_>) -> Outcome<()> {
        let changes = self.0.iter().map(|statement| Change::AddStatement(Arc::new(statement.clone()))).collect();
        Outcome::Done { answer: (), changes }
    }
}

impl World {
    /// A cluster of `count` members, each admitted by the cluster key.
    pub fn of(count: usize) -> World {
        World::from_nodes(Cluster::unpinned(count))
    }

    /// Creates a cluster key for nodes that have none, and admits them all with it.
    pub fn from_nodes(cluster: Cluster) -> World {
        let count = cluster.nodes.len();
        let key = fast_crypto(99).generate_signing_key().1;
        let mut world = World {
            cluster,
            key,
            gone: BTreeSet::new(),
            stolen: None,
            fake_node_keys: Vec::new(),
            partition_sides: vec![0; count],
        };
        let first: Vec<Statement> =
            (0..count).map(|index| world.key_statement(StatementKind::Admit, world.id(index))).collect();
        for index in 0..count {
            world.configure_cluster(index, first.clone());
        }
        world.cluster.pin_all();
        world.settle();
        world
    }

    pub fn id(&self, index: usize) -> NodeId {
        self.cluster.nodes[index].keys.node()
    }

    pub fn key_statement(&self, kind: StatementKind, node: NodeId) -> Statement {
        Statement::sign(&*self.key, &self.key.public(), (kind, node), None, self.wall())
    }

    fn wall(&self) -> Wall {
        self.cluster.now(0).wall
    }

    pub fn settle(&mut self) {
        self.cluster.run_ms(3_000);
    }

    /// Configures the cluster that a node belongs to, and restarts the node.
    fn configure_cluster(&mut self, index: usize, statements: Vec<Statement>) {
        let config = Config {
            cluster_key: Some((self.key.public(), statements.iter().map(Statement::to_bytes).collect())),
            ..(*self.cluster.nodes[index].config).clone()
        };
        self.cluster.kill(index);
        self.cluster.nodes[index].config = Arc::new(config);
        self.cluster.boot(index).expect("its disk is sound");
    }

    /// The nodes that a node regards as members.
    pub fn members(&self, index: usize) -> BTreeSet<NodeId> {
        self.cluster.nodes[index].view.roster.members().collect()
    }

    /// The members that are not stolen.
    pub fn honest_members(&self) -> Vec<usize> {
        let all = 0..self.cluster.nodes.len();
        all.filter(|index| !self.gone.contains(index) && Some(*index) != self.stolen).collect()
    }

    pub fn invite(&mut self, inviter: usize) -> Result<Invitation, Refusal> {
        self.cluster.ask(inviter, Invite)
    }

    /// A new node presents this invitation to a member.
    pub fn request_join(&mut self, inviter: usize, newcomer: usize, invitation: &Invitation) -> Result<(), Refusal> {
        let (node, keys) = (self.cluster.peer_info(newcomer), &self.cluster.nodes[newcomer].keys);
        let (statements, key) = (join_message(&node), invitation.key(&self.cluster.nodes[newcomer].crypto));
        let join = Join {
            node,
            invitation: key.public(),
            by_invitation: key.sign(&statements),
            by_newcomer: keys.signer().sign(&statements),
        };
        self.cluster.ask(inviter, join)
    }

    /// Starts an admitted node with the data that the member sent it.
    pub fn start_joined(&mut self, inviter: usize, newcomer: usize) {
        let view = self.cluster.nodes[inviter].view.clone();
        self.configure_cluster(newcomer, view.roster.statements().cloned().collect());
        let known = (0..self.cluster.nodes.len()).filter(|index| *index != newcomer);
        let known: Vec<usize> = known.filter(|index| view.roster.is_member(self.id(*index))).collect();
        for other in known {
            self.cluster.pin(newcomer, other);
        }
    }

    pub fn add_unjoined(&mut self) -> usize {
        self.partition_sides.push(0);
        let name = format!("n{}", self.cluster.nodes.len() + 1);
        self.cluster.add(&name)
    }

    pub fn add_member(&mut self, inviter: usize) -> usize {
        let (invitation, newcomer) = (self.invite(inviter).expect("it may invite"), self.add_unjoined());
        self.request_join(inviter, newcomer, &invitation).expect("the invitation is good");
        self.set_partition_side(newcomer, self.partition_sides[inviter]);
        self.start_joined(inviter, newcomer);
        newcomer
    }

    /// Puts a node on a side of the network.
    fn set_partition_side(&mut self, node: usize, side: u64) {
        self.partition_sides[node] = side;
        for other in (0..self.partition_sides.len()).filter(|other| *other != node) {
            self.cluster.set_partitioned(node, other, self.partition_sides[other] != side);
        }
    }

    /// The ids of the wrapping keys that a node has.
    pub fn wrapping_key_ids(&self, index: usize) -> BTreeSet<String> {
        self.cluster.nodes[index].view.wrapping_keys().map(|(id, _)| id.to_string()).collect()
    }

    pub fn leave(&mut self, index: usize) -> bool {
        for _ in 0..20 {
            match self.cluster.ask(index, Leave).expect("it is a member") {
                LeaveOutcome::Left => {
                    self.settle();
                    self.gone.insert(index);
                    self.cluster.kill(index);
                    return true;
                }
                LeaveOutcome::Waits(_) => self.cluster.run_ms(500),
                LeaveOutcome::NeedsKey(_) => return false,
            }
        }
        false
    }

    /// The operator expels a node through the node `from`, and keeps all their other nodes as members.
    pub fn expel(&mut self, from: usize, index: usize) {
        let roster = self.cluster.nodes[from].view.roster.clone();
        let own: Vec<NodeId> =
            self.honest_members().into_iter().filter(|own| *own != index).map(|own| self.id(own)).collect();
        let stays = roster.members().chain(roster.orphaned()).filter(|node| own.contains(node));
        let mut statements = vec![self.key_statement(StatementKind::Remove, self.id(index))];
        statements.extend(stays.map(|node| self.key_statement(StatementKind::Admit, node)));
        for some in statements.chunks(16) {
            self.cluster.ask(from, SubmitStatements(some.to_vec())).expect("the key signed it");
        }
        self.gone.insert(index);
    }
}

/// Runs one random history, and returns the violation that it finds, if any.
pub fn run_random_history(seed: u64) -> Result<(), String> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut world = World::of(2 + (random.next_u32() % 2) as usize);
    for _ in 0..4 + random.next_u32() % 8 {
        random_step(&mut world, &mut random)?;
        for index in world.honest_members() {
            let (roster, own) = (&world.cluster.nodes[index].view.roster, world.id(index));
            if roster.members().any(|node| roster.is_removed(node)) {
                return Err(format!("{own} takes a node for a member that is out"));
            }
        }
    }
    for index in 0..world.partition_sides.len() {
        world.set_partition_side(index, 0);
    }
    world.cluster.run_ms(20_000);
    // Expel again, now that all nodes answer: members that an expelled node had invited unnoticed are readmitted.
    let gone: BTreeSet<usize> = world.gone.iter().copied().chain(world.stolen).collect();
    for index in gone {
        let from = world.honest_members()[0];
        world.expel(from, index);
    }
    world.cluster.run_ms(5_000);
    let from = world.honest_members()[0];
    let read_by_thief = world.wrapping_key_ids(from);
    world.cluster.ask(from, RevokeEverything).map_err(|e| format!("not everything ends: {e}"))?;
    world.cluster.run_ms(20_000);
    for index in world.honest_members() {
        let known = world.wrapping_key_ids(index);
        if known.is_empty() || !known.is_disjoint(&read_by_thief) {
            return Err(format!("{} opens what a thief can seal", world.id(index)));
        }
    }
    // A node that no remaining member has ever pinned is rejected as unknown.
    let serves_on = |index: &usize| {
        let (node, id) = (&world.cluster.nodes[*index], world.id(*index));
        let tells = |other: usize| {
            node.view.pinned.contains_key(&world.id(other)) && world.cluster.nodes[other].view.nodes.contains_key(&id)
        };
        node.replica.is_some() && node.view.readiness.is_ready() && world.honest_members().into_iter().any(tells)
    };
    if let Some(index) = world.gone.iter().copied().find(serves_on) {
        return Err(format!("{} serves on, and was put out", world.id(index)));
    }
    let honest: BTreeSet<NodeId> = world.honest_members().into_iter().map(|index| world.id(index)).collect();
    for index in world.honest_members() {
        let (known, name) = (world.members(index), world.id(index));
        if let Some(other) = known.difference(&honest).next() {
            return Err(format!("{name} takes {other} for a member, which is out or invented"));
        }
        if let Some(other) = honest.difference(&known).next() {
            return Err(format!("{name} does not know the member {other}"));
        }
        let peers: BTreeSet<NodeId> = world.cluster.nodes[index].view.pinned.keys().copied().collect();
        if peers.iter().any(|peer| !honest.contains(peer)) || peers.len() + 1 != honest.len() {
            return Err(format!("{name} does not speak with the members, but with {peers:?}"));
        }
    }
    Ok(())
}

fn random_step(world: &mut World, random: &mut ChaCha8Rng) -> Result<(), String> {
    let honest = world.honest_members();
    let mut one_of = |from: &[usize]| from[random.next_u32() as usize % from.len()];
    let (one, other) = (one_of(&honest), one_of(&honest));
    match random.next_u32() % 8 {
        0 | 1 if world.cluster.nodes.len() < 9 => {
            let (invitation, newcomer) = (world.invite(one).map_err(|e| e.to_string())?, world.add_unjoined());
            for _ in 0..1 + random.next_u32() % 2 {
                // The first answer may have been lost.
                world.request_join(one, newcomer, &invitation).map_err(|e| format!("a newcomer is shut out: {e}"))?;
            }
            world.set_partition_side(newcomer, world.partition_sides[one]);
            world.start_joined(one, newcomer);
            world.settle();
            let (finder, inviter) = (world.add_unjoined(), one);
            world.gone.insert(finder);
            if world.request_join(inviter, finder, &invitation).is_ok() {
                return Err("an invitation brought in two nodes".into());
            }
            world.cluster.kill(finder);
        }
        2 if honest.len() > 2 => {
            world.leave(one);
        }
        3 if honest.len() > 2 && one != other => world.expel(one, other),
        4 if honest.len() > 2 && world.stolen.is_none() => world.stolen = Some(one),
        5 => {
            let sides: Vec<u64> = world.partition_sides.iter().map(|_| random.next_u64() % 2).collect();
            sides.into_iter().enumerate().for_each(|(index, side)| world.set_partition_side(index, side));
        }
        _ => attack_membership(world, random, one),
    }
    world.settle();
    Ok(())
}

/// The attacker publishes statements that admit fake nodes and remove honest ones.
fn attack_membership(world: &mut World, random: &mut ChaCha8Rng, victim: usize) {
    let Some(stolen) = world.stolen else { return };
    let crypto = fast_crypto(100 + world.fake_node_keys.len() as u8);
    let fake = crypto.generate_signing_key().1;
    let named = |key: &Arc<dyn SigningKey>| NodeId(symbolon_core::crypto::node_id(&key.public()));
    let (own, wall) = (world.cluster.nodes[stolen].keys.clone(), world.wall());
    let (key, thief) = (world.key.public(), world.id(stolen));
    let by = |author: &dyn SigningKey, kind, node| Statement::sign(author, &key, (kind, node), None, wall);
    let statements = match random.next_u32() % 4 {
        0 => by(own.signer(), StatementKind::Admit, named(&fake)),
        1 => by(own.signer(), StatementKind::Remove, world.id(victim)),
        2 => by(own.signer(), StatementKind::Admit, thief),
        _ => by(&*fake, StatementKind::Admit, named(&fake)),
    };
    world.fake_node_keys.push(fake);
    world.cluster.ask(stolen, PublishStatements(vec![statements]));
}
