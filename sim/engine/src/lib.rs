//! An engine for deterministic simulation. It runs many seeds of a simulated world, on one machine or on many, shrinks the plan of each
//! failure, finds the moment from which the failure was certain, and shows the run as a timeline and as a page.
//!
//! A world is whatever implements [`World`]. For a state machine with a function `handle(now, event) -> effects` there is one already:
//! [`cluster`]. The engine holds no rule of what it tests.

pub mod agenda;
mod branch;
mod chance;
pub mod cli;
pub mod cluster;
pub mod debugger;
pub mod explain;
mod failure;
pub mod faults;
pub mod fleet;
pub mod history;
pub mod hunt;
pub mod panics;
pub mod report;
pub mod search;
pub mod shrink;
mod span;
pub mod testing;
pub mod text;
mod world;

pub use chance::KeyedRng;
pub use failure::Failure;
pub use span::{Shift, Span};
pub use world::{Bug, Build, Counts, Inspection, Plan, Reseed, RunMode, Step, Verdict, World};

// Released names. Unlike a type alias, a re-export also allows `use How::Told`.
#[doc(hidden)]
pub use self::{KeyedRng as Chance, RunMode as How};
