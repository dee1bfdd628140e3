//! Admission: which peers may send frames, and whose records count. All functions depend only on the view and the
//! configuration. They open no frames and keep no counters.

use crate::config::{Config, host_of};
use crate::crdt::NodeId;
use crate::crypto::keys::node_id;
use crate::crypto::{VerifyingKey, subject_key_id};
use crate::fault::Reject;
use crate::state::{KeyStage, NodeRecord, PinnedPeer, PublishedKey, StatementKind, View};
use crate::time::Wall;
use crate::wire::record;

use std::sync::Arc;
use std::time::Duration;

/// A node that left or was expelled stays listed for this long, unless another node takes its address first.
const LISTED: Duration = Duration::from_secs(24 * 3600);

/// The membership status of a node, according to this node's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipStatus {
    /// The node belongs to the cluster, or is a pinned peer where there is no cluster key.
    Member,
    /// It left by itself.
    Left,
    /// The cluster key expelled the node.
    PutOut,
    /// Neither the cluster key nor a member vouched for the node.
    Stranger,
}

impl MembershipStatus {
    /// The stable name in answers.
    pub fn name(self) -> &'static str {
        match self {
            MembershipStatus::Member => "member",
            MembershipStatus::Left => "left",
            MembershipStatus::PutOut => "expelled",
            MembershipStatus::Stranger => "unknown",
        }
    }
}

/// The membership status of `node` in the cluster.
pub fn membership_status(view: &View, node: NodeId) -> MembershipStatus {
    let roster = &view.roster;
    match () {
        () if roster.has_left(node) => MembershipStatus::Left,
        () if roster.is_removed(node) => MembershipStatus::PutOut,
        () if roster.key().is_none() || roster.is_member(node) || view.pinned.contains_key(&node) => {
            MembershipStatus::Member
        }
        () => MembershipStatus::Stranger,
    }
}

/// Returns true if lists of nodes should name `node`. A node that left or was expelled is forgotten after a day, at
/// the next roster reset, or once another node is at its address.
pub fn is_listed(view: &View, node: NodeId, now: Wall) -> bool {
    let said = view.roster.statements().filter(|said| said.word == StatementKind::Remove && said.subject() == node);
    let Some(since) = said.map(|said| said.made).min().filter(|_| view.roster.is_removed(node)) else { return true };
    let address = view.nodes.get(&node).map_or("", |record| &record.address);
    let is_successor =
        |record: &&Arc<NodeRecord>| *record.address == *address && !view.roster.is_removed(record.node);
    node == view.identity.node
        || now < since.after(LISTED)
            && !view.roster.was_removed_before_reset(node)
            && !view.nodes.values().any(|record| is_successor(&record))
}

/// Whether a response comes from another node than the `intended` peer, whose address may have moved to another member
/// or to the sender itself. The transport must then report the peer as unreachable, because a rejection by any other
/// node reveals nothing about the sender's membership.
///
/// A response without an ID, as from a proxy, is attributed to the peer. The ID needs no authentication: an attacker
/// who can alter it can also drop the response.
pub fn is_wrong_responder(intended: NodeId, responder: Option<NodeId>) -> bool {
    responder.is_some_and(|responder| responder != intended)
}

/// Finds the pinned peer whose gossip key has this subject key identifier.
///
/// # Errors
/// [`Reject::UnknownSender`] if no pinned key has this identifier.
pub fn sender<'a>(view: &'a View, signer: &[u8; 20]) -> Result<&'a Arc<PinnedPeer>, Reject> {
    let mut id = [0; 16];
    id.copy_from_slice(&signer[..16]);
    let peer = view.pinned.get(&NodeId(id)).ok_or(Reject::UnknownSender)?;
    if peer.gossip_key_id() != signer {
        return Err(Reject::UnknownSender);
    }
    Ok(peer)
}

