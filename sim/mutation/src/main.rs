//! Measures how many automatic mutations of Symbolon its seeds and tests catch. `make mutation` runs it.
//!
//! One build contains the mutations of a sample. Each seed and test runs once to record the mutations that it
//! reaches. Each mutation is then tried on those cases, until one fails.

mod case;
mod labelled;
mod rewrite;
mod scratch;
#[expect(dead_code, reason = "only the rewritten code calls the switches")]
mod switch;
mod trial;

use std::collections::BTreeMap;
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::Write;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use clap::{Parser, ValueEnum};
use serde_json::Value;

use crate::case::{Case, Input, RecordedCase};
use crate::labelled::{LabelledSample, RESULTS_FILE, SAMPLE_FILE};
use crate::rewrite::Mutation;
use crate::scratch::{Program, Scratch, write_if_changed};
use crate::trial::Trial;

const DEFAULT_SAMPLE_SIZE: usize = 150;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Area {
    /// Replication, membership, keys, validity, merging and the driver; seeds and saved plans run
    Distributed,
    /// Authorization and sign-in; tests run too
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
                "core/src/state/settings/merged_section.rs",
                "core/src/state/credentials/validity.rs",
                "node/server/src/driver.rs",
            ],
            Area::Authorization => &[
                "core/src/admin/authorize.rs",
                "core/src/login/",
                "core/src/oauth/",
                "core/src/state/store/guard.rs",
            ],
        }
    }

    fn contains(self, file: &str) -> bool {
        let is_source = file.ends_with(".rs") && !file.ends_with("/tests.rs");
        is_source && self.paths().iter().any(|path| file.starts_with(path))
    }
}

/// Measures how many automatic mutations the seeds and tests catch
///
/// Tries the harmful mutations of sim/mutation/sample.tsv, unless --area, --sample, --draw or --only draws another
/// sample. Repeat a command to resume it.
#[derive(Parser)]
struct Options {
    /// The code to mutate [default: distributed]
    #[arg(long, value_enum)]
    area: Option<Area>,
    /// The number of mutations to draw [default: 150]
    #[arg(long)]
    sample: Option<usize>,
    /// Selects the sample; use another number for a fresh one [default: 0]
    #[arg(long)]
    draw: Option<u64>,
    /// Makes --only select among the harmful mutations of sim/mutation/sample.tsv
    #[arg(long, conflicts_with_all = ["area", "sample", "draw"])]
    labelled: bool,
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
    fn area(&self) -> Area {
        self.area.unwrap_or(Area::Distributed)
    }

    fn uses_labelled_sample(&self) -> bool {
        self.labelled || (self.area.is_none() && self.sample.is_none() && self.draw.is_none() && self.only.is_empty())
    }

    /// Whether --only allows a mutation. Its name matches with or without the line number.
    fn allows(&self, mutation: &Mutation) -> bool {
        self.only.is_empty()
            || self.only.iter().any(|text| mutation.to_string().contains(text) || mutation.id().0.contains(text))
    }

