//! Replica links that have died silently: writes succeed, but neither data nor the end of the stream arrives.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;

use symbolon_server::cluster::link::HEAD_BYTES;

use super::clock::true_ms;
use super::event_loop::TurmoilWorld;
use super::sessions;
use super::socket::{self, ConnectionKey};
use crate::observation::Observation;
use crate::runner::SimulatedCluster;

/// The first byte of a request on a replica link.
const REQUEST_KIND: u8 = 1;

/// One end of a dead connection, which its node has not closed yet.
struct DeadSocket {
    node: usize,
    peer: usize,
    /// When the node first sent a request into it.
    requested_ms: Option<u64>,
}

thread_local! {
    /// The dead sockets of the simulation on this thread.
    static DEAD_SOCKETS: RefCell<BTreeMap<ConnectionKey, DeadSocket>> = const { RefCell::new(BTreeMap::new()) };
}

pub(super) fn is_dead(key: ConnectionKey) -> bool {
    DEAD_SOCKETS.with_borrow(|dead| dead.contains_key(&key))
}

pub(super) fn record_write(key: ConnectionKey, bytes: &[u8]) {
    DEAD_SOCKETS.with_borrow_mut(|dead| {
        if let Some(socket) = dead.get_mut(&key).filter(|_| is_request(bytes)) {
            socket.requested_ms.get_or_insert(true_ms());
        }
    });
}

pub(super) fn record_close(key: ConnectionKey) {
    DEAD_SOCKETS.with_borrow_mut(|dead| dead.remove(&key));
}

/// Distinguishes a request from responses and handshakes. Its header ends with the length of its frame.
fn is_request(bytes: &[u8]) -> bool {
    let Some((header, frame)) = bytes.split_at_checked(HEAD_BYTES) else { return false };
    header[0] == REQUEST_KIND && header.ends_with(&(frame.len() as u32).to_be_bytes())
}

impl TurmoilWorld {
    /// Marks both ends of the node's open replica links as dead. Returns false if none was alive.
    pub(super) fn blackhole_links_of(&self, target: usize) -> bool {
        let mut has_effect = false;
        for (key, (local, remote)) in socket::open_sockets() {
            let Some((node, peer)) = self.node_with_ip(local.ip()).zip(self.node_with_ip(remote.ip())) else {
                continue;
            };
            let is_link = local.port() == sessions::PORT || remote.port() == sessions::PORT;

            if is_link && (node == target || peer == target) && !is_dead(key) {
                DEAD_SOCKETS.with_borrow_mut(|dead| dead.insert(key, DeadSocket { node, peer, requested_ms: None }));
                has_effect = true;
            }
        }
        has_effect
    }

    /// The peers with which a node still has a dead link.
    pub(super) fn dead_link_peers(&self, node: usize) -> Vec<usize> {
        DEAD_SOCKETS.with_borrow(|dead| {
            dead.values().filter(|socket| socket.node == node).map(|socket| socket.peer).collect()
        })
    }

    /// Reports the dead links that nodes keep open after a request.
    pub(super) fn report_dead_links(&mut self) {
        DEAD_SOCKETS.with_borrow(|dead| {
            for socket in dead.values() {
                if let Some(requested_ms) = socket.requested_ms {
                    self.observe(socket.node, &Observation::DeadLink { peer: socket.peer, requested_ms });
                }
            }
        });
    }

    fn node_with_ip(&self, ip: IpAddr) -> Option<usize> {
        self.hosts.iter().position(|host| self.sim.lookup(host.name()) == ip)
    }
}
