//! Checks that a node withdraws a signing key, drops a wrapping key or revokes all credentials only for a cause that
//! the manual names. Other checks accept these revocations as the reason for a rejection.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use symbolon_core::state::{CellId, RevocationMark, View, WrappingKeyMeta, status};
use symbolon_core::time::Wall;

use super::NodeViews;
use super::removed_keys::has_new_acceptance;
use crate::checks::Samples;
use crate::checks::storage::retention::may_be_confirmed;
use crate::observation::{Moment, Observation, RecoveryStep, own_replica};
use crate::plan::StepAction;

/// A node has carried out a command after this time, unless it was paused or its disk was slow.
const COMMAND_TIMEOUT_MS: u64 = 20_000;
/// Manual: "the old one is dropped 30 days after its last use", which is not before its successor's creation.
const WRAPPING_KEY_OVERLAP: Duration = Duration::from_secs(30 * 24 * 3600);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Command {
    WithdrawKey,
    RevokeEverything,
    AcceptDatabase,
    AcceptClock,
}

#[derive(Default)]
pub(super) struct RequestedRevocations {
    /// When each command was last sent to each node.
    sent_ms: BTreeMap<(usize, Command), u64>,
    /// The nodes whose restored database has had no write yet.
    restored: BTreeSet<usize>,
    /// An operation of the workload can send any command to any node. Its model knows which credentials must work.
    has_workload_begun: bool,
}

impl RequestedRevocations {
    pub(super) fn observe(
        &mut self,
        moment: Moment<'_>,
        observation: &Observation<'_>,
        views: Option<&NodeViews>,
        samples: &mut Samples,
    ) -> Result<()> {
        let command = match observation {
            Observation::StepBegan(StepAction::WithdrawKey(_)) => Command::WithdrawKey,
            Observation::StepBegan(StepAction::EndEverything(_)) => Command::RevokeEverything,
            Observation::Recovery(RecoveryStep::Accepting) => Command::AcceptDatabase,
            Observation::Recovery(RecoveryStep::AcceptingClock) => Command::AcceptClock,
            Observation::StepBegan(StepAction::Perform(_) | StepAction::RunSequence(_)) => {
                self.has_workload_begun = true;
                return Ok(());
            }
            Observation::Recovery(RecoveryStep::Restored) => {
                self.restored.insert(moment.node);
                return Ok(());
            }
            Observation::Published { wall, .. } => {
                return views.map_or(Ok(()), |views| self.check_write(moment, views, *wall, samples));
            }
            _ => return Ok(()),
        };
        self.sent_ms.insert((moment.node, command), moment.at_ms);
        Ok(())
    }

    fn is_in_progress(&self, moment: Moment<'_>, command: Command) -> bool {
        let faults = moment.conditions.periods(moment.node);
        self.sent_ms.get(&(moment.node, command)).is_some_and(|sent_ms| {
            moment.at_ms <= sent_ms + COMMAND_TIMEOUT_MS
                || faults.paused.was_active_since(*sent_ms)
                || faults.slow_disk.was_active_since(*sent_ms)
        })
    }

    fn check_write(
        &mut self,
        moment: Moment<'_>,
        views: &NodeViews,
        wall: Wall,
        samples: &mut Samples,
    ) -> Result<()> {
        let NodeViews { booted, before, after } = views;
        let own = own_replica(after);
        if before.cells.vector().get(own) == after.cells.vector().get(own) {
            return Ok(());
        }

        // Restoring a lone node implies accepting its database.
        let is_restored_alone = self.restored.remove(&moment.node) && after.pinned.is_empty();
        if is_restored_alone || self.is_in_progress(moment, Command::AcceptDatabase) {
            return Ok(());
        }

        let is_superseded = before.is_recovering() && has_new_acceptance(booted, after);
        let revokes_everything = self.is_in_progress(moment, Command::RevokeEverything);
        let has_workload_begun = self.has_workload_begun;
        let mut require = |has_cause: bool, what: &str| {
            let is_judged = samples.judges([("workload request", !has_cause && has_workload_begun)]);
            ensure!(!is_judged || has_cause, "{} {what}, although no operator requested that", moment.name());
            Ok(())
        };

        if has_revoked_everything(before, after) {
            let repairs_clock = self.is_in_progress(moment, Command::AcceptClock)
                && after.entries.purge_mark() < before.entries.purge_mark();
            require(revokes_everything || repairs_clock, "revoked all sessions and tokens")?;
        }

        for kid in before.token_keys.keys().filter(|kid| !after.token_keys.contains_key(*kid)) {
            if has_own_change(before, after, &CellId::new(status::KEYS, kid.clone())) {
                let has_cause = is_superseded || self.is_in_progress(moment, Command::WithdrawKey);
                require(has_cause, &format!("withdrew {kid}"))?;
            }
        }

        for key in before.wrapping.keys.iter().filter(|key| after.wrapping.get(key.id).is_none()) {
            if has_own_change(before, after, &CellId::of::<WrappingKeyMeta>(key.id.to_string())) {
                let has_cause = is_superseded || revokes_everything || has_expired(moment, after, key.created, wall);
                require(has_cause, &format!("dropped the wrapping key {} early", key.id))?;
            }
        }
        Ok(())
    }
}

fn has_revoked_everything(before: &View, after: &View) -> bool {
    let number = |view: &View| view.revocations(RevocationMark::Cluster).0.get(own_replica(after));
    number(after) > number(before)
}

fn has_own_change(before: &View, after: &View, key: &CellId) -> bool {
    let own = after.cells.get(key).and_then(|cell| cell.op_of(own_replica(after)));
    own.is_some_and(|op| !before.cells.vector().knows(op.dot))
}

/// Whether the node has a successor of the wrapping key that was created at this time, and its overlap is over.
fn has_expired(moment: Moment<'_>, view: &View, created: Wall, wall: Wall) -> bool {
    let mut successors = view.wrapping.keys.iter().filter(|key| key.created >= created);
    successors.any(|key| may_be_confirmed(moment, view, wall, key.created.after(WRAPPING_KEY_OVERLAP)))
}
