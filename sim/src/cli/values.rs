//! `symbolon-sim values`: prints the final state on which each seed's nodes converged, for comparing two builds
//! manually. Builds with different protocols send different messages, but must end with the same values.

use std::io::Write as _;

use anyhow::Result;
use clap::Args;
use symbolon_engine::cli::CommandStatus;
use symbolon_engine::seed_runner::Seeds;

use crate::generators::generate;
use crate::modes::core_mode;
use crate::report::out;

/// The seeds to run.
#[derive(Args)]
pub(crate) struct ValuesOptions {
    #[arg(long)]
    seeds: Seeds,
}

pub(super) fn print_final_values(arguments: &ValuesOptions) -> Result<CommandStatus> {
    std::panic::set_hook(Box::new(|_| {}));
    let mut out = out();
    for seed in arguments.seeds.first..arguments.seeds.end {
        let (verdict, sense) = core_mode::run_with_outcome(&generate(seed));
        let verdict = verdict.failure.map_or("held".to_owned(), |failure| format!("failed {}", failure.check));
        writeln!(out, "{seed} {verdict}; {sense}")?;
    }
    Ok(CommandStatus::Well)
}
