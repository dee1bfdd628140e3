//! Measures what a simulated run has covered: which notable situations (coverage points) it reached, and which
//! replicated collections it wrote.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::crdt::NodeId;
use symbolon_core::replica::Fact;
use symbolon_core::state::{Collection, View};
use symbolon_engine::faults::LinkFaults;

use super::RunState;
use super::cleanups::{CleanupTracker, has_closed_incarnations};
use crate::coverage::Situation;
use crate::model;
use crate::observation::{DiskContinuity, MintedToken, Observation};

/// A clock counts as ahead if it exceeds the true time by more than this.
const CLOCK_AHEAD_THRESHOLD_MS: u64 = 1000;

#[derive(Default)]
pub(super) struct CoverageTracker {
    /// The nodes that have started.
    ids: BTreeMap<usize, NodeId>,
    /// When each node last dropped empty cells.
    dropped_ms: BTreeMap<usize, u64>,
    written_collections: BTreeSet<Collection>,
    cleanups: CleanupTracker,
}

impl RunState {
    pub(crate) fn record_coverage(
        &mut self,
        at_ms: u64,
        node: usize,
        observation: &Observation<'_>,
        cut: &LinkFaults,
    ) {
        self.record_logs(node, observation);
        self.tracker.cleanups.observe(node, observation, &self.tally);
        let RunState {
            coverage, tracker: CoverageTracker { ids, dropped_ms, written_collections: written, .. }, ..
        } = self;
        if let Observation::Noted(fact) = observation {
            coverage.record_event(fact);
        }
        match observation {
            Observation::Booted { view, disk } => {
                let is_first = ids.insert(node, view.identity.node).is_none();
                coverage.hit_if(Situation::JoinedLate, is_first && !self.plan.starts_first(node));
                coverage.hit_if(Situation::CameBackEmpty, *disk == DiskContinuity::Broken && view.cells.is_empty());
            }
            Observation::Published { before, after, wall } => {
                let is_ahead = wall.0 > self.conditions.calendar_ms(at_ms) + CLOCK_AHEAD_THRESHOLD_MS;
                let has_purged = before.entries.purge_mark() < after.entries.purge_mark();
                coverage.hit_if(Situation::PurgedAhead, has_purged && is_ahead);
                coverage.hit_if(Situation::BehindPurgeMark, *wall < before.entries.purge_mark());
                coverage.hit_if(Situation::IncarnationsClosed, has_closed_incarnations(before, after));
            }
            Observation::Noted(Fact::Merged { cells, .. }) => {
                coverage
                    .hit_if(Situation::LargeDelta, *cells > self.plan.gossip.thresholds.config().large_delta_cells);
            }
            Observation::Noted(Fact::Dropped { .. }) => {
                dropped_ms.insert(node, at_ms);
                coverage.hit_if(Situation::DroppedWhileCut, cut.affects_node(node));
            }
            Observation::Noted(Fact::DeltaAborted { from, after_ms, .. }) => {
                let mut ends = dropped_ms.iter().filter(|(end, _)| **end == node || ids.get(end) == Some(from));
                coverage.hit_if(Situation::DroppedInTransfer, ends.any(|(_, ms)| ms + after_ms >= at_ms));
            }
            Observation::Wrote(batch) => {
                for (key, cell) in batch.cells() {
                    if cell.siblings().next().is_some() && written.insert(key.collection) {
                        self.tally.increment("collection", model::names::collection_name(key.collection));
                    }
                }
            }
            _ => {}
        }
    }

    /// Nodes do not report lookups, so one is inferred from an answer about a token whose key or client was unknown.
    pub(super) fn cover_introspection(&mut self, token: &MintedToken, queried_view: &View) {
        let knows_key =
            queried_view.token_keys.contains_key(&*token.kid) || queried_view.key_is_withdrawn(&token.kid);
        let knows_client = queried_view.cells.iter().any(|(key, _)| *key.id == *token.client);
        self.coverage.hit_if(Situation::PullOnMiss, !(knows_key && knows_client));
    }
}
