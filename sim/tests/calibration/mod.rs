//! Calibrates the simulator: each test injects a known fault, and requires that the verdict or figure follows it.

mod command;
mod convergence;
mod invariants;
mod live_figures;
mod message_faults;
mod reports;
mod startup;
mod table;
