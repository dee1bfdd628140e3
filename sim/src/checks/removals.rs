//! Checks that state is bounded: nodes drop the tombstones of removed cells after `remove_horizon`, even if some
//! peers have not received the removal.

use std::time::Duration;

use super::{CallLog, Check, Result, RunEnd, bail};
use crate::model;

/// A removed cell may stay this long past the removal horizon: nodes look for such cells every two seconds, and then
/// write to the disk.
const PURGE_GRACE: Duration = Duration::from_secs(5);

pub(super) struct TombstoneCheck;

impl Check for TombstoneCheck {
    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        let horizon = end.plan.gossip.config().remove_horizon + PURGE_GRACE;
        // The clocks were read when all nodes agreed. The quiet time has passed since.
        let since = Duration::from_millis(end.quiet.map_or(0, |idle| idle.span_ms));
        for state in end.nodes.iter().filter(|_| end.converged_ms.is_some()) {
            let left = state.latest.cells.iter().find(|(_, cell)| {
                !cell.is_live() && cell.last_modified().wall().after(horizon) < state.wall.after(since)
            });
            if let Some((key, cell)) = left {
                let (here, key) = (end.name(state.node), model::names::describe_cell(key));
                let for_ms = state.wall.after(since).distance(cell.last_modified().wall()).as_millis();
                bail!("{here} still stores the tombstone for {key}, which was removed {for_ms} ms ago");
            }
        }
        Ok(())
    }
}
