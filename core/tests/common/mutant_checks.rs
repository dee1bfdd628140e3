//! Checks that a test detects a mutant.

use std::panic::{UnwindSafe, catch_unwind};

use symbolon_core::mutants::{Mutant, plant};

/// Runs a test with this mutant enabled, and asserts that it fails.
pub fn assert_catches(rule: Mutant, test: impl FnOnce() + UnwindSafe) {
    plant(Some(rule));
    let outcome = catch_unwind(test);
    plant(None);
    assert!(outcome.is_err(), "{rule:?} went unnoticed");
}
