//! Live mode: real processes on loopback, with TLS, disks and signals. It does not build the node's binary, and stops
//! only the processes that it started.
//!
//! Plans with network faults put a [`proxy`] in front of each node. Clocks are those of the machine, so plans that move
//! them are [refused](cannot()).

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
pub use ports::PortSelection;
pub use run::{ActOutcome, LiveRun};
pub use support::find_unsupported;
pub use traffic::{NodeTraffic, Progress, TrafficReport};

// Released names.
#[doc(hidden)]
pub use self::{ClusterLayout as Layout, LiveRun as Live, PortSelection as Ports, find_unsupported as cannot};
#[doc(hidden)]
pub use crate::client::{api, http};
