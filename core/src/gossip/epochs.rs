//! Finds the expiring entries that a peer lacks, by comparing one digest for each kind and epoch. A busy cluster has
//! more digests than fit into a frame, so they are sent in pages that each cover a range of spans.

use std::ops::Range;

use super::compose::LocalState;
use super::peer::Peer;
use crate::crdt::{Digest, Epoch, Span};
use crate::state::EntryKind;

/// The range of a page that is the only one.
pub(super) const ALL_SPANS: Range<Span> = (0, Epoch(0))..(u8::MAX, Epoch(u64::MAX));

/// The digests of all spans with entries in a range.
pub(super) struct EpochPage {
    pub digests: Vec<(Span, Digest)>,
    pub range: Range<Span>,
}

impl Peer {
    /// The next page of this node's digests, if a comparison is due.
    pub(super) fn compose_epochs(&mut self, local: &LocalState<'_>) -> Option<EpochPage> {
        if !std::mem::take(&mut self.known.compare_epochs) {
            return None;
        }
        let start = self.known.next_epoch_page.unwrap_or(ALL_SPANS.start);
        let mut digests = local.view.entries.epoch_digests(|kind| local.kinds & EntryKind(kind).bit() != 0);
        digests.retain(|(span, _)| *span >= start);

        let max_digests = local.view.config.gossip.thresholds.epoch_digests;
        self.known.next_epoch_page = digests.get(max_digests).map(|(span, _)| *span);
        digests.truncate(max_digests);
        self.known.epochs_sent |= start == ALL_SPANS.start;
        Some(EpochPage { digests, range: start..self.known.next_epoch_page.unwrap_or(ALL_SPANS.end) })
    }

    /// Schedules the entries of the spans that differ from one of the peer's pages. `pair` has the peer's and our digest
    /// of all entries.
    pub(super) fn record_differing_epochs(
        &mut self,
        local: &LocalState<'_>,
        range: &Range<Span>,
        mut differing: Vec<Span>,
        pair: (Digest, Digest),
    ) {
        differing.retain(|span| range.contains(span));
        let is_first = range.start == ALL_SPANS.start;

        // The entries are reconciled only if all pages matched in sequence, while neither side changed.
        let continues_match = is_first || self.known.matched_epochs == Some((pair, range.start));
        self.known.matched_epochs = (continues_match && differing.is_empty()).then_some((pair, range.end));
        if !differing.is_empty() {
            self.known.reconciled_digests = None;
        } else if continues_match && range.end == ALL_SPANS.end {
            self.known.reconciled_digests = Some(pair);
        }

        let stored = differing.into_iter().filter(|span| local.view.entries.epoch_items(*span).next().is_some());
        self.known.pending_epochs.retain(|(span, _)| !range.contains(span));
        self.known.pending_epochs.extend(stored.map(|span| (span, None)));
        // The peer needs our digests to find what we lack, unless it is already replying to them.
        self.known.compare_epochs = is_first && !std::mem::take(&mut self.known.epochs_sent);
    }
}
