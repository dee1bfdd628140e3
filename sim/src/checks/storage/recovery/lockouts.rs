//! Checks the conditions that only a peer or an operator can end: `unconfirmed`, `cloned` and `long_absence`. Each needs
//! a cause among the injected faults, survives restarts, and does not return after the command that ends it.
//!
//! The simulated operator runs the command that a node asks for, which would otherwise hide a needless request.

use std::time::Duration;

use anyhow::{Result, ensure};
use symbolon_core::replica::Fact;
use symbolon_core::state::{Activity, View};
use symbolon_core::time::Wall;

use crate::checks::Samples;
use crate::observation::{DiskContinuity, Moment, Observation, RecoveryStep, has_written};

/// Manual: only a clock that was "more than a day fast" requires a peer. The purge mark lags by less than an hour.
const REPAIRABLE_CLOCK_ERROR: Duration = Duration::from_secs(23 * 3600);
/// A node publishes the write of a command before it updates its readiness.
const READINESS_DELAY_MS: u64 = 1_000;
/// The time of a node's last activity is only stored at intervals that are far below this.
const ACTIVITY_MARGIN: Duration = Duration::from_secs(3600);

/// The conditions of one node.
#[derive(Default)]
pub(super) struct Lockouts {
    /// From the loss of the database until the node has a confirmed one.
    may_be_unconfirmed: bool,
    /// The process started with an unconfirmed database, and has not written yet.
    must_stay_unconfirmed: bool,
    /// The highest purge mark since the node's previous write.
    purge_mark: Wall,
    has_cluster_key: bool,
    isolation: Isolation,
    /// When an operator last ended the node's absence.
    resumed_ms: Option<u64>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Isolation {
    #[default]
    None,
    /// The node has stored that it found its clone.
    Cloned,
    /// An operator has sent `node clear-clone`, which marks the database as unconfirmed.
    Clearing,
}

impl Lockouts {
    /// `latest` is the node's current view.
    pub(super) fn observe(
        &mut self,
        moment: Moment<'_>,
        observation: &Observation<'_>,
        latest: Option<&View>,
        samples: &mut Samples,
    ) -> Result<()> {
        match observation {
            Observation::Booted { view, disk } => {
                if *disk == DiskContinuity::Broken {
                    *self = Lockouts { may_be_unconfirmed: true, ..Lockouts::default() };
                }
                self.must_stay_unconfirmed = view.is_recovering();
                self.purge_mark = self.purge_mark.max(view.entries.purge_mark());
            }
            Observation::Published { after, wall, .. } if has_written(after) => {
                self.check_mark(moment, after, samples)?;
                self.check_isolation(moment, after)?;
                self.check_absence(moment, after, *wall, samples)?;
            }
            Observation::Recovery(RecoveryStep::ClearingClone) => self.isolation = Isolation::Clearing,
            Observation::Noted(Fact::Superseded { stops: true, .. }) => self.isolation = Isolation::Cloned,
            Observation::Noted(Fact::Changed { request: "clear_clone", .. }) => ensure!(
                latest.is_none_or(|view| view.is_recovering() || view.pinned.is_empty()),
                "{} trusts its database, although its clone may have acknowledged revocations",
                moment.name()
            ),
            Observation::Noted(Fact::Changed { request: "accept_database", .. }) => {
                ensure!(
                    latest.is_none_or(|view| !view.is_recovering()),
                    "{} confirmed that its database is accepted, but has not stored that",
                    moment.name()
                );
                self.resumed_ms = Some(moment.at_ms);
            }
            // With the name of a peer, the command concerns a restore instead of an absence.
            Observation::Noted(Fact::Changed { request: "resume_node", subject, .. }) if subject.is_empty() => {
                self.resumed_ms = Some(moment.at_ms);
            }
            _ => {}
        }
        Ok(())
    }

    fn check_mark(&mut self, moment: Moment<'_>, view: &View, samples: &mut Samples) -> Result<()> {
        let previous_mark = std::mem::replace(&mut self.purge_mark, view.entries.purge_mark());
        let had_cluster_key = std::mem::replace(&mut self.has_cluster_key, view.roster.key().is_some());

        // No peer can confirm a database before the first write, but a restore on a lone node accepts it.
        if std::mem::take(&mut self.must_stay_unconfirmed) && !view.pinned.is_empty() {
            samples.add_verdict();
            ensure!(
                view.is_recovering(),
                "the database of {} is no longer unconfirmed after a restart",
                moment.name()
            );
        }

        let may_be_unconfirmed = std::mem::replace(&mut self.may_be_unconfirmed, view.is_recovering());
        if !view.is_recovering() || may_be_unconfirmed {
            return Ok(());
        }
        samples.add_verdict();

        let was_far_ahead = previous_mark > self.purge_mark
            && moment.conditions.highest_wall_ms(moment.node) > self.purge_mark.after(REPAIRABLE_CLOCK_ERROR).0;
        let predates_cluster = !had_cluster_key
            && self.has_cluster_key
            && moment.conditions.periods(moment.node).data_loss.has_occurred();
        let clears_clone = self.isolation == Isolation::Clearing;
        if clears_clone {
            self.isolation = Isolation::None;
        }

        ensure!(
            was_far_ahead || predates_cluster || clears_clone,
            "{} marks its database as unconfirmed, although it has lost no data since the last confirmation",
            moment.name()
        );
        Ok(())
    }

    fn check_isolation(&self, moment: Moment<'_>, view: &View) -> Result<()> {
        ensure!(
            self.isolation != Isolation::Cloned || !view.may(Activity::Validate),
            "{} has found its clone, but serves again without `node clear-clone`",
            moment.name()
        );

        let conditions = moment.conditions;
        let has_stolen_identity =
            || conditions.attacks.is_cloned(moment.node) || conditions.periods(moment.node).hostile.has_occurred();
        ensure!(
            !view.is_cloned() || has_stolen_identity(),
            "{} reports a clone, although no other process has used its identity",
            moment.name()
        );
        Ok(())
    }

    fn check_absence(&mut self, moment: Moment<'_>, view: &View, wall: Wall, samples: &mut Samples) -> Result<()> {
        let Some(resumed_ms) = self.resumed_ms.filter(|at_ms| at_ms + READINESS_DELAY_MS < moment.at_ms) else {
            return Ok(());
        };
        let resumed_at = Wall(moment.conditions.calendar_ms(resumed_ms));
        let may_be_absent_again = wall.after(ACTIVITY_MARGIN) > resumed_at.after(view.config.gossip.max_absence);
        let has_clock_fault = moment.conditions.periods(moment.node).clock_fault.was_active_since(resumed_ms);

        if samples.judges([("clock fault", has_clock_fault), ("long absence", may_be_absent_again)]) {
            ensure!(
                view.readiness.reasons.iter().all(|(reason, _)| *reason != "long_absence"),
                "{} reports a long absence, although an operator has ended it",
                moment.name()
            );
        } else {
            self.resumed_ms = None;
        }
        Ok(())
    }
}
