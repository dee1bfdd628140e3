//! Checks the shape of source files: their length, and how they begin. Clippy limits the length of functions.
//!
//! Tests, benches and examples have the same limits as the code that they test.

use crate::source::{self, Source};
use crate::{Finding, lines, uphold};

/// A longer file holds more than one concept.
const MAX_FILE_LINES: usize = 700;
/// This table contains no code, and cannot be split, because it expands to one enum.
const MUTANT_TABLE: &str = "core/src/mutants/table.rs";

fn long_files(sources: &[Source]) -> Vec<Finding> {
    let code = sources.iter().filter(|source| source.is_rust() && source.path != MUTANT_TABLE);
    let long = code.filter(|source| source.text.lines().count() > MAX_FILE_LINES);
    long.map(|source| {
        let wrong = format!("the file has {} lines", source.text.lines().count());
        let right = format!("at most {MAX_FILE_LINES}, better 400: one concept to a file");
        Finding::new(&source.path, MAX_FILE_LINES + 1, wrong, right)
    })
    .collect()
}

fn bad_beginnings(sources: &[Source]) -> Vec<Finding> {
    let bad = sources.iter().filter(|source| source.is_rust() && !begins_with_sentence(&source.text));
    bad.map(|source| {
        let first = source.text.lines().next().unwrap_or("");
        let wrong = format!("the file begins with {first:?}");
        let right = "a `//!` sentence with its full stop: what this is, and what it never does";
        Finding::new(&source.path, 1, wrong, right)
    })
    .collect()
}

fn begins_with_sentence(text: &str) -> bool {
    let doc = text.lines().map_while(|line| line.strip_prefix("//! "));
    let paragraph: Vec<&str> = doc.collect();
    let paragraph = paragraph.join(" ");
    let begins = paragraph.starts_with(|c: char| c.is_uppercase() || c.is_ascii_digit() || c == '`' || c == '[');
    begins && paragraph.trim_end().ends_with(['.', ':', '?']) && paragraph.split_whitespace().count() >= 3
}

#[test]
fn no_file_is_long() {
    uphold("shape::no_file_is_long", &long_files(source::project()));
}

#[test]
fn files_begin_with_a_sentence() {
    uphold("shape::files_begin_with_a_sentence", &bad_beginnings(source::project()));
}

#[test]
fn a_long_file_is_found() {
    let of = |count: usize| [Source::new("core/src/x.rs", &"//\n".repeat(count))];
    assert_eq!(lines(&long_files(&of(MAX_FILE_LINES))), [0; 0]);
    assert_eq!(lines(&long_files(&of(MAX_FILE_LINES + 1))), [MAX_FILE_LINES + 1]);
}

#[test]
fn a_bad_beginning_is_found() {
    let of = |text: &str| lines(&bad_beginnings(&[Source::new("sim/src/x.rs", text)]));
    for bad in ["", "use std::fmt;\n", "//! gossip\n", "//! The plan\n//!\n//! More.\n", "\n//! It is late.\n"] {
        assert_eq!(of(bad), [1], "{bad:?}");
    }
    for good in ["//! It is short.\nuse x;\n", "//! It runs over\n//! two lines.\n//!\n//! more\n"] {
        assert_eq!(of(good), [0; 0], "{good:?}");
    }
}
