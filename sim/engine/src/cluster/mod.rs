//! A simulated cluster for any state machine that receives its time and events as inputs, as in
//! `handle(now, event) -> effects`. Implement [`Machine`], [`System`] and [`Check`], and run them in a [`Simulation`].
//! The plan and its seed determine every delay and fault.

mod branch;
mod check;
mod explanation;
mod machine;
mod mix;
mod run;
mod schedule;
mod simulation;
mod system;

pub use check::{Check, Nodes, Request};
pub use machine::{Effect, Event, Machine};
pub use mix::FaultMix;
pub use schedule::{Action, Conditions, Schedule, ScheduledStep, Trigger};
pub use simulation::{Liveness, Simulation};
pub use system::{CallOf, DiskOf, System};
