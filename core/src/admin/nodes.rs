//! Pins a peer that an operator adds to a node, which means storing its public keys as trusted. The peer's keys and
//! settings are validated first.

use std::sync::Arc;

use crate::config::{Config, MAX_ADDRESS_BYTES, MAX_PEERS};
use crate::crdt::NodeId;
use crate::crypto::keys::node_id;
use crate::crypto::{KemPublicKey, PublicPoint};
use crate::request::{Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{PinnedPeer, StatementKind, WriteKind};

/// A peer's identity and address, as returned by its `kem-info`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerInfo {
    /// The peer's node id, which must be derived from its gossip key.
    pub node: NodeId,
    /// Its gossip key.
    pub gossip_key: PublicPoint,
    /// Its KEM key.
    pub kem_key: Box<KemPublicKey>,
    /// Its origin.
    pub address: String,
    /// The cluster-wide settings, as the peer has them.
    pub terms: SharedClusterSettings,
}

/// One node's values of the settings that must match across the cluster. A missing value is not compared.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SharedClusterSettings {
    /// The name of the cluster.
    pub cluster: Option<String>,
    /// The issuer.
    pub issuer: Option<String>,
    /// The fingerprint from the joining node's invitation, if any. It identifies the cluster key and the inviting
    /// node.
    pub inviter: Option<[u8; 16]>,
}

impl SharedClusterSettings {
    /// Compares these settings with this node's, so that an incompatible node is rejected before it joins.
    ///
    /// # Errors
    /// If a setting differs. The error names the option, both values, and what to do.
    pub fn check(&self, config: &Config) -> Result<(), Refusal> {
        self.check_name(config)?;
        check_setting_matches("cluster.issuer", self.issuer.as_ref(), &config.issuer)
    }

    /// Compares the name of the cluster alone: nodes of clusters with different names never accept each other's frames.
    ///
    /// # Errors
    /// As [`SharedClusterSettings::check`].
    pub fn check_name(&self, config: &Config) -> Result<(), Refusal> {
        check_setting_matches("cluster.name", self.cluster.as_ref(), &config.cluster)
    }
}

fn check_setting_matches(option: &'static str, theirs: Option<&String>, ours: &str) -> Result<(), Refusal> {
    match theirs.filter(|theirs| *theirs != ours) {
        None => Ok(()),
        Some(theirs) => Err(Refusal::invalid(
            option,
            format!(
                "the value is {ours:?} in this cluster but {theirs:?} on the new node: set it to {ours:?} there and \
                 try again"
            ),
        )),
    }
}

/// Pins a peer: from now on this node exchanges frames with it.
#[derive(Debug)]
pub struct PinPeer(pub PeerInfo);

impl Decision for PinPeer {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "pin_peer";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn subject(&self) -> String {
        self.0.node.to_string()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let PinPeer(PeerInfo { node, gossip_key, kem_key, address, terms }) = self;
        terms.check_name(&on.state.config)?;
        if on.crypto.ecdsa.verifying_key(gossip_key).is_none() {
            return Err(Refusal::invalid("gossip_signing_pub_key_der", "is not a valid P-256 public key").into());
        }
        if *node != NodeId(node_id(gossip_key)) {
            let problem = "does not match the gossip key: copy both values from the node's kem-info";
            return Err(Refusal::invalid("node_id", problem).into());
        }
        if *node == on.state.identity.node {
            return Err(Refusal::invalid("node_id", "a node cannot be its own peer").into());
        }
        if !(address.starts_with("https://") || address.starts_with("http://")) || address.len() > MAX_ADDRESS_BYTES {
            return Err(Refusal::invalid("address", "must be an origin such as https://10.0.0.1:8443").into());
        }
        if on.state.pinned.len() >= MAX_PEERS {
            return Err(Refusal::invalid("node_id", "the maximum number of pinned peers has been reached").into());
        }
        let roster = &on.state.roster;
        if roster.is_removed(*node) {
            let problem = "the peer has left the cluster or was expelled: it needs a new identity to rejoin";
            return Err(Refusal::invalid("node_id", problem).into());
        }
        // A peer that an administrator introduces to a member becomes a member of the whole cluster.
        let should_admit = roster.is_member(on.state.identity.node) && !roster.is_member(*node);
        let admission = should_admit.then_some(Change::SignStatement(StatementKind::Admit, *node, None));
        let peer = PinnedPeer::new(*node, *gossip_key, kem_key.clone(), address.trim_end_matches('/'));
        let is_known = on.state.pinned.get(node).is_some_and(|known| **known == peer);
        let pinned = (!is_known).then(|| Change::Pin(Arc::new(peer)));
        Ok(((), pinned.into_iter().chain(admission).collect()))
    }
}
