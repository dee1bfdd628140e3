//! Counts rare situations of the quick world that no single fact shows. It changes nothing.

use symbolon_core::replica::Fact;
use symbolon_core::state::View;

use super::world::QuickWorld;
use crate::checks::Continuity;
use crate::coverage::Situation;

impl QuickWorld<'_> {
    pub(super) fn mark_fact(&mut self, node: usize, fact: &Fact) {
        self.run.coverage.note(fact);
        if let Fact::Dropped { .. } = fact {
            self.nodes[node].dropped_at = Some(self.at_ms);
            if self.cut.touches(node) {
                self.run.coverage.hit(Situation::DroppedWhileCut);
            }
        }
        if let Fact::BrokenOff { from, after_ms, .. } = fact {
            let begun_ms = self.at_ms.saturating_sub(*after_ms);
            let ends = self.nodes.iter().enumerate().filter(|(at, end)| *at == node || end.keys.node() == *from);
            if ends.filter_map(|(_, end)| end.dropped_at).any(|dropped_ms| dropped_ms >= begun_ms) {
                self.run.coverage.hit(Situation::DroppedInTransfer);
            }
        }
    }

    pub(super) fn mark_boot(&mut self, node: usize, disk: Continuity, view: &View) {
        if self.at_ms > 0 && self.nodes[node].incarnation == 1 {
            self.run.coverage.hit(Situation::JoinedLate);
        }
        if disk == Continuity::Broken && view.cells.is_empty() {
            self.run.coverage.hit(Situation::CameBackEmpty);
        }
    }

    /// Called after the clock of a node was stepped or set right. Counts a rare situation if the clock now shows a time
    /// before the purge mark.
    pub(super) fn mark_clock(&mut self, node: usize) {
        let wall = self.nodes[node].now(self.at_ms).wall;
        if self.view(node).is_some_and(|view| wall < view.entries.mark()) {
            self.run.coverage.hit(Situation::BehindPurgeMark);
        }
    }

    pub(super) fn mark_purge(&mut self, node: usize, before: &View, after: &View) {
        if self.nodes[node].clock.step_ms > 0 && before.entries.mark() < after.entries.mark() {
            self.run.coverage.hit(Situation::PurgedAhead);
        }
    }
}
