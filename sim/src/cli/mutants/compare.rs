//! Compares the CPU time that random and guided search need to catch a mutant, as medians over several starts.

use std::io::Write as _;
use std::time::Duration;

use anyhow::Result;
use serde::Serialize;
use symbolon_engine::mutant_search::{self, SearchOutcome};
use symbolon_engine::search;
use symbolon_engine::seed_runner::without_panic_output;

use super::MutantOptions;
use crate::mutants::CatalogueEntry;
use crate::plan::Plan;
use crate::report::out;
use crate::simulation::Simulation;

/// The distance between two starts. No search runs this many seeds. It ends in 7, so that ten starts end in ten
/// different digits: the last digit of a seed selects its kind of plan.
const SEED_STRIDE: u64 = 1_000_007;

/// The searches of one method for one mutant.
#[derive(Serialize)]
struct SearchTimes {
    /// The CPU time of each start. A search that reached the limit counts with the time that it used.
    cpu_s: Vec<f64>,
    median_cpu_s: f64,
    /// The number of starts that did not catch the mutant.
    missed: usize,
}

#[derive(Serialize)]
struct Comparison {
    compared: &'static str,
    random: SearchTimes,
    guided: SearchTimes,
}

impl SearchTimes {
    /// Runs a search from each start. The starts lie beyond `--from`, whose result selected the mutant.
    fn measure(
        arguments: &MutantOptions,
        world: &Simulation,
        hunt: fn(&Simulation, u64, Duration) -> SearchOutcome<Plan>,
    ) -> SearchTimes {
        let limit = Duration::from_secs(arguments.seconds);
        let starts = (1..=arguments.starts).map(|number| arguments.from.wrapping_add(number * SEED_STRIDE));
        let hunts: Vec<_> = starts.map(|start| without_panic_output(|| hunt(world, start, limit))).collect();
        let cpu_s: Vec<f64> = hunts.iter().map(|hunt| hunt.spent.as_millis() as f64 / 1000.0).collect();
        let missed = hunts.iter().filter(|hunt| hunt.catch.is_none()).count();
        SearchTimes { median_cpu_s: median(cpu_s.clone()), cpu_s, missed }
    }

    /// Whether the median includes a search that reached the limit, so that the true median is higher.
    fn is_lower_bound(&self) -> bool {
        self.missed * 2 >= self.cpu_s.len()
    }

    fn format_columns(&self) -> String {
        let median = format!("{}{:.2}", if self.is_lower_bound() { ">" } else { "" }, self.median_cpu_s);
        format!("{median:>8} {:>6}", self.missed)
    }
}

/// The median of at least one value.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    (values[(values.len() - 1) / 2] + values[values.len() / 2]) / 2.0
}

/// Prints a row for each mutant as soon as it is measured, and then the totals.
pub(super) fn compare(arguments: &MutantOptions, members: &[&CatalogueEntry]) -> Result<()> {
    if members.is_empty() {
        return Ok(());
    }
    if !arguments.json {
        let (starts, seconds) = (arguments.starts, arguments.seconds);
        writeln!(out(), "Median CPU-seconds to catch a mutant, over {starts} starts of at most {seconds} s each")?;
        writeln!(out(), "{:<30} {:>8} missed {:>8} missed  ratio", "mutant", "random", "guided")?;
    }
    let (mut random_s, mut guided_s) = (0.0, 0.0);
    for member in members {
        let random = SearchTimes::measure(arguments, &member.simulation(), mutant_search::find_mutant);
        let guided = SearchTimes::measure(arguments, &member.simulation(), search::find_mutant);
        random_s += random.median_cpu_s;
        guided_s += guided.median_cpu_s;
        if arguments.json {
            writeln!(out(), "{}", serde_json::to_string(&Comparison { compared: member.name, random, guided })?)?;
        } else {
            let ratio = guided.median_cpu_s / random.median_cpu_s;
            writeln!(
                out(),
                "{:<30} {} {} {ratio:>6.2}",
                member.name,
                random.format_columns(),
                guided.format_columns()
            )?;
        }
    }
    if !arguments.json {
        let ratio = guided_s / random_s;
        writeln!(out(), "{:<30} {random_s:>8.2} {:>6} {guided_s:>8.2} {:>6} {ratio:>6.2}", "sum of medians", "", "")?;
    }
    Ok(())
}
