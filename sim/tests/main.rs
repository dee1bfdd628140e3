//! The simulator's tests that can share a process, as one binary, so that the simulator is linked only once for them.
//!
//! `cargo test --workspace --test sim seed_runner::` runs one file. Cargo.toml lists the tests with binaries of their own.

mod common;

mod anchors;
mod calibration;
mod catch_up;
mod checks;
mod core_mode;
mod costs;
mod coverage;
mod default_timers;
mod expectations;
mod explore;
mod fault_pairs;
mod history;
mod history_export;
mod inspect;
mod live_crash;
mod live_push_lost;
mod live_scenarios;
mod liveness_mutants;
mod mixed_workload;
mod nightly;
mod nightly_parts;
mod page;
mod plan_language;
mod postconditions;
mod promises;
mod readable_timelines;
mod recording;
mod recording_live;
mod recording_scenario;
mod run_command;
mod saved_failures;
mod scenario_seeds;
mod search;
mod seed_runner;
mod sequences;
mod serving;
mod shrinking;
mod tour;
mod turmoil_messages;
mod turmoil_mode;
mod variations;
mod workloads;
