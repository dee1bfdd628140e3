//! Fixtures shared by the integration tests.

pub mod cluster;
pub mod envelope;
pub mod forger;
#[cfg(feature = "mutants")]
pub mod mutant_checks;
pub mod stall;
pub mod toy_jws;
