//! What the workload records about each request, for the invariants in `checks/workload/`.

use std::sync::Arc;

use symbolon_core::state::View;

use super::client::Outcome;
use super::credential::{Condition, Credential};
use super::fields::Edit;
use super::model::{NodeKnowledge, Verdict};

/// What the manual says about the response to a request.
#[derive(Clone, Default)]
pub(crate) struct ResponseRules {
    pub credential: Option<Arc<Credential>>,
    /// The request must not succeed if one of these is false. Each comes with what a success would mean.
    pub conditions: Vec<(Condition, String)>,
    /// Whether a valid credential and true conditions suffice for success.
    pub is_sufficient: bool,
    /// Whether the response is the same for an invalid credential, although the request then has no effect.
    pub hides_refusal: bool,
    pub has_effects_if_refused: bool,
    pub needs_peers: bool,
    /// Whether a refusal counts toward a lockout.
    pub is_guess: bool,
    /// Whether it issued a credential.
    pub has_issued: bool,
    /// The condition that the request requires an administrator's full authority.
    pub is_privileged: Option<Condition>,
    /// An edit whose value the response does not show.
    pub lacks: Option<Edit>,
}

/// A request and its outcome.
pub(crate) struct Exchange {
    pub event: usize,
    pub terms: ResponseRules,
    pub outcome: Outcome,
    pub at: NodeKnowledge,
    /// The node's view, if its readiness was the same throughout.
    pub view: Option<Arc<View>>,
}

/// The progress of the probes on one node.
#[derive(Clone, Default)]
pub(crate) struct ProbeProgress {
    pub epoch: u64,
    /// The time and the model's version at the last update and at the last complete sweep.
    pub updated: (u64, u64),
    pub swept: (u64, u64),
    pub verdicts: Vec<Verdict>,
}
