//! The Symbolon testbed: plans, the worlds that run them, the checks that watch, and the bench. It holds no rule of the
//! protocol, and it speaks to a node, or drives a bare replica, only as any outsider would.

// Nobody uses this as a library but the tests beside it.
#![allow(missing_docs)]

pub mod bench;
pub mod checks;
pub mod cli;
pub mod coverage;
pub mod errands;
pub mod history;
pub mod hunt;
pub mod measure;
pub mod model;
pub mod mutants;
mod numbers;
pub mod plan;
pub mod report;
pub mod simulation;
pub mod worlds;
