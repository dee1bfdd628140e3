//! `symbolon version`: prints the version, and the commit if the build knows it.

use std::sync::OnceLock;

use super::{Failure, print};

const VERSION: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Sets the Git commit of this build, or `unknown`. The binary supplies it, so that a commit does not rebuild
/// the library.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

pub(super) fn run(is_json: bool) -> Result<(), Failure> {
    let commit = COMMIT.get().copied().filter(|commit| *commit != "unknown");
    if is_json {
        return print(&format!("{:#}\n", serde_json::json!({ "version": VERSION, "commit": commit })));
    }
    match commit {
        Some(commit) => print(&format!("symbolon {VERSION} (commit {commit:.12})\n")),
        None => print(&format!("symbolon {VERSION}\n")),
    }
}
