//! Detects replayed frames. It never forgets the nonce of a frame that it would still accept.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Packet;
use crate::config::MAX_NONCES_PER_SENDER;
use crate::fault::Reject;
use crate::mutants::{Mutant, trigger};
use crate::time::Wall;

/// The nonces of recent frames, by sender.
///
/// Old nonces are dropped, and so are the oldest when a sender has too many. The sender's *floor* then rises to the
/// time of the dropped frame, and every frame sent at or before the floor is refused as stale. So a frame whose nonce
/// was dropped can never be replayed, even if our wall clock steps back.
#[derive(Clone, Debug)]
pub struct ReplayWindow {
    width: Duration,
    origin: Wall,
    senders: BTreeMap<[u8; 16], SenderNonces>,
}

#[derive(Clone, Debug)]
struct SenderNonces {
    floor: Wall,
    /// The sender's latest incarnation, and the floor that also applies to frames of earlier ones.
    incarnation: u64,
    former_floor: Wall,
    nonces: BTreeSet<[u8; 16]>,
    by_time: BTreeSet<(Wall, [u8; 16])>,
}

impl ReplayWindow {
    /// A window that accepts frames sent within `width` of our clock and after `origin`. A node passes its boot time
    /// as `origin`, because it does not remember earlier nonces.
    pub fn new(width: Duration, origin: Wall) -> ReplayWindow {
        ReplayWindow { width, origin, senders: BTreeMap::new() }
    }

    /// Moves the origin back to `origin`, if that is earlier: the node booted with a clock that was ahead, and now knows
    /// its true boot time. Frames whose nonces were dropped stay stale.
    pub fn lower_origin(&mut self, origin: Wall) {
        self.origin = self.origin.min(origin);
    }

    /// Records a frame. Call this only after the frame was verified and opened and its packet checked.
    ///
    /// # Errors
    /// [`Reject::Stale`] if the frame lies outside the window or not above the sender's floor, [`Reject::Replayed`]
    /// if its nonce was seen before.
    pub fn check_and_insert(
        &mut self,
        sender: [u8; 16],
        sent: Wall,
        nonce: [u8; 16],
        now: Wall,
    ) -> Result<(), Reject> {
        if sent.distance(now) > self.width {
            return Err(Reject::Stale);
        }
        let seen = self.senders.entry(sender).or_insert_with(|| SenderNonces::above(Wall(0)));
        seen.expire(now.before(self.width));
        seen.insert(sent, nonce, self.origin)
    }

    /// Like [`ReplayWindow::check_and_insert`], but a new incarnation of the sender starts without a floor: none of its
    /// frames was accepted yet. So nodes that shared a fast clock accept each other after the correction.
    pub(crate) fn check_packet(&mut self, packet: &Packet, now: Wall) -> Result<(), Reject> {
        let seen = self.senders.entry(packet.sender).or_insert_with(|| SenderNonces::above(Wall(0)));
        if packet.incarnation > seen.incarnation {
            seen.former_floor = seen.former_floor.max(std::mem::take(&mut seen.floor));
            seen.incarnation = packet.incarnation;
        } else if packet.incarnation < seen.incarnation && packet.sent <= seen.former_floor {
            return Err(Reject::Stale);
        }
        self.check_and_insert(packet.sender, packet.sent, packet.nonce, now)
    }

    /// Frames of this sender are stale up to this time.
    pub(crate) fn floor(&self, sender: &[u8; 16]) -> Wall {
        self.senders.get(sender).map_or(self.origin, |seen| seen.floor.max(self.origin))
    }

    /// Drops the nonces that have left the window, for all senders.
    pub fn expire(&mut self, now: Wall) {
        let bound = now.before(self.width);
        self.senders.values_mut().for_each(|seen| seen.expire(bound));
    }

    /// The number of nonces stored for this sender.
    pub fn held(&self, sender: &[u8; 16]) -> usize {
        self.senders.get(sender).map_or(0, |seen| seen.nonces.len())
    }
}

impl SenderNonces {
    fn above(floor: Wall) -> SenderNonces {
        SenderNonces { floor, incarnation: 0, former_floor: floor, nonces: BTreeSet::new(), by_time: BTreeSet::new() }
    }

    /// Drops all nonces of frames sent before `bound`.
    fn expire(&mut self, bound: Wall) {
        while let Some((sent, _)) = self.by_time.first()
            && *sent < bound
        {
            self.raise_floor(*sent);
        }
    }

    fn insert(&mut self, sent: Wall, nonce: [u8; 16], origin: Wall) -> Result<(), Reject> {
        if trigger(Mutant::NoncesForgotten, self.nonces.contains(&nonce)) {
            return Err(Reject::Replayed);
        }
        let floor = self.floor.max(origin);
        if sent <= floor {
            return Err(Reject::Stale);
        }
        if self.nonces.len() >= MAX_NONCES_PER_SENDER
            && let Some((oldest, _)) = self.by_time.first()
        {
            if sent <= *oldest {
                return Err(Reject::Stale);
            }
            self.raise_floor(*oldest);
        }
        self.nonces.insert(nonce);
        self.by_time.insert((sent, nonce));
        debug_assert_eq!(self.nonces.len(), self.by_time.len(), "both indexes hold the same nonces");
        Ok(())
    }

    /// Refuses frames sent at or before `floor` from now on, and drops their nonces, which are no longer needed.
    fn raise_floor(&mut self, floor: Wall) {
        self.floor = self.floor.max(floor);
        while let Some((sent, nonce)) = self.by_time.first().copied()
            && sent <= self.floor
        {
            self.by_time.remove(&(sent, nonce));
            self.nonces.remove(&nonce);
        }
    }
}
