//! Records the coverage that guides the search for failures. A coverage point is a kind of event with the kinds of
//! its effects, combined with what the node did before or with the faults that affect it.

use std::hash::Hash;

use super::Run;
use crate::cluster::System;
use crate::search::{Exploration, fingerprint};

/// A node counts as recently restarted for this long.
const RECENT_RESTART_MS: u64 = 200;

pub(super) struct Coverage {
    pub exploration: Exploration,
    /// The kinds of the present event's effects.
    effects: Vec<u64>,
    /// For each node, the last two events that wrote to its disk, also in earlier incarnations.
    last_write_events: Vec<[u64; 2]>,
}

impl Coverage {
    pub(super) fn new(nodes: usize) -> Coverage {
        Coverage { exploration: Exploration::default(), effects: Vec::new(), last_write_events: vec![[0; 2]; nodes] }
    }
}

impl<S: System> Run<'_, S> {
    /// Records a kind of effect, and returns its hash.
    pub(super) fn cover_effect(&mut self, kind: &str) -> u64 {
        let Some(Coverage { effects, .. }) = &mut self.coverage else { return 0 };
        let kind = fingerprint(kind);
        if !effects.contains(&kind) {
            effects.push(kind);
        }
        kind
    }

    /// Records a message with this description, and returns a hash of its kind.
    pub(super) fn cover_send(&mut self, node: usize, text: &str) -> u64 {
        let Some(coverage) = &mut self.coverage else { return 0 };
        coverage.exploration.record_send(node, self.at_ms);
        self.cover_effect(text.split(|c: char| !c.is_alphabetic()).next().unwrap_or_default())
    }

    pub(super) fn cover_write(&mut self, node: usize) {
        if let Some(coverage) = &mut self.coverage {
            coverage.exploration.record_write(node, self.at_ms);
            self.cover_effect(WRITE_KIND);
        }
    }

    /// Records an event, after its effects.
    pub(super) fn cover_event(&mut self, node: usize, event: impl Hash) {
        let Some(Coverage { exploration, effects, last_write_events: writers }) = &mut self.coverage else { return };
        let (state, event) = (&self.nodes[node], fingerprint((event, &effects)));
        let is_recent = state.incarnation > 1 && self.at_ms - state.started_ms < RECENT_RESTART_MS;
        // No step can follow the heal.
        if !self.is_healed && !effects.is_empty() {
            exploration.record_point(
                (event, is_recent, self.cut_links.affects_node(node), state.disk.is_idle()),
                self.at_ms,
            );
            exploration.record_point((event, is_recent, writers[node]), self.at_ms);
        }
        if effects.contains(&fingerprint(WRITE_KIND)) {
            writers[node] = [writers[node][1], event];
        }
        effects.clear();
    }
}

/// The kind of a write. It contains a space, so that no message has this kind.
const WRITE_KIND: &str = "disk write";
