//! `symbolon-sim mutants`: enables each mutant in turn, and runs seeds until a check detects it.
//!
//! Some mutants take random seeds too long to trigger, or require turmoil mode. Those have a dedicated scenario, and
//! are counted separately.

mod compare;

use std::cmp::Reverse;
use std::io::Write as _;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use serde::Serialize;
use symbolon_engine::cli::{ShrinkOptions, UsageError};
use symbolon_engine::seed_runner::{command_line, resolve_names, without_panic_output};

use super::CommandStatus;
use crate::active_mutant::ActiveMutant;
use crate::mutant_search::Detection;
use crate::mutants::{self, CATALOGUE, CatalogueEntry};
use crate::report::out;

/// The bugs to plant, and how long to look for each.
#[derive(Args)]
pub(crate) struct MutantOptions {
    /// Tests only this mutant.
    #[arg(long, value_name = "NAME")]
    only: Option<ActiveMutant>,
    /// The CPU time limit for each mutant, in seconds, excluding shrinking.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// The first seed to run for each mutant.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Starts each search at a seed that is known to catch the mutant.
    #[arg(long)]
    known: bool,
    /// Skips shrinking of the failing plans.
    #[arg(long)]
    no_shrink: bool,
    #[command(flatten)]
    shrinking: ShrinkOptions,
    /// Then compares random and guided search on the N mutants that random search took longest to catch.
    #[arg(long, value_name = "N", default_value_t = 0)]
    compare: usize,
    /// Compares random and guided search on these mutants, and skips the search for all others.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', conflicts_with_all = ["only", "known", "list"])]
    compare_only: Vec<ActiveMutant>,
    /// The number of starts over which a comparison takes the median.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=1000))]
    starts: u64,
    /// Prints one JSON object for each mutant.
    #[arg(long)]
    json: bool,
    /// Lists the mutants and the rules that they break, without running them. Marks those that this build lacks.
    #[arg(long)]
    list: bool,
}

#[derive(Default, Serialize)]
struct MutantReport<'a> {
    name: &'a str,
    /// Whether the bug has a plan of its own, so that no seed is searched.
    directed: bool,
    caught: bool,
    check: Option<&'a str>,
    seed: Option<u64>,
    plan: Option<&'a str>,
    seeds: u64,
    cpu_s: f64,
    acts: Option<usize>,
    acts_left: Option<usize>,
    /// Whether the shrunk plan is the smallest: the search was not cut short.
    least: Option<bool>,
    failure: Option<String>,
}

pub(super) fn mutants(arguments: &MutantOptions) -> Result<CommandStatus> {
    if arguments.list {
        for mutant in CATALOGUE {
            let by = mutant
                .directed_scenario()
                .map_or(String::new(), |directed| format!("\n    caught by {}", directed.file));
            let is_built = mutant.name.parse::<ActiveMutant>().is_ok();
            let mark = if is_built { "" } else { " (requires a build with `--features mutants`)" };
            writeln!(out(), "{}{mark}\n    {}\n    {}{by}", mutant.name, mutant.does, mutant.source)?;
        }
        return Ok(CommandStatus::Well);
    }
    if !cfg!(feature = "mutants") {
        bail!(UsageError(mutants::MUTANTS_NOT_BUILT.into()));
    }
    if !arguments.compare_only.is_empty() {
        let entries = CATALOGUE.iter().filter(|mutant| arguments.compare_only.contains(&mutant.planted));
        compare::compare(arguments, &entries.collect::<Vec<_>>())?;
        return Ok(CommandStatus::Well);
    }
    let wanted = |mutant: &&CatalogueEntry| arguments.only.is_none_or(|only| only == mutant.planted);
    let (by_plan, by_seeds): (Vec<&CatalogueEntry>, Vec<_>) =
        CATALOGUE.iter().filter(wanted).partition(|mutant| mutant.directed_scenario().is_some());
    let (mut missed, mut times) = (0, Vec::new());
    for (entries, of) in [(by_seeds, "random seeds"), (by_plan, "dedicated scenarios")] {
        let mut caught = 0;
        for mutant in &entries {
            let (is_caught, spent) = test_mutant(arguments, mutant)?;
            caught += usize::from(is_caught);
            times.extend(mutant.directed_scenario().is_none().then_some((Reverse(spent), *mutant)));
        }
        missed += entries.len() - caught;
        if !arguments.json && !entries.is_empty() {
            writeln!(out(), "{caught} of {} mutants caught by {of}\n", entries.len())?;
        }
    }
    times.sort_by_key(|(spent, _)| *spent);
    let slowest: Vec<_> = times.into_iter().take(arguments.compare).map(|(_, mutant)| mutant).collect();
    compare::compare(arguments, &slowest)?;
    Ok(if missed == 0 { CommandStatus::Well } else { CommandStatus::Badly })
}

/// Searches for one mutant and prints the result. Returns whether a check detected it, and the CPU time used.
fn test_mutant(arguments: &MutantOptions, mutant: &CatalogueEntry) -> Result<(bool, Duration)> {
    let (name, world, directed) = (mutant.name, mutant.simulation(), mutant.directed_scenario());
    let first = (!arguments.known).then_some(arguments.from);
    let hunt = without_panic_output(|| {
        crate::mutant_search::find_mutant(mutant, first, Duration::from_secs(arguments.seconds))
    });
    let cpu_s = (hunt.spent.as_secs_f64() * 1000.0).round() / 1000.0;
    let line =
        MutantReport { name, directed: directed.is_some(), seeds: hunt.runs, cpu_s, ..MutantReport::default() };
    let Some(Detection { found, plan, failure }) = &hunt.catch else {
        match arguments.json {
            true => writeln!(out(), "{}", serde_json::to_string(&line)?)?,
            false => writeln!(out(), "{name:<26} NOT CAUGHT in {} runs, {cpu_s:.0} CPU-s", hunt.runs)?,
        }
        return Ok((false, hunt.spent));
    };
    let bound = arguments.shrinking.limits(&world);
    let wanted = hunt.catch.as_ref().filter(|_| !arguments.no_shrink);
    let shrunk = without_panic_output(|| wanted?.shrink(mutant, bound));
    let (check, acts) = (failure.check, plan.acts.len());
    let failure = without_panic_output(|| resolve_names(&world, plan, failure.clone())).describe(&plan.nodes);
    if arguments.json {
        let line = MutantReport {
            caught: true,
            check: Some(check),
            seed: found.parse().ok(),
            plan: directed.map(|directed| directed.file),
            acts: Some(acts),
            acts_left: shrunk.as_ref().map(|shrunk| shrunk.plan.acts.len()),
            least: shrunk.as_ref().map(|shrunk| shrunk.limit.is_none()),
            failure: Some(failure),
            ..line
        };
        writeln!(out(), "{}", serde_json::to_string(&line)?)?;
        return Ok((true, hunt.spent));
    }
    let smaller = shrunk.map_or(String::new(), |shrunk| {
        let limit = shrunk.limit.map_or(String::new(), |limit| format!(" ({limit})"));
        format!("shrunk from {acts} to {} steps{limit}", shrunk.plan.acts.len())
    });
    writeln!(out(), "{name:<26} {check:<12} {cpu_s:>8.2} CPU-s  {smaller}")?;
    writeln!(out(), "    {}\n    {failure}", command_line(&world, "replay", found))?;
    Ok((true, hunt.spent))
}
