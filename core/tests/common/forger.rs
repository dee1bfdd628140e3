//! A member of the cluster that sends arbitrary messages, signed with its own keys.
#![allow(dead_code, reason = "each conversation uses its part")]

use symbolon_core::crdt::{Digest, VersionVector};
use symbolon_core::crypto::Secret32;
use symbolon_core::envelope::{Packet, Purpose, seal};
use symbolon_core::fault::Reject;
use symbolon_core::replica::IdentityKeys;
use symbolon_core::wire::mark::Mark;
use symbolon_core::wire::message::{self, Body, DeltaPart, Message};

use super::cluster::{Cluster, Disk};

/// The parts of a node's state that a refused frame must not change.
pub type Fingerprint = (Digest, VersionVector, usize, usize, Disk);

pub fn cluster_id(name: &str) -> [u8; 16] {
    blake3::hash(name.as_bytes()).as_bytes()[..16].try_into().expect("a hash has 32 bytes")
}

impl Cluster {
    pub fn fingerprint(&self, index: usize) -> Fingerprint {
        let node = &self.nodes[index];
        let view = &node.view;
        (view.cells.root(), view.cells.vector().clone(), view.entries.len(), view.nodes.len(), node.disk.clone())
    }

    /// A packet as this node would write it now.
    pub fn packet(&self, from: usize, to: usize, body: Vec<u8>) -> Packet {
        let node = &self.nodes[from];
        Packet {
            purpose: Purpose::Sync,
            cluster: cluster_id("test"),
            sender: node.keys.node().0,
            receiver: self.nodes[to].keys.node().0,
            incarnation: node.view.identity.incarnation.0,
            sent: self.now(from).wall,
            nonce: *node.crypto.bytes::<16>(),
            body,
        }
    }

    pub fn seal_as(&self, keys: &IdentityKeys, to: usize, packet: &Packet) -> Vec<u8> {
        let crypto = &self.nodes[to].crypto;
        let scalar = Secret32::new(keys.to_bytes()[..32].try_into().expect("the scalar comes first"));
        let key = crypto.ecdsa.signing_key(&scalar).expect("an identity holds a valid scalar");
        seal(crypto, &*key, self.nodes[to].keys.kem_key(), packet).expect("the packet fits")
    }

    pub fn frame(&self, from: usize, to: usize, packet: &Packet) -> Vec<u8> {
        self.seal_as(&self.nodes[from].keys, to, packet)
    }

    /// The message of an honest node without new changes, with an unused message number.
    pub fn message(&self, from: usize, to: usize) -> Message {
        let view = &self.nodes[from].view;
        Message {
            number: 1 << 40,
            your_incarnation: self.nodes[to].view.identity.incarnation,
            changes: view.cells.vector().iter().collect(),
            digest: view.cells.root(),
            purge_mark: view.entries.purge_mark(),
            ..Message::default()
        }
    }

    /// Sends a message to a node in another node's name, and returns whether it was accepted.
    pub fn send_as(&mut self, from: usize, to: usize, message: Message) -> Result<(), Reject> {
        let packet = self.packet(from, to, message::encode(&Body::Message(Box::new(message))));
        let frame = self.frame(from, to, &packet);
        self.inject_frame(to, frame).map(|_| ())
    }

    /// A node's signed mark that its own writes reach `seq`.
    pub fn mark(&self, index: usize, seq: u64) -> Mark {
        let node = &self.nodes[index];
        let scalar = Secret32::new(node.keys.to_bytes()[..32].try_into().expect("the scalar comes first"));
        let key = node.crypto.ecdsa.signing_key(&scalar).expect("an identity holds a valid scalar");
        Mark::sign(&*key, &cluster_id("test"), self.replica_id(index), seq)
    }

    pub fn reject_counts(&mut self, index: usize, by: usize, reason: Reject) -> (u64, u64) {
        let stats = self.stats(index);
        let of = |rejects: &std::collections::BTreeMap<Reject, u64>| rejects.get(&reason).copied().unwrap_or(0);
        let peer = stats.peers.get(&self.nodes[by].keys.node());
        (of(&stats.rejects), peer.map_or(0, |peer| of(&peer.rejects)))
    }
}

pub fn part(index: u32, last: bool, marks: Vec<Mark>) -> DeltaPart {
    DeltaPart { index, last, full: false, floor: Vec::new(), marks, cells: Vec::new() }
}
