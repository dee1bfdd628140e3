//! The plan of a [`Simulation`](super::Simulation), as TOML: nodes, network and disk conditions, requests and faults.

mod action;
mod validate;

use std::ops::Range;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub use action::{Action, Trigger};
pub(super) use validate::{MAX_DRIFT_PPM, MAX_NODES};

use crate::failure::FailureRecord;
use crate::span::Span;
use crate::world::Plan;

/// A plan: the requests of clients, and the faults of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Schedule<C> {
    /// A description of the plan, in a few sentences.
    #[serde(default)]
    pub story: String,
    /// The seed of all random choices during the run.
    #[serde(default)]
    pub seed: u64,
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// The time at which all faults end. No step may be later.
    pub until: Span,
    /// The speed and the fault rates of network and disks.
    #[serde(default, rename = "faults")]
    pub conditions: Conditions,
    /// How the plan failed when it was saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailureRecord>,
    /// The requests and faults.
    #[serde(default = "Vec::new", rename = "step", skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<ScheduledStep<C>>,
}

/// The speed and the fault rates of network and disks. Rates are in thousandths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
#[non_exhaustive]
pub struct Conditions {
    /// The maximum latency of a message.
    pub latency: Span,
    /// The maximum latency of a write.
    pub commit: Span,
    /// The rate of messages that are lost.
    #[serde(deserialize_with = "validate::deserialize_rate")]
    pub lost: u64,
    /// The rate of messages that are duplicated.
    #[serde(deserialize_with = "validate::deserialize_rate")]
    pub twice: u64,
    /// The rate of messages that are delayed by up to `slow_by`.
    #[serde(deserialize_with = "validate::deserialize_rate")]
    pub slow: u64,
    /// The maximum additional delay of a slow message.
    pub slow_by: Span,
    /// The rate of crashes that tear the first lost write; see [`Machine::tear_write`](super::Machine::tear_write).
    #[serde(deserialize_with = "validate::deserialize_rate")]
    pub torn: u64,
}

/// One step of a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ScheduledStep<C> {
    /// The true time of the step.
    pub at: Span,
    /// The name of the node. A partition has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The request or the fault.
    #[serde(rename = "do")]
    pub action: Action<C>,
}

impl<C> ScheduledStep<C> {
    /// Creates a step, for tests that extend a plan in code.
    pub fn new(at: Span, on: Option<&str>, action: Action<C>) -> ScheduledStep<C> {
        ScheduledStep { at, on: on.map(str::to_owned), action }
    }
}

impl Default for Conditions {
    fn default() -> Conditions {
        Conditions {
            latency: Span::from_ms(10),
            commit: Span::from_ms(2),
            lost: 0,
            twice: 0,
            slow: 0,
            slow_by: Span::from_ms(1000),
            torn: 0,
        }
    }
}

impl Conditions {
    pub(super) fn describe(self) -> String {
        let mut text = format!("message latency up to {}, write latency up to {}", self.latency, self.commit);
        let slow = format!("messages are delayed by up to {}", self.slow_by);
        for (rate, what) in [
            (self.lost, "messages are lost"),
            (self.twice, "messages are duplicated"),
            (self.slow, &slow),
            (self.torn, "crashes tear a write"),
        ] {
            if rate > 0 {
                text += &format!("; {rate} of 1000 {what}");
            }
        }
        text
    }
}

impl<C> Schedule<C> {
    pub(super) fn node_index(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node == name)
    }

    /// The first millisecond after the last step.
    fn after_steps_ms(&self) -> u64 {
        self.steps.iter().map(|step| step.at.ms() + 1).max().unwrap_or(0)
    }

    /// The time at which all faults end.
    pub(super) fn heal_time_ms(&self) -> u64 {
        self.until.ms().max(self.after_steps_ms())
    }
}

impl<C: Clone + PartialEq + Serialize + DeserializeOwned + 'static> Plan for Schedule<C> {
    fn read(file: &str, text: &str) -> Result<Schedule<C>, String> {
        let plan: Schedule<C> = toml::from_str(text).map_err(|error| format!("{file}: {error}"))?;
        plan.validate().map_err(|problem| format!("{file}: {problem}"))?;
        Ok(plan)
    }

    fn text(&self) -> String {
        self.to_toml().unwrap_or_else(|error| format!("# cannot serialize this plan: {error}\n"))
    }

    fn recorded_failure(&self) -> Option<&FailureRecord> {
        self.failure.as_ref()
    }

    fn record_failure(&mut self, record: FailureRecord) {
        self.failure = Some(record);
    }

    fn story(&self) -> &str {
        &self.story
    }

    fn size(&self) -> String {
        format!("{} nodes, faults until {}", self.nodes.len(), self.until)
    }

    fn weather(&self) -> Vec<String> {
        vec![self.conditions.describe()]
    }

    fn nodes(&self) -> &[String] {
        &self.nodes
    }

    fn acts(&self) -> usize {
        self.steps.len()
    }

    fn delete(&mut self, steps: Range<usize>) {
        self.steps.drain(steps);
    }

    fn end_at(&mut self, at_ms: u64) {
        self.steps.retain(|step| step.at.ms() <= at_ms);
    }

    fn forgive(&mut self) {}

    fn simplifications() -> &'static [fn(&mut Schedule<C>)] {
        &[
            |plan| plan.conditions = Conditions::default(),
            |plan| plan.conditions.lost = 0,
            |plan| plan.conditions.twice = 0,
            |plan| plan.conditions.slow = 0,
            |plan| plan.conditions.torn = 0,
            |plan| plan.conditions.latency = Conditions::default().latency,
            |plan| plan.conditions.commit = Conditions::default().commit,
            |plan| plan.until = plan.until.min(Span::from_ms(plan.after_steps_ms().max(1))),
        ]
    }

    /// Removes only the last node. Machines know nodes by index, and their reports would no longer match the names.
    fn leave(&mut self, node: usize) {
        let is_last = node + 1 == self.nodes.len();
        let Some(name) = self.nodes.pop_if(|_| is_last) else { return };
        self.steps.retain_mut(|step| step.on.as_ref() != Some(&name) && step.action.remove_node(&name));
    }

    fn reseed(&mut self, seed: u64) {
        self.seed = seed;
    }
}

impl<C: Clone + Serialize> Schedule<C> {
    /// The plan as TOML, with each action on one line.
    fn to_toml(&self) -> Result<String, toml::ser::Error> {
        let mut text = toml::to_string(&Schedule { steps: Vec::new(), ..self.clone() })?;
        for step in &self.steps {
            text += &format!("\n[[step]]\nat = \"{}\"\n", step.at);
            if let Some(node) = &step.on {
                text += &format!("on = {}\n", toml::Value::from(node.as_str()));
            }
            text += "do = ";
            step.action.serialize(toml::ser::ValueSerializer::new(&mut text))?;
            text.push('\n');
        }
        Ok(text)
    }
}
