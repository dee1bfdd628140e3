//! Plans for a simulated cluster, as TOML: nodes, network and disk conditions, requests and faults.

use std::ops::Range;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Conditions;
use crate::rng::KeyedRng;
use crate::span::{ClockShift, Span};
use crate::world::Plan;

/// The maximum number of steps in a generated plan.
const MAX_STEPS: u64 = 30;
/// The time at which the faults of a generated plan end.
const FAULT_PHASE_MS: u64 = 8_000;

/// A plan: the requests of callers, and the faults of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Script<C> {
    /// A description of the plan, in a few sentences.
    #[serde(default)]
    pub story: String,
    /// The seed for all random choices that the plan does not fix.
    #[serde(default)]
    pub seed: u64,
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// The time at which all faults end.
    pub until: Span,
    /// The fault profile, which applies until all faults end.
    #[serde(default, rename = "faults", alias = "weather")]
    pub weather: FaultProfile,
    /// The requests and faults, by time.
    #[serde(default = "Vec::new", rename = "act")]
    pub acts: Vec<ScriptStep<C>>,
}

/// The latencies and fault rates of the network and the disks. Rates are in thousandths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct FaultProfile {
    /// The longest time that a message takes.
    pub latency: Span,
    /// The longest time that a write takes.
    pub commit: Span,
    /// The rate of messages that are lost.
    pub lost: u64,
    /// The rate of messages that arrive twice.
    pub twice: u64,
}

/// A request or a fault at one node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ScriptStep<C> {
    /// The simulated time at which the step runs.
    pub at: Span,
    /// The name of the node.
    pub on: String,
    /// The request or the fault.
    #[serde(rename = "do")]
    pub deed: ScriptAction<C>,
}

/// A request to a node, or a fault that hits the node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ScriptAction<C> {
    /// A caller sends this request.
    Call(C),
    /// The process crashes, and restarts after this duration.
    Crash(Span),
    /// The node is isolated from the network for this duration.
    Cut(Span),
    /// From now on the node's clock is wrong by this much.
    Clock(ClockShift),
}

impl Default for FaultProfile {
    fn default() -> FaultProfile {
        FaultProfile { latency: Span::from_ms(10), commit: Span::from_ms(2), lost: 0, twice: 0 }
    }
}

impl<C> Script<C> {
    /// Generates the plan for a seed. `call` generates client requests.
    pub(super) fn generate(seed: u64, call: impl Fn(KeyedRng) -> C) -> Script<C> {
        let rng = KeyedRng::new(seed, 1);
        let nodes: Vec<String> = (1..=rng.at(1).between(2, 5)).map(|number| format!("n{number}")).collect();
        let is_lossy = rng.at(2).permille(700);
        let faults = FaultProfile {
            latency: Span::from_ms(rng.at(3).between(5, 120)),
            commit: Span::from_ms(rng.at(4).between(1, 200)),
            lost: if is_lossy { rng.at(5).below(300) } else { 0 },
            twice: if is_lossy { rng.at(6).below(100) } else { 0 },
        };
        let step = |number: u64| {
            let rng = rng.at(7).at(number);
            let duration = Span::from_ms(rng.at(3).between(10, 2_000));
            let action = match rng.at(2).below(10) {
                0 => ScriptAction::Crash(duration),
                1 => ScriptAction::Cut(duration),
                2 => ScriptAction::Clock(ClockShift(rng.at(4).plus_or_minus(5_000))),
                _ => ScriptAction::Call(call(rng.at(5))),
            };
            let on = nodes[rng.at(1).below(nodes.len() as u64) as usize].clone();
            ScriptStep { at: Span::from_ms(rng.at(0).below(FAULT_PHASE_MS)), on, deed: action }
        };
        let mut steps: Vec<ScriptStep<C>> = (0..rng.at(8).between(1, MAX_STEPS)).map(step).collect();
        steps.sort_by_key(|step| step.at);
        Script {
            story: format!("Generated from seed {seed}."),
            seed,
            nodes,
            until: Span::from_ms(FAULT_PHASE_MS),
            weather: faults,
            acts: steps,
        }
    }

    /// The index of the node with this name.
    fn index_of(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node == name)
    }
}

impl<C: Clone + PartialEq + Serialize + DeserializeOwned + 'static> Plan for Script<C> {
    fn read(file: &str, text: &str) -> Result<Script<C>, String> {
        let plan: Script<C> = toml::from_str(text).map_err(|error| format!("{file}: {error}"))?;
        if plan.nodes.is_empty() {
            return Err(format!("{file}: a plan needs a node, such as nodes = [\"n1\"]"));
        }
        match plan.acts.iter().find(|step| plan.index_of(&step.on).is_none()) {
            Some(step) => Err(format!("{file}: there is no node {:?}; there are {}", step.on, plan.nodes.join(", "))),
            None => Ok(plan),
        }
    }

    fn text(&self) -> String {
        toml::to_string(self).unwrap_or_else(|error| format!("# cannot serialize this plan: {error}\n"))
    }

    fn story(&self) -> &str {
        &self.story
    }

    fn size(&self) -> String {
        format!("{} nodes, faults until {}", self.nodes.len(), self.until)
    }

    fn weather(&self) -> Vec<String> {
        vec![Conditions::from(self.weather).describe()]
    }

    fn nodes(&self) -> &[String] {
        &self.nodes
    }

    fn acts(&self) -> usize {
        self.acts.len()
    }

    fn delete(&mut self, steps: Range<usize>) {
        self.acts.drain(steps);
    }

    fn end_at(&mut self, at_ms: u64) {
        self.acts.retain(|step| step.at.ms() <= at_ms);
    }

    fn forgive(&mut self) {}

    fn simplifications() -> &'static [fn(&mut Script<C>)] {
        &[
            |plan| plan.weather = FaultProfile::default(),
            |plan| plan.weather.lost = 0,
            |plan| plan.weather.twice = 0,
            |plan| plan.weather.latency = FaultProfile::default().latency,
            |plan| plan.weather.commit = FaultProfile::default().commit,
            |plan| plan.until = Span::from_ms(plan.acts.last().map_or(0, |step| step.at.ms()) + 1),
        ]
    }

    fn leave(&mut self, node: usize) {
        let name = self.nodes.remove(node);
        self.acts.retain(|step| step.on != name);
    }

    fn reseed(&mut self, seed: u64) {
        self.seed = seed;
    }
}
