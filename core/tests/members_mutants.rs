//! Runs the random membership histories with one rule of the roster left out. Some run has to notice.

use symbolon_core::mutants::{Mutant, plant};

use crate::members_common::campaign;

const SEEDS: u64 = 200;

#[test]
fn every_roster_mutant_is_caught() {
    let all = [
        Mutant::FormerWrappingKept,
        Mutant::MembersExpel,
        Mutant::OutComesBack,
        Mutant::StrangersInvite,
        Mutant::LastWordUnsaid,
    ];
    for mutant in all {
        plant(Some(mutant));
        let caught = (0..SEEDS).find_map(|seed| campaign(seed).err().map(|problem| (seed, problem)));
        plant(None);
        let (seed, problem) = caught.unwrap_or_else(|| panic!("{mutant:?} went unnoticed in {SEEDS} runs"));
        println!("{mutant:?}: seed {seed}: {problem}");
    }
}
