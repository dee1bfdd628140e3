//! The command `explain`: finds the moment after which a failure could no longer be avoided, and prints what happened then.

use std::io::Write;

use anyhow::Result;
use clap::Args;
use clap::builder::RangedU64ValueParser;

use super::Ended;
use super::source::{HOLDS, Selection};
use crate::explain::{Effort, Explained, explain};
use crate::fleet::quietly;
use crate::report::{out, words};
use crate::world::{Plan as _, World};

/// The most entries of the timeline that are printed around the moment at which a failure became certain.
const MOST: usize = 30;
/// The width of the bars.
const WIDTH: u64 = 30;

/// The failing plan, and how many runs the search may take.
#[derive(Args)]
pub struct Explain {
    #[command(flatten)]
    plan: Selection,
    /// The number of points in time at which to branch the run and repeat it with different random choices.
    #[arg(long, default_value_t = Effort::USUAL.points, value_parser = RangedU64ValueParser::<u64>::new().range(1..=1000))]
    points: u64,
    /// The number of runs to repeat from each point in time.
    #[arg(long, default_value_t = Effort::USUAL.salts, value_parser = RangedU64ValueParser::<u64>::new().range(1..=1000))]
    salts: u64,
}

impl Explain {
    /// Repeats the plan in this world, and prints the moment at which its failure became certain.
    pub fn run(&self, world: &impl World) -> Result<Ended> {
        let plan = self.plan.read(world)?;
        let effort = Effort { points: self.points, salts: self.salts };
        let mut out = out();
        let Some(explained) = quietly(|| explain(world, &plan, effort)) else {
            writeln!(out, "{HOLDS}")?;
            return Ok(Ended::Well);
        };
        let failure = explained.failure.clone().in_names(&explained.history);
        writeln!(out, "{}\n{}\n", self.plan.line(world), failure.sentence(plan.nodes()))?;
        shares(&mut out, &explained)?;
        moment(&mut out, &explained)?;
        writeln!(out, "\nEvents that led to the failure")?;
        for sentence in quietly(|| world.inspect(&plan, None)).story {
            writeln!(out, "  {}", sentence.text)?;
        }
        Ok(Ended::Badly)
    }
}

/// Prints, for each moment, how many of the runs that were repeated from that moment still failed.
fn shares(out: &mut impl Write, explained: &Explained) -> Result<()> {
    writeln!(out, "     reseeded from  still fail")?;
    for point in &explained.points {
        let filled = (point.failed * WIDTH).div_ceil(point.of.max(1)) as usize;
        let bar = format!("{}{}", "█".repeat(filled), "·".repeat(WIDTH as usize - filled));
        let mark = if Some(point.at_ms) == explained.certain_ms { "  ← inevitable from here" } else { "" };
        let time = words::seconds(point.at_ms);
        writeln!(out, "  {time:>16}  {bar}  {} of {}{mark}", point.failed, point.of)?;
    }
    Ok(())
}

/// Prints the moment at which the failure became certain, and what the timeline shows around it.
fn moment(out: &mut impl Write, explained: &Explained) -> Result<()> {
    let (certain_ms, open_ms) = match (explained.certain_ms, explained.open_ms) {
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
        words::seconds(open_ms),
        words::seconds(certain_ms)
    )?;
    let around = explained.around();
    if around.is_empty() {
        return Ok(writeln!(out, ". The timeline has no events in that interval.")?);
    }
    writeln!(out, ":\n")?;
    let history = &explained.history;
    for entry in around.iter().take(MOST).map(|place| &history.entries[*place]) {
        let (time, node) = (words::seconds(entry.at_ms), entry.node.map_or("", |node| history.node(node)));
        writeln!(out, "  {time:>10}  {node:<4}  {}", words::entry(history, entry))?;
    }
    if around.len() > MOST {
        writeln!(out, "  {:>10}  and {} more", "…", around.len() - MOST)?;
    }
    Ok(())
}
