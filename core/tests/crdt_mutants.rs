//! Runs the random histories against a store that leaves out one rule of its merge. The oracle must notice each of
//! these mutants.

use symbolon_core::mutants::Mutant;

use crate::crdt_common::campaign::{HistorySize, InjectedBug, run};

const SEEDS: u64 = 3000;

#[test]
fn oracle_detects_every_store_mutant() {
    let mistakes = [
        InjectedBug::Planted(Mutant::SeenMayComeBack),
        InjectedBug::Planted(Mutant::SenderVectorIgnored),
        InjectedBug::Planted(Mutant::OrderOfArrival),
        InjectedBug::Planted(Mutant::LastWriterWins),
        InjectedBug::PartsAsTheyCome,
    ];
    for mistake in mistakes {
        let seed = (0..SEEDS).find(|&seed| run(HistorySize::from_seed(seed), Some(mistake)).is_some());
        assert!(seed.is_some(), "{mistake:?} went unnoticed in {SEEDS} histories");
        println!(
            "{mistake:?}: seed {seed:?}, {:?}",
            seed.map(|seed| run(HistorySize::from_seed(seed), Some(mistake)))
        );
    }
}
