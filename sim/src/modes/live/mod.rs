//! Live mode: real processes on loopback, with TLS, disks and signals. It does not build the node's binary, and stops
//! only the processes that it started.
//!
//! Plans with network faults put a [`proxy`] in front of each node. Clocks are those of the machine, so plans that move
//! them are [refused](cannot()).
//!
//! The other faults and actions work as follows:
//!
//! * For a lost message, the proxy returns 502, or no response if the `silent` fault applies.
//! * `kill`, `pause` and `resume` send `SIGKILL`, `SIGSTOP` and `SIGCONT`. A node that fails to restart is reported
//!   no later than the final heal.
//! * `backup` runs `VACUUM INTO` on the running node, and `tear-disk` leaves half a row in the killed node's
//!   database.
//! * `slow-disk` locks the database repeatedly from another connection, for at most 4 s.
//! * `fail-disk` installs a trigger that rejects every row until its `for` duration ends, the node restarts, or the
//!   final heal occurs.
//! * `accept-clock` restarts the node with `--accept-clock`.
//! * `replay` and `forge` post directly to `/api/gossip/sync`.

mod actions;
mod certificates;
pub mod cluster;
mod config;
mod context;
pub mod dial;
mod disk;
mod expect;
pub mod network;
mod node;
mod ports;
pub mod proc;
pub mod process;
pub mod proxy;
mod run;
mod steps;
mod support;
mod traffic;

pub use cluster::{Cluster, ClusterLayout};
pub use config::{PASSWORD, USER};
pub use ports::PortSelection;
pub use run::{ActOutcome, LiveRun};
pub use support::find_unsupported;
pub(crate) use support::ignored_keys;
pub use traffic::{NodeTraffic, Progress};
