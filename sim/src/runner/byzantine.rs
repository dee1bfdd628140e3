//! Builds forged gossip frames with a member's stolen keys. All simulated modes use the same frames, and each
//! delivers them in its own way.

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
use symbolon_core::wire::message::{self, DeltaPart, Message};

use super::SimulatedCluster;
use crate::environment::random_bytes;
use crate::observation::{Detectability, ForgedChange};
use crate::plan::KeyedRng;

const FORGERY_RNG_STREAM: u64 = 600;
/// How far before the present incarnation a made-up one may be. Incarnations grow by 2^20 each millisecond, so a
/// made-up one practically never collides with another.
const MAX_INCARNATION_OFFSET: u64 = 1 << 42;

/// A member with its secret keys, as an attacker who stole them sees it.
pub struct MemberSecrets {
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

/// A frame that carries a forged change to one node.
pub struct ForgedFrame {
    /// The node whose keys sealed the frame.
    pub from: usize,
    /// The node that can open the frame.
    pub to: usize,
    pub frame: Vec<u8>,
    /// The send time that the frame claims.
    pub sent: Wall,
    pub lie: ForgedChange,
}

/// The forged changes sent during a run.
#[derive(Default)]
pub struct ForgeryLog {
    count: u64,
    /// The scope names that forgeries have used so far.
    scopes: BTreeSet<String>,
    /// Cells for which different nodes were sent different values.
    pub in_doubt: BTreeSet<CellId>,
}

impl ForgeryLog {
    /// Extends a scope name until it is unique, because a member may forge two changes in one millisecond.
    pub(crate) fn unique_scope_name(&mut self, mut scope: String) -> String {
        while !self.scopes.insert(scope.clone()) {
            scope.push_str(", again");
        }
        scope
    }
}

/// The contents of a forged change.
pub(crate) struct ForgerySpec {
    /// What is wrong with a frame that claims this change, in words.
    pub what: String,
    /// Whether nodes can detect the forgery.
    pub shows: Detectability,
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
pub(crate) fn broadcast_forgery(cluster: &mut dyn SimulatedCluster, node: usize, spec: &ForgerySpec) {
    let attacker = cluster.member(node).keys.node();
    for to in 0..cluster.plan().nodes.len() {
        if cluster.plan().is_member(to) && cluster.member(to).keys.node() != attacker {
            send_forgery(cluster, node, to, spec);
        }
    }
}

/// Sends a forged change to one node.
pub(crate) fn send_forgery(cluster: &mut dyn SimulatedCluster, from: usize, to: usize, spec: &ForgerySpec) {
    let (attacker, receiver) = (cluster.member(from), cluster.member(to));
    let (Some(signer), Some(sender_view), Some(receiver_view)) =
        (attacker.signing_key(), &attacker.view, &receiver.view)
    else {
        return;
    };
    let key = CellId::of::<Scope>(spec.scope.as_str());
    let nonce = random_bytes(next_rng(cluster));
    cluster.run_mut().said.count += 1;
    let packet = Packet {
        purpose: Purpose::Sync,
        cluster: attacker.config.cluster_id(),
        sender: sender_view.identity.node.0,
        receiver: receiver_view.identity.node.0,
        incarnation: sender_view.identity.incarnation.0,
        sent: spec.sent,
        nonce,
        body: message::encode(&message::Body::Message(Box::new(forged_message(spec, &key, receiver_view)))),
    };
    let sealed = attacker.envelope.seal(&attacker.crypto, &*signer, receiver.keys.kem_key(), &packet);
    let Ok(frame) = sealed else { return };
    let (dot, to_incarnation) = (spec.replica.dot(spec.seq), receiver_view.identity.incarnation);
    let lie = ForgedChange { what: spec.what.clone(), key, dot, shows: spec.shows, to: to_incarnation };
    cluster.bring(ForgedFrame { from, to, frame, sent: spec.sent, lie });
}

/// The random stream for the next forgery.
fn next_rng(cluster: &mut dyn SimulatedCluster) -> KeyedRng {
    let count = cluster.run_mut().said.count;
    cluster.run().chance.at(FORGERY_RNG_STREAM).at(count)
}

/// An incarnation that a node might have had before its present one. Changes under it are accepted as late messages
/// are, and do not collide with those that the process of the node makes.
pub(crate) fn unused_past_incarnation(
    cluster: &mut dyn SimulatedCluster,
    attacker: &MemberSecrets,
) -> Option<ReplicaId> {
    let identity = attacker.view.as_ref()?.identity.clone();
    let back = 1 + next_rng(cluster).at(2).below(MAX_INCARNATION_OFFSET);
    Some(ReplicaId { node: identity.node, incarnation: Incarnation(identity.incarnation.0.checked_sub(back)?) })
}

impl MemberSecrets {
    pub fn signing_key(&self) -> Option<Arc<dyn SigningKey>> {
        self.crypto.ecdsa.signing_key(self.keys.to_bytes()[..32].try_into().ok()?)
    }
}

/// The smallest message that carries a forged change. Its digest and its vector are those of a node that holds nothing
/// else, so that the receiver accepts it.
fn forged_message(spec: &ForgerySpec, key: &CellId, receiver_view: &View) -> Message {
    let scope = Scope { description: spec.description.clone(), ..Scope::default() };
    let value = Value::of(&scope).expect("lies are short");
    let op = Op { dot: spec.replica.dot(spec.seq), hlc: Hlc::at(spec.stamp), value: Some(value) };
    let cells: Vec<_> = Cell::from_ops(vec![op]).map(|cell| (key.clone(), cell)).into_iter().collect();
    let changes = vec![(spec.replica, spec.seq)];
    let mut store = DottedStore::default();
    let (vector, floor) = (changes.iter().copied().collect(), VersionVector::new());
    // If this delta cannot be merged, the receiver refuses it too, before it compares the digest.
    let _ = store.merge(Delta { cells: cells.clone(), vector, floor, full: false });
    let marks = spec.mark.iter().cloned().collect();
    Message {
        your_incarnation: receiver_view.identity.incarnation,
        changes,
        digest: store.root(),
        part: Some(DeltaPart { index: 0, last: true, full: false, floor: Vec::new(), marks, cells }),
        ..Message::default()
    }
}
