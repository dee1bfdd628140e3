//! The invariant `activation`: a node that cannot reach a majority creates and activates no account in a SCIM app,
//! unless an administrator has approved that. No node does so once a scenario has ruled out further activations.

use crate::checks::{Evidence, Invariant, OnlyIn, Violation};
use crate::environment::receivers::Activation;
use crate::plan::Plan;
use crate::workload::model::Model;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "activation",
    statement: "Without a majority or an approval, a node activates no account in an app.",
    evidence: Evidence::Mutant("minority-activates-accounts"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("a server task sends the SCIM requests")),
};

/// A node may act for this long on a majority that it has confirmed.
const MAJORITY_VALID_MS: u64 = 3_000;

/// Checks the activations that the apps have processed since the last call.
pub(crate) fn check(model: &Model, plan: &Plan) -> Result<(), Violation> {
    let activations = std::mem::take(&mut model.integrations.receivers.state().activations);
    for Activation { node, sent_ms, host, user } in activations {
        if model.integrations.receivers.state().forbids_activations {
            let problem = format!("an outdated request activates the account {user} at {host}");
            return Err(INVARIANT.violation(problem).on(node));
        }
        if model.conditions.changed_ms() + MAJORITY_VALID_MS < sent_ms
            && is_in_minority(model, plan, node)
            && !model.integrations.overridden_hosts.contains(&host)
        {
            let problem = format!("a node that cannot reach a majority activates the account {user} at {host}");
            return Err(INVARIANT.violation(problem).on(node));
        }
    }
    Ok(())
}

/// A node that leaves during the run counts if it is reachable, and is not missed otherwise.
fn is_in_minority(model: &Model, plan: &Plan, node: usize) -> bool {
    let is_reachable = |peer: &usize| {
        let (own, other) = (model.conditions.faults(node), model.conditions.faults(*peer));
        let has_route = !own.blocked.contains(peer) || own.reconnectable.contains(peer);
        *peer == node || other.process.is_some() && has_route
    };
    let (reachable, others): (Vec<_>, Vec<_>) = (0..plan.nodes.len()).partition(is_reachable);
    let missed = others.into_iter().filter(|peer| plan.is_in_healed_set(*peer));
    reachable.len() <= missed.count()
}