/// Finds the record of a node that was a member and is none any more, by the subject key identifier of its gossip key.
pub fn outsider<'a>(view: &'a View, signer: &[u8; 20]) -> Option<&'a Arc<NodeRecord>> {
    let mut id = [0; 16];
    id.copy_from_slice(&signer[..16]);
    let node = NodeId(id);
    let is_outsider = view.roster.key().is_some() && !view.roster.is_member(node) && !view.pinned.contains_key(&node);
    let record = view.nodes.get(&node).filter(|_| is_outsider)?;
    (subject_key_id(&record.gossip_key) == *signer).then_some(record)
}

/// Returns true if this pinned peer was not expelled, and the allowlist admits it. An isolated clone communicates with
/// no peer.
pub fn may_speak(view: &View, peer: &PinnedPeer) -> bool {
    if view.roster.is_removed(peer.node) || view.is_cloned() {
        return false;
    }
    let name = view.nodes.get(&peer.node).map_or("", |record| &record.name);
    is_allowed(&view.config, peer.node, name, &peer.address)
}

/// Returns true if the allowlist contains this node's id, its name or the host of its address, or if the directory
/// names that host. An empty allowlist admits every node, unless the directory lists the nodes.
pub fn is_allowed(config: &Config, node: NodeId, name: &str, address: &str) -> bool {
    let (listed, hosts) = (&config.allowed_nodes, &config.directory_hosts);
    if hosts.as_ref().map_or(listed.is_empty(), |hosts| hosts.has(address)) {
        return true;
    }
    listed.contains(&node.to_string()) || listed.contains(name) || listed.contains(&host_of(address))
}

/// Returns true if tokens signed with this record's keys are valid here. This node's own keys always count. Other
/// nodes must be on the allowlist, if there is one. They need not be pinned here: a pinned peer that relays a record
/// vouches for it.
///
/// Where there is a cluster key, other nodes must be members, or pinned here.
///
/// An allowlist entry by name matches pinned nodes only, because the author of a record chooses the name in it.
pub fn may_sign_tokens(view: &View, record: &NodeRecord) -> bool {
    let (roster, is_pinned) = (&view.roster, view.pinned.contains_key(&record.node));
    let (name, address) = if is_pinned { (&*record.name, &*record.address) } else { ("", "") };
    let belongs = !roster.is_removed(record.node)
        && (roster.key().is_none() || is_pinned || roster.is_member(record.node))
        && is_allowed(&view.config, record.node, name, address);
    record.node == view.identity.node || belongs
}

/// The keys in a record of another node that left by itself: those that existed when it left, retiring no later than
/// [`View::departed_tokens_expiry`]. Empty for every other node.
pub(crate) fn departed_keys(view: &View, record: &NodeRecord) -> Vec<PublishedKey> {
    let node = record.node;
    let Some((left_at, expiry)) = view.roster.departure_time(node).zip(view.departed_tokens_expiry(node)) else {
        return Vec::new();
    };
    let is_trusted = |current: &Arc<NodeRecord>| is_allowed(&view.config, node, &current.name, &current.address);
    if node == view.identity.node || !view.nodes.get(&node).is_some_and(is_trusted) {
        return Vec::new();
    }
    let retire = |key: &PublishedKey| {
        let until = match key.stage {
            KeyStage::Upcoming | KeyStage::Active => expiry,
            KeyStage::Retiring(until) => until.min(expiry),
        };
        PublishedKey { stage: KeyStage::Retiring(until), ..key.clone() }
    };
    record.token_keys.iter().filter(|key| key.published <= left_at).map(retire).collect()
}

/// Checks that a record is authentic: its node id follows from its gossip key, and that key signed the record for
/// this cluster. `key` is the parsed gossip key.
///
/// # Errors
/// [`Reject::Forged`].
pub fn evaluate(record: &NodeRecord, key: &dyn VerifyingKey, cluster: &[u8; 16]) -> Result<(), Reject> {
    let names_itself = record.node == NodeId(node_id(&record.gossip_key));
    if names_itself && record::verify(record, key, cluster) { Ok(()) } else { Err(Reject::Forged) }
}
