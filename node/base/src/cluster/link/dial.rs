//! The connecting side of the replica link: opens links to the members that this node has to call, and ends links that are no longer valid.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use symbolon_core::admission;
use symbolon_core::crdt::NodeId;
use symbolon_core::link::{HandshakeParty, reconnect_delay};
use symbolon_core::state::{PinnedPeer, View};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::LinkContext;
use super::handshake::{HANDSHAKE_TIMEOUT, HandshakeError, HandshakeRole};
use crate::callers::client_network;
use crate::runtime::shutdown::wait_for_stop;

/// The pause between two checks of the links.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// A link that lasted this long counts as stable. After a shorter link, the pause before redialling grows.
const STABLE_AFTER: Duration = Duration::from_secs(10);

struct DialState {
    failures: u32,
    not_before: Instant,
    /// The task of the last connection attempt, which runs as long as its link is open.
    last_attempt: AbortHandle,
}

/// Maintains the outgoing links until `stop` becomes true.
pub(super) async fn maintain_links(context: &Arc<LinkContext>, mut stop: watch::Receiver<bool>) {
    let mut dials: BTreeMap<NodeId, DialState> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    loop {
        context.close_invalid_links();
        for (peer, endpoint) in context.peers_to_dial() {
            let earlier = dials.get(&peer.node);
            if earlier.is_some_and(|dials| !dials.last_attempt.is_finished() || dials.not_before > Instant::now()) {
                continue;
            }
            let (node, failures) = (peer.node, earlier.map_or(0, |dials| dials.failures));
            let last = tasks.spawn(dial_peer(context.clone(), peer, endpoint));
            dials.insert(node, DialState { failures, not_before: Instant::now(), last_attempt: last });
        }
        tokio::select! {
            biased;
            () = wait_for_stop(&mut stop) => return,
            Some(ended) = tasks.join_next() => {
                let Some((dials, uptime)) = ended.ok().and_then(|(peer, uptime)| Some((dials.get_mut(&peer)?, uptime))) else { continue };
                dials.failures = if uptime > STABLE_AFTER { 1 } else { dials.failures + 1 };
                dials.not_before = Instant::now() + reconnect_delay(dials.failures, context.crypto.bytes::<1>()[0]);
            }
            () = context.links.changed.notified() => dials.retain(|_, dials| !dials.last_attempt.is_finished()),
            () = tokio::time::sleep(SWEEP_INTERVAL) => {}
        }
    }
}

/// Connects to a peer and runs the link until it closes. Returns how long the link was open.
async fn dial_peer(context: Arc<LinkContext>, peer: Arc<PinnedPeer>, endpoint: Arc<str>) -> (NodeId, Duration) {
    let outcome = tokio::time::timeout(HANDSHAKE_TIMEOUT, context.dial(peer.clone(), endpoint)).await;
    let started = Instant::now();
    match outcome.unwrap_or_else(|_| Err(HandshakeError::ConnectionFailed("the handshake timed out".to_owned()))) {
        Ok(link) => context.run_link(HandshakeRole::Initiator, link).await,
        Err(error) => context.handshakes.record_failure(HandshakeRole::Initiator, Some(peer.node), &error),
    }
    (peer.node, started.elapsed())
}

impl LinkContext {
    /// Closes links to nodes that are no longer members, and links that the current secrets do not allow. Also
    /// records the members' addresses.
    fn close_invalid_links(&self) {
        let (view, secrets) = (self.handle.view(), self.links.secrets.load());
        let open = self.links.all_links();
        for link in &open {
            let is_member = view.pinned.get(&link.peer).is_some_and(|peer| admission::may_speak(&view, peer));
            if !is_member {
                link.abort();
            } else if !secrets.still_accepts(link.proof) {
                link.close_gracefully();
            }
        }
        self.handshakes.set_open_links(open.len());
        let mut known = self.member_addresses.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|node| view.pinned.contains_key(node));
        for node in view.pinned.keys() {
            let seen = open.iter().find(|link| link.peer == *node).map(|link| client_network(link.address));
            known.update_member(*node, advertised_address(&view, *node), seen);
        }
    }

    /// The members that this node must dial and has no link with, each with its address.
    fn peers_to_dial(&self) -> Vec<(Arc<PinnedPeer>, Arc<str>)> {
        let view = self.handle.view();
        let own = view.identity.node;
        let peers = view.pinned.values().filter(|peer| {
            HandshakeParty::is_initiator(own, peer.node)
                && self.links.link_to(peer.node).is_none()
                && admission::may_speak(&view, peer)
        });
        let endpoints = peers.filter_map(|peer| Some((peer.clone(), view.nodes.get(&peer.node)?.link.clone())));
        endpoints.filter(|(_, endpoint)| !endpoint.is_empty()).collect()
    }

    /// Returns true if a member is, or was, at this address.
    pub(super) fn is_member_address(&self, address: IpAddr) -> bool {
        self.member_addresses.lock().unwrap_or_else(PoisonError::into_inner).contains(address)
    }
}

/// The IP address in a node's record; `None` if the record has a host name.
fn advertised_address(view: &View, node: NodeId) -> Option<IpAddr> {
    let (host, _) = view.nodes.get(&node)?.link.rsplit_once(':')?;
    host.trim_start_matches('[').trim_end_matches(']').parse().ok().map(client_network)
}
