//! The Symbolon testbed: plans, the worlds that run them, the checks that watch, and the bench. It holds no rule of the
//! protocol, and it speaks to a node, or drives a bare replica, only as any outsider would.

// Only the crate's own tests use it as a library.
#![allow(missing_docs)]

pub mod active_mutant;
pub mod bench;
pub mod checks;
pub mod cli;
pub mod client;
mod costs;
pub mod coverage;
pub mod environment;
pub mod generators;
mod guidance;
pub mod history;
mod lab;
pub mod measure;
pub mod model;
pub mod modes;
pub mod mutant_search;
pub mod mutants;
mod numbers;
pub mod observation;
pub mod plan;
pub mod report;
pub mod runner;
mod scope;
mod shrink;
pub mod simulation;
pub mod workload;
