//! Checks that every test file and assertion is compiled. In crates with `autotests = false`, Cargo silently ignores a
//! file that is neither a `[[test]]` of the manifest nor a module of one.

use std::collections::BTreeSet;

use crate::source::{self, Source};
use crate::{Finding, uphold};

/// The crates whose tests are listed by hand.
const CRATES: [&str; 3] = ["core/tests", "node", "sim"];

fn uncompiled_tests(sources: &[Source], krate: &str) -> Vec<Finding> {
    let find = |path: &str| sources.iter().find(|source| source.path == path);
    let manifest = find(&format!("{krate}/Cargo.toml")).expect("the crate has a manifest");
    let manifest: toml::Table = manifest.text.parse().expect("the manifest is valid TOML");
    let targets = ["test", "example"].into_iter().filter_map(|kind| manifest.get(kind)?.as_array()).flatten();
    let mut pending: Vec<String> = Vec::new();
    for target in targets {
        let name = target["name"].as_str().expect("a test target has a name");
        match target.get("path").and_then(toml::Value::as_str) {
            Some(path) => pending.push(format!("{krate}/{path}")),
            None => pending.extend([format!("{krate}/tests/{name}.rs"), format!("{krate}/tests/{name}/main.rs")]),
        }
    }
    let roots = pending.clone();
    let mut compiled = BTreeSet::new();
    while let Some(path) = pending.pop() {
        let Some(file) = find(&path).filter(|_| compiled.insert(path.clone())) else { continue };
        let (parent, name) = path.rsplit_once('/').expect("the file is in a directory");
        let dir = if name == "mod.rs" || roots.contains(&path) { parent } else { path.trim_end_matches(".rs") };
        pending.extend(modules(file).flat_map(|name| [format!("{dir}/{name}.rs"), format!("{dir}/{name}/mod.rs")]));
    }
    let tests = format!("{}/tests/", krate.trim_end_matches("/tests"));
    let files = sources.iter().filter(|source| source.is_rust() && source.path.starts_with(&tests));
    let right =
        format!("a `mod` line in {tests}main.rs or in its parent module, or a [[test]] in {krate}/Cargo.toml");
    let uncompiled = files.filter(|file| !compiled.contains(&file.path));
    uncompiled.map(|file| Finding::new(&file.path, 1, "the file belongs to no test binary", &right)).collect()
}

/// The modules that a file declares with `mod name;`.
fn modules(file: &Source) -> impl Iterator<Item = &str> {
    let names = source::word_starts(&file.code, "mod").filter_map(|at| file.code[at + 3..].split_once(';'));
    names.map(|(name, _)| name.trim()).filter(|name| name.chars().all(source::is_word))
}

#[test]
fn every_test_file_belongs_to_a_binary() {
    let findings: Vec<Finding> = CRATES.iter().flat_map(|krate| uncompiled_tests(source::project(), krate)).collect();
    uphold("binaries::every_test_file_belongs_to_a_binary", &findings);
}

#[test]
fn a_test_file_outside_all_binaries_is_found() {
    let sources = [
        ("sim/Cargo.toml", "[[test]]\nname = \"sim\"\npath = \"tests/main.rs\"\n[[test]]\nname = \"alone\"\n"),
        ("sim/tests/main.rs", "mod listed;\n// mod commented;\n"),
        ("sim/tests/listed.rs", "pub mod inner;\n"),
        ("sim/tests/listed/inner.rs", ""),
        ("sim/tests/listed/forgotten.rs", ""),
        ("sim/tests/alone.rs", ""),
        ("sim/tests/commented.rs", ""),
    ];
    let found = uncompiled_tests(&sources.map(|(path, text)| Source::new(path, text)), "sim");
    let paths: Vec<&str> = found.iter().map(|finding| finding.path.as_str()).collect();
    assert_eq!(paths, ["sim/tests/listed/forgotten.rs", "sim/tests/commented.rs"]);
}

/// A failure that a search finds must also occur in `make replay`, and the reverse.
#[test]
fn search_and_replay_profiles_have_the_same_checks() {
    let manifest: toml::Table = include_str!("../../../Cargo.toml").parse().expect("the manifest is valid TOML");

    for name in ["dev", "sim"] {
        let profile = &manifest["profile"][name];
        assert_eq!(profile["overflow-checks"].as_bool(), Some(true), "{name}");
        assert_eq!(profile["package"]["*"]["overflow-checks"].as_bool(), Some(false), "{name}");
        assert_eq!(profile["package"]["symbolon-core"]["debug-assertions"].as_bool(), Some(true), "{name}");
    }
}

#[test]
fn only_the_core_uses_debug_assertions() {
    let mut findings = Vec::new();
    for file in source::project().iter().filter(|file| file.is_rust() && !file.path.starts_with("core/src/")) {
        for (line, number) in file.code.lines().zip(1..) {
            if ["debug_assert!", "debug_assert_", "debug_assertions)"].iter().any(|word| line.contains(word)) {
                findings.push(Finding::new(&file.path, number, "no profile enables this assertion", "`assert!`"));
            }
        }
    }
    uphold("binaries::only_the_core_uses_debug_assertions", &findings);
}

#[test]
fn libraries_with_unit_tests_do_not_disable_them() {
    let mut findings = Vec::new();
    for manifest in source::project() {
        let Some(dir) = manifest.path.strip_suffix("/Cargo.toml") else { continue };
        let table: toml::Table = manifest.text.parse().expect("the manifest is valid TOML");
        if table.get("lib").and_then(|lib| lib.get("test")?.as_bool()) != Some(false) {
            continue;
        }

        let prefix = format!("{dir}/src/");
        if source::project().iter().any(|file| file.path.starts_with(&prefix) && file.code.contains("#[cfg(test)]")) {
            findings.push(Finding::new(
                &manifest.path,
                1,
                "`make test` omits its unit tests",
                "no `test = false` in [lib]",
            ));
        }
    }
    uphold("binaries::libraries_with_unit_tests_do_not_disable_them", &findings);
}
