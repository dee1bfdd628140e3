//! Measures how many automatic mutations of Symbolon its seeds and tests catch. `make mutation` runs it.
//!
//! One build contains the mutations of all areas. Each seed and test runs once to record the mutations that it
//! reaches. Each mutation of a random sample is then tried on those cases, until one fails.

mod case;
mod rewrite;
mod scratch;
#[expect(dead_code, reason = "only the rewritten code calls the switches")]
mod switch;
mod trial;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::Write;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use clap::{Parser, ValueEnum};
use serde_json::Value;

use crate::case::{Case, Input, RecordedCase};
use crate::rewrite::Mutation;
use crate::scratch::{Program, Scratch};

/// These are built for every area, because their dependencies enable features, which would otherwise cause a rebuild.
const TEST_PROGRAMS: [&str; 2] = ["core", "node"];

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Area {
    /// Replication, membership, keys, validity, merging and the driver; only seeds run
    Distributed,
    /// Authorization and sign-in; tests and seeds run
    Authorization,
}

impl Area {
    fn paths(self) -> &'static [&'static str] {
        match self {
            Area::Distributed => &[
                "core/src/admission/",
                "core/src/crdt/",
                "core/src/gossip/",
                "core/src/keys/",
                "core/src/replica/",
                "core/src/state/merge/",
                "core/src/state/settings_merge.rs",
                "core/src/state/validity.rs",
                "node/server/src/driver.rs",
            ],
            Area::Authorization => {
                &["core/src/admin/authorize.rs", "core/src/login/", "core/src/oauth/", "core/src/state/guard.rs"]
            }
        }
    }

    fn contains(self, mutation: &Mutation) -> bool {
        self.paths().iter().any(|path| mutation.file.starts_with(path))
    }
}

/// Measures how many automatic mutations the seeds and tests catch
#[derive(Parser)]
struct Options {
    /// The code to mutate
    #[arg(long, value_enum, default_value = "distributed")]
    area: Area,
    /// The number of mutations to try
    #[arg(long, default_value_t = 150)]
    sample: usize,
    /// Selects the sample; use another number for a fresh one
    #[arg(long, default_value_t = 0)]
    draw: u64,
    /// Samples only the mutations whose name contains this text, such as catch_up.rs:42; can be repeated
    #[arg(long, value_name = "TEXT")]
    only: Vec<String>,
    /// Prints the sample, without building or trying it
    #[arg(long)]
    list: bool,
    /// The number of core seeds, from 0, among which those that reach a mutation are chosen
    #[arg(long, default_value_t = 2000)]
    core_seeds: u64,
    /// The same for turmoil seeds
    #[arg(long, default_value_t = 100)]
    turmoil_seeds: u64,
    /// The number of processes; defaults to the number of CPU cores
    #[arg(long)]
    jobs: Option<NonZeroUsize>,
    /// The directory for the copy of the source, its build and the results
    #[arg(long, default_value = "target/mutation")]
    dir: PathBuf,
}

impl Options {
    /// The numbers of the sampled mutations. A hash that ignores line numbers orders them, so that a sample stays
    /// nearly the same when the code changes.
    fn draw_sample(&self, mutations: &[Mutation]) -> Result<Vec<usize>> {
        let (mut occurrences, mut ranked) = (BTreeMap::new(), Vec::new());
        for (number, mutation) in mutations.iter().enumerate() {
            let key = (mutation.function_key(), &mutation.change);
            let occurrence = *occurrences.entry(key.clone()).and_modify(|count| *count += 1).or_insert(0_u64);
            let is_selected =
                self.only.is_empty() || self.only.iter().any(|text| mutation.to_string().contains(text));
            if is_selected && self.area.contains(mutation) {
                ranked.push((
                    BuildHasherDefault::<DefaultHasher>::new().hash_one((self.draw, key, occurrence)),
                    number,
                ));
            }
        }
        ensure!(!ranked.is_empty(), "no mutation matches --only; --list shows their names");
        ranked.sort_unstable();
        Ok(ranked.into_iter().take(self.sample).map(|(_, number)| number).collect())
    }

