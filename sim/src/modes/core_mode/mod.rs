//! Core mode: bare replicas on one heap of events, ordered by time and then by insertion. Sockets, disks, clocks
//! and entropy are simulated from a seed. Nothing waits, and nothing is read from outside, so the same plan gives the
//! same run.

mod cluster;
mod envelope;
mod event_loop;
mod forged_tokens;
mod logout;
mod network;
mod node;
mod process;
mod recording;
mod replica_client;
mod run;
mod trace;

pub(in crate::modes) use event_loop::frame_hash;
pub use run::{inspect, play, run, run_with_check, run_with_history, run_with_mutant, run_with_outcome, watch};

use super::UnsupportedPlan;
use crate::plan::{Plan, StepAction};

/// The cluster name in core mode.
const CLUSTER: &str = "quick";

/// Returns the first part of a plan that core mode cannot run. This mode has no sockets, so it ignores the replica
/// link setting and rejects the steps that need the link.
pub fn unsupported(plan: &Plan) -> Option<UnsupportedPlan> {
    let needs_http = |verb: &StepAction| match verb {
        StepAction::Errand(errand) => errand.task.needs_http(),
        StepAction::Perform(step) => step.operation().needs_http,
        _ => false,
    };
    super::first_unsupported(plan, "core", |verb| {
        !matches!(verb, StepAction::Traffic(_)) && !needs_http(verb) && !verb.needs_replica_link()
    })
}

// Released names.
#[doc(hidden)]
pub use self::{
    run_with_history as tell, run_with_mutant as run_planted, run_with_outcome as sense, unsupported as cannot,
};
#[doc(hidden)]
pub use crate::active_mutant::ActiveMutant as Planted;
#[doc(hidden)]
pub use crate::client::ReplicaClient as Asker;
#[doc(hidden)]
pub use crate::environment::{crypto, rsa};
#[doc(hidden)]
pub use crate::runner::Verdict;
