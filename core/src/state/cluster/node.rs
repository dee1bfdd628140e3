//! Node records. A record describes one node and is signed by it, so no other node can change it. The highest valid
//! version wins.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::crdt::{Incarnation, NodeId};
use crate::crypto::{JwsAlgorithm, JwsPublicKey, KemPublicKey, KeyId, PublicPoint, Signature, subject_key_id};
use crate::state::{RecoveryMark, RoleGroups, View, WrappingKeyId};
use crate::time::Wall;

/// A node's own record, as its author signed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRecord {
    /// The node: the first 16 bytes of its gossip key's subject key identifier, so that the record certifies itself.
    pub node: NodeId,
    /// Of two valid records the higher version wins.
    pub version: u64,
    /// The node's human-readable name; unique only by convention.
    pub name: Arc<str>,
    /// The incarnation under which the node writes now.
    pub incarnation: Incarnation,
    /// The other incarnation of the node that made its process switch to this one, if any did.
    pub supersedes: Option<Incarnation>,
    /// Where peers reach the node: an origin such as `https://10.0.0.1:8443`.
    pub address: Arc<str>,
    /// Where peers open the replica link: host and port; empty if the node has none.
    pub link: Arc<str>,
    /// The URL at which apps reach the node's LDAP server; empty if it has none.
    pub ldap_url: Arc<str>,
    /// The public key that verifies the node's frames, records and marks.
    pub gossip_key: PublicPoint,
    /// The KEM key to which content for this node is encrypted.
    pub kem_key: Box<KemPublicKey>,
    /// The node's token signing keys, published before they sign and kept until their last token has expired.
    pub token_keys: Vec<PublishedKey>,
    /// The wrapping keys that the node holds.
    pub wrapping: Vec<WrappingKeyId>,
    /// The keys with which the node kept encrypting after a newer one was created, and the last day on which it did.
    pub wrapping_used: Vec<(WrappingKeyId, Wall)>,
    /// The sections of the replicated settings that the node overrides, each with its fingerprint.
    pub local_sections: BTreeMap<String, u32>,
    /// The role groups that the node applies. `None` if the node is new, or an earlier release signed the record.
    pub role_groups: Option<RoleGroups>,
    /// The fingerprint of the node's issuer URL. `None` if an earlier release signed the record.
    pub issuer_fingerprint: Option<u32>,
    /// The fingerprint of the cluster key that the node trusts. `None` if it had none when it signed the record.
    pub cluster_key_fingerprint: Option<u32>,
    /// Set while the node's database is unconfirmed.
    pub unconfirmed: Option<RecoveryMark>,
    /// When the node signed this record; 0 if the record has no such time.
    pub signed: Wall,
    /// The record as its author encoded it: the bytes that the signature covers.
    pub raw: Arc<[u8]>,
    /// The author's signature.
    pub signature: Signature,
}

/// A token signing key as its owner publishes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedKey {
    /// The RFC 7638 thumbprint, base64url.
    pub kid: Arc<str>,
    /// The public key.
    pub public: JwsPublicKey,
    /// When it was published.
    pub published: Wall,
    /// The key's stage in its life cycle: upcoming, active or retiring.
    pub stage: KeyStage,
}

/// The life cycle of a signing key: published before it signs, retired after its last token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyStage {
    /// Published, does not sign yet.
    Upcoming,
    /// Signs.
    Active,
    /// The key no longer signs. It verifies until this instant, when its last token has expired by every clock within
    /// the allowed drift.
    Retiring(Wall),
}

impl NodeRecord {
    /// The key of this id, if this record publishes it.
    pub fn token_key(&self, kid: &str) -> Option<&PublishedKey> {
        self.token_keys.iter().find(|key| *key.kid == *kid)
    }
}

impl View {
    /// Identifies this node's issuer URL in its record.
    pub(crate) fn issuer_fingerprint(&self) -> u32 {
        let hash = blake3::hash(self.config.issuer.as_bytes());
        u32::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
    }

    /// Whether a peer announces another issuer URL than this node has.
    pub(crate) fn has_peer_with_other_issuer(&self) -> bool {
        let own = self.issuer_fingerprint();
        let peers = self.current_nodes().filter(|node| *node != self.identity.node);
        peers.filter_map(|node| self.nodes.get(&node)?.issuer_fingerprint).any(|other| other != own)
    }
}

impl PublishedKey {
    /// The algorithm that the key signs with.
    pub fn algorithm(&self) -> JwsAlgorithm {
        self.public.algorithm()
    }
}

/// A peer that an operator named to this node, with its keys and its address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PinnedPeer {
    /// The node id, which its gossip key determines.
    pub node: NodeId,
    /// The pinned gossip key.
    pub gossip_key: PublicPoint,
    /// Its KEM key.
    pub kem_key: Box<KemPublicKey>,
    /// The address that the operator gave. The address in the peer's own record is preferred.
    pub address: Arc<str>,
    gossip_key_id: KeyId,
}

impl PinnedPeer {
    /// A pinned peer with these keys and this address.
    pub fn new(
        node: NodeId,
        gossip_key: PublicPoint,
        kem_key: Box<KemPublicKey>,
        address: impl Into<Arc<str>>,
    ) -> PinnedPeer {
        let gossip_key_id = subject_key_id(&gossip_key);
        PinnedPeer { node, gossip_key, kem_key, address: address.into(), gossip_key_id }
    }

    /// The subject key identifier of the pinned gossip key, which each frame of the peer names. Computed once.
    pub(crate) fn gossip_key_id(&self) -> &KeyId {
        &self.gossip_key_id
    }
}
