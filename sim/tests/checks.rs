//! Tests that the simulator's invariant checks accept valid observations and reject invalid ones.

mod replay_report;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use symbolon_core::replica::{IdentityKeys, Row, Table};
use symbolon_sim::checks::{Checks, INVARIANTS};
use symbolon_sim::environment::crypto::{SeededRandom, fake_crypto};
use symbolon_sim::model::Batch;
use symbolon_sim::observation::{Moment, Observation};
use symbolon_sim::plan::Plan;
use symbolon_sim::runner::RunState;

/// The number of offsets at which a secret is placed: enough to cover several strides of the search for secrets.
const SECRET_OFFSETS: usize = 70;

fn plan() -> Plan {
    Plan::parse("one.toml", "story = \"One node.\"\nnodes = 1\n").expect("it is a plan")
}

/// The name of the check that fails on this observation of a node that has this secret, if any check fails.
fn failed_check(secret: [u8; 32], observation: &Observation<'_>) -> Option<&'static str> {
    let plan = plan();
    let run = RunState::new(&plan);
    let moment = Moment { at_ms: 0, node: 0, plan: &plan, conditions: &run.conditions };
    let mut checks = Checks::new(&plan);
    checks.observe(moment, &Observation::Secrets(&[[7; 32], secret]));
    checks.observe(moment, observation);
    checks.failure().map(|failure| failure.check)
}

/// A secret in which no two pieces are equal.
fn secret() -> [u8; 32] {
    std::array::from_fn(|at| (at * 37 + 11) as u8)
}

#[test]
fn leaked_secret_is_detected_at_every_offset() {
    let crypto = fake_crypto(Arc::new(SeededRandom::new(1)));
    let keys = IdentityKeys::generate(&crypto);
    for at in 0..SECRET_OFFSETS {
        for after in [0, 1, 9, 40] {
            let mut bytes = vec![0xa5; at];
            bytes.extend(secret());
            bytes.extend(vec![0x5a; after]);
            assert_eq!(
                failed_check(secret(), &Observation::Sent(&bytes)),
                Some("secrets"),
                "a frame, {at} before and {after} after"
            );
            let row = Row { table: Table::Secrets, key: vec![1], value: Some(bytes) };
            assert_eq!(
                failed_check(secret(), &Observation::Wrote(Batch::new(&[row], &keys, &crypto))),
                Some("secrets"),
                "a row, {at} before and {after} after"
            );
        }
    }
}

#[test]
fn bytes_resembling_a_secret_are_not_reported() {
    let mut other = secret();
    for (at, byte) in other.iter_mut().enumerate() {
        *byte ^= u8::from(at % 8 == 3);
    }
    for at in 0..SECRET_OFFSETS {
        let mut bytes = vec![0xa5; at];
        bytes.extend(other);
        assert_eq!(failed_check(secret(), &Observation::Sent(&bytes)), None, "{at}");
    }
}

/// The identifiers that follow `path` in a source text, in lower case and without underscores.
fn identifiers_after(source: &str, path: &str) -> BTreeSet<String> {
    let names = source.split(path).skip(1).map(|rest| {
        let name = rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next();
        name.unwrap_or_default().replace('_', "").to_ascii_lowercase()
    });
    names.collect()
}

/// The path and the text of each file below a directory.
fn read_sources(directory: &Path) -> Vec<(PathBuf, String)> {
    let mut sources = Vec::new();
    for entry in directory.read_dir().expect("the directory exists").flatten() {
        let path = entry.path();
        if path.is_dir() {
            sources.extend(read_sources(&path));
        } else {
            let text = std::fs::read_to_string(&path).expect("a source file is text");
            sources.push((path, text));
        }
    }
    sources
}

#[test]
fn each_check_declares_the_observation_kinds_it_matches() {
    let mut sources = read_sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/checks"));
    // A check that only passes observations on matches none itself.
    sources.retain(|(_, text)| text.contains("impl Check for") && text.contains("Observation::"));
    assert!(!sources.is_empty());

    for (path, text) in sources {
        let kinds = identifiers_after(&text, "KindSet::").into_iter().filter(|kind| kind != "none").collect();

        // A check with a directory of its own passes observations on to its parts.
        let mut matched = identifiers_after(&text, "Observation::");
        if path.ends_with("mod.rs") {
            for (_, part) in read_sources(path.parent().expect("a file has a directory")) {
                matched.extend(identifiers_after(&part, "Observation::"));
            }
        }
        assert_eq!(matched, kinds, "{path:?}");
    }
}

#[test]
fn every_declared_invariant_is_registered() {
    let sources = read_sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
    let declared: usize = sources.iter().map(|(_, text)| text.matches(": Invariant = Invariant {").count()).sum();
    assert_eq!(declared, INVARIANTS.len(), "list each invariant in sim/src/checks/registry.rs");
}
