//! Checks that product code injects mutants (deliberate bugs for testing the simulator) only through the approved
//! helpers, which keep the production logic readable.

use crate::source::{self, Source};
use crate::{Finding, lines, uphold};

const REMEDY: &str = "use `enforce`, `trigger`, `perform!` or `mutate!`; see docs/internals/simulation.md";

fn raw_mutant_checks(sources: &[Source]) -> Vec<Finding> {
    let is_product = |path: &str| {
        path.starts_with("core/src/") && path != "core/src/mutants/mod.rs"
            || path.starts_with("node/") && path.contains("/src/")
    };
    let mut findings = Vec::new();
    for source in sources.iter().filter(|source| is_product(&source.path)) {
        // `paths` skips a root that follows another segment, as in `crate::mutants`.
        let code = source.code.replace("::mutants", " mutants");
        for (line, path) in source::paths(&code, "mutants") {
            if path == ["on"] || path == ["*"] {
                findings.push(Finding::new(&source.path, line, "product code uses `mutants::on`", REMEDY));
            }
        }
    }
    findings
}

#[test]
fn product_code_has_no_bare_hooks() {
    uphold("hooks::product_code_has_no_bare_hooks", &raw_mutant_checks(source::project()));
}

#[test]
fn bare_hooks_are_found_only_in_product_code() {
    let text = "use crate::mutants::{Mutant, on};
        use symbolon_core::mutants::*;
        use crate::mutants::{self, enforce}; // not mutants::on
        let is_valid = is_signed || mutants::on(Mutant::X);
        let is_valid = mutants::enforce(Mutant::X, is_signed(on));";
    let found = |path| lines(&raw_mutant_checks(&[Source::new(path, text)]));
    assert_eq!(found("core/src/a.rs"), [1, 2, 4]);
    assert_eq!(found("node/server/src/a.rs"), [1, 2, 4]);
    assert!(found("sim/src/a.rs").is_empty());
}
