//! An engine for deterministic simulation testing. It runs many seeds on one or more machines, shrinks each failing
//! plan, finds the time after which a failure was inevitable, and renders a run as a text timeline or an HTML page.
//!
//! The system under test is any implementation of [`World`]. [`cluster`] provides one for state machines of the form
//! `handle(now, event) -> effects`. The engine itself contains no knowledge of the system that it tests.

mod branch;
pub mod cli;
pub mod cluster;
pub mod debugger;
pub mod event_queue;
pub mod explain;
mod failure;
pub mod faults;
pub mod history;
pub mod mutant_search;
pub mod panics;
pub mod report;
mod rng;
pub mod scope;
pub mod search;
pub mod seed_runner;
pub mod shrink;
mod span;
pub mod testing;
pub mod text;
mod world;

pub use failure::{Failure, FailureRecord};
pub use rng::KeyedRng;
pub use span::{ClockShift, Span};
pub use world::{Bug, Build, Inspection, Plan, Reseed, RunMode, SampleCounts, TraceStep, Verdict, WorkCounts, World};
