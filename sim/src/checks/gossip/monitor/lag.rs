//! Computes bounds for the statistic `lag_entries` from the actual states of a node and its peer.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::Digest;
use symbolon_core::state::{EntryKind, View};
use symbolon_core::time::Wall;

use super::SentFrame;

/// Manual: "An entry that expires over 400 days ahead is rejected". The peer acknowledges it nevertheless.
const MAX_ENTRY_LIFETIME: Duration = Duration::from_secs(400 * 24 * 3600);

/// What a process can know about the expiring entries of one peer.
#[derive(Default)]
pub(super) struct EntryLag {
    /// The newest state of the peer from which a frame has arrived.
    peer_view: Option<Arc<View>>,
    /// The digest of the entries in the peer's latest frame, and the kinds that it covers.
    peer_digest: Option<(Digest, u64)>,
    /// The process's state in its latest round, if the peer replied with the same digest and has not restarted since.
    agreed_view: Option<Arc<View>>,
    /// The peer's lowest clock reading since a round last found the entries equal.
    earliest_peer_time: Option<Wall>,
}

fn entry_digest(frame: &SentFrame) -> Option<(Digest, u64)> {
    frame.data().map(|message| (message.expiring, message.kinds))
}

impl EntryLag {
    /// Records a frame from the peer. A frame that was not accepted cannot change the process's lag.
    pub(super) fn record_arrival(&mut self, frame: &SentFrame, is_accepted: bool) {
        let previous =
            self.peer_view.as_ref().filter(|view| view.identity.incarnation == frame.view.identity.incarnation);
        if previous.is_none() {
            self.agreed_view = None;
        }

        // Frames can overtake each other.
        let is_newest = previous.is_none_or(|view| view.entries.arrivals_end() <= frame.view.entries.arrivals_end());
        if is_accepted && is_newest {
            self.peer_view = Some(frame.view.clone());
        }
        self.peer_digest = entry_digest(frame);
        if is_accepted {
            self.earliest_peer_time = Some(self.earliest_peer_time.map_or(frame.sent, |it| it.min(frame.sent)));
        }
    }

    /// Records that the peer's latest frame was the reply to this request.
    pub(super) fn record_success(&mut self, request: &SentFrame) {
        let has_agreed = self.peer_digest.is_some() && self.peer_digest == entry_digest(request);
        self.agreed_view = has_agreed.then(|| request.view.clone());
        if has_agreed {
            self.earliest_peer_time = None;
        }
    }

    /// The lag is at least the number of revocations that the peer lacks, and 0 if a round has found the entries equal.
    pub(super) fn bounds(&self, view: &View) -> RangeInclusive<u64> {
        let revocations =
            view.entries.iter().filter(|(_, id, _)| [EntryKind::TOKEN, EntryKind::SESSION].contains(&id.kind));
        let may_be_rejected =
            |expiry: Wall| self.earliest_peer_time.is_some_and(|time| expiry > time.after(MAX_ENTRY_LIFETIME));
        let missing = revocations.filter(|(expiry, _, _)| !may_be_rejected(*expiry)).filter(|(expiry, id, _)| {
            self.peer_view
                .as_ref()
                .is_none_or(|peer| !peer.entries.contains(id) && !peer.entries.is_permanently_expired(*expiry))
        });

        let is_acknowledged = self.agreed_view.as_ref().is_some_and(|agreed| {
            agreed.entries.arrivals_end() == view.entries.arrivals_end()
                && agreed.entries.purge_mark() == view.entries.purge_mark()
        });
        missing.count() as u64..=if is_acknowledged { 0 } else { u64::MAX }
    }
}
