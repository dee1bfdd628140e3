//! The lab: serves the engine's debugger page, and reruns a plan with the steps that the user adds to it.
//!
//! An intervention only edits the plan, so every run in the lab is an ordinary run that `replay` reproduces.

mod edit;
mod expectations;
mod experiments;
mod save;
mod server;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use symbolon_engine::debugger::{Baseline, render_interactive_page};
use symbolon_engine::{Inspection, Verdict, World as _};

pub(crate) use self::experiments::DEFAULT_SCENARIO;
use self::experiments::Experiment;
pub(crate) use self::server::serve;
use crate::modes::core_mode;
use crate::plan::{NodeSelector, Plan};
use crate::runner::{self, PlanEntryResult};
use crate::simulation::{Simulation, SimulationMode};

pub(crate) const SIMULATION: Simulation = Simulation { world: SimulationMode::Core, planted: None };

/// Each intervention keeps a whole run in memory, for Undo.
const MAX_INTERVENTIONS: usize = 64;

const USER_ACTIONS: &[&str] = &["add-user", "disable-user", "enable-user", "delete-user"];

/// A step to add after the event at `at_ms`.
#[derive(Deserialize, PartialEq)]
struct Intervention {
    at_ms: u64,
    on: NodeSelector,
    /// The step's `do` table.
    action: String,
}

/// A request of the page.
#[derive(Deserialize)]
struct Request {
    /// The [`Revision::id`] of the run that the page shows.
    run: String,
    #[serde(flatten)]
    command: Command,
}

#[derive(Deserialize)]
#[serde(tag = "command", rename_all = "kebab-case")]
enum Command {
    Intervene(Intervention),
    /// Runs an intervention while the user is still choosing it, so that `Intervene` need not wait for the run.
    Prepare(Intervention),
    /// Runs a guided experiment on the original plan.
    Experiment {
        name: String,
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
    /// How the plan differs from the baseline.
    summary: String,
    /// The revision from which this one was derived.
    baseline: Option<Arc<Revision>>,
    /// The time at which the added step completed.
    changed_ms: u64,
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
        Revision { run, plan, results, summary: String::new(), baseline: None, changed_ms: 0 }
    }

    /// Identifies the run by its plan, because different plans can have the same trace.
    fn id(&self) -> String {
        blake3::hash(self.plan.to_toml().as_bytes()).to_string()
    }

    /// The trace hash, abbreviated as `replay` prints it.
    fn trace(&self) -> String {
        data_encoding::HEXLOWER.encode(&self.run.verdict.trace[..8])
    }
}

/// An intervention that has been run on `base`, but not applied.
struct Prepared {
    base: Arc<Revision>,
    intervention: Intervention,
    result: Result<Revision>,
}

/// The state of one lab. A command that fails leaves it unchanged.
pub(crate) struct Lab {
    current: Arc<Revision>,
    earlier: Vec<Arc<Revision>>,
    prepared: Option<Prepared>,
    experiments: &'static [Experiment],
    /// The command that replays the original plan.
    replay: String,
    /// The only directory that the lab writes to.
    directory: PathBuf,
    /// The page with the result of the search for a passing branch, until the plan changes.
    branch_page: Option<String>,
}

impl Lab {
    pub(crate) fn new(plan: Plan, replay: String, directory: PathBuf) -> Lab {
        let experiments = experiments::for_plan(&plan);
        let current = Arc::new(Revision::run(plan));
        Lab { current, earlier: Vec::new(), prepared: None, experiments, replay, directory, branch_page: None }
    }

