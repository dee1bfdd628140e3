//! The command `merge`: adds up the results of `fuzz --json` from several machines. It runs no seed.

use std::io::Write;
use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use super::fuzz::print;
use super::source::text_of;
use super::{Ended, Misasked, all_reproduced};
use crate::fleet::{Head, Line, Merged, merge as add_up, read, summary};
use crate::report::{out, remark};

/// The results to add up.
#[derive(Args)]
pub struct Merge {
    /// Files with the output of `fuzz --json`, in any order.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Prints the combined results as JSON lines, as if one machine had run all seeds.
    #[arg(long)]
    json: bool,
}

impl Merge {
    /// Adds up the results.
    pub fn run(&self) -> Result<Ended> {
        self.run_with_mode_names(|name| name)
    }

    /// Like [`Merge::run`]. `mode_name` converts a world's name in JSON to its name in human-readable output.
    pub fn run_with_mode_names(&self, mode_name: fn(&str) -> &str) -> Result<Ended> {
        let mut parts = Vec::new();
        for file in &self.files {
            parts.extend(read(&file.display().to_string(), &text_of(file)?).map_err(Misasked)?);
        }
        let Merged { head, failed, sum } = add_up(&parts, mode_name).map_err(Misasked)?;
        let missing = (!head.missing.is_empty())
            .then(|| format!("the results are incomplete; missing:\n{}", head.missing.join("\n")));
        if self.json {
            print(&Line::Head(head))?;
            failed.iter().try_for_each(|failed| print(&Line::Failed(failed.clone())))?;
            print(&Line::Sum(sum))?;
        } else {
            let head = Head { world: mode_name(&head.world).to_owned(), ..head };
            write!(out(), "{}", summary(&head, &failed, &sum))?;
        }
        match missing {
            Some(missing) if failed.is_empty() => Err(Misasked(missing).into()),
            missing => {
                missing.iter().for_each(|missing| remark(missing));
                all_reproduced(&failed)?;
                Ok(if failed.is_empty() { Ended::Well } else { Ended::Badly })
            }
        }
    }
}
