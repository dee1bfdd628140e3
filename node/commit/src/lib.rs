//! Stamps a binary with the Git commit that it was built from, without running Git.
//!
//! A build script would make Cargo rebuild its whole package after each commit. With a macro, Cargo rebuilds only the
//! target that calls it.

use std::fs;
use std::path::{Path, PathBuf};

use proc_macro::TokenStream;

/// Expands to the commit hash as a `&'static str`, or to `"unknown"` outside a Git checkout. The calling package must be
/// directly below the repository's root.
#[proc_macro]
pub fn commit(_: TokenStream) -> TokenStream {
    let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let mut inputs = Vec::new();
    let commit = git_dir(&package.join("../.git")).and_then(|dir| resolve_head(&dir, &mut inputs));
    // Cargo tracks included files. The unused constants do not reach the binary.
    let existing = inputs.iter().filter(|path| path.is_file()).filter_map(|path| path.to_str());
    let tracked: String = existing.map(|path| format!("const _: &[u8] = include_bytes!({path:?});")).collect();
    format!("{{ {tracked} {:?} }}", commit.as_deref().unwrap_or("unknown")).parse().expect("a valid block")
}

/// The directory that holds HEAD. In a linked working tree `.git` is a file that names it.
fn git_dir(git: &Path) -> Option<PathBuf> {
    if git.is_dir() {
        return Some(git.to_owned());
    }
    let text = fs::read_to_string(git).ok()?;
    Some(git.parent()?.join(text.trim().strip_prefix("gitdir: ")?))
}

/// Returns the commit of HEAD, and adds the files that determine it to `inputs`.
fn resolve_head(dir: &Path, inputs: &mut Vec<PathBuf>) -> Option<String> {
    // A commit on a packed branch changes the reflog, but none of the other files that exist now.
    inputs.push(dir.join("logs/HEAD"));
    let mut read = |path: PathBuf| {
        let text = fs::read_to_string(&path).ok();
        inputs.push(path);
        text
    };
    let head = read(dir.join("HEAD"))?;
    let Some(branch) = head.trim().strip_prefix("ref: ") else {
        return parse_commit_hash(&head);
    };
    let common = fs::read_to_string(dir.join("commondir")).ok();
    let common = common.map_or_else(|| dir.to_owned(), |path| dir.join(path.trim()));
    if let Some(text) = read(common.join(branch)) {
        return parse_commit_hash(&text);
    }
    let packed = read(common.join("packed-refs"))?;
    packed.lines().find_map(|line| parse_commit_hash(line.strip_suffix(branch)?))
}

fn parse_commit_hash(text: &str) -> Option<String> {
    let text = text.trim();
    (text.len() >= 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit())).then(|| text.to_owned())
}
