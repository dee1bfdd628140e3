//! Core mode: bare replicas on one heap of events, ordered by time and then by insertion. Sockets, disks, clocks
//! and entropy are simulated from a seed. Nothing waits, and nothing is read from outside, so the same plan gives the
//! same run.

mod asker;
pub mod crypto;
mod envelope;
mod forged;
mod logout;
mod network;
mod node;
mod process;
pub mod rsa;
mod run;
mod stage;
mod told;
mod trace;
mod world;

pub use super::planted::Planted;
pub use super::stage::end::Verdict;
pub use asker::Asker;
pub use run::{inspect, play, run, run_planted, run_with_check, sense, tell, watch};
pub(in crate::worlds) use world::name;

use super::Cannot;
use crate::plan::{Plan, Verb};

/// The cluster name of all nodes in this world.
const CLUSTER: &str = "quick";

/// The first thing in a plan that this world cannot do, if there is any. It has no sockets, so it ignores the plan's
/// port for replica links, and refuses only steps that are about that port.
pub fn cannot(plan: &Plan) -> Option<Cannot> {
    let needs_http = |verb: &Verb| match verb {
        Verb::Errand(errand) => errand.task.needs_http(),
        Verb::Perform(step) => step.operation().needs_http,
        _ => false,
    };
    super::undone(plan, "core", |verb| {
        !matches!(verb, Verb::Traffic(_)) && !needs_http(verb) && !verb.is_of_the_link()
    })
}
