//! Mutation tests for cluster membership. Each disables one membership rule, and checks that a random sequence of
//! joins, departures and attacks detects the bug.

use symbolon_core::mutants::{Mutant, plant};

use crate::members_common::run_random_history;

const SEEDS: u64 = 200;

#[test]
fn every_roster_mutant_is_caught() {
    let all = [Mutant::OutComesBack, Mutant::StrangersInvite, Mutant::LastWordUnsaid];
    for mutant in all {
        plant(Some(mutant));
        let caught = (0..SEEDS).find_map(|seed| run_random_history(seed).err().map(|problem| (seed, problem)));
        plant(None);
        let (seed, problem) = caught.unwrap_or_else(|| panic!("{mutant:?} went unnoticed in {SEEDS} runs"));
        println!("{mutant:?}: seed {seed}: {problem}");
    }
}
