//! Selects the plan for a command: either generated from a seed or read from a file.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use clap::Args;

use super::UsageError;
use crate::failure::Failure;
use crate::report::print_note;
use crate::seed_runner::{command_line, replay_command, replay_plan_file};
use crate::world::{Plan, World};

/// The message printed when a command requires a failing plan, but the plan passes.
pub(super) const NO_FAILURE: &str = "this plan does not fail";

/// A plan's file that was named on the command line. It is read only once, because it may be a pipe.
#[derive(Clone, Debug)]
pub struct PlanFile {
    /// The path, as it was given.
    pub path: PathBuf,
    text: OnceLock<String>,
}

impl From<OsString> for PlanFile {
    fn from(path: OsString) -> PlanFile {
        PlanFile { path: path.into(), text: OnceLock::new() }
    }
}

impl PlanFile {
    /// The file's name in messages.
    pub fn name(&self) -> String {
        self.path.display().to_string()
    }

    pub(super) fn text(&self) -> Result<String, UsageError> {
        let text = self.text.get().cloned().map_or_else(|| read_text(&self.path), Ok)?;
        Ok(self.text.get_or_init(|| text).clone())
    }

    /// The plan in the file.
    ///
    /// # Errors
    /// The file cannot be read, or is not a valid plan.
    pub fn read<P: Plan>(&self) -> Result<P, UsageError> {
        P::read(&self.name(), &self.text()?).map_err(UsageError)
    }
}

/// A command that can take its plan from a file. A saved failure selects the world in which the command runs, so the
/// program must read that file first.
pub trait PlanCommand {
    /// The file, unless the command generates its plans.
    fn plan_file(&self) -> Option<&PlanFile>;
}

/// The source of a plan, as given on the command line: a seed or a file.
#[derive(Clone, Debug)]
pub enum PlanSource {
    /// A seed.
    Seed(u64),
    /// The file of a plan.
    File(PlanFile),
}

impl PlanSource {
    pub(super) fn file(&self) -> Option<&PlanFile> {
        match self {
            PlanSource::Seed(_) => None,
            PlanSource::File(file) => Some(file),
        }
    }
}

impl std::str::FromStr for PlanSource {
    type Err = String;

    fn from_str(text: &str) -> Result<PlanSource, String> {
        if text.bytes().all(|byte| byte.is_ascii_digit()) {
            return text
                .parse()
                .map(PlanSource::Seed)
                .map_err(|_| format!("{text} is not a valid seed: expected an unsigned 64-bit integer"));
        }
        if text.ends_with(".toml") || Path::new(text).exists() {
            return Ok(PlanSource::File(OsString::from(text).into()));
        }
        Err(format!("{text:?} is neither a seed, such as 42, nor a plan file, such as plan.toml"))
    }
}

/// The arguments that select one plan.
#[derive(Args)]
pub(super) struct PlanSelection {
    /// A seed, such as 42, or a plan file, such as plan.toml.
    plan: PlanSource,
    /// Overrides the plan's seed, which determines latencies, losses and all other random choices.
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
}

impl PlanSelection {
    pub(super) fn new(plan: PlanSource, seed: Option<u64>) -> PlanSelection {
        PlanSelection { plan, seed }
    }

    pub(super) fn file(&self) -> Option<&PlanFile> {
        self.plan.file()
    }

    /// Reads the plan from its file, or generates it from the seed as this world does.
    pub(super) fn read<W: World>(&self, world: &W) -> Result<W::Plan, UsageError> {
        let mut plan = match &self.plan {
            PlanSource::Seed(seed) => world.draw(*seed),
            PlanSource::File(file) => {
                let name = file.name();
                let plan: W::Plan = file.read()?;
                if let Some(problem) = world.refusal(&name, &plan) {
                    return Err(UsageError(problem));
                }
                world.unsupported(&name, &plan).iter().for_each(|problem| print_note(&format!("warning: {problem}")));
                world.warnings(&name, &plan).iter().for_each(|warning| print_note(warning));
                plan
            }
        };
        world.adopt(&mut plan);
        self.seed.into_iter().for_each(|seed| plan.reseed(seed));
        Ok(plan)
    }

    /// Prints warnings about lines of the plan's file. A generated plan has no lines that the user could correct.
    pub(super) fn print_warnings(&self, warnings: &[(usize, String)]) {
        if let PlanSource::File(file) = &self.plan {
            for (line, problem) in warnings {
                print_note(&format!("warning: {}:{line}: {problem}", file.name()));
            }
        }
    }

    /// Rejects an output file that is the plan's own file.
    pub(super) fn check_output(&self, option: &str, output: Option<&Path>) -> Result<(), UsageError> {
        let (PlanSource::File(file), Some(output)) = (&self.plan, output) else { return Ok(()) };
        match (file.path.canonicalize(), output.canonicalize()) {
            (Ok(plan), Ok(output)) if plan == output => {
                Err(UsageError(format!("{option} would overwrite the plan {}; choose another file", file.name())))
            }
            _ => Ok(()),
        }
    }

    /// The seed that generates the plan, if the plan is exactly that of a seed.
    pub(super) fn generating_seed(&self) -> Option<u64> {
        match (&self.plan, self.seed) {
            (PlanSource::Seed(seed), None) => Some(*seed),
            _ => None,
        }
    }

    /// The command that runs the same plan again.
    pub(super) fn replay_command<W: World>(&self, world: &W, plan: &W::Plan) -> String {
        match (&self.plan, self.seed) {
            (PlanSource::Seed(seed), None) => replay_command(world, None, *seed),
            (PlanSource::Seed(plan), Some(seed)) => command_line(world, "replay", &format!("{plan} --seed {seed}")),
            (PlanSource::File(file), seed) => replay_plan_file(world, plan, &file.path, seed),
        }
    }
}

/// The text of a file that was named on the command line.
///
/// # Errors
/// The file cannot be read or decoded.
pub fn read_text(file: &Path) -> Result<String, UsageError> {
    crate::text::read(file).map_err(UsageError)
}

/// Says how a run with this failure, or none, differs from the one that the plan's file records, if it does.
pub(super) fn difference_from_record(plan: &impl Plan, failure: Option<&Failure>) -> Option<String> {
    plan.recorded_failure()?.difference(failure)
}

/// Prints a note on standard error if a run differs from the one that the plan's file records.
pub fn note_difference(plan: &impl Plan, failure: Option<&Failure>) {
    difference_from_record(plan, failure).iter().for_each(|difference| print_note(difference));
}
