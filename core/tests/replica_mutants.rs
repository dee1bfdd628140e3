//! Checks that the write concern tests detect a deliberate bug (a mutant) in gossip replication.

use symbolon_core::mutants::{Mutant, plant};

use crate::common::stall::first_stall;

#[test]
fn mutant_that_never_requests_an_acknowledgement_is_caught() {
    plant(Some(Mutant::PresumedIsNotAsked));
    let stall = first_stall();
    plant(None);
    assert!(stall.is_some(), "nobody waited for too long");
}
