//! A cluster whose nodes come and go: invited, leaving, expelled with the cluster key, one of them in the hands of a
//! thief, in a network that splits.
#![allow(dead_code, reason = "each test uses a part of it")]

use std::collections::BTreeSet;
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use symbolon_core::admin::{Departure, EndEverything, Invitation, Invite, Join, Leave, PinPeer, TellRoster, joining};
use symbolon_core::ask::{Change, Context, Outcome, Question, Refusal};
use symbolon_core::config::Config;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::SigningKey;
use symbolon_core::crypto::soft::{self, SeededRandom};
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::time::Wall;

use crate::common::cluster::Cluster;

pub struct World {
    pub cluster: Cluster,
    pub key: Arc<dyn SigningKey>,
    /// Nodes that left or were expelled.
    pub gone: BTreeSet<usize>,
    /// The node of a thief, who also invents members.
    pub stolen: Option<usize>,
    invented: Vec<Arc<dyn SigningKey>>,
    /// Each node's side of the network partition.
    side: Vec<u64>,
}

/// Publishes arbitrary membership statements, as a node that follows no rules would.
pub struct Utter(pub Vec<Statement>);

impl Question for Utter {
    type Answer = ();

    const NAME: &'static str = "utter";

    fn decide(&self, _: &Context<'_>) -> Outcome<()> {
        let changes = self.0.iter().map(|statement| Change::Tell(Arc::new(statement.clone()))).collect();
        Outcome::Done { answer: (), changes }
    }
}

impl World {
    /// A cluster of `count` members, each admitted by the cluster key.
    pub fn of(count: usize) -> World {
        let key = soft::crypto(Arc::new(SeededRandom::new([99; 32]))).generate_signing_key().1;
        let mut world = World {
            cluster: Cluster::strangers(count),
            key,
            gone: BTreeSet::new(),
            stolen: None,
            invented: Vec::new(),
            side: vec![0; count],
        };
        let first: Vec<Statement> =
            (0..count).map(|place| world.by_key(StatementKind::Admit, world.id(place))).collect();
        for place in 0..count {
            world.belong(place, first.clone());
        }
        world.cluster.seed_all();
        world.settle();
        world
    }

    pub fn id(&self, place: usize) -> NodeId {
        self.cluster.nodes[place].keys.node()
    }

    pub fn by_key(&self, word: StatementKind, node: NodeId) -> Statement {
        Statement::sign(&*self.key, &self.key.public(), (word, node), None, self.wall())
    }

    fn wall(&self) -> Wall {
        self.cluster.now(0).wall
    }

    pub fn settle(&mut self) {
        self.cluster.run_ms(3_000);
    }

    /// Configures the cluster that a node belongs to, and restarts the node.
    fn belong(&mut self, place: usize, statements: Vec<Statement>) {
        let config = Config {
            cluster_key: Some((self.key.public(), statements.iter().map(Statement::to_bytes).collect())),
            ..(*self.cluster.nodes[place].config).clone()
        };
        self.cluster.kill(place);
        self.cluster.nodes[place].config = Arc::new(config);
        self.cluster.boot(place).expect("its disk is sound");
    }

    /// The nodes that a node regards as members.
    pub fn members(&self, place: usize) -> BTreeSet<NodeId> {
        self.cluster.nodes[place].view.roster.members().collect()
    }

    /// The members that are not stolen.
    pub fn honest(&self) -> Vec<usize> {
        let all = 0..self.cluster.nodes.len();
        all.filter(|place| !self.gone.contains(place) && Some(*place) != self.stolen).collect()
    }

    pub fn invite(&mut self, door: usize) -> Result<Invitation, Refusal> {
        self.cluster.ask(door, Invite)
    }

    /// A new node presents this invitation to a member.
    pub fn knock(&mut self, door: usize, newcomer: usize, invitation: &Invitation) -> Result<(), Refusal> {
        let (node, keys) = (self.cluster.seed_of(newcomer), &self.cluster.nodes[newcomer].keys);
        let (said, key) = (joining(&node), invitation.key(&self.cluster.nodes[newcomer].crypto));
        let join = Join {
            node,
            invitation: key.public(),
            by_invitation: key.sign(&said),
            by_newcomer: keys.signer().sign(&said),
        };
        self.cluster.ask(door, join)
    }

