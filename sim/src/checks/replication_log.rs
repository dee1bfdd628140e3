//! Records the recent states of all nodes, so that a check can compare them as they were at an earlier instant.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use symbolon_core::state::View;

/// A state and the time since which it applied. A node that is down or still starting has no view.
type TimedState = (u64, Option<Arc<View>>);

#[derive(Default)]
pub(crate) struct ReplicationLog {
    states: BTreeMap<usize, VecDeque<TimedState>>,
    /// For a node and a peer, when the node completed a round after which no fault has affected their link.
    pub connected_ms: BTreeMap<(usize, usize), u64>,
    /// Whether callers reach the nodes through the production HTTP handlers.
    pub has_http: bool,
}

impl ReplicationLog {
    pub fn record(&mut self, at_ms: u64, node: usize, view: Option<Arc<View>>) {
        self.states.entry(node).or_default().push_back((at_ms, view));
    }

    /// Discards the states that had been replaced before this time.
    pub(crate) fn discard_before(&mut self, at_ms: u64) {
        for states in self.states.values_mut() {
            while states.get(1).is_some_and(|(since_ms, _)| *since_ms < at_ms) {
                states.pop_front();
            }
        }
    }

    /// A node's view at the end of this millisecond.
    pub(crate) fn view_at(&self, node: usize, at_ms: u64) -> Option<&Arc<View>> {
        self.states.get(&node)?.iter().rfind(|(since_ms, _)| *since_ms <= at_ms)?.1.as_ref()
    }

    /// The views that a node has had at or after this time, oldest first, each with the time of its publication.
    pub(crate) fn views_since(&self, node: usize, at_ms: u64) -> impl Iterator<Item = (u64, &Arc<View>)> {
        self.states.get(&node).into_iter().flat_map(move |states| {
            let first = states.partition_point(|(since_ms, _)| *since_ms < at_ms).saturating_sub(1);
            states.range(first..).filter_map(|(since_ms, view)| Some((*since_ms, view.as_ref()?)))
        })
    }

    /// The peers with which a node has had an undisturbed connection since before this time.
    pub(crate) fn connected_peers(&self, node: usize, at_ms: u64) -> impl Iterator<Item = usize> {
        let links = self.connected_ms.range((node, 0)..(node + 1, 0));
        links.filter(move |(_, since_ms)| **since_ms < at_ms).map(|((_, peer), _)| *peer)
    }
}
