//! Runs every parser of untrusted bytes on valid examples, on the inputs under `fuzz/corpus/`, and on mutated inputs.

mod mutate;
mod targets;

use std::collections::BTreeSet;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use data_encoding::BASE64;
use mutate::Mutator;
use targets::{TARGETS, Target};

/// The number of mutated inputs per target. Targets that verify signatures take a millisecond per input.
const MUTATIONS: usize = 300;
/// Limits on the size of a corpus input and on the inputs per target, since every clone contains the corpus.
const MAX_INPUT_BYTES: usize = 8 << 10;
const MAX_INPUTS: usize = 200;
/// The maximum number of accepted mutations in an initial corpus, and also of rejected ones.
const INITIAL_MUTATIONS: usize = 12;

fn corpus() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz/corpus")
}

fn file_name(target: &Target) -> String {
    format!("{}.txt", target.name)
}

/// The inputs in a target's corpus, each with its file and line. A line is `BASE64` or `NAME:BASE64`.
fn corpus_inputs(target: &Target) -> Vec<(String, Vec<u8>)> {
    // `every_target_has_a_corpus` reports a missing file.
    let text = fs::read_to_string(corpus().join(file_name(target))).unwrap_or_default();
    let decode = |(index, line): (usize, &str)| {
        let location = format!("fuzz/corpus/{}:{}", file_name(target), index + 1);
        let encoded = line.rsplit_once(':').map_or(line, |(_name, encoded)| encoded);
        let input = BASE64.decode(encoded.as_bytes()).unwrap_or_else(|error| panic!("{location}: {error}"));
        (location, input)
    };
    text.lines().enumerate().map(decode).collect()
}

/// A packed corpus for a new target: its examples, and mutations of them that it accepts and rejects.
fn initial_corpus(target: &Target) -> String {
    let (examples, mut mutator) = ((target.seeds)(), Mutator::new(target.name));
    let is_small = |input: &Vec<u8>| (1..=MAX_INPUT_BYTES).contains(&input.len());
    let mutations = (0..MUTATIONS).map(|_| mutator.next_input(&examples)).filter(is_small);
    let (accepted, rejected): (Vec<_>, Vec<_>) = mutations.partition(|input| check(target, "a mutation", input));
    let mutations = [accepted, rejected].into_iter().flat_map(|inputs| inputs.into_iter().take(INITIAL_MUTATIONS));
    let inputs = examples.into_iter().filter(is_small).chain(mutations);
    let lines: BTreeSet<String> = inputs.map(|input| BASE64.encode(&input) + "\n").collect();
    lines.into_iter().collect()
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
        for (location, input) in corpus_inputs(target) {
            check(target, &location, &input);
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
                    check(target, &format!("mutation {turn}"), &mutator.next_input(&inputs));
                }
            });
        }
    });
}

#[test]
fn the_corpus_is_small_and_belongs_to_targets() {
    for file in fs::read_dir(corpus()).expect("our directory") {
        let name = file.expect("our directory").file_name().to_string_lossy().into_owned();
        let target = TARGETS.iter().find(|target| file_name(target) == name);
        let inputs = corpus_inputs(target.unwrap_or_else(|| panic!("no target reads fuzz/corpus/{name}")));
        assert!(inputs.len() <= MAX_INPUTS, "{name} has {} inputs: at most {MAX_INPUTS}", inputs.len());
        for (location, input) in inputs {
            assert!(input.len() <= MAX_INPUT_BYTES, "{location} is longer than {MAX_INPUT_BYTES} bytes");
        }
    }
}

#[test]
fn every_target_has_a_corpus() {
    let mut generated = Vec::new();
    for target in TARGETS.iter().filter(|target| corpus_inputs(target).is_empty()) {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(file_name(target));
        fs::write(&path, initial_corpus(target)).expect("the build directory is writable");
        generated.push(path);
    }
    assert!(generated.is_empty(), "some targets have no corpus; copy these files to fuzz/corpus/: {generated:#?}");
}

#[test]
fn each_collection_with_a_type_has_its_target() {
    let kinds = symbolon_core::state::COLLECTIONS
        .iter()
        .filter(|kind| !kind.name.ends_with("_statuses") && kind.name != "revocation_marks");
    assert_eq!(targets::COLLECTION_COUNT, kinds.count(), "add the type to MEMBERS in targets/members.rs");
}
