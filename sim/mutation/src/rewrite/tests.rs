//! Tests that a rewritten program compiles, and that each switch changes exactly what its name says.

use std::process::Command;

use super::*;
use crate::switch::ACTIVE_VAR;

const PROGRAM: &str = r#"
fn is_allowed(age: u32, is_blocked: bool) -> bool {
    age >= 18 && !is_blocked
}

fn admit(log: &mut String, age: u32) {
    if age == 0 || age == 1 {
        return;
    }
    match is_allowed(age, false) {
        true => log.push('y'),
        false => {}
    }
}

const fn constant(n: u32) -> bool { n < 1 }

#[cfg(test)]
mod tests { fn helper() -> bool { 1 < 2 } }
"#;
const MAIN: &str = r#"
extern crate self as symbolon_core;
fn main() {
    for age in [0, 17, 18, 19] {
        let mut log = String::new();
        admit(&mut log, age);
        print!("{log:-<1}");
    }
}
"#;

fn ids(source: &str) -> Vec<MutationId> {
    let (_, mutations) = rewrite("a.rs", source, &[]).expect("the program is valid");
    mutations.iter().map(Mutation::id).collect()
}

#[test]
fn each_switch_applies_its_own_mutation() {
    let (rewritten, mutations) = rewrite("a.rs", PROGRAM, &ids(PROGRAM)).expect("the program is valid");
    assert_eq!(rewritten.lines().count(), PROGRAM.lines().count());

    let dir = std::env::temp_dir().join(format!("symbolon-mutation-{}", std::process::id()));
    std::fs::create_dir_all(&dir).expect("the directory can be created");
    let source = format!("{rewritten}{MAIN}pub mod mutation_switch {{\n{}}}", include_str!("../switch.rs"));
    std::fs::write(dir.join("a.rs"), source).expect("the file can be written");
    let compiled = Command::new("rustc")
        .args(["--edition=2024", "-Awarnings", "--out-dir"])
        .args([&dir, &dir.join("a.rs")])
        .status();
    assert!(compiled.expect("rustc runs").success());
    let run = |active: String| {
        let output = Command::new(dir.join("a")).env(ACTIVE_VAR, active).output().expect("the program runs");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let original = run(String::new());
    let mutated: Vec<_> =
        mutations.iter().enumerate().map(|(n, it)| format!("{} {it}", run(n.to_string()))).collect();
    std::fs::remove_dir_all(&dir).expect("the directory can be removed");

    assert_eq!(original, "--yy");
    let expected = [
        "-y-- a.rs:3 in is_allowed: negate `age >= 18`",
        "---y a.rs:3 in is_allowed: use > in `age >= 18`",
        "---- a.rs:3 in is_allowed: negate `!is_blocked`",
        "--yy a.rs:7 in admit: drop the block of if `age == 0 || age == 1`",
        "---- a.rs:7 in admit: negate `age == 0`",
        "---- a.rs:7 in admit: negate `age == 1`",
        "---- a.rs:11 in admit: drop `log.push('y')`",
    ];
    assert_eq!(mutated, expected);
}

#[test]
fn only_the_selected_mutation_is_rewritten() {
    let selected = [MutationId("a.rs in admit: negate `age == 1`".to_owned())];
    let (rewritten, _) = rewrite("a.rs", PROGRAM, &selected).expect("the program is valid");
    assert_eq!(rewritten, PROGRAM.replace("age == 1", &format!("{SWITCH}::negate(0, age == 1)")));
}

#[test]
fn ids_distinguish_equal_changes_and_ignore_line_numbers() {
    let expected = ["a.rs in f: drop `g()`", "a.rs in f: drop `g()` #2"].map(|id| MutationId(id.to_owned()));
    assert_eq!(ids("fn f() { g(); g(); }"), expected);
    assert_eq!(ids("\nfn f() {\ng();\ng(); }"), expected);
}

#[test]
fn assertions_are_not_mutated() {
    let source = "impl A {
        fn check_invariants(&self) { if self.a < 1 { panic!() } }
        fn f(&self) { debug_assert!(self.a < 1); self.check_invariants(); self.g(); }
    }";
    assert_eq!(ids(source), [MutationId("a.rs in f: drop `self.g()`".to_owned())]);
}
