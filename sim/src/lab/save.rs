//! Saves a run as a scenario, with expectations for the state in which its plan leaves the nodes.

use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use symbolon_engine::seed_runner::replay_file;

use super::expectations::with_expectations;
use super::{Revision, SIMULATION};

const MAX_NAME_LEN: usize = 64;

/// Writes `name.toml` in `directory`, and returns a message for the user. An existing file is never replaced.
pub(super) fn save(revision: &Revision, directory: &Path, name: &str) -> Result<String> {
    let stem = name.strip_suffix(".toml").unwrap_or(name);
    let is_plain = stem.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    ensure!(
        is_plain && (1..=MAX_NAME_LEN).contains(&stem.len()),
        "invalid file name {name:?}: use 1 to {MAX_NAME_LEN} letters, digits, `-` and `_`"
    );
    let passes = revision.run.verdict.failure.is_none();
    let text = if passes { with_expectations(revision) } else { revision.plan.to_toml() };
    let path = directory.join(format!("{stem}.toml"));
    let shown = path.display();
    std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
    match File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes())) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            bail!("{shown} already exists: choose another name")
        }
        result => result.with_context(|| format!("cannot write {shown}"))?,
    }
    let purpose = if passes { "replay it" } else { "reproduce the failure" };
    Ok(format!("Saved. To {purpose}, run: {}", replay_file(&SIMULATION, &path, None)))
}
