//! The command `explain`: finds the moment after which a failure could no longer be avoided, and prints what happened then.

use std::io::Write;

use anyhow::Result;
use clap::Args;
use clap::builder::RangedU64ValueParser;

use super::CommandStatus;
use super::source::{NO_FAILURE, PlanCommand, PlanFile, PlanSelection, note_difference};
use crate::explain::{ExplainBudget, Explanation, ReseedPoint, explain};
use crate::report::{describe, out};
use crate::seed_runner::without_panic_output;
use crate::world::{Plan as _, World};

/// The maximum number of timeline entries that are printed around the moment at which a failure became certain.
const MAX_ENTRIES: usize = 30;
/// The width of the bars.
const BAR_WIDTH: u64 = 30;

/// The failing plan, and how many runs the search may take.
#[derive(Args)]
pub struct ExplainCommand {
    #[command(flatten)]
    plan: PlanSelection,
    /// The number of points in time from which the run may be repeated with different random choices. Those between
    /// two points with the same result are skipped.
    #[arg(long, default_value_t = ExplainBudget::DEFAULT.points, value_parser = RangedU64ValueParser::<u64>::new().range(1..=1000))]
    points: u64,
    /// The number of runs to repeat from each point in time.
    #[arg(long, default_value_t = ExplainBudget::DEFAULT.salts, value_parser = RangedU64ValueParser::<u64>::new().range(1..=1000))]
    salts: u64,
}

impl PlanCommand for ExplainCommand {
    fn plan_file(&self) -> Option<&PlanFile> {
        self.plan.file()
    }
}

impl ExplainCommand {
    /// Repeats the plan in this world, and prints the moment at which its failure became certain.
    pub fn run(&self, world: &impl World) -> Result<CommandStatus> {
        let plan = self.plan.read(world)?;
        let budget = ExplainBudget { points: self.points, salts: self.salts };
        let mut out = out();
        let Some(explanation) = without_panic_output(|| explain(world, &plan, budget)) else {
            note_difference(&plan, None);
            writeln!(out, "{NO_FAILURE}")?;
            return Ok(CommandStatus::Well);
        };
        note_difference(&plan, Some(&explanation.failure));
        let failure = explanation.failure.clone().with_plan_names(&explanation.history);
        writeln!(out, "{}\n{}\n", self.plan.replay_command(world, &plan), failure.describe(plan.nodes()))?;
        print_failure_rates(&mut out, &explanation)?;
        print_critical_interval(&mut out, &explanation)?;
        writeln!(out, "\nEvents that led to the failure")?;
        for sentence in without_panic_output(|| world.inspect(&plan, None)).story {
            writeln!(out, "  {}", sentence.text)?;
        }
        Ok(CommandStatus::Badly)
    }
}

/// Prints, for each moment, how many of the runs that were repeated from that moment still failed.
fn print_failure_rates(out: &mut impl Write, explanation: &Explanation) -> Result<()> {
    writeln!(out, "Each row repeats the run, with different random choices from that time on.\n")?;
    writeln!(out, "     reseeded from  still fail")?;
    for point in &explanation.points {
        let filled = (point.failed * BAR_WIDTH).div_ceil(point.of.max(1)) as usize;
        let bar = format!("{}{}", "█".repeat(filled), "·".repeat(BAR_WIDTH as usize - filled));
        let mark = if Some(point.at_ms) == explanation.certain_ms { "  ← inevitable from here" } else { "" };
        let time = describe::seconds(point.at_ms);
        writeln!(out, "  {time:>16}  {bar}  {} of {}{mark}", point.failed, point.of)?;
    }
    Ok(())
}

/// Prints the moment at which the failure became certain, and what the timeline shows around it.
fn print_critical_interval(out: &mut impl Write, explanation: &Explanation) -> Result<()> {
    let is_frequent = |point: &ReseedPoint| 10 * point.failed >= 8 * point.of;
    if explanation.open_ms.is_some() && explanation.points.iter().all(is_frequent) {
        let usually = "Nearly every run fails, regardless of random choices: the plan's steps cause the failure.";
        return Ok(writeln!(out, "\n{usually}")?);
    }
    let (certain_ms, open_ms) = match (explanation.certain_ms, explanation.open_ms) {
        (Some(certain_ms), Some(open_ms)) => (certain_ms, open_ms),
        (Some(_), None) => {
            let always = "Every run fails, regardless of random choices: the plan alone causes the failure.";
            return Ok(writeln!(out, "\n{always}")?);
        }
        (None, _) => return Ok(writeln!(out, "\nThe failure did not become inevitable before the run ended.")?),
    };
    write!(
        out,
        "\nThe failure became inevitable between {} and {}",
        describe::seconds(open_ms),
        describe::seconds(certain_ms)
    )?;
    let nearby = explanation.nearby_entries();
    if nearby.is_empty() {
        return Ok(writeln!(out, ". The timeline has no events in that interval.")?);
    }
    writeln!(out, ":\n")?;
    let history = &explanation.history;
    for entry in nearby.iter().take(MAX_ENTRIES).map(|index| &history.entries[*index]) {
        let (time, node) = (describe::seconds(entry.at_ms), entry.node.map_or("", |node| history.node(node)));
        writeln!(out, "  {time:>10}  {node:<4}  {}", describe::entry(history, entry))?;
    }
    if nearby.len() > MAX_ENTRIES {
        writeln!(out, "  {:>10}  and {} more", "…", nearby.len() - MAX_ENTRIES)?;
    }
    Ok(())
}