    /// Runs a command, and returns the new state for the page.
    fn execute(shared: &Mutex<Lab>, Request { run, command }: Request) -> Result<Value> {
        let mut lab = Lab::lock(shared);
        ensure!(run == lab.current.id(), "the run has changed; reload the page");
        let mut message = None;
        match command {
            Command::Intervene(intervention) => {
                lab.intervene(&intervention)?;
                message = Some(lab.current.summary.clone());
            }
            Command::Prepare(intervention) => {
                // Other commands must not wait for a run that may never be used.
                let base = Arc::clone(&lab.current);
                drop(lab);
                let result = edit::intervene(&base, &intervention);
                lab = Lab::lock(shared);
                lab.prepared = Some(Prepared { base, intervention, result });
            }
            Command::Experiment { name } => {
                lab.run_experiment(&name)?;
                message = Some(lab.current.summary.clone());
            }
            Command::Undo => {
                let Some(previous) = lab.earlier.pop() else { bail!("there is no intervention to undo") };
                lab.current = previous;
                lab.branch_page = None;
            }
            Command::FindPassingBranch => {
                ensure!(lab.current.run.verdict.failure.is_some(), "this run already passes");
                lab.branch_page = Some(lab.render(Baseline::PassingBranch));
            }
            Command::Save { name } => message = Some(save::save(&lab.current, &lab.directory, &name)?),
        }
        let mut state = lab.state();
        state["message"] = message.into();
        Ok(state)
    }

    fn lock(shared: &Mutex<Lab>) -> MutexGuard<'_, Lab> {
        // A command changes the lab only after its run has ended, so a panic leaves the lab consistent.
        shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn intervene(&mut self, intervention: &Intervention) -> Result<()> {
        let next = match self.prepared.take() {
            Some(one) if Arc::ptr_eq(&one.base, &self.current) && one.intervention == *intervention => one.result?,
            _ => edit::intervene(&self.current, intervention)?,
        };
        self.push(Revision { baseline: Some(Arc::clone(&self.current)), ..next })
    }

    fn run_experiment(&mut self, name: &str) -> Result<()> {
        let experiment = self.experiments.iter().find(|experiment| experiment.name == name);
        let experiment = experiment.with_context(|| format!("this plan has no experiment named {name:?}"))?;
        let next = experiment.run(self.earlier.first().unwrap_or(&self.current))?;
        self.push(next)
    }

    /// Makes a revision the current one, and keeps its predecessor for Undo.
    fn push(&mut self, next: Revision) -> Result<()> {
        ensure!(
            self.earlier.len() < MAX_INTERVENTIONS,
            "the limit is {MAX_INTERVENTIONS} interventions: save the scenario, and open it in a new lab"
        );
        self.earlier.push(std::mem::replace(&mut self.current, Arc::new(next)));
        self.branch_page = None;
        Ok(())
    }

    /// The variable `lab` of the page's script.
    fn state(&self) -> Value {
        json!({
            "run": self.current.id(),
            "trace": self.current.trace(),
            "interventions": self.earlier.len(),
            "changedAt": self.current.changed_ms,
            "experiments": self.experiments,
            "tokens": object_names(&self.current.plan, &["token"]),
            "users": object_names(&self.current.plan, USER_ACTIONS),
        })
    }

    fn page(&self) -> String {
        let previous = self.current.baseline.as_ref();
        let baseline = previous.map_or(Baseline::None, |one| Baseline::Previous(&one.run, &self.current.summary));
        self.branch_page.clone().unwrap_or_else(|| self.render(baseline))
    }

    fn render(&self, baseline: Baseline<'_>) -> String {
        let Revision { plan, run, .. } = &*self.current;
        // A `<` in a name could end the script element.
        let state = self.state().to_string().replace('<', "\\u003c");
        let script = format!("let lab = {state};\n{}", include_str!("lab.js"));
        let replay = if self.earlier.is_empty() { self.replay.as_str() } else { "" };
        render_interactive_page(&SIMULATION, plan, run, replay, baseline, &script)
    }
}

/// The distinct names that steps with these actions give or refer to, the latest first.
fn object_names(plan: &Plan, actions: &[&str]) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for step in plan.steps().filter(|step| actions.contains(&step.verb.key())) {
        let table = serde_json::to_value(&step.verb).unwrap_or_default();
        if let Some(name) = table[step.verb.key()].as_str().filter(|name| !name.contains(['*', '|'])) {
            names.retain(|other| other != name);
            names.insert(0, name.to_owned());
        }
    }
    names
}
