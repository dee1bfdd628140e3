//! The invariant `activation`: a node that cannot reach a majority creates and activates no account in a SCIM app,
//! unless an administrator has approved that. No node does so once a scenario has ruled out further activations.
//!
//! Nor does a node activate the account of a user whose loss of access it has stored, or that every majority has
//! stored for longer than a confirmation lasts. A loss that only a minority has may be missed, as the manual states.

use crate::checks::{Evidence, Invariant, OnlyIn, Violation};
use crate::environment::receivers::Activation;
use crate::plan::Plan;
use crate::workload::model::Model;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "activation",
    statement: "Without a current majority or an approval, a node activates no account in an app.",
    evidence: Evidence::Mutant("minority-activates-accounts"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("a server task sends the SCIM requests")),
};

/// A node may act for this long on a majority that it has confirmed.
const MAJORITY_VALID_MS: u64 = 3_000;
/// Allows for the scheduling of the sender's task, and for the steps in which the simulation observes it.
const TOLERANCE_MS: u64 = 200;
/// A confirmation ends with a commit, which may wait for earlier ones.
const QUEUED_COMMITS: u64 = 4;

/// Checks the activations that the apps have processed since the last call.
pub(crate) fn check(model: &Model, plan: &Plan) -> Result<(), Violation> {
    let activations = std::mem::take(&mut model.integrations.receivers.state().activations);
    for activation in activations {
        check_known_losses(model, plan, &activation)?;

        let Activation { node, sent_ms, host, user, .. } = activation;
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

/// Fails if the sender had stored the user's loss of access, or would have received it from any majority.
fn check_known_losses(model: &Model, plan: &Plan, activation: &Activation) -> Result<(), Violation> {
    let Activation { node, sent_ms, host, user, sub } = activation;
    let loss_before = |node: usize, at_ms: u64| {
        let loss = model.integrations.lost_access.get(node, host, sub);
        loss.filter(|loss| loss.user == *user && loss.since_ms < at_ms)
    };
    let valid_ms = MAJORITY_VALID_MS + TOLERANCE_MS + QUEUED_COMMITS * plan.faults.commit.max.ms();
    let confirmed_ms = sent_ms.saturating_sub(valid_ms);

    // A peer may also deny access because it lacks a later grant, but then the sender has that peer's changes.
    let view = model.view(*node);
    let has_newer_loss =
        |peer: &usize| loss_before(*peer, confirmed_ms).is_some_and(|loss| !view.cells.vector().covers(&loss.vector));
    let informed = (0..plan.nodes.len()).filter(|peer| peer != node).filter(has_newer_loss).count();
    let is_in_every_majority = 2 * informed >= plan.nodes.len()
        && model.has_fixed_peers
        && !model.conditions.may_have_nonmembers()
        && !model.integrations.overridden_hosts.contains(host);

    let witness = if loss_before(*node, sent_ms.saturating_sub(TOLERANCE_MS)).is_some() {
        "the node itself"
    } else if is_in_every_majority {
        "a member of every majority"
    } else {
        model.tally.add_verdicts(INVARIANT.name, 1);
        return Ok(());
    };

    // These faults can delay a request after the node has decided to send it.
    let periods = model.conditions.periods(*node);
    if [periods.paused, periods.slow_disk, periods.stalled_disk].iter().any(|it| it.maybe_active_since(confirmed_ms))
    {
        model.tally.add_exempt(INVARIANT.name, "the sender was paused, or waited for its disk", 1);
        return Ok(());
    }
    let problem =
        format!("a node activates the account {user} at {host} after {witness} has stored its loss of access");
    Err(INVARIANT.violation(problem).on(*node))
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
