//! Runs every parser of untrusted bytes on valid examples, on the inputs under `fuzz/corpus/`, and on mutated inputs.

mod mutate;
mod targets;

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use mutate::Mutator;
use targets::{TARGETS, Target};

/// The number of mutated inputs per target. Targets that verify signatures take a millisecond per input.
const MUTATIONS: usize = 300;
/// Limits on the size of a corpus input and on the inputs per target, since every clone contains the corpus.
const MAX_INPUT_BYTES: u64 = 8 << 10;
const MAX_INPUTS: usize = 200;

fn corpus() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz/corpus")
}

/// The inputs of a target in the repository, by their paths.
fn corpus_inputs(target: &Target) -> Vec<(String, Vec<u8>)> {
    let Ok(files) = fs::read_dir(corpus().join(target.name)) else { return Vec::new() };
    let mut paths: Vec<PathBuf> = files.map(|file| file.expect("our directory").path()).collect();
    paths.sort();
    paths.into_iter().map(|path| (path.display().to_string(), fs::read(path).expect("our file"))).collect()
}

/// Whether the input was accepted.
#[track_caller]
fn check(target: &Target, origin: &str, input: &[u8]) -> bool {
    let outcome = catch_unwind(AssertUnwindSafe(|| (target.check)(input)));
    outcome.unwrap_or_else(|_| {
        panic!("{}: {origin} breaks a promise: {:?}", target.name, String::from_utf8_lossy(input))
    })
}

#[test]
fn corpus_inputs_violate_no_invariant() {
    for target in TARGETS {
        for (path, input) in corpus_inputs(target) {
            check(target, &path, &input);
        }
    }
}

/// Without this test, a target could keep its invariants by accepting nothing.
#[test]
fn examples_are_accepted() {
    let mut refused = Vec::new();
    for target in TARGETS {
        for (number, example) in (target.seeds)().iter().enumerate() {
            if !check(target, "an example", example) {
                refused.push(format!("{} {number}: {}", target.name, String::from_utf8_lossy(example)));
            }
        }
    }
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}

#[test]
fn mutated_examples_violate_no_invariant() {
    std::thread::scope(|scope| {
        for target in TARGETS {
            scope.spawn(|| {
                let mut inputs = (target.seeds)();
                inputs.extend(corpus_inputs(target).into_iter().map(|(_, input)| input));
                let mut mutator = Mutator::new(target.name);
                for turn in 0..MUTATIONS {
                    check(target, &format!("mutation {turn}"), &mutator.next(&inputs));
                }
            });
        }
    });
}

#[test]
fn the_corpus_is_small_and_belongs_to_targets() {
    for directory in fs::read_dir(corpus()).expect("our directory") {
        let path = directory.expect("our directory").path();
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        assert!(TARGETS.iter().any(|target| target.name == name), "no target reads {}", path.display());
        let lengths: Vec<u64> = fs::read_dir(&path)
            .expect("our directory")
            .map(|file| file.and_then(|file| file.metadata()).expect("our file").len())
            .collect();
        assert!(lengths.len() <= MAX_INPUTS, "{name} has {} inputs: at most {MAX_INPUTS}", lengths.len());
        assert!(lengths.iter().all(|length| *length <= MAX_INPUT_BYTES), "{name} has long inputs");
    }
}

#[test]
fn each_collection_with_a_type_has_its_target() {
    let kinds = symbolon_core::state::COLLECTIONS.iter().filter(|kind| !kind.name.ends_with("_statuses"));
    assert_eq!(targets::COLLECTIONS, kinds.count(), "add the type to MEMBERS in targets/members.rs");
}
