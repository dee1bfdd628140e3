//! The command `history`: exports the client operations of a run, or of a range of seeds, for an independent checker.

use std::fs;
use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::Args;

use super::source::{PlanCommand, PlanFile, PlanSelection, PlanSource};
use super::{CommandStatus, UsageError};
use crate::history::{Format, export};
use crate::report::{out, print_note};
use crate::seed_runner::{Seeds, without_panic_output};
use crate::world::{Inspection, Plan, World};

/// If this many seeds at the start of a range have no client operations, the world is assumed not to record any.
const PROBED_SEEDS: usize = 20;

const PANIC_MESSAGE: &str = "the simulation panicked, so there is no history; replay the run to see where";

/// The runs whose client histories are exported, and the destination.
#[derive(Args)]
pub struct ExportHistory {
    /// A seed, such as 42, or a plan file, such as plan.toml.
    #[arg(required_unless_present = "seeds")]
    plan: Option<PlanSource>,
    /// Overrides the plan's seed, which determines latencies, losses and all other random choices.
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Exports one file for each seed of the range `A..B` (B is excluded) into the directory `--out`. Each seed
    /// generates its own plan, unless a plan is given.
    #[arg(long, value_name = "A..B", requires = "out")]
    seeds: Option<Seeds>,
    /// Writes the history to this file instead of standard output. With `--seeds`, this is a directory.
    #[arg(long, value_name = "PATH")]
    out: Option<PathBuf>,
    /// The file format. The default is `jepsen` if `--out` ends in `.edn`, and otherwise `porcupine`.
    #[arg(long, value_enum)]
    format: Option<Format>,
}

impl PlanCommand for ExportHistory {
    fn plan_file(&self) -> Option<&PlanFile> {
        self.plan.as_ref()?.file()
    }
}

impl ExportHistory {
    /// Runs the plan or the seeds in this world, and writes their client histories, including those of failed runs.
    pub fn run<W: World>(&self, world: &W) -> Result<CommandStatus> {
        let read = |source| {
            let selection = PlanSelection::new(source, self.seed);
            selection.check_output("--out", self.out.as_deref())?;
            selection.read(world)
        };
        let plan = self.plan.clone().map(read).transpose()?;
        let passed = match (plan, self.seeds.zip(self.out.as_ref())) {
            (plan, Some((seeds, directory))) => self.export_range(world, plan.as_ref(), seeds, directory)?,
            (plan, None) => self.export_one(world, &plan.context("expected a seed or a plan file")?)?,
        };
        Ok(if passed { CommandStatus::Well } else { CommandStatus::Badly })
    }

    fn output_format(&self) -> Format {
        let is_edn = self.out.as_ref().and_then(|out| out.extension()) == Some(Format::Jepsen.extension().as_ref());
        self.format.unwrap_or(if is_edn { Format::Jepsen } else { Format::Porcupine })
    }

    /// Returns whether the run passed.
    fn export_one<W: World>(&self, world: &W, plan: &W::Plan) -> Result<bool> {
        let run = inspect_run(world, plan).context(PANIC_MESSAGE)?;
        if run.details.operations.is_empty() {
            let problem = match &run.verdict.failure {
                Some(_) => UsageError(format!(
                    "the run recorded no client operations before it failed, so there is nothing to export\n{}",
                    describe_outcome(&run, plan)
                )),
                None => no_operations_error("the run"),
            };
            return Err(problem.into());
        }
        let text = export(&run.details.operations, plan.nodes(), self.output_format())?;
        match &self.out {
            Some(file) => write(file, &text)?,
            None => write!(out(), "{text}")?,
        }
        print_note(&summary_line(&run, plan));
        Ok(run.verdict.failure.is_none())
    }

    /// Returns whether all runs passed.
    fn export_range<W: World>(&self, world: &W, plan: Option<&W::Plan>, seeds: Seeds, dir: &Path) -> Result<bool> {
        let plan_of = |seed| match plan.cloned() {
            Some(mut plan) => {
                plan.reseed(seed);
                plan
            }
            None => world.draw(seed),
        };
        let is_empty = |seed| inspect_run(world, &plan_of(seed)).is_some_and(|run| run.details.operations.is_empty());
        if (seeds.first..seeds.end).take(PROBED_SEEDS).all(is_empty) {
            return Err(no_operations_error(&format!("the first seeds of {seeds}")).into());
        }
        fs::create_dir_all(dir).with_context(|| format!("cannot create the directory {}", dir.display()))?;
        let (format, mut passed) = (self.output_format(), true);
        for seed in seeds.first..seeds.end {
            let plan = plan_of(seed);
            let Some(run) = inspect_run(world, &plan) else {
                print_note(&format!("seed {seed}: {PANIC_MESSAGE}"));
                passed = false;
                continue;
            };
            let file = dir.join(format!("{seed}.{}", format.extension()));
            let text =
                export(&run.details.operations, plan.nodes(), format).with_context(|| format!("seed {seed}"))?;
            write(&file, &text)?;
            print_note(&format!("{}: {}", file.display(), summary_line(&run, &plan)));
            passed &= run.verdict.failure.is_none();
        }
        Ok(passed)
    }
}

/// Runs a plan and records its details. Returns `None` if the world panics.
fn inspect_run<W: World>(world: &W, plan: &W::Plan) -> Option<Inspection> {
    without_panic_output(|| catch_unwind(AssertUnwindSafe(|| world.inspect(plan, None)))).ok()
}

fn no_operations_error(runs: &str) -> UsageError {
    UsageError(format!(
        "{runs} recorded no client operations, so there is nothing to export. Add client requests to the plan. A \
         custom `World` must also record them in `World::inspect`, with `RunDetails::begin_operation` and \
         `RunDetails::end_operation`."
    ))
}

fn write(file: &Path, text: &str) -> Result<()> {
    fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))
}

/// One line with the size of the history and the engine's own verdict.
fn summary_line(run: &Inspection, plan: &impl Plan) -> String {
    let operations = &run.details.operations;
    let answered = operations.iter().filter(|operation| operation.returned.is_some()).count();
    format!("{answered} of {} operations answered, {}", operations.len(), describe_outcome(run, plan))
}

fn describe_outcome(run: &Inspection, plan: &impl Plan) -> String {
    match (run.verdict.failure.clone(), &run.verdict.history) {
        (Some(failure), Some(history)) => format!("FAIL {}", failure.with_plan_names(history).describe(plan.nodes())),
        (Some(failure), None) => format!("FAIL {}", failure.describe(plan.nodes())),
        (None, _) => "PASS".into(),
    }
}
