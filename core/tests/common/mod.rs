//! Fixtures shared by the integration tests.

mod actions;
pub mod cluster;
pub mod envelope;
#[allow(dead_code, reason = "only the simulator forges signatures")]
#[path = "../../../sim/src/environment/fake_algorithms.rs"]
mod fake_algorithms;
mod fast_crypto;
pub mod forger;
pub mod requests;
pub mod sample;
pub mod skip;
pub mod stall;
pub mod toy_jws;
