//! Plans for a simulated cluster, as TOML: nodes, network and disk conditions, requests and faults.

use std::ops::Range;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Conditions;
use crate::chance::KeyedRng;
use crate::span::{Shift, Span};
use crate::world::Plan;

/// The maximum number of acts in a randomly drawn plan.
const MOST_ACTS: u64 = 30;
/// The faults of a drawn plan end at this time.
const STORM_MS: u64 = 8_000;

/// A plan: the requests of callers, and the faults of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Script<C> {
    /// A description of the plan, in a few sentences.
    #[serde(default)]
    pub story: String,
    /// The seed of everything that the plan leaves to chance.
    #[serde(default)]
    pub seed: u64,
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// The time at which all faults end.
    pub until: Span,
    /// The speed and the faults of network and disks until all faults end.
    #[serde(default, rename = "faults", alias = "weather")]
    pub weather: Weather,
    /// The requests and faults, by time.
    #[serde(default = "Vec::new", rename = "act")]
    pub acts: Vec<Act<C>>,
}

/// The speed and the faults of network and disks. Rates are in thousandths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Weather {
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
pub struct Act<C> {
    /// The true time at which the act happens.
    pub at: Span,
    /// The name of the node.
    pub on: String,
    /// The request or the fault.
    #[serde(rename = "do")]
    pub deed: Deed<C>,
}

/// A request to a node, or a fault that hits the node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed<C> {
    /// A caller sends this request.
    Call(C),
    /// The process ends at once, and begins again after this time.
    Crash(Span),
    /// Nothing reaches the node, and nothing leaves it, for this time.
    Cut(Span),
    /// From now on the node's clock is wrong by this much.
    Clock(Shift),
}

impl Default for Weather {
    fn default() -> Weather {
        Weather { latency: Span::of_ms(10), commit: Span::of_ms(2), lost: 0, twice: 0 }
    }
}

impl<C> Script<C> {
    /// Draws the plan of a seed; `call` draws the requests of callers.
    pub(super) fn draw(seed: u64, call: impl Fn(KeyedRng) -> C) -> Script<C> {
        let chance = KeyedRng::of(seed, 1);
        let nodes: Vec<String> = (1..=chance.at(1).between(2, 5)).map(|number| format!("n{number}")).collect();
        let rough = chance.at(2).permille(700);
        let weather = Weather {
            latency: Span::of_ms(chance.at(3).between(5, 120)),
            commit: Span::of_ms(chance.at(4).between(1, 200)),
            lost: if rough { chance.at(5).below(300) } else { 0 },
            twice: if rough { chance.at(6).below(100) } else { 0 },
        };
        let act = |number: u64| {
            let chance = chance.at(7).at(number);
            let lasts = Span::of_ms(chance.at(3).between(10, 2_000));
            let deed = match chance.at(2).below(10) {
                0 => Deed::Crash(lasts),
                1 => Deed::Cut(lasts),
                2 => Deed::Clock(Shift(chance.at(4).around(5_000))),
                _ => Deed::Call(call(chance.at(5))),
            };
            let on = nodes[chance.at(1).below(nodes.len() as u64) as usize].clone();
            Act { at: Span::of_ms(chance.at(0).below(STORM_MS)), on, deed }
        };
        let mut acts: Vec<Act<C>> = (0..chance.at(8).between(1, MOST_ACTS)).map(act).collect();
        acts.sort_by_key(|act| act.at);
        Script {
            story: format!("Generated from seed {seed}."),
            seed,
            nodes,
            until: Span::of_ms(STORM_MS),
            weather,
            acts,
        }
    }

    /// The index of the node with this name.
    fn place(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node == name)
    }
}

impl<C: Clone + PartialEq + Serialize + DeserializeOwned + 'static> Plan for Script<C> {
    fn read(file: &str, text: &str) -> Result<Script<C>, String> {
        let plan: Script<C> = toml::from_str(text).map_err(|error| format!("{file}: {error}"))?;
        if plan.nodes.is_empty() {
            return Err(format!("{file}: a plan needs a node, such as nodes = [\"n1\"]"));
        }
        match plan.acts.iter().find(|act| plan.place(&act.on).is_none()) {
            Some(act) => Err(format!("{file}: there is no node {:?}; there are {}", act.on, plan.nodes.join(", "))),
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

    fn delete(&mut self, acts: Range<usize>) {
        self.acts.drain(acts);
    }

    fn end_at(&mut self, at_ms: u64) {
        self.acts.retain(|act| act.at.ms() <= at_ms);
    }

    fn forgive(&mut self) {}

    fn simplifications() -> &'static [fn(&mut Script<C>)] {
        &[
            |plan| plan.weather = Weather::default(),
            |plan| plan.weather.lost = 0,
            |plan| plan.weather.twice = 0,
            |plan| plan.weather.latency = Weather::default().latency,
            |plan| plan.weather.commit = Weather::default().commit,
            |plan| plan.until = Span::of_ms(plan.acts.last().map_or(0, |act| act.at.ms()) + 1),
        ]
    }

    fn leave(&mut self, node: usize) {
        let name = self.nodes.remove(node);
        self.acts.retain(|act| act.on != name);
    }

    fn reseed(&mut self, seed: u64) {
        self.seed = seed;
    }
}
