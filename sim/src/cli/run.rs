//! `symbolon-sim run`: runs a plan in one of the three worlds, and prints what came of each step and expectation.

mod live;

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use symbolon_engine::cli::{Misasked, text_of};
use symbolon_engine::fleet::{named, replay_file};
use symbolon_engine::report::skipped;

use super::Ended;
use crate::numbers::milliseconds;
use crate::plan::Plan;
use crate::report::{ActRecord, Failed, RunReport, Screen, Simulated, out};
use crate::simulation;
use crate::worlds::core_mode::Planted;
use crate::worlds::live::Ports;
use crate::worlds::{Cannot, core_mode, turmoil_mode};

/// The plan to run, and where.
#[derive(Args)]
pub struct RunOptions {
    /// The scenario file, such as scenarios/demo.toml.
    file: PathBuf,
    /// The mode in which the plan runs.
    #[arg(long, value_enum, default_value = "live")]
    world: WorldChoice,
    /// Overrides the plan's seed, which determines latencies, losses and all other random choices.
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Enables this mutant (simulated modes only); `mutants --list` lists the names.
    #[arg(long = "bug", value_name = "NAME")]
    planted: Option<Planted>,
    /// Uses the `short` duration of each `traffic` step (live mode only).
    #[arg(long)]
    short: bool,
    /// Keeps the nodes running after the last step, until Ctrl-C (live mode only).
    #[arg(long)]
    interactive: bool,
    /// The first node's port; the other nodes use the following ports. `auto` selects free ports (live mode only).
    #[arg(long, default_value = "8080")]
    ports: Ports,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum WorldChoice {
    /// The state machine alone, with simulated network, disks and clocks. A run takes milliseconds.
    #[value(name = "core", alias = "quick")]
    Quick,
    /// The production node on a simulated network. A run takes about a second.
    #[value(name = "turmoil", alias = "whole")]
    Whole,
    /// Real processes on this machine, connected over loopback.
    Live,
}

/// Reads the plan, runs it in its world, and prints the result.
pub(super) fn run(arguments: &RunOptions) -> Result<Ended> {
    let file = arguments.file.display().to_string();
    let mut plan = Plan::parse(&file, &text_of(&arguments.file)?).map_err(|error| Misasked(error.to_string()))?;
    plan.seed = arguments.seed.unwrap_or(plan.seed);
    let cannot = match arguments.world {
        WorldChoice::Quick => core_mode::cannot(&plan),
        WorldChoice::Whole => turmoil_mode::cannot(&plan),
        WorldChoice::Live => crate::worlds::live::cannot(&plan),
    };
    if let Some(Cannot { line, problem }) = cannot {
        bail!(Misasked(format!("{file}:{line}: {problem}")));
    }
    match arguments.world {
        WorldChoice::Quick | WorldChoice::Whole if arguments.interactive => {
            bail!(Misasked("--interactive requires live mode; use --world live".into()))
        }
        WorldChoice::Quick => simulated(arguments, &file, &plan, simulation::World::Quick),
        WorldChoice::Whole => simulated(arguments, &file, &plan, simulation::World::Whole),
        WorldChoice::Live if arguments.planted.is_some() => {
            bail!(Misasked("--bug works only in simulation; select a simulated mode with --world".into()))
        }
        WorldChoice::Live => live::run(arguments, &file, &plan),
    }
}

/// Runs the plan in a simulated world, and then prints each act with its simulated time.
fn simulated(arguments: &RunOptions, file: &str, plan: &Plan, world: simulation::World) -> Result<Ended> {
    let screen = Screen::new(arguments.json);
    let (begin, simulation) = (Instant::now(), world.with(arguments.planted));
    let mut verdict = match world {
        simulation::World::Quick => core_mode::run_planted(plan, arguments.planted),
        simulation::World::Whole => turmoil_mode::run_planted(plan, arguments.planted).verdict,
    };
    verdict.failure = verdict.failure.map(|failure| named(&simulation, plan, failure));
    let record = RunReport {
        pass: verdict.failure.is_none(),
        elapsed_ms: milliseconds(begin.elapsed()),
        simulated: Some(summary(plan, &verdict)),
        acts: verdict.acts.iter().map(|done| ActRecord::simulated(&plan.acts[done.act], done)).collect(),
        ..RunReport::new(file, world.name(), plan)
    };
    if !record.pass {
        screen.failure(&record);
    }
    screen.story(file, plan.nodes.len(), world.mode(), &plan.story);
    screen.line("");
    let folded = skipped::summary(record.acts.iter().filter_map(ActRecord::skip_reason));
    for (done, act) in verdict.acts.iter().zip(&record.acts) {
        plan.acts[done.act].scene.iter().for_each(|scene| screen.scene(scene));
        if folded.is_none() || act.skip_reason().is_none() {
            screen.act(act);
        }
    }
    folded.iter().for_each(|folded| screen.line(&format!("\n    {folded}")));
    screen.verdict(&record);
    if !record.pass {
        let command = replay_file(&simulation, &arguments.file, arguments.seed);
        screen.line(&format!("  To see the events that led to the failure:\n  {command}\n"));
    }
    if arguments.json {
        writeln!(out(), "{}", serde_json::to_string_pretty(&record)?)?;
    }
    screen.check()?;
    Ok(if record.pass { Ended::Well } else { Ended::Badly })
}

fn summary(plan: &Plan, verdict: &core_mode::Verdict) -> Simulated {
    let failed = verdict.failure.as_ref().map(|failure| Failed {
        check: failure.check,
        at_ms: failure.at_ms,
        node: failure.node.map(|node| plan.nodes[node].clone()),
        what: failure.what.clone(),
    });
    Simulated {
        seed: plan.seed,
        converged_ms: verdict.converged_ms,
        trace: verdict.trace.iter().take(8).map(|byte| format!("{byte:02x}")).collect(),
        failed,
    }
}
