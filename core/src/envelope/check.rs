//! The checks on a decrypted packet. This module never reads a clock: the caller passes the time.

use std::time::Duration;

use super::{Packet, Purpose};
use crate::fault::Reject;
use crate::time::Wall;

/// The properties that a packet must have, as the receiver knows them before it opens the frame.
#[derive(Clone, Copy, Debug)]
pub struct ExpectedPacket<'a> {
    /// The receiver's cluster.
    pub cluster: [u8; 16],
    /// The node whose pinned key verified the signature.
    pub sender: [u8; 16],
    /// This node.
    pub receiver: [u8; 16],
    /// The purposes that this endpoint accepts.
    pub purposes: &'a [Purpose],
}

impl Packet {
    /// Checks that this packet belongs to the frame around it and was sent within `window` of `now`.
    ///
    /// # Errors
    /// [`Reject::Mismatched`] or [`Reject::Stale`].
    pub fn check(&self, expected: &ExpectedPacket<'_>, now: Wall, window: Duration) -> Result<(), Reject> {
        let ExpectedPacket { cluster, sender, receiver, purposes } = expected;
        let matches = self.cluster == *cluster
            && self.sender == *sender
            && self.receiver == *receiver
            && purposes.contains(&self.purpose);
        match (matches, self.sent.distance(now) <= window) {
            (false, _) => Err(Reject::Mismatched),
            (true, false) => Err(Reject::Stale),
            (true, true) => Ok(()),
        }
    }
}
