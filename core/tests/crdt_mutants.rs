//! Runs the random histories against a store that leaves out one rule of its merge. The oracle must notice each of
//! these mutants.

use symbolon_core::mutants::Mutant;

use crate::crdt_common::campaign::{Mistake, Shape, run};

const SEEDS: u64 = 3000;

#[test]
fn a_store_that_leaves_out_a_rule_is_caught() {
    let mistakes = [
        Mistake::Planted(Mutant::SeenMayComeBack),
        Mistake::Planted(Mutant::SenderVectorIgnored),
        Mistake::Planted(Mutant::FullSyncDeletesByAbsence),
        Mistake::Planted(Mutant::OrderOfArrival),
        Mistake::Planted(Mutant::LastWriterWins),
        Mistake::Planted(Mutant::DigestKeepsTheDead),
        Mistake::PartsAsTheyCome,
    ];
    for mistake in mistakes {
        let seed = (0..SEEDS).find(|&seed| run(Shape::of(seed), Some(mistake)).is_some());
        assert!(seed.is_some(), "{mistake:?} went unnoticed in {SEEDS} histories");
        println!("{mistake:?}: seed {seed:?}, {:?}", seed.map(|seed| run(Shape::of(seed), Some(mistake))));
    }
}
