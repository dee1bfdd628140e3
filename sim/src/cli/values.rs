//! `symbolon-sim values`: prints what the nodes of each seed agreed on. It compares two builds by hand: builds with different protocols send
//! different messages, but must end with the same values.

use std::io::Write as _;

use anyhow::Result;
use clap::Args;
use symbolon_engine::cli::Ended;
use symbolon_engine::fleet::Seeds;

use crate::plan::draw;
use crate::report::out;
use crate::worlds::core_mode;

/// The seeds to run.
#[derive(Args)]
pub struct Values {
    #[arg(long)]
    seeds: Seeds,
}

pub(super) fn values(arguments: &Values) -> Result<Ended> {
    std::panic::set_hook(Box::new(|_| {}));
    let mut out = out();
    for seed in arguments.seeds.first..arguments.seeds.end {
        let (verdict, sense) = core_mode::sense(&draw(seed));
        let verdict = verdict.failure.map_or("held".to_owned(), |failure| format!("failed {}", failure.check));
        writeln!(out, "{seed} {verdict}; {sense}")?;
    }
    Ok(Ended::Well)
}
