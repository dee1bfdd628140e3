//! The command line of the Raft simulation.

use std::process::ExitCode;

use raft_sim::Raft;
use symbolon_engine::cli;
use symbolon_engine::cluster::Simulation;

fn main() -> ExitCode {
    cli::main(&Simulation::new(Raft::default()))
}
