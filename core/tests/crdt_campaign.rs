//! Runs thousands of random histories of small clusters against an oracle. The same histories run again with one rule
//! left out, which the oracle must notice.

use crate::common::sample::sample_or_full;
use crate::crdt_common::campaign::{HistorySize, InjectedBug, run};

const SEEDS: u64 = 3000;

#[test]
fn every_history_converges_on_what_survived() {
    for seed in 0..sample_or_full(300, SEEDS) {
        let wrong = run(HistorySize::from_seed(seed), None);
        assert!(wrong.is_none(), "{:?}: {wrong:?}", HistorySize::from_seed(seed));
    }
}

/// The first seed at which the oracle notices the mistake.
fn first_detecting_seed(mistake: InjectedBug) -> Option<u64> {
    (0..SEEDS).find(|&seed| run(HistorySize::from_seed(seed), Some(mistake)).is_some())
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn a_harness_that_leaves_out_a_rule_is_caught() {
    let mistakes = [
        InjectedBug::NoFullSync,
        InjectedBug::VectorCommitsEarly,
        InjectedBug::ShallowContext,
        InjectedBug::IncarnationKept,
        InjectedBug::MovingView,
        InjectedBug::LateVector,
    ];
    for mistake in mistakes {
        let seed = first_detecting_seed(mistake);
        assert!(seed.is_some(), "{mistake:?} went unnoticed in {SEEDS} histories");
        println!(
            "{mistake:?}: seed {seed:?}, {:?}",
            seed.map(|seed| run(HistorySize::from_seed(seed), Some(mistake)))
        );
    }
}
