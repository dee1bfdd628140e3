//! Checks that state is bounded: nodes drop the tombstones of removed cells after `remove_horizon`, even if some
//! peers have not received the removal.

use std::time::Duration;

use anyhow::{Result, bail};

use crate::checks::{CallLog, Check, Evidence, Invariant, RunEnd};
use crate::model;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "removals",
    statement: "Nodes drop tombstones after `remove_horizon`, so that their state stays bounded.",
    evidence: Evidence::Mutant("tombstones-kept"),
    observer: Some(|_| Box::new(TombstoneCheck)),
    only_in: None,
};

/// How long a tombstone may outlive the removal horizon. Nodes scan for expired tombstones every two seconds, and
/// then need a disk write.
const PURGE_GRACE: Duration = Duration::from_secs(5);

struct TombstoneCheck;

impl Check for TombstoneCheck {
    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        // The clocks were read at convergence, so add the idle period that followed.
        let idle_time = Duration::from_millis(end.quiet.map_or(0, |idle| idle.span_ms));
        for state in end.nodes.iter().filter(|_| end.converged_ms.is_some()) {
            // A step may have reconfigured the node shortly before the end.
            let configured = state.latest.config.gossip.remove_horizon;
            let horizon = end.plan.gossip.config().remove_horizon.max(configured) + PURGE_GRACE;
            let overdue = state.latest.cells.iter().find(|(_, cell)| {
                !cell.is_live() && cell.last_modified().wall().after(horizon) < state.wall.after(idle_time)
            });
            if let Some((key, cell)) = overdue {
                let (node_name, key) = (end.name(state.node), model::names::describe_cell(key));
                let age_ms = state.wall.after(idle_time).distance(cell.last_modified().wall()).as_millis();
                bail!("{node_name} still stores the tombstone for {key}, which was removed {age_ms} ms ago");
            }
        }
        Ok(())
    }
}
