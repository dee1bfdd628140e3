//! No node reports an event (`Fact`) that indicates a defect, unless a step of the plan caused it.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_core::state::View;

use super::{Check, Kinds, Moment, Observation, Result, ensure};
use crate::history::names;
use crate::plan::{Step, Verb};

#[derive(Default)]
pub(super) struct Facts {
    views: BTreeMap<usize, Arc<View>>,
}

impl Facts {
    /// Names a differing object, if the fact reports a divergence.
    fn detail(&self, node: usize, fact: &Fact) -> Option<String> {
        let Fact::Diverged { with } = fact else { return None };
        let peer = self.views.values().find(|view| view.identity.node == *with)?;
        Some(format!(": they differ in {}", names::differing_cell(self.views.get(&node)?, peer)?))
    }
}

impl Check for Facts {
    fn watches(&self) -> Kinds {
        Kinds::NOTED | Kinds::PUBLISHED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Published { after, .. } = observation {
            self.views.insert(moment.node, Arc::clone(after));
        }
        let Observation::Noted(fact) = observation else { return Ok(()) };
        let planned = |wanted: fn(&Verb) -> bool| moment.plan.steps().any(|step| wanted(&step.verb));
        let fine = match fact {
            Fact::Unsound => false,
            Fact::Diverged { .. } => planned(|verb| matches!(verb, Verb::Equivocate(_))),
            Fact::StoreFailed { .. } => {
                planned(|verb| matches!(verb, Verb::FailDisk(_) | Verb::FillDisk(_) | Verb::Clone(_)))
            }
            Fact::Superseded { stops, .. } => !stops || planned(|verb| matches!(verb, Verb::Clone(_))),
            Fact::Restored { .. } => planned(|verb| verb.loses_data() || verb.is_hostile()),
            Fact::Impersonated { .. } => planned(Verb::is_hostile),
            Fact::Rejected { reason: Reject::Oversized, .. } => planned(|verb| matches!(verb, Verb::Forge(_))),
            // An attacker that impersonates a member makes peers believe that the member holds more than it does. Their
            // deltas to the member are then incomplete, and the member refuses them as forged.
            Fact::Rejected { reason: Reject::Forged, .. } => {
                let in_its_name = |step: &Step| step.verb.is_hostile() && step.on.names(moment.name());
                planned(|verb| matches!(verb, Verb::ForgeDots(_))) || moment.plan.steps().any(in_its_name)
            }
            Fact::Rejected { reason: Reject::Version, .. } => false,
            _ => true,
        };
        ensure!(fine, words(fact) + &self.detail(moment.node, fact).unwrap_or_default());
        Ok(())
    }
}

/// The reason why a fact means a defect.
fn words(fact: &Fact) -> String {
    match fact {
        Fact::Unsound => "the disk does not contain what was written to it".into(),
        Fact::Diverged { with } => format!("the node has the same changes as {with}, but a different digest"),
        Fact::StoreFailed { reason } => format!("the disk failed without an injected fault: {reason}"),
        Fact::Superseded { .. } => "the node stopped because a later incarnation of it exists".into(),
        Fact::Restored { from, ops } => {
            format!(
                "{from} has {ops} changes that this node wrote and then lost, although its disk was never replaced"
            )
        }
        Fact::Impersonated { from, what } => {
            format!("the node reports impersonation ({what} received from {from}), but its identity was never copied")
        }
        Fact::Rejected { from: Some(from), reason } => {
            format!("a frame from {from} was rejected: {}", spaced(*reason))
        }
        Fact::Rejected { from: None, reason } => format!("a frame was rejected: {}", spaced(*reason)),
        other => format!("{other:?}"),
    }
}

fn spaced(reason: Reject) -> String {
    reason.name().replace('_', " ")
}