    /// Starts an admitted node with the data that the member sent it.
    pub fn enter(&mut self, door: usize, newcomer: usize) {
        let view = self.cluster.nodes[door].view.clone();
        self.belong(newcomer, view.roster.statements().cloned().collect());
        let known = (0..self.cluster.nodes.len()).filter(|place| *place != newcomer);
        let known: Vec<usize> = known.filter(|place| view.roster.is_member(self.id(*place))).collect();
        for other in known {
            let seed = self.cluster.seed_of(other);
            self.cluster.ask(newcomer, PinPeer(seed)).expect("it can be pinned");
        }
    }

    pub fn stranger(&mut self) -> usize {
        self.side.push(0);
        let name = format!("n{}", self.cluster.nodes.len() + 1);
        self.cluster.add(&name)
    }

    pub fn grow(&mut self, door: usize) -> usize {
        let (invitation, newcomer) = (self.invite(door).expect("it may invite"), self.stranger());
        self.knock(door, newcomer, &invitation).expect("the invitation is good");
        self.place(newcomer, self.side[door]);
        self.enter(door, newcomer);
        newcomer
    }

    /// Puts a node on a side of the network.
    fn place(&mut self, node: usize, side: u64) {
        self.side[node] = side;
        for other in (0..self.side.len()).filter(|other| *other != node) {
            self.cluster.split(node, other, self.side[other] != side);
        }
    }

    /// The ids of the wrapping keys that a node has.
    pub fn wrapping(&self, place: usize) -> BTreeSet<String> {
        self.cluster.nodes[place].view.wrapping_keys().map(|(id, _)| id.to_string()).collect()
    }

    pub fn leave(&mut self, place: usize) -> bool {
        for _ in 0..20 {
            match self.cluster.ask(place, Leave).expect("it is a member") {
                Departure::Left => {
                    self.settle();
                    self.gone.insert(place);
                    self.cluster.kill(place);
                    return true;
                }
                Departure::Waits(_) => self.cluster.run_ms(500),
                Departure::NeedsKey(_) => return false,
            }
        }
        false
    }

    /// The operator expels a node through the node `from`, and keeps all their other nodes as members.
    pub fn expel(&mut self, from: usize, place: usize) {
        let roster = self.cluster.nodes[from].view.roster.clone();
        let own: Vec<NodeId> =
            self.honest().into_iter().filter(|own| *own != place).map(|own| self.id(own)).collect();
        let stays = roster.members().chain(roster.fallen()).filter(|node| own.contains(node));
        let mut said = vec![self.by_key(StatementKind::Remove, self.id(place))];
        said.extend(stays.map(|node| self.by_key(StatementKind::Admit, node)));
        for some in said.chunks(16) {
            self.cluster.ask(from, TellRoster(some.to_vec())).expect("the key signed it");
        }
        self.gone.insert(place);
    }
}

