//! The `lies` check: a node either rejects the forged messages of a Byzantine member or later detects their effects.
//! It rejects forged changes, and timestamps from the future do not advance its clock. Two different changes with one
//! ID raise an alarm. If a node and its clone both run, one of them stops. A node that is impersonated reports it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use symbolon_core::crdt::{Dot, ReplicaId};
use symbolon_core::replica::Fact;
use symbolon_core::state::View;
use symbolon_core::time::Wall;

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
use crate::observation::{Detectability, ForgedChange, Moment, Observation};
use crate::plan::Plan;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "lies",
    statement: "A node rejects the forged messages of a hostile member, or later detects their effects.",
    evidence: Evidence::Mutant("stamps-unjudged"),
    observer: Some(|plan| Box::new(ForgeryCheck::new(plan))),
    only_in: None,
};

/// Changes may be published this long after they got their timestamps.
const PUBLISH_SLACK: Duration = Duration::from_secs(1);
/// The longest time that a write can take. A change that is published now got its timestamp at most this long ago,
/// perhaps from a clock that was set back since.
const LONGEST_WRITE_MS: u64 = 10_000;

#[derive(Default)]
struct ForgeryCheck {
    /// Forged messages from a Byzantine member that may still arrive, by the hash of their frame.
    in_flight: BTreeMap<u64, ForgedChange>,
    /// Forged messages that nodes accepted because the forgery was undetectable.
    accepted: Vec<ForgedChange>,
    alarmed: BTreeSet<usize>,
    /// The clones, with the times at which they began.
    clones: BTreeMap<usize, u64>,
    /// When a process last stopped because another one has its identity.
    clone_stopped_ms: Option<u64>,
    /// Nodes that reported changes which peers hold in the node's name, and which the node does not have. A restore
    /// causes the same report, so only those after the first forgery count.
    reported_impersonation: BTreeSet<usize>,
    /// Readings of each node's clock, each with its true time: the first one, and one after each jump of the clock.
    clocks: BTreeMap<usize, Vec<(u64, Wall)>>,
    latest: BTreeMap<usize, Arc<View>>,
    is_needed: bool,
}

impl ForgeryCheck {
    fn new(plan: &Plan) -> ForgeryCheck {
        ForgeryCheck { is_needed: plan.steps().any(|step| step.verb.is_hostile()), ..ForgeryCheck::default() }
    }

    fn record_accepted(&mut self, moment: Moment<'_>, frame_hash: u64) {
        let is_current = |forgery: &&ForgedChange| {
            self.latest.get(&moment.node).is_none_or(|view| view.identity.incarnation == forgery.to)
        };
        // A node that does not know a forgery's author yet defers the change instead of rejecting it. Accepting the
        // frame is therefore not a failure, even if the forgery is detectable. `check_not_stored` verifies that no
        // node merges it.
        let forgery = self
            .in_flight
            .get(&frame_hash)
            .filter(is_current)
            .filter(|forgery| forgery.shows == Detectability::Never);
        self.accepted.extend(forgery.cloned());
    }

    /// The latest timestamp that this node can have given to the changes that it publishes now. `wall` is what its
    /// clock shows.
    fn latest_clock(&mut self, moment: Moment<'_>, wall: Wall) -> Wall {
        let clocks = self.clocks.entry(moment.node).or_default();
        let extrapolate = |(at_ms, wall): &(u64, Wall)| wall.after(Duration::from_millis(moment.at_ms - at_ms));
        if clocks.last().is_none_or(|last| extrapolate(last).distance(wall) > PUBLISH_SLACK) {
            clocks.push((moment.at_ms, wall));
        }
        while clocks.get(1).is_some_and(|(since_ms, _)| since_ms + LONGEST_WRITE_MS < moment.at_ms) {
            clocks.remove(0);
        }
        clocks.iter().map(extrapolate).max().unwrap_or(wall)
    }

    /// Fails if a timestamp from the future has moved the clock of a node. The node's own changes must have timestamps
    /// of its own clock, within the allowed drift.
    fn check_clock(moment: Moment<'_>, before: &View, after: &View, wall: Wall) -> Result<()> {
        let latest = wall.after(moment.plan.gossip.config().max_clock_drift * 2 + PUBLISH_SLACK);
        // An attacker with the keys of this node writes under other incarnations.
        let own = ReplicaId { node: after.identity.node, incarnation: after.identity.incarnation };
        let is_new = |dot: Dot| dot.replica == own && !before.cells.vector().knows(dot);
        let mut ops = after.cells.iter().flat_map(|(_, cell)| cell.ops());
        let is_later = before.identity == after.identity && ops.any(|op| is_new(op.dot) && op.hlc.wall() > latest);
        ensure!(!is_later, "a timestamp from the future advanced the node's clock");
        Ok(())
    }

