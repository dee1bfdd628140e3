//! Checks that no node reports a log event (`Fact`) that indicates a defect, unless a step of the plan caused it, or
//! one that reports no change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, ensure};
use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_core::state::View;

use crate::checks::{Check, Evidence, Invariant, KindSet};
use crate::history::names;
use crate::observation::{Moment, Observation};
use crate::plan::{Step, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "facts",
    statement: "No node logs an event that indicates a defect, unless a step of the plan caused it.",
    evidence: Evidence::Mutant("presumed-is-said"),
    observer: Some(|_| Box::new(LogEventCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct LogEventCheck {
    views: BTreeMap<usize, Arc<View>>,
    logged: BTreeMap<usize, LoggedState>,
}

/// What a node has logged since it started.
#[derive(Default)]
struct LoggedState {
    joined: BTreeSet<NodeId>,
    isolation: Option<Fact>,
}

impl LoggedState {
    /// Records a log event. Returns false if it reports no change.
    fn record(&mut self, fact: &Fact) -> bool {
        match fact {
            Fact::Dropped { cells } => *cells > 0,
            Fact::Joined { node } => self.joined.insert(*node),
            Fact::MemberRemoved { node } => {
                self.joined.remove(node);
                true
            }
            Fact::Isolated { .. } => self.isolation.replace(fact.clone()).as_ref() != Some(fact),
            _ => true,
        }
    }
}

impl LogEventCheck {
    /// Names a differing object, if the fact reports a divergence.
    fn divergence_detail(&self, node: usize, fact: &Fact) -> Option<String> {
        let Fact::Diverged { with } = fact else { return None };
        let peer = self.views.values().find(|view| view.identity.node == *with)?;
        Some(format!(": they differ in {}", names::differing_cell(self.views.get(&node)?, peer)?))
    }
}

impl Check for LogEventCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::NOTED | KindSet::PUBLISHED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Published { after, .. } = observation {
            self.views.insert(moment.node, Arc::clone(after));
        }
        if let Observation::Booted { .. } = observation {
            self.logged.remove(&moment.node);
        }
        let Observation::Noted(fact) = observation else { return Ok(()) };
        let is_new = self.logged.entry(moment.node).or_default().record(fact);
        ensure!(is_new, "the node logs an event although nothing has changed: {fact:?}");
        let planned = |wanted: fn(&StepAction) -> bool| moment.plan.steps().any(|step| wanted(&step.verb));
        let is_expected = match fact {
            Fact::DigestMismatch => planned(|action| matches!(action, StepAction::DamageDatabase(_))),
            Fact::Diverged { .. } => planned(|action| matches!(action, StepAction::Equivocate(_))),
            Fact::StoreFailed { .. } => planned(|action| {
                matches!(
                    action,
                    StepAction::FailDisk(_)
                        | StepAction::FillDisk(_)
                        | StepAction::FailAt(_)
                        | StepAction::DamageDatabase(_)
                )
            }),
            Fact::Superseded { stops, .. } => !stops || planned(|action| matches!(action, StepAction::Clone(_))),
            Fact::Restored { .. } => planned(|action| action.loses_data() || action.is_hostile()),
            Fact::Impersonated { .. } => planned(StepAction::is_hostile),
            Fact::Rejected { reason: Reject::Oversized, .. } => {
                planned(|action| matches!(action, StepAction::Forge(_)))
            }
            // An attacker that impersonates a member makes peers believe that the member holds more than it does. Their
            // deltas to the member are then incomplete, and the member refuses them as forged.
            Fact::Rejected { reason: Reject::Forged, .. } => {
                let impersonates = |step: &Step| step.verb.is_hostile() && step.on.names_node(moment.name());
                planned(|action| matches!(action, StepAction::ForgeDots(_))) || moment.plan.steps().any(impersonates)
            }
            // The sender is known only if its signature is valid, so the network cannot cause this.
            Fact::Rejected { from: Some(_), reason: Reject::Malformed } => {
                planned(|action| action.is_hostile() || matches!(action, StepAction::Forge(_)))
            }
            Fact::Rejected { reason: Reject::Version, .. } => false,
            _ => true,
        };
        ensure!(is_expected, describe_defect(fact) + &self.divergence_detail(moment.node, fact).unwrap_or_default());
        Ok(())
    }
}

/// The reason why a fact means a defect.
fn describe_defect(fact: &Fact) -> String {
    match fact {
        Fact::DigestMismatch => "the disk does not contain what was written to it".into(),
        Fact::Diverged { with } => format!("the node has the same changes as {with}, but a different digest"),
        Fact::StoreFailed { reason } => format!("the disk failed without an injected fault: {reason}"),
        Fact::Superseded { .. } => "the node reports a clone, but its identity was never copied".into(),
        Fact::Restored { from, ops } => {
            format!(
                "{from} has {ops} changes that this node wrote and then lost, although its disk was never replaced"
            )
        }
        Fact::Impersonated { from, what } => {
            format!("the node reports impersonation ({what} received from {from}), but its identity was never copied")
        }
        Fact::Rejected { from: Some(from), reason } => {
            format!(
                "a frame from {from} was rejected ({}), although no injected fault explains it",
                reason_text(*reason)
            )
        }
        Fact::Rejected { from: None, reason } => {
            format!("a frame was rejected ({}), although no injected fault explains it", reason_text(*reason))
        }
        other => format!("{other:?}"),
    }
}

fn reason_text(reason: Reject) -> String {
    reason.name().replace('_', " ")
}