/// Runs one random history, and returns the violation that it finds, if any.
pub fn campaign(seed: u64) -> Result<(), String> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut world = World::of(2 + (random.next_u32() % 2) as usize);
    for _ in 0..4 + random.next_u32() % 8 {
        step(&mut world, &mut random)?;
        for place in world.honest() {
            let (roster, own) = (&world.cluster.nodes[place].view.roster, world.id(place));
            if roster.members().any(|node| roster.is_out(node)) {
                return Err(format!("{own} takes a node for a member that is out"));
            }
        }
    }
    for place in 0..world.side.len() {
        world.place(place, 0);
    }
    world.cluster.run_ms(20_000);
    // Expel again, now that all nodes answer: members that an expelled node had invited unnoticed are readmitted.
    let gone: BTreeSet<usize> = world.gone.iter().copied().chain(world.stolen).collect();
    for place in gone {
        let from = world.honest()[0];
        world.expel(from, place);
    }
    world.cluster.run_ms(5_000);
    let from = world.honest()[0];
    let read_by_thief = world.wrapping(from);
    world.cluster.ask(from, EndEverything).map_err(|e| format!("not everything ends: {e}"))?;
    world.cluster.run_ms(20_000);
    for place in world.honest() {
        let known = world.wrapping(place);
        if known.is_empty() || !known.is_disjoint(&read_by_thief) {
            return Err(format!("{} opens what a thief can seal", world.id(place)));
        }
    }
    // A node that no remaining member has ever met is refused like a stranger.
    let serves_on = |place: &usize| {
        let (node, id) = (&world.cluster.nodes[*place], world.id(*place));
        let tells = |other: usize| {
            node.view.pinned.contains_key(&world.id(other)) && world.cluster.nodes[other].view.nodes.contains_key(&id)
        };
        node.replica.is_some() && node.view.readiness.is_ready() && world.honest().into_iter().any(tells)
    };
    if let Some(place) = world.gone.iter().copied().find(serves_on) {
        return Err(format!("{} serves on, and was put out", world.id(place)));
    }
    let honest: BTreeSet<NodeId> = world.honest().into_iter().map(|place| world.id(place)).collect();
    for place in world.honest() {
        let (known, name) = (world.members(place), world.id(place));
        if let Some(other) = known.difference(&honest).next() {
            return Err(format!("{name} takes {other} for a member, which is out or invented"));
        }
        if let Some(other) = honest.difference(&known).next() {
            return Err(format!("{name} does not know the member {other}"));
        }
        let peers: BTreeSet<NodeId> = world.cluster.nodes[place].view.pinned.keys().copied().collect();
        if peers.iter().any(|peer| !honest.contains(peer)) || peers.len() + 1 != honest.len() {
            return Err(format!("{name} does not speak with the members, but with {peers:?}"));
        }
    }
    Ok(())
}

fn step(world: &mut World, random: &mut ChaCha8Rng) -> Result<(), String> {
    let honest = world.honest();
    let mut one_of = |from: &[usize]| from[random.next_u32() as usize % from.len()];
    let (one, other) = (one_of(&honest), one_of(&honest));
    match random.next_u32() % 8 {
        0 | 1 if world.cluster.nodes.len() < 9 => {
            let (invitation, newcomer) = (world.invite(one).map_err(|e| e.to_string())?, world.stranger());
            for _ in 0..1 + random.next_u32() % 2 {
                // The first answer may have been lost.
                world.knock(one, newcomer, &invitation).map_err(|e| format!("a newcomer is shut out: {e}"))?;
            }
            world.place(newcomer, world.side[one]);
            world.enter(one, newcomer);
            world.settle();
            let (finder, door) = (world.stranger(), one);
            world.gone.insert(finder);
            if world.knock(door, finder, &invitation).is_ok() {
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
            let sides: Vec<u64> = world.side.iter().map(|_| random.next_u64() % 2).collect();
            sides.into_iter().enumerate().for_each(|(place, side)| world.place(place, side));
        }
        _ => steal(world, random, one),
    }
    world.settle();
    Ok(())
}

/// The thief publishes statements that invented nodes are members and that honest nodes are out.
fn steal(world: &mut World, random: &mut ChaCha8Rng, victim: usize) {
    let Some(stolen) = world.stolen else { return };
    let crypto = soft::crypto(Arc::new(SeededRandom::new([100 + world.invented.len() as u8; 32])));
    let fake = crypto.generate_signing_key().1;
    let named = |key: &Arc<dyn SigningKey>| NodeId(symbolon_core::crypto::node_id(&key.public()));
    let (own, wall) = (world.cluster.nodes[stolen].keys.clone(), world.wall());
    let (key, thief) = (world.key.public(), world.id(stolen));
    let by = |author: &dyn SigningKey, word, node| Statement::sign(author, &key, (word, node), None, wall);
    let said = match random.next_u32() % 4 {
        0 => by(own.signer(), StatementKind::Admit, named(&fake)),
        1 => by(own.signer(), StatementKind::Remove, world.id(victim)),
        2 => by(own.signer(), StatementKind::Admit, thief),
        _ => by(&*fake, StatementKind::Admit, named(&fake)),
    };
    world.invented.push(fake);
    world.cluster.ask(stolen, Utter(vec![said]));
}
