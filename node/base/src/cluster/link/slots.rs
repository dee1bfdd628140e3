//! Limits concurrent handshakes, to bound the cost of unauthenticated connections. Connections from unknown addresses
//! never displace those from members' addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;

use symbolon_core::crdt::NodeId;

/// The maximum number of handshakes in flight, not counting those from members' addresses.
pub const MAX_HANDSHAKES: usize = 256;
/// The maximum number of handshakes in flight from one address.
pub const MAX_PER_ADDRESS: usize = 8;

/// The handshakes in flight, the oldest first. Dropping its `End` value aborts a handshake.
pub struct HandshakeSlots<End> {
    occupied: BTreeMap<u64, Slot<End>>,
    next_id: u64,
}

struct Slot<End> {
    address: IpAddr,
    is_member: bool,
    _end: End,
}

/// The addresses of members: the one in a member's record, and the one at which it was last seen. Behind a NAT they differ.
#[derive(Default)]
pub struct MemberAddresses(BTreeMap<NodeId, [Option<IpAddr>; 2]>);

impl MemberAddresses {
    /// Updates the addresses of a member. Without an open link `seen` is `None`, and the address of the last link still counts.
    pub fn update_member(&mut self, member: NodeId, advertised: Option<IpAddr>, seen: Option<IpAddr>) {
        let known = self.0.entry(member).or_default();
        *known = [advertised, seen.or(known[1])];
    }

    /// Forgets nodes that are no longer members.
    pub fn retain(&mut self, is_member: impl Fn(&NodeId) -> bool) {
        self.0.retain(|node, _| is_member(node));
    }

    /// Returns true if a member is, or was, at this address.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.values().flatten().any(|known| *known == Some(address))
    }
}

impl<End> Default for HandshakeSlots<End> {
    fn default() -> HandshakeSlots<End> {
        HandshakeSlots { occupied: BTreeMap::new(), next_id: 0 }
    }
}

impl<End> HandshakeSlots<End> {
    /// Takes a slot for a connection from this address. Addresses of members have slots of their own. No connection is refused: if all slots are
    /// taken, the oldest handshake is ended, since an honest one takes a few milliseconds.
    pub fn acquire(&mut self, address: IpAddr, is_member: bool, end: End) -> u64 {
        let same_address = |slot: &Slot<End>| slot.address == address;
        let non_member = |slot: &Slot<End>| !slot.is_member;
        if self.count(same_address) >= MAX_PER_ADDRESS {
            self.drop_oldest(same_address);
        } else if !is_member && self.count(non_member) >= MAX_HANDSHAKES {
            self.drop_oldest(non_member);
        }
        self.next_id += 1;
        self.occupied.insert(self.next_id, Slot { address, is_member, _end: end });
        self.next_id
    }

    /// Releases a slot when its handshake has finished.
    pub fn release(&mut self, slot: u64) {
        self.occupied.remove(&slot);
    }

    /// The number of handshakes in progress.
    pub fn in_progress(&self) -> usize {
        self.occupied.len()
    }

    fn count(&self, predicate: impl Fn(&Slot<End>) -> bool) -> usize {
        self.occupied.values().filter(|slot| predicate(slot)).count()
    }

    fn drop_oldest(&mut self, predicate: impl Fn(&Slot<End>) -> bool) {
        let oldest = self.occupied.iter().find(|(_, slot)| predicate(slot)).map(|(id, _)| *id);
        oldest.and_then(|id| self.occupied.remove(&id));
    }
}
