//! The command `merge`: adds up the results of `fuzz --json` from several machines. It runs no seed.

use std::io::Write;
use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use super::fuzz::print_json_line;
use super::source::read_text;
use super::{CommandStatus, UsageError, enforce_minimums, require_all_reproduced};
use crate::report::{out, print_note};
use crate::seed_runner::{MergedResults, Minimums, OutputLine, format_summary, merge as add_up, read};

/// The results to add up.
#[derive(Args)]
pub struct MergeCommand {
    /// Files with the output of `fuzz --json`, in any order.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    minimums: Minimums,
    /// Prints the combined results as JSON lines, as if one machine had run all seeds.
    #[arg(long)]
    json: bool,
    /// Also prints rates, averages and the table of coverage counters. JSON output always includes the counters.
    #[arg(long)]
    counters: bool,
}

impl MergeCommand {
    /// Adds up the results.
    pub fn run(&self) -> Result<CommandStatus> {
        let mut parts = Vec::new();
        for file in &self.files {
            parts.extend(read(&file.display().to_string(), &read_text(file)?).map_err(UsageError)?);
        }
        let MergedResults { head, failed, sum } = add_up(&parts).map_err(UsageError)?;
        let missing = (!head.missing.is_empty())
            .then(|| format!("the results are incomplete; missing:\n{}", head.missing.join("\n")));
        if self.json {
            print_json_line(&OutputLine::Head(head))?;
            failed.iter().try_for_each(|failed| print_json_line(&OutputLine::Failed(failed.clone())))?;
            print_json_line(&OutputLine::Sum(sum.clone()))?;
        } else {
            write!(out(), "{}", format_summary(&head, &failed, &sum, self.counters))?;
        }
        match missing {
            // Incomplete results must not count as a pass. A failure is valid even if other shards are missing.
            Some(missing) if failed.is_empty() => Err(UsageError(missing).into()),
            missing => {
                missing.iter().for_each(|missing| print_note(missing));
                require_all_reproduced(&failed)?;
                Ok(if failed.is_empty() { enforce_minimums(&self.minimums, &sum) } else { CommandStatus::Badly })
            }
        }
    }
}