    /// Fails if the view contains a forged change that every node should have detected.
    fn check_not_stored(&self, view: &View) -> Result<()> {
        let forged = self.in_flight.values().filter(|forgery| forgery.shows == Detectability::Always);
        let stored = forged.into_iter().find(|forgery| view.cells.get(&forgery.key).is_some());
        stored.map_or(Ok(()), |forgery| bail!("the node stored a change from a frame that {}", forgery.what))
    }

    /// If a clone ran for long enough, it or its original must have stopped.
    fn check_clone_stopped(&mut self, moment: Moment<'_>) -> Result<()> {
        let began_ms = self.clones.remove(&moment.node);
        let had_time = began_ms.is_some_and(|began_ms| began_ms + moment.plan.settle_ms() <= moment.at_ms);
        ensure!(
            !had_time || self.clone_stopped_ms >= began_ms,
            "a node and its clone ran concurrently, and neither stopped"
        );
        Ok(())
    }

    /// If two nodes hold different values for one change, some node must have raised an alarm.
    fn check_divergence_alarm(&self, end: &RunEnd<'_>) -> Result<()> {
        for forgery in &self.accepted {
            let value = |view: &View| {
                let mut siblings = view.cells.get(&forgery.key)?.siblings();
                siblings.find(|sibling| sibling.dot == forgery.dot).map(|sibling| sibling.value.raw().to_vec())
            };
            let values: Vec<_> = end.nodes.iter().filter_map(|one| Some((one.node, value(one.view)?))).collect();
            let differing = values.windows(2).find(|pair| pair[0].1 != pair[1].1);
            if let Some(pair) = differing.filter(|_| self.alarmed.is_empty()) {
                let (one, other) = (end.name(pair[0].0), end.name(pair[1].0));
                bail!("{one} and {other} received different values for the same change, but no node raised an alarm");
            }
        }
        Ok(())
    }

    /// A node that receives a change that was forged under its own ID must report it.
    fn check_impersonation(&self, end: &RunEnd<'_>) -> Result<()> {
        for one in end.nodes {
            let own = one.view.identity.node;
            let has_warned = |node: &usize| self.latest.get(node).is_some_and(|view| view.identity.node == own);
            let mut forged_dots =
                self.accepted.iter().map(|forgery| forgery.dot).filter(|dot| dot.replica.node == own);
            if forged_dots.any(|dot| one.view.cells.vector().knows(dot))
                && !self.reported_impersonation.iter().any(has_warned)
            {
                bail!("an attacker forged a change by {}, but that node does not report it", end.name(one.node));
            }
        }
        Ok(())
    }
}

impl Check for ForgeryCheck {
    fn observed_kinds(&self) -> KindSet {
        if !self.is_needed {
            return KindSet::NONE;
        }
        KindSet::ENDED
            | KindSet::PUBLISHED
            | KindSet::REQUEST_ACCEPTED
            | KindSet::NOTED
            | KindSet::MESSAGE_FORGED
            | KindSet::CLONED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::MessageForged { name: frame_hash, lie: forgery } => {
                self.in_flight.insert(*frame_hash, (*forgery).clone());
            }
            Observation::RequestAccepted { name: frame_hash, .. } if !self.in_flight.is_empty() => {
                self.record_accepted(moment, *frame_hash)
            }
            Observation::Published { before, after, wall } => {
                self.latest.insert(moment.node, Arc::clone(after));
                self.check_not_stored(after)?;
                return ForgeryCheck::check_clock(moment, before, after, self.latest_clock(moment, *wall));
            }
            Observation::Cloned => {
                self.clones.insert(moment.node, moment.at_ms);
            }
            Observation::Ended => return self.check_clone_stopped(moment),
            Observation::Noted(Fact::Diverged { .. }) => {
                self.alarmed.insert(moment.node);
            }
            Observation::Noted(Fact::Restored { .. } | Fact::Impersonated { .. }) if !self.in_flight.is_empty() => {
                self.reported_impersonation.insert(moment.node);
            }
            Observation::Noted(Fact::Superseded { stops: true, .. }) => self.clone_stopped_ms = Some(moment.at_ms),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        self.check_divergence_alarm(end)?;
        self.check_impersonation(end)
    }
}