    /// A hash that ignores line numbers orders the mutations, so that a sample stays nearly the same when the code
    /// changes.
    fn draw_sample<'a>(&self, mutations: &'a [Mutation]) -> Vec<&'a Mutation> {
        let mut sample: Vec<_> = mutations.iter().filter(|mutation| self.allows(mutation)).collect();
        sample.sort_by_cached_key(|mutation| {
            let key = (self.draw.unwrap_or(0), mutation.function_key(), &mutation.change, mutation.occurrence);
            BuildHasherDefault::<DefaultHasher>::new().hash_one(key)
        });
        sample.truncate(self.sample.unwrap_or(DEFAULT_SAMPLE_SIZE));
        sample
    }

    fn cases<'a>(&self, programs: &'a [Program]) -> Result<Vec<Case<'a>>> {
        let program = programs.iter().find(|it| it.name == "symbolon-sim").context("the simulator was not built")?;
        let seeds = |mode, count| (0..count).map(move |seed| Case { program, input: Input::Seed { mode, seed } });
        let mut cases = Vec::from_iter(seeds("core", self.core_seeds).chain(seeds("turmoil", self.turmoil_seeds)));
        cases.extend(case::list_saved_plans(program)?);
        for program in programs.iter().filter(|program| program.is_test && self.area() == Area::Authorization) {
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
        eprintln!("Recording which mutations {} seeds, plans and tests reach.", cases.len());
        fs::create_dir_all(dir)?;
        let recorded = self.in_parallel(cases, |case| case.record(dir))?;
        for (case, _) in cases.iter().zip(&recorded).filter(|(_, recorded)| recorded.is_none()) {
            eprintln!("warning: {case} fails without a mutation, and is not used");
        }
        let passing: Vec<_> = recorded.into_iter().flatten().collect();
        ensure!(!passing.is_empty(), "no seed or test passes; this tool requires `sh` and the command `timeout`");
        Ok(passing)
    }

    /// Tries the mutations of a build, and returns the trials in the same order.
    fn run_trials<'a>(&self, mutations: &'a [Mutation], programs: &[Program], dir: &Path) -> Result<Vec<Trial<'a>>> {
        let cases = self.cases(programs)?;
        let recorded = self.record(&cases, &dir.join("reached"))?;

        let done = AtomicUsize::new(0);
        self.in_parallel(mutations, |mutation| {
            let trial = trial::resume_or_run(mutation, &recorded, programs, &dir.join("trials"))?;
            eprintln!("{}/{} {}", done.fetch_add(1, Ordering::Relaxed) + 1, mutations.len(), trial.line());
            Ok(trial)
        })
    }
}

fn json_lines(output: &[u8]) -> impl Iterator<Item = Value> {
    output.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok())
}

fn main() -> Result<()> {
    let options = Options::parse();
    let scratch =
        Scratch { checkout: std::env::current_dir()?, dir: std::path::absolute(&options.dir)?, area: options.area() };

    let source = scratch.mutations()?;
    let labelled = options.uses_labelled_sample().then(LabelledSample::read).transpose()?;
    for id in labelled.iter().flat_map(|labelled| labelled.missing(&source)) {
        eprintln!("warning: this entry of {SAMPLE_FILE} is no longer in the source: {id}");
    }
    let sample = match &labelled {
        Some(labelled) => labelled.harmful(&source),
        None => options.draw_sample(&source),
    };

    let wanted: Vec<_> = sample.iter().filter(|mutation| options.allows(mutation)).collect();
    ensure!(!wanted.is_empty(), "no mutation matches the options; --list shows their names");
    if options.list {
        return Ok(wanted.iter().try_for_each(|mutation| writeln!(std::io::stdout(), "{mutation}"))?);
    }

    // The whole sample is built, so that --labelled uses the same build with and without --only.
    let (mut built, programs) = scratch.build(sample.iter().map(|mutation| mutation.id()).collect())?;
    built.retain(|mutation| options.allows(mutation));
    for mutation in wanted.iter().filter(|mutation| built.iter().all(|it| it.id() != mutation.id())) {
        eprintln!("warning: this mutation does not compile, and is not tried: {mutation}");
    }
    ensure!(!built.is_empty(), "no mutation compiles; delete {} to try again", scratch.skipped_file().display());

    let trials = options.run_trials(&built, &programs, &scratch.dir)?;
    let path = scratch.dir.join("results.tsv");
    write_if_changed(&path, String::from_iter(trials.iter().map(|trial| trial.line() + "\n")).as_bytes())?;
    print!("\n{}", trial::summary(&trials));
    println!("\nTried {} of {} mutations. {} lists them.", trials.len(), source.len(), path.display());

    if let Some(labelled) = labelled.filter(|_| options.only.is_empty()) {
        let score = labelled.score(&trials);
        let arguments = format!("--core-seeds {} --turmoil-seeds {}", options.core_seeds, options.turmoil_seeds);
        let results = labelled.results(&trials, &source);
        let contents = format!("# Written by `make mutation ARGS='{arguments}'`.\n# {score}\n{results}");
        write_if_changed(Path::new(RESULTS_FILE), contents.as_bytes())?;
        println!("{score} See {RESULTS_FILE}.");
    }
    Ok(())
}
