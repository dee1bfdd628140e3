//! State is bounded: nodes drop the tombstones of removed cells after `remove_horizon`, even if some peers do not know
//! of the removal.

use std::time::Duration;

use super::{Check, End, Log, Result, bail};
use crate::history::names;

/// A removed cell may stay this long past the removal horizon: nodes look for such cells every two seconds, and then
/// write to the disk.
const PATIENCE: Duration = Duration::from_secs(5);

pub(super) struct Removals;

impl Check for Removals {
    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        let horizon = end.plan.gossip.config().remove_horizon + PATIENCE;
        // The clocks were read when all nodes agreed. The quiet time has passed since.
        let since = Duration::from_millis(end.quiet.map_or(0, |calm| calm.span_ms));
        for standing in end.nodes.iter().filter(|_| end.converged_ms.is_some()) {
            let left = standing.latest.cells.iter().find(|(_, cell)| {
                !cell.is_live() && cell.touched().wall().after(horizon) < standing.wall.after(since)
            });
            if let Some((key, cell)) = left {
                let (here, key) = (end.name(standing.node), names::cell(key));
                let for_ms = standing.wall.after(since).distance(cell.touched().wall()).as_millis();
                bail!("{here} still stores the tombstone for {key}, which was removed {for_ms} ms ago");
            }
        }
        Ok(())
    }
}
