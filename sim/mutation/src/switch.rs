//! The runtime switches that rewritten code calls. The tool adds this file to its copy of the core.

use std::fs::OpenOptions;
use std::io::Write;
use std::sync::atomic::{AtomicU8, Ordering};

/// The environment variable with the number of the one mutation that is active.
pub const ACTIVE_VAR: &str = "SYMBOLON_MUTATION";
/// The environment variable that names a file, to which a process appends each mutation that it reaches.
pub const REACHED_VAR: &str = "SYMBOLON_MUTATIONS_REACHED";
/// The maximum number of mutations in one build.
pub const MAX_MUTATIONS: usize = 1 << 16;

const UNREACHED: u8 = 0;
const INACTIVE: u8 = 1;
const ACTIVE: u8 = 2;

static SWITCHES: [AtomicU8; MAX_MUTATIONS] = [const { AtomicU8::new(UNREACHED) }; MAX_MUTATIONS];

/// Whether the original code runs. Call this only where the mutation would make a difference.
#[inline(never)]
pub fn keep(mutation: usize) -> bool {
    match SWITCHES[mutation].load(Ordering::Relaxed) {
        UNREACHED => reach(mutation),
        state => state == INACTIVE,
    }
}

/// The value of a condition, negated if the mutation is active.
pub fn negate(mutation: usize, condition: bool) -> bool {
    condition == keep(mutation)
}

/// The result of the original comparison, or of the moved one if the mutation is active.
pub fn compare(mutation: usize, original: bool, moved: bool) -> bool {
    if original == moved || keep(mutation) { original } else { moved }
}

#[cold]
fn reach(mutation: usize) -> bool {
    if let Some(path) = std::env::var_os(REACHED_VAR) {
        // One write per line, so that the lines of child processes do not mix.
        let written = OpenOptions::new()
            .append(true)
            .open(path)
            .and_then(|mut file| file.write_all(format!("{mutation}\n").as_bytes()));
        written.expect("the mutation tool creates this file");
    }
    let is_active = std::env::var(ACTIVE_VAR).is_ok_and(|active| active.parse() == Ok(mutation));
    SWITCHES[mutation].store(if is_active { ACTIVE } else { INACTIVE }, Ordering::Relaxed);
    !is_active
}
