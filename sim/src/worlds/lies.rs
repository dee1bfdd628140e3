//! Builds lies: gossip frames that no honest replica would send, sealed with the stolen keys of a member. The lies are
//! the same in all simulated worlds; each world delivers them in its own way.

use std::collections::BTreeSet;
use std::sync::Arc;

use symbolon_core::config::Config;
use symbolon_core::crdt::{Cell, Delta, DottedStore, Hlc, Incarnation, Op, ReplicaId, VersionVector};
use symbolon_core::crypto::{Crypto, SigningKey};
use symbolon_core::envelope::{Envelope, Packet, Purpose};
use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::{CellId, Scope, Value, View};
use symbolon_core::time::Wall;
use symbolon_core::wire::mark::Mark;
use symbolon_core::wire::message::{self, Message, Part};

use super::simulated::bytes;
use super::stage::Stage;
use crate::checks::{Lie, Shows};
use crate::plan::KeyedRng;

const LIE: u64 = 600;
/// How far before the present incarnation a made-up one may be. Incarnations grow by 2^20 each millisecond, so a
/// made-up one practically never collides with another.
const BACK: u64 = 1 << 42;

/// A member with its secret keys, as an attacker who stole them sees it.
pub struct Member {
    pub keys: IdentityKeys,
    /// The configuration with which the member started.
    pub config: Arc<Config>,
    pub crypto: Crypto,
    /// The envelope format in which the member seals its frames.
    pub envelope: Arc<dyn Envelope>,
    /// The view that the member published last, if it ever ran.
    pub view: Option<Arc<View>>,
    pub wall: Wall,
}

/// A lie, in a frame that one node can open.
pub struct Sealed {
    /// The node whose keys sealed the frame.
    pub from: usize,
    /// The node that can open the frame.
    pub to: usize,
    pub frame: Vec<u8>,
    /// The send time that the frame claims.
    pub sent: Wall,
    pub lie: Lie,
}

/// The record of all lies that hostile members have sent in a run.
#[derive(Default)]
pub struct Said {
    lies: u64,
    /// The names of the scopes that lies have defined so far.
    scopes: BTreeSet<String>,
    /// Cells for which different nodes were sent different values.
    pub in_doubt: BTreeSet<CellId>,
}

impl Said {
    /// Extends a scope name until no earlier lie has used it, because a member may lie twice in one millisecond.
    pub fn unused(&mut self, mut scope: String) -> String {
        while !self.scopes.insert(scope.clone()) {
            scope.push_str(", again");
        }
        scope
    }
}

/// A change that a lie claims to have happened.
pub struct Claim {
    /// What is wrong with a frame that claims this change, in words.
    pub what: String,
    /// Whether nodes can recognise the lie.
    pub shows: Shows,
    pub replica: ReplicaId,
    pub seq: u64,
    pub scope: String,
    pub description: String,
    pub stamp: Wall,
    pub mark: Option<Mark>,
    /// The send time that the frame claims.
    pub sent: Wall,
}

/// Sends a forged change to all other members.
pub fn tell_all(world: &mut dyn Stage, node: usize, claim: &Claim) {
    let liar = world.member(node).keys.node();
    for to in 0..world.plan().nodes.len() {
        if world.plan().invites(to) && world.member(to).keys.node() != liar {
            tell(world, node, to, claim);
        }
    }
}

/// Sends a forged change to one node.
pub fn tell(world: &mut dyn Stage, from: usize, to: usize, claim: &Claim) {
    let (liar, receiver) = (world.member(from), world.member(to));
    let (Some(hand), Some(liars), Some(theirs)) = (liar.hand(), &liar.view, &receiver.view) else {
        return;
    };
    let key = CellId::of::<Scope>(claim.scope.as_str());
    let nonce = bytes(draw(world));
    world.run_mut().said.lies += 1;
    let packet = Packet {
        purpose: Purpose::Sync,
        cluster: liar.config.cluster_id(),
        sender: liars.identity.node.0,
        receiver: theirs.identity.node.0,
        incarnation: liars.identity.incarnation.0,
        sent: claim.sent,
        nonce,
        body: message::encode(&message::Body::Message(Box::new(message_of(claim, &key, theirs)))),
    };
    let sealed = liar.envelope.seal(&liar.crypto, &*hand, receiver.keys.kem_key(), &packet);
    let Ok(frame) = sealed else { return };
    let (dot, to_incarnation) = (claim.replica.dot(claim.seq), theirs.identity.incarnation);
    let lie = Lie { what: claim.what.clone(), key, dot, shows: claim.shows, to: to_incarnation };
    world.bring(Sealed { from, to, frame, sent: claim.sent, lie });
}

/// The random draw for the next lie.
fn draw(world: &mut dyn Stage) -> KeyedRng {
    let told = world.run_mut().said.lies;
    world.run().chance.at(LIE).at(told)
}

/// An incarnation that a node might have had before its present one. Changes under it are accepted as late messages
/// are, and do not collide with those that the process of the node makes.
pub fn spare_incarnation(world: &mut dyn Stage, liar: &Member) -> Option<ReplicaId> {
    let identity = liar.view.as_ref()?.identity.clone();
    let back = 1 + draw(world).at(2).below(BACK);
    Some(ReplicaId { node: identity.node, incarnation: Incarnation(identity.incarnation.0.checked_sub(back)?) })
}

impl Member {
    pub fn hand(&self) -> Option<Arc<dyn SigningKey>> {
        self.crypto.ecdsa.signing_key(self.keys.to_bytes()[..32].try_into().ok()?)
    }
}

/// The smallest message that carries a forged change. Its digest and its vector are those of a node that holds nothing
/// else, so that the receiver accepts it.
fn message_of(claim: &Claim, key: &CellId, theirs: &View) -> Message {
    let scope = Scope { description: claim.description.clone() };
    let value = Value::of(&scope).expect("lies are short");
    let op = Op { dot: claim.replica.dot(claim.seq), hlc: Hlc::at(claim.stamp), value: Some(value) };
    let cells: Vec<_> = Cell::from_ops(vec![op]).map(|cell| (key.clone(), cell)).into_iter().collect();
    let changes = vec![(claim.replica, claim.seq)];
    let mut held = DottedStore::default();
    let (vector, floor) = (changes.iter().copied().collect(), VersionVector::new());
    // If this delta cannot be merged, the receiver refuses it too, before it compares the digest.
    let _ = held.merge(Delta { cells: cells.clone(), vector, floor, full: false });
    let marks = claim.mark.iter().cloned().collect();
    Message {
        your_incarnation: theirs.identity.incarnation,
        changes,
        digest: held.root(),
        part: Some(Part { index: 0, last: true, full: false, floor: Vec::new(), marks, cells }),
        ..Message::default()
    }
}
