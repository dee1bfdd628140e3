//! Turmoil mode runs the production node (driver, router, gossip client, message encryption) on a network simulated
//! by the `turmoil` crate. Disks, clocks, entropy, password checks and sessions between members are simulated too.
//! Only live mode has TLS and concurrent threads.

mod anchors;
mod byzantine;
mod caller;
mod capture;
mod client_host;
mod clock;
mod cluster;
mod crypto;
mod dead_links;
mod disk;
mod event_loop;
mod gateway;
mod host;
mod host_state;
mod keyring;
mod latency;
mod ldap;
mod messages;
mod monitoring;
mod network;
mod network_faults;
mod record;
mod replicas;
mod requests;
mod responses;
mod rng;
mod run;
mod sessions;
mod signing;
mod socket;
mod sqlite;
mod store_faults;
mod suspension;
mod taps;
mod write_concerns;

pub use crypto::seeded_crypto;
pub use run::{Outcome, inspect, run, run_in_mode, run_with_mutant};
pub(crate) use run::{run_measurement, run_with_check};

use super::UnsupportedPlan;
use crate::plan::{Plan, StepAction};

/// Returns the first part of a plan that turmoil mode cannot run.
pub fn find_unsupported(plan: &Plan) -> Option<UnsupportedPlan> {
    super::first_unsupported(plan, "turmoil", |action| {
        !matches!(action, StepAction::Traffic(_)) && !action.targets_message()
    })
}
