//! Callers who wait until peers hold their change, with one rule of gossip left out: one of them has to notice.

use symbolon_core::mutants::{Mutant, plant};

use crate::common::stall::first_stall;

#[test]
fn a_peer_that_is_never_asked_for_its_word_is_caught() {
    plant(Some(Mutant::PresumedIsNotAsked));
    let stall = first_stall();
    plant(None);
    assert!(stall.is_some(), "nobody waited for too long");
}
