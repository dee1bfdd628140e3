//! `symbolon-sim run`: runs a plan in one of the three worlds, and prints what came of each step and expectation.

mod live;

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use symbolon_engine::cli::{Misasked, text_of};
use symbolon_engine::fleet::named;

use super::Ended;
use crate::numbers::milliseconds;
use crate::plan::Plan;
use crate::report::{ActRecord, Failed, RunReport, Screen, Simulated, out};
use crate::simulation;
use crate::worlds::live::Ports;
use crate::worlds::{Cannot, quick, whole};

/// The plan to run, and where.
#[derive(Args)]
pub struct RunOptions {
    /// The file of the plan, as in scenarios/demo.toml.
    file: PathBuf,
    /// The world in which the plan runs.
    #[arg(long, value_enum, default_value = "live")]
    world: WorldChoice,
    /// Makes traffic as short as the plan allows (only in the live world).
    #[arg(long)]
    short: bool,
    /// Keeps the nodes running at the end, until Ctrl-C (only in the live world).
    #[arg(long)]
    interactive: bool,
    /// The port of the first node; the others take the next ones. `auto` takes free ports (only in the live world).
    #[arg(long, default_value = "8080")]
    ports: Ports,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum WorldChoice {
    /// Replicas without sockets and disks, in simulated time: a run takes milliseconds.
    #[value(name = "core", alias = "quick")]
    Quick,
    /// The production node on a simulated network: a run takes seconds.
    #[value(name = "turmoil", alias = "whole")]
    Whole,
    /// Real processes on this machine, which talk over loopback.
    Live,
}

/// Reads the plan, runs it in its world, and prints the result.
pub(super) fn run(arguments: &RunOptions) -> Result<Ended> {
    let file = arguments.file.display().to_string();
    let plan = Plan::parse(&file, &text_of(&arguments.file)?).map_err(|error| Misasked(error.to_string()))?;
    let cannot = match arguments.world {
        WorldChoice::Quick => quick::cannot(&plan),
        WorldChoice::Whole => whole::cannot(&plan),
        WorldChoice::Live => crate::worlds::live::cannot(&plan),
    };
    if let Some(Cannot { line, problem }) = cannot {
        bail!(Misasked(format!("{file}:{line}: {problem}")));
    }
    match arguments.world {
        WorldChoice::Quick | WorldChoice::Whole if arguments.interactive => {
            bail!(Misasked("--interactive needs nodes that stay: --world live".into()))
        }
        WorldChoice::Quick => simulated(arguments, &file, &plan, simulation::World::Quick),
        WorldChoice::Whole => simulated(arguments, &file, &plan, simulation::World::Whole),
        WorldChoice::Live => live::run(arguments, &file, &plan),
    }
}

/// Runs the plan in a simulated world, and then prints each act with its simulated time.
fn simulated(arguments: &RunOptions, file: &str, plan: &Plan, world: simulation::World) -> Result<Ended> {
    let screen = Screen::new(arguments.json);
    screen.story(file, plan.nodes.len(), world.mode(), &plan.story);
    screen.line("");
    let begin = Instant::now();
    let mut verdict = match world {
        simulation::World::Quick => quick::run(plan),
        simulation::World::Whole => whole::run(plan).verdict,
    };
    verdict.failure = verdict.failure.map(|failure| named(&world.with(None), plan, failure));
    let mut record =
        RunReport { plan: file.into(), world: world.name(), pass: verdict.failure.is_none(), ..RunReport::default() };
    record.elapsed_ms = milliseconds(begin.elapsed());
    for done in &verdict.acts {
        let act = &plan.acts[done.act];
        if let Some(scene) = &act.scene {
            screen.scene(scene);
        }
        let told = ActRecord::simulated(act, done);
        screen.act(&told);
        if !told.pass {
            screen.line(&format!("\n    {file}:{}: this did not hold", act.line));
        }
        record.acts.push(told);
    }
    record.simulated = Some(summary(plan, &verdict));
    screen.verdict(&record);
    if !record.pass {
        screen.line(&format!("  What led there: symbolon-sim replay {file}\n"));
    }
    if arguments.json {
        writeln!(out(), "{}", serde_json::to_string_pretty(&record)?)?;
    }
    screen.check()?;
    Ok(if record.pass { Ended::Well } else { Ended::Badly })
}

fn summary(plan: &Plan, verdict: &quick::Verdict) -> Simulated {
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
