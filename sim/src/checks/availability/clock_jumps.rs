//! Checks that a node reports a clock jump and stops serving when its wall clock steps by more than the allowed
//! drift, in either direction. Once it trusts its clock again, its timestamps must not continue from the wrong time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use symbolon_core::crdt::{Dot, ReplicaId};
use symbolon_core::replica::Fact;
use symbolon_core::state::{Activity, View, WriteKind};
use symbolon_core::time::Wall;

use crate::checks::{Check, Evidence, Invariant, KindSet, Samples};
use crate::observation::{Moment, Observation, RecoveryStep};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "clock-jumps",
    statement: "A node reports a jump of its clock and stops serving, and then writes no future timestamps.",
    evidence: Evidence::Mutant("clock-step-back-undetected"),
    observer: Some(|_| Box::new(ClockJumpCheck::default())),
    only_in: None,
};

/// A timestamp may follow one from a peer whose clock is ahead by the allowed drift. This margin is added to that.
const TIMESTAMP_MARGIN: Duration = Duration::from_secs(60);

#[derive(Default)]
struct ClockJumpCheck {
    /// Each node's latest publication, if the node trusted its clock then.
    trusted: BTreeMap<usize, Publication>,
    /// The nodes whose operator has accepted the clock since their latest publication.
    accepted: BTreeSet<usize>,
    samples: Samples,
}

struct Publication {
    at_ms: u64,
    wall: Wall,
    /// The node's last change in the published view.
    own: Dot,
    /// The greatest timestamp of the changes that the node has made since.
    stamped: Wall,
}

fn has_unready_reason(view: &View, reason: &str) -> bool {
    view.readiness.reasons.iter().any(|(name, _)| name.starts_with(reason))
}

impl Check for ClockJumpCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::NOTED | KindSet::PUBLISHED | KindSet::RECOVERY | KindSet::WROTE
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        // Peers may confirm the new time in the same event, so that no published view shows the jump.
        let is_reported = matches!(observation, Observation::Noted(Fact::Readiness { reasons }) if reasons.contains(&"clock_jumped"));
        if is_reported || matches!(observation, Observation::Booted { .. }) {
            self.trusted.remove(&moment.node);
        }
        if matches!(observation, Observation::Recovery(RecoveryStep::AcceptingClock)) {
            self.accepted.insert(moment.node);
        }
        if let Observation::Wrote(batch) = observation
            && let Some(Publication { own, stamped, .. }) = self.trusted.get_mut(&moment.node)
        {
            let ops = batch.cells().iter().filter_map(|(_, cell)| cell.op_of(own.replica));
            *stamped = ops.filter(|op| op.dot.seq > own.seq).map(|op| op.hlc.wall()).fold(*stamped, Wall::max);
        }
        let Observation::Published { after, wall, .. } = observation else { return Ok(()) };
        let previous = self.trusted.remove(&moment.node);
        let is_accepted = self.accepted.remove(&moment.node);
        if has_unready_reason(after, "clock_jumped") {
            ensure!(
                !after.may(Activity::Issue(after.read)) && !after.may(Activity::Write(WriteKind::Restriction)),
                "{} issues credentials or accepts changes, although it reports a jump of its clock",
                moment.name()
            );
            return Ok(());
        }
        if !has_unready_reason(after, "clock_") {
            let replica = ReplicaId { node: after.identity.node, incarnation: after.identity.incarnation };
            let own = replica.dot(after.cells.vector().get(replica));
            self.trusted.insert(moment.node, Publication { at_ms: moment.at_ms, wall: *wall, own, stamped: Wall(0) });
        }
        let Some(Publication { at_ms: previous_ms, wall: previous_wall, stamped, .. }) = previous else {
            return Ok(());
        };
        // Between two publications a clock may also stand still, or take several steps that are each allowed.
        let margin_ms = 2 * after.config.gossip.max_clock_drift.as_millis() as u64;
        let latest = previous_wall.0 + moment.at_ms.saturating_sub(previous_ms) + margin_ms;
        let is_plausible = (previous_wall.0.saturating_sub(margin_ms)..=latest).contains(&wall.0);

        ensure!(
            !self.samples.judges([("clock accepted", is_accepted)]) || is_plausible,
            "the wall clock of {} jumped {} by about {} ms, but the node does not report clock_jumped",
            moment.name(),
            if *wall < previous_wall { "back" } else { "forward" },
            wall.0.abs_diff(previous_wall.0 + moment.at_ms.saturating_sub(previous_ms))
        );
        let ahead = Duration::from_millis(stamped.0.saturating_sub(wall.0));
        let is_future = ahead > after.config.gossip.max_clock_drift * 4 + TIMESTAMP_MARGIN;
        ensure!(!is_future || !is_plausible, "a change has a timestamp that is {} s in the future", ahead.as_secs());
        Ok(())
    }

    fn verdicts(&self) -> u64 {
        self.samples.verdicts()
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.samples.exemptions()
    }
}
