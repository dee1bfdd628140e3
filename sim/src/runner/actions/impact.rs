//! Whether an action had an effect. A step without one tests nothing, so it causes a warning and is not counted.

use symbolon_engine::report::skipped;

use crate::runner::Nodes;

/// How the outcome of a step without its intended effect begins.
const NO_EFFECT: &str = "no effect";

pub(super) const NODE_IS_DOWN: &str = "the node is down";

/// The result of applying an action to one node, from the strongest to the weakest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Impact {
    Applied,
    /// The action killed the node, but for this reason injected no other fault.
    OnlyKilled(&'static str),
    /// The node was already down, so the action is no fault, but its `for` starts the node.
    OnlyStarts,
    /// The step was skipped or rejected, which has already been reported.
    Refused,
    /// For this reason, there was nothing to change.
    NoEffect(&'static str),
}

impl Impact {
    pub(super) fn applied_if(has_effect: bool, otherwise: &'static str) -> Impact {
        if has_effect { Impact::Applied } else { Impact::NoEffect(otherwise) }
    }

    /// Skips the current step, which fails the run unless the plan is lenient.
    pub(super) fn skip(nodes: &mut dyn Nodes, reason: &str) -> Impact {
        nodes.skip(reason);
        Impact::Refused
    }

    /// Rejects the current step, which fails the run unless the plan is lenient or expects that.
    pub(super) fn refuse(nodes: &mut dyn Nodes, reason: &str) -> Impact {
        nodes.refuse(reason);
        Impact::Refused
    }

    /// The outcome that reports show, if the action lacked its intended effect.
    pub(crate) fn outcome(self) -> Option<String> {
        match self {
            Impact::Applied | Impact::Refused => None,
            Impact::OnlyStarts => Some("already down, so `for` only starts the node".into()),
            Impact::OnlyKilled(reason) => Some(format!("{NO_EFFECT} besides killing the node: {reason}")),
            Impact::NoEffect(reason) => Some(format!("{}{NO_EFFECT}: {reason}", skipped::PREFIX)),
        }
    }
}

/// The warning for a step with this title, if its [outcome](Impact::outcome) is that it had no effect.
pub(crate) fn no_effect_warning(title: &str, outcome: &str) -> Option<String> {
    let outcome = outcome.strip_prefix(skipped::PREFIX).unwrap_or(outcome);
    outcome.starts_with(NO_EFFECT).then(|| format!("`{title}` had {outcome}"))
}

/// Whether the node has a process that was not asked to stop. It may still be starting.
pub(super) fn is_active(nodes: &mut dyn Nodes, node: usize) -> bool {
    match nodes.stage() {
        Some(cluster) => cluster.faults(node).process.is_some(),
        None => nodes.runs(node),
    }
}

/// The impact of an action that affects only the node's current process, even one that is starting or stopping.
pub(super) fn on_process(nodes: &mut dyn Nodes, node: usize) -> Impact {
    Impact::applied_if(nodes.runs(node) || is_active(nodes, node), NODE_IS_DOWN)
}

pub(super) fn has_sockets(nodes: &mut dyn Nodes) -> bool {
    nodes.stage().is_none_or(|cluster| cluster.has_sockets())
}
