//! Adapts the size of messages to a peer's link, so that a large transfer makes progress within the round timeout.
//!
//! The size doubles when a full message arrives within a quarter of the round timeout, and halves when it takes more
//! than half.

use std::time::Duration;

use crate::config::MAX_PART_BYTES;
use crate::mutants::mutate;
use crate::time::Tick;

/// The first messages are small, so that even a peer behind a slow link learns that it is missing changes.
const INITIAL_BYTES: usize = 16 << 10;
const MIN_BYTES: usize = 4 << 10;

/// The most bytes of cells, and separately of expiring entries, in one message to a peer.
pub(super) struct SendWindow {
    bytes: usize,
    /// The send time and round timeout of the oldest unacknowledged message that filled the window.
    pending_full_message: Option<(Tick, Duration)>,
}

impl Default for SendWindow {
    fn default() -> SendWindow {
        SendWindow { bytes: INITIAL_BYTES, pending_full_message: None }
    }
}

impl SendWindow {
    pub fn bytes(&self) -> usize {
        mutate!(SlowTransferCountsAsDone, self.bytes, { MAX_PART_BYTES })
    }

    /// Records that a message had more data to send than fitted.
    pub(crate) fn record_full_message(&mut self, round_timeout: Duration, now: Tick) {
        self.pending_full_message.get_or_insert((now, round_timeout));
    }

    /// Resizes the window by the time that a full message took to arrive.
    pub(crate) fn record_ack(&mut self, now: Tick) {
        match self.pending_full_message.take().map(|(sent, timeout)| (now.since(sent), timeout)) {
            Some((elapsed, timeout)) if elapsed < timeout / 4 => self.bytes = (self.bytes * 2).min(MAX_PART_BYTES),
            Some((elapsed, timeout)) if elapsed > timeout / 2 => self.shrink(),
            Some(_) | None => {}
        }
    }

    /// Halves the window, because a message took too long.
    pub fn shrink(&mut self) {
        (self.bytes, self.pending_full_message) = ((self.bytes / 2).max(MIN_BYTES), None);
    }
}
