//! The lab: serves the engine's debugger page, and reruns a plan with the steps that the user adds to it.
//!
//! An intervention only edits the plan, so every run in the lab is an ordinary run that `replay` reproduces.

mod edit;
mod save;
mod server;

use std::path::PathBuf;

use anyhow::{Result, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use symbolon_engine::debugger::{Baseline, render_interactive_page};
use symbolon_engine::{Inspection, Verdict, World as _};

pub(crate) use self::server::serve;
use crate::modes::core_mode;
use crate::plan::{NodeSelector, Plan};
use crate::runner::{self, PlanEntryResult};
use crate::simulation::{Simulation, SimulationMode};

pub(crate) const SIMULATION: Simulation = Simulation { world: SimulationMode::Quick, planted: None };

/// Each intervention keeps a whole run in memory, for Undo.
const MAX_INTERVENTIONS: usize = 64;

/// A request of the page.
#[derive(Deserialize)]
#[serde(tag = "command", rename_all = "kebab-case")]
enum Command {
    /// Adds a step after the event at `at_ms`. `action` is the step's `do` table.
    Intervene {
        at_ms: u64,
        on: NodeSelector,
        action: String,
    },
    Undo,
    FindPassingBranch,
    Save {
        name: String,
    },
}

/// A plan and its run.
struct Revision {
    plan: Plan,
    run: Inspection,
    results: Vec<PlanEntryResult>,
    /// How the plan differs from the previous revision.
    summary: String,
}

impl Revision {
    fn run(plan: Plan) -> Revision {
        // `World::inspect` omits the times and outcomes of the plan's entries, but explains a failure more fully.
        let runner::Verdict { failure, trace, history, details, acts: results, .. } =
            core_mode::inspect_plan(&plan, None, None);
        let run = match failure {
            Some(_) => SIMULATION.inspect(&plan, None),
            None => Inspection::new(Verdict { trace, history, ..Verdict::default() }, details),
        };
        Revision { run, plan, results, summary: String::new() }
    }

    /// The trace hash, abbreviated as `replay` prints it.
    fn trace(&self) -> String {
        data_encoding::HEXLOWER.encode(&self.run.verdict.trace[..8])
    }
}

/// The state of one lab. A command that fails leaves it unchanged.
pub(crate) struct Lab {
    current: Revision,
    earlier: Vec<Revision>,
    /// The command that replays the original plan.
    replay: String,
    /// The only directory that the lab writes to.
    directory: PathBuf,
    /// The page with the result of the search for a passing branch, until the plan changes.
    branch_page: Option<String>,
}

impl Lab {
    pub(crate) fn new(plan: Plan, replay: String, directory: PathBuf) -> Lab {
        Lab { current: Revision::run(plan), earlier: Vec::new(), replay, directory, branch_page: None }
    }

    fn execute(&mut self, command: Command) -> Result<Value> {
        match command {
            Command::Intervene { at_ms, on, action } => {
                ensure!(
                    self.earlier.len() < MAX_INTERVENTIONS,
                    "the limit is {MAX_INTERVENTIONS} interventions: save the scenario, and open it in a new lab"
                );
                let next = edit::intervene(&self.current, at_ms, on, &action)?;
                self.earlier.push(std::mem::replace(&mut self.current, next));
                self.branch_page = None;
            }
            Command::Undo => {
                let Some(previous) = self.earlier.pop() else { bail!("there is no intervention to undo") };
                (self.current, self.branch_page) = (previous, None);
            }
            Command::FindPassingBranch => {
                ensure!(self.current.run.verdict.failure.is_some(), "this run already passes");
                self.branch_page = Some(self.render(Baseline::PassingBranch));
            }
            Command::Save { name } => {
                let message = save::save(&self.current, &self.directory, &name)?;
                return Ok(json!({ "trace": self.current.trace(), "message": message }));
            }
        }
        Ok(json!({ "trace": self.current.trace() }))
    }

    fn page(&self) -> String {
        let previous = self.earlier.last();
        let baseline = previous.map_or(Baseline::None, |one| Baseline::Previous(&one.run, &self.current.summary));
        self.branch_page.clone().unwrap_or_else(|| self.render(baseline))
    }

    fn render(&self, baseline: Baseline<'_>) -> String {
        let Revision { plan, run, .. } = &self.current;
        let state = json!({
            "trace": self.current.trace(),
            "interventions": self.earlier.len(),
            "tokens": save::object_names(plan, &["token"]),
            "users": save::object_names(plan, save::USER_ACTIONS),
        });
        // A `<` in a name could end the script element.
        let script =
            format!("const lab = {};\n{}", state.to_string().replace('<', "\\u003c"), include_str!("lab.js"));
        let replay = if self.earlier.is_empty() { self.replay.as_str() } else { "" };
        render_interactive_page(&SIMULATION, plan, run, replay, baseline, &script)
    }
}
