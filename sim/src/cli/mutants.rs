//! `symbolon-sim mutants`: plants known bugs one by one, and runs seeds until a check notices each of them.
//!
//! A few bugs are so rare that random seeds would take too long, or appear only in the `whole` world. Each of those has
//! a plan, and is counted separately.

mod compare;

use std::cmp::Reverse;
use std::io::Write as _;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use serde::Serialize;
use symbolon_engine::cli::{Misasked, Shrinking};
use symbolon_engine::fleet::{command, named, quietly};

use super::Ended;
use crate::hunt::Catch;
use crate::mutants::{self, CATALOGUE, CatalogueEntry};
use crate::report::out;
use crate::worlds::core_mode::Planted;

/// The bugs to plant, and how long to look for each.
#[derive(Args)]
pub struct Mutants {
    /// Tests only this mutant.
    #[arg(long, value_name = "NAME")]
    only: Option<Planted>,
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
    shrinking: Shrinking,
    /// Then compares random and guided search on the N mutants that random search took longest to catch.
    #[arg(long, value_name = "N", default_value_t = 0)]
    compare: usize,
    /// Compares random and guided search on these mutants, and skips the search for all others.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', conflicts_with_all = ["only", "known", "list"])]
    compare_only: Vec<Planted>,
    /// The number of starts over which a comparison takes the median.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=1000))]
    starts: u64,
    /// Prints one JSON object for each mutant.
    #[arg(long)]
    json: bool,
    /// Lists the mutants and the rules that they break, without running them.
    #[arg(long)]
    list: bool,
}

#[derive(Default, Serialize)]
struct HuntReport<'a> {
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

pub(super) fn mutants(arguments: &Mutants) -> Result<Ended> {
    if arguments.list {
        for member in CATALOGUE {
            let by = member.directed().map_or(String::new(), |directed| format!("\n    caught by {}", directed.file));
            writeln!(out(), "{}\n    {}\n    {}{by}", member.name, member.does, member.source)?;
        }
        return Ok(Ended::Well);
    }
    if !cfg!(feature = "mutants") {
        bail!(Misasked(mutants::NOT_BUILT.into()));
    }
    if !arguments.compare_only.is_empty() {
        let members = CATALOGUE.iter().filter(|member| arguments.compare_only.contains(&member.planted));
        compare::compare(arguments, &members.collect::<Vec<_>>())?;
        return Ok(Ended::Well);
    }
    let wanted = |member: &&CatalogueEntry| arguments.only.is_none_or(|only| only == member.planted);
    let (by_plan, by_seeds): (Vec<&CatalogueEntry>, Vec<_>) =
        CATALOGUE.iter().filter(wanted).partition(|member| member.directed().is_some());
    let (mut missed, mut times) = (0, Vec::new());
    for (members, of) in [(by_seeds, "random seeds"), (by_plan, "dedicated scenarios")] {
        let mut caught = 0;
        for member in &members {
            let (is_caught, spent) = one(arguments, member)?;
            caught += usize::from(is_caught);
            times.extend(member.directed().is_none().then_some((Reverse(spent), *member)));
        }
        missed += members.len() - caught;
        if !arguments.json && !members.is_empty() {
            writeln!(out(), "{caught} of {} mutants caught by {of}\n", members.len())?;
        }
    }
    times.sort_by_key(|(spent, _)| *spent);
    let slowest: Vec<_> = times.into_iter().take(arguments.compare).map(|(_, member)| member).collect();
    compare::compare(arguments, &slowest)?;
    Ok(if missed == 0 { Ended::Well } else { Ended::Badly })
}

/// Looks for one bug, and prints the result. Returns whether a check noticed the bug, and the CPU time.
fn one(arguments: &Mutants, member: &CatalogueEntry) -> Result<(bool, Duration)> {
    let (name, world, directed) = (member.name, member.world(), member.directed());
    let first = (!arguments.known).then_some(arguments.from);
    let hunt = quietly(|| crate::hunt::hunt(member, first, Duration::from_secs(arguments.seconds)));
    let cpu_s = (hunt.spent.as_secs_f64() * 1000.0).round() / 1000.0;
    let line = HuntReport { name, directed: directed.is_some(), seeds: hunt.runs, cpu_s, ..HuntReport::default() };
    let Some(Catch { found, plan, failure }) = &hunt.catch else {
        match arguments.json {
            true => writeln!(out(), "{}", serde_json::to_string(&line)?)?,
            false => writeln!(out(), "{name:<26} NOT CAUGHT in {} runs, {cpu_s:.0} CPU-s", hunt.runs)?,
        }
        return Ok((false, hunt.spent));
    };
    let bound = arguments.shrinking.bound(&world);
    let wanted = hunt.catch.as_ref().filter(|_| !arguments.no_shrink);
    let shrunk = quietly(|| wanted?.shrink(member, bound));
    let (check, acts) = (failure.check, plan.acts.len());
    let failure = quietly(|| named(&world, plan, failure.clone())).sentence(&plan.nodes);
    if arguments.json {
        let line = HuntReport {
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
    writeln!(out(), "    {}\n    {failure}", command(&world, "replay", found))?;
    Ok((true, hunt.spent))
}
