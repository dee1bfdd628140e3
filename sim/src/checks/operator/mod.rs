//! The `commands` check: an operator's command on keys or configuration stays in effect through every later crash,
//! restart and merge, and no node revokes keys or all credentials without such a command.
//!
//! `members` and `recovery` do the same for the commands on members and databases.

mod configuration;
mod removed_keys;
mod rotations;
mod unrequested;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use symbolon_core::state::View;

use self::configuration::ConfigurationChanges;
use self::removed_keys::RemovedKeys;
use self::rotations::Rotations;
use self::unrequested::RequestedRevocations;
use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall, RunEnd, Samples};
use crate::client::Call;
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "commands",
    statement: "A command on keys or configuration stays in effect, and a node revokes keys only on such a command.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(CommandCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct CommandCheck {
    views: BTreeMap<usize, NodeViews>,
    removed_keys: RemovedKeys,
    rotations: Rotations,
    configuration: ConfigurationChanges,
    requested: RequestedRevocations,
    samples: Samples,
}

/// The views with which a node's process started, and that it published last. A node logs a change directly after the
/// view that contains it, so the two latest views then show that change.
struct NodeViews {
    booted: Arc<View>,
    before: Arc<View>,
    after: Arc<View>,
}

impl Check for CommandCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED | KindSet::NOTED | KindSet::STEP_BEGAN | KindSet::RECOVERY
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Booted { view, .. } => {
                let views = NodeViews { booted: Arc::clone(view), before: Arc::clone(view), after: Arc::clone(view) };
                self.views.insert(moment.node, views);
            }
            Observation::Published { before, after, .. } => {
                if let Some(views) = self.views.get_mut(&moment.node) {
                    views.before = Arc::clone(before);
                    views.after = Arc::clone(after);
                }
            }
            _ => {}
        }

        let views = self.views.get(&moment.node);
        self.configuration.observe(moment, observation, views, &mut self.samples)?;
        self.requested.observe(moment, observation, views, &mut self.samples)?;

        let Some(views) = views else { return Ok(()) };
        self.removed_keys.observe(moment, observation, views, &mut self.samples)?;
        self.rotations.observe(moment, observation, &views.after);
        Ok(())
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        let Some(NodeViews { after: view, .. }) = self.views.get(&moment.node) else { return Ok(()) };

        // The response may have been in flight when its node lost the disk.
        let has_lost_disk = moment.conditions.periods(moment.node).data_loss.was_active_since(last.asked_ms);
        let events = [("disk lost", has_lost_disk)];

        match &last.call {
            Call::WithdrawKey(kid) if self.samples.judges(events) => {
                self.removed_keys.record_withdrawal(moment, kid, view)
            }
            Call::RotateKey if self.samples.judges(events) => self.rotations.check_signing_key(moment, last, view),
            Call::SetWrappingKey(secret) if self.samples.judges(events) => {
                self.rotations.check_wrapping_key(moment, secret)
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        self.rotations.record_end(end);
        self.configuration.check_end(end)
    }

    fn outstanding(&self) -> Option<String> {
        self.rotations.outstanding()
    }

    fn verdicts(&self) -> u64 {
        self.samples.verdicts()
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.samples.exemptions()
    }
}