    fn cases<'a>(&self, programs: &'a [Program]) -> Result<Vec<Case<'a>>> {
        let program = programs.iter().find(|it| it.name == "symbolon-sim").context("the simulator was not built")?;
        let seeds = |mode, count| (0..count).map(move |seed| Case { program, input: Input::Seed { mode, seed } });
        let mut cases = Vec::from_iter(seeds("core", self.core_seeds).chain(seeds("turmoil", self.turmoil_seeds)));
        for program in programs.iter().filter(|program| program.is_test && self.area == Area::Authorization) {
            cases.extend(case::list_tests(program)?);
        }
        Ok(cases)
    }

    /// Applies `work` to the items on several threads, and returns the results in their order.
    fn in_parallel<'a, T: Sync, R: Send>(
        &self,
        items: &'a [T],
        work: impl Fn(&'a T) -> Result<R> + Sync,
    ) -> Result<Vec<R>> {
        let next = AtomicUsize::new(0);
        let worker = || {
            let indices = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
            Vec::from_iter(indices.map_while(|index| Some((index, work(items.get(index)?)))))
        };
        let jobs = self.jobs.or(std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        let results: BTreeMap<usize, Result<R>> = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..jobs).map(|_| scope.spawn(worker)).collect();
            threads.into_iter().flat_map(|thread| thread.join().expect("a worker does not panic")).collect()
        });
        results.into_values().collect()
    }

    /// Records what each case reaches. A case that fails without a mutation would catch every one, so it is left out.
    fn record<'a>(&self, cases: &'a [Case<'a>], dir: &Path) -> Result<Vec<RecordedCase<'a>>> {
        eprintln!("Recording which mutations {} seeds and tests reach.", cases.len());
        fs::create_dir_all(dir)?;
        let recorded = self.in_parallel(cases, |case| case.record(dir))?;
        for (case, _) in cases.iter().zip(&recorded).filter(|(_, recorded)| recorded.is_none()) {
            eprintln!("warning: {case} fails without a mutation, and is not used");
        }
        let passing: Vec<_> = recorded.into_iter().flatten().collect();
        ensure!(!passing.is_empty(), "no seed or test passes; this tool requires `sh` and the command `timeout`");
        Ok(passing)
    }
}

fn json_lines(output: &[u8]) -> impl Iterator<Item = Value> {
    output.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok())
}

fn main() -> Result<()> {
    let options = Options::parse();
    let scratch = Scratch {
        checkout: std::env::current_dir()?,
        dir: std::path::absolute(&options.dir)?,
        paths: Area::value_variants().iter().flat_map(|area| area.paths()).copied().collect(),
    };
    let mutations = scratch.update()?;
    // A mistake in the options is reported before the build.
    let sample = options.draw_sample(&mutations)?;
    if options.list {
        return Ok(sample.iter().try_for_each(|number| writeln!(std::io::stdout(), "{}", mutations[*number]))?);
    }
    let (mutations, programs) = scratch.build(&TEST_PROGRAMS)?;
    let (sample, cases) = (options.draw_sample(&mutations)?, options.cases(&programs)?);
    let recorded = options.record(&cases, &scratch.dir.join("reached"))?;

    let path = scratch.dir.join("results.tsv");
    let results = File::create(&path).with_context(|| format!("cannot write {}", path.display()))?;
    let done = AtomicUsize::new(0);
    let trials = options.in_parallel(&sample, |number| {
        let trial = trial::run(*number, &mutations[*number], &recorded)?;
        (&results).write_all(format!("{}\n", trial.line()).as_bytes())?;
        eprintln!("{}/{} {}", done.fetch_add(1, Ordering::Relaxed) + 1, sample.len(), trial.line());
        Ok(trial)
    })?;
    print!("\n{}", trial::summary(&trials));
    let total = mutations.iter().filter(|mutation| options.area.contains(mutation)).count();
    println!("\nTried {} of {total} mutations. {} lists them.", trials.len(), path.display());
    scratch.skipped_functions().iter().for_each(|function| println!("Not mutated: {function}"));
    Ok(())
}
