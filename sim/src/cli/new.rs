//! `symbolon-sim new`: writes a commented scenario to start from.

use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use symbolon_engine::cli::{CommandStatus, UsageError};

use crate::report::out;

/// The template is an ordinary scenario, so the snapshot tests keep it working.
const TEMPLATE: &str = include_str!("../../../scenarios/disabled-user.toml");

/// Where to write the scenario.
#[derive(Args)]
pub(super) struct NewOptions {
    /// The file to create. An existing file is never replaced.
    #[arg(default_value = "scenario.toml")]
    file: PathBuf,
}

pub(super) fn write_scenario(options: &NewOptions) -> Result<CommandStatus> {
    let name = options.file.display();
    match File::create_new(&options.file).and_then(|mut file| file.write_all(TEMPLATE.as_bytes())) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            bail!(UsageError(format!("{name} already exists: choose another name")))
        }
        result => result.with_context(|| format!("cannot write {name}"))?,
    }
    writeln!(out(), "Wrote {name}. Edit it, then run it with `symbolon-sim replay`.")?;
    Ok(CommandStatus::Well)
}
