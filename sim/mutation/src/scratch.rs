//! Keeps a copy of the checkout with mutations in it, and builds that copy.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::rewrite::{Mutation, rewrite};
use crate::switch::MAX_MUTATIONS;

const CORE_ROOT: &str = "core/src/lib.rs";
const SWITCH_FILE: &str = "core/src/mutation_switch.rs";
/// The lines that make the switches available to the core and to the crates above it.
const SWITCH_MODULE: &str = "extern crate self as symbolon_core;\n/// The switches.\npub mod mutation_switch;\n";
/// Optimizing these packages would take longer than it saves.
const UNOPTIMIZED_PACKAGES: [&str; 7] = [
    "symbolon-api",
    "symbolon-core-tests",
    "symbolon-import",
    "symbolon-node",
    "symbolon-server-console",
    "symbolon-server-http",
    "symbolon-server-web",
];
const OPTIMIZED_PACKAGES: [&str; 5] =
    ["symbolon-core", "symbolon-engine", "symbolon-server", "symbolon-server-base", "symbolon-sim"];

/// A program of the mutated build.
pub struct Program {
    pub name: String,
    pub path: PathBuf,
    pub package_dir: PathBuf,
    pub is_test: bool,
}

/// The copy, its build, and the results.
pub struct Scratch {
    pub checkout: PathBuf,
    pub dir: PathBuf,
    /// The files and directories to mutate.
    pub paths: Vec<&'static str>,
}

/// An unchanged file keeps its modification time, so that Cargo does not build it again.
fn write_if_changed(path: &Path, contents: &[u8]) -> Result<()> {
    if fs::read(path).is_ok_and(|old| old == contents) {
        return Ok(());
    }
    let written = fs::create_dir_all(path.parent().unwrap_or(path)).and_then(|()| fs::write(path, contents));
    written.with_context(|| format!("cannot write {}", path.display()))
}

impl Scratch {
    fn source_dir(&self) -> PathBuf {
        self.dir.join("source")
    }

    /// Lists the functions whose mutations do not compile, so that only the first build has to find them.
    fn skipped_file(&self) -> PathBuf {
        self.dir.join("skipped-functions")
    }

    pub fn skipped_functions(&self) -> BTreeSet<String> {
        fs::read_to_string(self.skipped_file()).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    /// Updates the copy from the working tree, and returns its mutations.
    pub fn update(&self) -> Result<Vec<Mutation>> {
        let args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
        let listing =
            Command::new("git").args(args).current_dir(&self.checkout).output().context("cannot run git")?;
        ensure!(listing.status.success(), "{} is not a Git checkout", self.checkout.display());
        let listing = String::from_utf8(listing.stdout)?;
        let files: BTreeSet<&str> = listing.split('\0').filter(|file| self.checkout.join(file).is_file()).collect();
        for path in &self.paths {
            ensure!(files.iter().any(|file| file.starts_with(path)), "{path} does not exist; update `Area::paths`");
        }
        let (skipped, mut mutations) = (self.skipped_functions(), Vec::new());
        for file in &files {
            let mut contents = fs::read(self.checkout.join(file)).with_context(|| format!("cannot read {file}"))?;
            let is_source = file.ends_with(".rs") && !file.ends_with("/tests.rs");
            if is_source && self.paths.iter().any(|path| file.starts_with(path)) {
                let rewritten = rewrite(file, str::from_utf8(&contents)?, &skipped, &mut mutations);
                contents = rewritten.with_context(|| format!("cannot parse {file}"))?.into_bytes();
            } else if *file == CORE_ROOT {
                contents.extend(SWITCH_MODULE.as_bytes());
            }
            write_if_changed(&self.source_dir().join(file), &contents)?;
        }
        write_if_changed(&self.source_dir().join(SWITCH_FILE), include_bytes!("switch.rs"))?;
        self.remove_deleted_files(&files)?;
        ensure!(mutations.len() <= MAX_MUTATIONS, "a build can contain at most {MAX_MUTATIONS} mutations");
        Ok(mutations)
    }

    fn remove_deleted_files(&self, files: &BTreeSet<&str>) -> Result<()> {
        let list = self.dir.join("copied-files");
        for file in fs::read_to_string(&list).unwrap_or_default().lines().filter(|file| !files.contains(file)) {
            fs::remove_file(self.source_dir().join(file)).ok();
        }
        write_if_changed(&list, Vec::from_iter(files.iter().copied()).join("\n").as_bytes())
    }

    /// Updates and builds the copy, with these test programs. A function whose mutations do not compile is skipped.
    pub fn build(&self, tests: &[&str]) -> Result<(Vec<Mutation>, Vec<Program>)> {
        loop {
            let mutations = self.update()?;
            let (is_built, messages) = self.run_cargo(tests)?;
            if is_built {
                return Ok((mutations, messages.iter().filter_map(program).collect()));
            }
            let mut skipped = self.skipped_functions();
            let errors: Vec<&Value> =
                messages.iter().map(|it| &it["message"]).filter(|message| message["level"] == "error").collect();
            let spans = errors.iter().filter_map(|error| error["spans"].as_array()).flatten();
            let is_affected = |mutation: &&Mutation| {
                spans.clone().any(|span| {
                    let line = span["line_start"].as_u64().unwrap_or(0) as usize;
                    span["file_name"] == *mutation.file && mutation.function_lines.contains(&line)
                })
            };
            let affected: BTreeSet<String> =
                mutations.iter().filter(is_affected).map(Mutation::function_key).collect();
            if affected.is_empty() {
                let rendered: String = errors.iter().filter_map(|error| error["rendered"].as_str()).collect();
                bail!("{rendered}the copy in {} does not build", self.source_dir().display());
            }
            affected.iter().for_each(|function| eprintln!("Skipping {function}: its mutations do not compile."));
            skipped.extend(affected);
            write_if_changed(&self.skipped_file(), Vec::from_iter(skipped).join("\n").as_bytes())?;
        }
    }

    /// Returns whether the build succeeded, and Cargo's messages.
    fn run_cargo(&self, tests: &[&str]) -> Result<(bool, Vec<Value>)> {
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        cargo.args(["build", "--locked", "--release", "--workspace", "--bins", "--message-format=json"]);
        cargo.args(tests.iter().flat_map(|test| ["--test", test]));
        for (packages, level) in [(&UNOPTIMIZED_PACKAGES[..], 0), (&OPTIMIZED_PACKAGES[..], 2)] {
            for package in packages {
                cargo.arg("--config").arg(format!("profile.release.package.{package}.opt-level={level}"));
            }
        }
        // The simulator is the part that changes between measurements.
        cargo.args(["--config", "profile.release.package.symbolon-sim.incremental=true"]);
        cargo.current_dir(self.source_dir()).env("CARGO_TARGET_DIR", self.dir.join("build"));
        let output = cargo.stderr(Stdio::inherit()).output().context("cannot run cargo")?;
        Ok((output.status.success(), crate::json_lines(&output.stdout).collect()))
    }
}

fn program(message: &Value) -> Option<Program> {
    Some(Program {
        name: message["target"]["name"].as_str()?.to_owned(),
        path: message["executable"].as_str()?.into(),
        package_dir: Path::new(message["manifest_path"].as_str()?).parent()?.to_owned(),
        is_test: message["profile"]["test"] == true,
    })
}
