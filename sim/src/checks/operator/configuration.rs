//! Checks that a node applies a reloaded option, and never returns to the former value. Its record always announces the
//! address with which it is configured.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use symbolon_core::state::View;

use super::NodeViews;
use crate::checks::{RunEnd, Samples};
use crate::observation::{Moment, Observation, has_written};
use crate::plan::StepAction;
use crate::plan::action::{Reconfigure, ReloadableOption};

/// A process that is younger than this may have read its configuration, but not yet handle a reload.
const STARTUP_MS: u64 = 1_000;

#[derive(Default)]
pub(super) struct ConfigurationChanges {
    /// The latest change of each option, by node and option name.
    changes: BTreeMap<(usize, &'static str), OptionChange>,
}

struct OptionChange {
    option: ReloadableOption,
    value: Duration,
    at_ms: u64,
    progress: Progress,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// Only the file has certainly changed, so the value applies from the next start.
    Saved,
    /// A running node was asked to reload.
    Requested,
    Applied,
}

impl OptionChange {
    fn check(&self, name: &str, view: &View) -> Result<()> {
        let actual = self.option.value(&view.config);
        ensure!(
            actual == self.value,
            "{name} uses a {} of {actual:?}, although an operator changed it to {:?}",
            self.option.name(),
            self.value
        );
        Ok(())
    }
}

impl ConfigurationChanges {
    pub(super) fn observe(
        &mut self,
        moment: Moment<'_>,
        observation: &Observation<'_>,
        views: Option<&NodeViews>,
        samples: &mut Samples,
    ) -> Result<()> {
        match observation {
            Observation::StepBegan(StepAction::Reconfigure(step)) => self.record_step(moment, step, views),
            Observation::Published { after, .. } if has_written(after) => {
                self.check_options(moment, after, samples)?;

                let announced = &after.nodes[&after.identity.node].address;
                ensure!(**announced == after.config.address, "the node announces its former address {announced}");
            }
            _ => {}
        }
        Ok(())
    }

    fn record_step(&mut self, moment: Moment<'_>, step: &Reconfigure, views: Option<&NodeViews>) {
        let key = (moment.node, step.option.name());
        if self.changes.get(&key).is_some_and(|change| change.value == step.to.0) {
            return;
        }

        let has_started = moment.conditions.faults(moment.node).process.is_some()
            && moment.conditions.started_ms(moment.node) + STARTUP_MS <= moment.at_ms
            && views.is_some_and(|views| views.after.readiness.is_ready());
        let progress = if has_started { Progress::Requested } else { Progress::Saved };
        self.changes
            .insert(key, OptionChange { option: step.option, value: step.to.0, at_ms: moment.at_ms, progress });
    }

    fn check_options(&mut self, moment: Moment<'_>, view: &View, samples: &mut Samples) -> Result<()> {
        let conditions = moment.conditions;
        for (_, change) in self.changes.iter_mut().filter(|((node, _), _)| *node == moment.node) {
            let has_restarted =
                conditions.faults(moment.node).process.is_some() && conditions.started_ms(moment.node) > change.at_ms;
            if has_restarted || change.option.value(&view.config) == change.value {
                change.progress = Progress::Applied;
            }

            if change.progress == Progress::Applied {
                samples.add_verdict();
                change.check(moment.name(), view)?;
            }
        }
        Ok(())
    }

    pub(super) fn check_end(&self, end: &RunEnd<'_>) -> Result<()> {
        for ((node, _), change) in self.changes.iter().filter(|(_, change)| change.progress != Progress::Saved) {
            if let Some(state) = end.nodes.iter().find(|state| state.node == *node && end.converged_ms.is_some()) {
                change.check(end.name(*node), state.latest)?;
            }
        }
        Ok(())
    }
}
