//! Keeps a copy of the checkout with mutations in it, and builds that copy.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::Area;
use crate::rewrite::{Mutation, MutationId, rewrite};
use crate::switch::MAX_MUTATIONS;

const CORE_ROOT: &str = "core/src/lib.rs";
const SWITCH_FILE: &str = "core/src/mutation_switch.rs";
/// The lines that make the switches available to the core and to the crates above it.
const SWITCH_MODULE: &str = "extern crate self as symbolon_core;\n/// The switches.\npub mod mutation_switch;\n";
/// The authorization tests need these packages, but spend little time in them.
const UNOPTIMIZED_PACKAGES: [&str; 3] = ["symbolon-core-tests", "symbolon-import", "symbolon-node"];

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
    pub area: Area,
}

/// An unchanged file keeps its modification time, so that Cargo does not build it again.
pub fn write_if_changed(path: &Path, contents: &[u8]) -> Result<()> {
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

    /// Lists the mutations that do not compile, so that only the first build has to find them.
    pub fn skipped_file(&self) -> PathBuf {
        self.dir.join("skipped-mutations")
    }

    /// The files of the working tree that Git does not ignore.
    fn files(&self) -> Result<BTreeSet<String>> {
        let args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
        let listing =
            Command::new("git").args(args).current_dir(&self.checkout).output().context("cannot run git")?;
        ensure!(listing.status.success(), "{} is not a Git checkout", self.checkout.display());
        let listing = String::from_utf8(listing.stdout)?;
        let files: BTreeSet<&str> = listing.split('\0').filter(|file| self.checkout.join(file).is_file()).collect();
        for path in self.area.paths() {
            ensure!(files.iter().any(|file| file.starts_with(path)), "{path} does not exist; update `Area::paths`");
        }
        Ok(files.into_iter().map(str::to_owned).collect())
    }

    fn read(&self, file: &str) -> Result<Vec<u8>> {
        fs::read(self.checkout.join(file)).with_context(|| format!("cannot read {file}"))
    }

    /// All mutations of the area in the working tree.
    pub fn mutations(&self) -> Result<Vec<Mutation>> {
        let mut mutations = Vec::new();
        for file in self.files()?.iter().filter(|file| self.area.contains(file)) {
            let (_, found) = rewrite(file, str::from_utf8(&self.read(file)?)?, &[])
                .with_context(|| format!("cannot parse {file}"))?;
            mutations.extend(found);
        }
        Ok(mutations)
    }

    /// Updates the copy from the working tree, and returns the mutations that have a switch in it.
    fn update(&self, selected: &[MutationId]) -> Result<Vec<Mutation>> {
        ensure!(selected.len() <= MAX_MUTATIONS, "a build can contain at most {MAX_MUTATIONS} mutations");

        let files = self.files()?;
        let mut mutations = Vec::new();
        for file in &files {
            let mut contents = self.read(file)?;
            if self.area.contains(file) {
                let (rewritten, found) = rewrite(file, str::from_utf8(&contents)?, selected)
                    .with_context(|| format!("cannot parse {file}"))?;
                contents = rewritten.into_bytes();
                mutations.extend(found.into_iter().filter(|mutation| mutation.switch.is_some()));
            } else if *file == CORE_ROOT {
                contents.extend(SWITCH_MODULE.as_bytes());
            }
            write_if_changed(&self.source_dir().join(file), &contents)?;
        }
        write_if_changed(&self.source_dir().join(SWITCH_FILE), include_bytes!("switch.rs"))?;
        self.remove_deleted_files(&files)?;
        Ok(mutations)
    }

    fn remove_deleted_files(&self, files: &BTreeSet<String>) -> Result<()> {
        let list = self.dir.join("copied-files");
        for file in fs::read_to_string(&list).unwrap_or_default().lines().filter(|file| !files.contains(*file)) {
            fs::remove_file(self.source_dir().join(file)).ok();
        }
        write_if_changed(&list, Vec::from_iter(files.iter().cloned()).join("\n").as_bytes())
    }

    /// Updates and builds the copy. Returns the selected mutations that compile, in source order, and the programs.
    pub fn build(&self, mut selected: Vec<MutationId>) -> Result<(Vec<Mutation>, Vec<Program>)> {
        let mut skipped = fs::read_to_string(self.skipped_file()).unwrap_or_default();
        loop {
            selected.retain(|id| !skipped.lines().any(|line| line == id.0));
            let mutations = self.update(&selected)?;
            let (is_built, messages) = self.run_cargo()?;
            if is_built {
                // Only a successful build shows that the errors came from the mutations, and not from the source.
                write_if_changed(&self.skipped_file(), skipped.as_bytes())?;
                return Ok((mutations, messages.iter().filter_map(program).collect()));
            }

            let errors: Vec<&Value> =
                messages.iter().map(|it| &it["message"]).filter(|message| message["level"] == "error").collect();
            let spans = errors.iter().filter_map(|error| error["spans"].as_array()).flatten();
            let is_affected = |mutation: &&Mutation| {
                spans.clone().any(|span| {
                    let line = span["line_start"].as_u64().unwrap_or(0) as usize;
                    span["file_name"] == *mutation.file && mutation.function_lines.contains(&line)
                })
            };
            let affected: Vec<&Mutation> = mutations.iter().filter(is_affected).collect();
            if affected.is_empty() {
                let rendered: String = errors.iter().filter_map(|error| error["rendered"].as_str()).collect();
                bail!("{rendered}the copy in {} does not build", self.source_dir().display());
            }

            for mutation in affected {
                eprintln!("Skipping {mutation}: its function does not compile.");
                skipped += &format!("{}\n", mutation.id());
            }
        }
    }

    /// Returns whether the build succeeded, and Cargo's messages.
    fn run_cargo(&self) -> Result<(bool, Vec<Value>)> {
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        cargo.args([
            "build",
            "--locked",
            "--profile=sim",
            "--config=profile.sim.incremental=true",
            "--message-format=json",
        ]);
        match self.area {
            Area::Distributed => cargo.args(["-p", "symbolon-sim", "--bin", "symbolon-sim"]),
            Area::Authorization => cargo
                .args(["--workspace", "--bins", "--test", "core", "--test", "node"])
                .args(UNOPTIMIZED_PACKAGES.map(|name| format!("--config=profile.sim.package.{name}.opt-level=0"))),
        };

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
