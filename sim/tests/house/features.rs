//! Checks that `cargo build` and `cargo test` share one build. If a dev-dependency enables another feature of a normal
//! dependency, Cargo compiles that crate twice, and also every crate above it.

use std::collections::BTreeSet;
use std::process::Command;

use crate::{Finding, source, uphold};

/// Lists the packages that these kinds of dependencies reach, each with its enabled features.
fn packages_with_features(edges: &str) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--locked", "--workspace", "--color=never", "--prefix=none", "--format={p} [{f}]"]);
    let output = cargo.args(["--edges", edges]).current_dir(source::root()).output().expect("Cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    String::from_utf8_lossy(&output.stdout).lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn dev_dependencies_enable_no_further_features() {
    let for_builds = packages_with_features("normal,build");
    let for_tests = packages_with_features("normal,build,dev");
    assert!(for_tests.len() > for_builds.len(), "the second list must include the dev-dependencies");

    let remedy = "enable them in [dependencies] too; `cargo tree --workspace -e features -i NAME` shows their origin";
    let findings: Vec<Finding> = for_builds
        .difference(&for_tests)
        .map(|package| Finding::new("Cargo.toml", 1, format!("tests add features to {package}"), remedy))
        .collect();
    uphold("features::dev_dependencies_enable_no_further_features", &findings);
}
