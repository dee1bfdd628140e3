//! Validates a simulation plan after it is parsed: its nodes, and the times and targets of its steps.

use std::collections::BTreeSet;

use serde::de::Error as _;
use serde::{Deserialize as _, Deserializer};

use super::{Action, Schedule, ScheduledStep};

/// The maximum number of nodes in a plan.
pub(in crate::cluster) const MAX_NODES: usize = 1000;
/// A clock runs at least half as fast as true time, and at most one and a half times as fast.
pub(in crate::cluster) const MAX_DRIFT_PPM: i64 = 500_000;

impl<C> Schedule<C> {
    pub(super) fn validate(&self) -> Result<(), String> {
        if self.nodes.is_empty() {
            return Err("a plan requires at least one node, such as nodes = [\"n1\"]".into());
        }
        if self.nodes.len() > MAX_NODES {
            return Err(format!("a plan may have at most {MAX_NODES} nodes, and this one has {}", self.nodes.len()));
        }
        if let Some(name) = first_duplicate(self.nodes.iter()) {
            return Err(format!("`nodes` lists {name:?} twice; give each node its own name"));
        }
        for (index, step) in self.steps.iter().enumerate() {
            self.validate_step(step).map_err(|problem| format!("step {} (at {}): {problem}", index + 1, step.at))?;
        }
        Ok(())
    }

    fn validate_step(&self, step: &ScheduledStep<C>) -> Result<(), String> {
        if step.at > self.until {
            return Err(format!("all faults end earlier, at until = \"{}\"; increase `until`", self.until));
        }
        let groups = step.action.node_groups();
        let grouped = || groups.iter().copied().flatten();
        if let Some(name) = step.on.iter().chain(grouped()).find(|name| self.node_index(name).is_none()) {
            return Err(format!("unknown node {name:?}; the nodes are {}", self.nodes.join(", ")));
        }
        if let Some(name) = first_duplicate(grouped()) {
            return Err(format!("the step lists {name:?} twice; a node can be on only one side"));
        }
        match (&step.on, step.action.is_between_nodes()) {
            (None, false) => Err(format!("the step requires a node, such as on = {:?}", self.nodes[0])),
            (Some(_), true) => Err("`on` does not apply to a partition; remove it".into()),
            (None, true) if groups.len() < 2 || groups.iter().any(|group| group.is_empty()) => {
                Err("a partition requires at least two sides, each with at least one node".into())
            }
            _ => match step.action {
                Action::Drift(ppm) if !(-MAX_DRIFT_PPM..=MAX_DRIFT_PPM).contains(&ppm) => {
                    Err(format!("`drift` is in parts per million, from -{MAX_DRIFT_PPM} to {MAX_DRIFT_PPM}"))
                }
                _ => Ok(()),
            },
        }
    }
}

fn first_duplicate<'a>(mut names: impl Iterator<Item = &'a String>) -> Option<&'a String> {
    let mut seen = BTreeSet::new();
    names.find(|name| !seen.insert(*name))
}

/// Reads a rate in thousandths.
pub(super) fn deserialize_rate<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    let rate = u64::deserialize(deserializer).ok().filter(|rate| *rate <= 1000);
    rate.ok_or_else(|| D::Error::custom("expected a rate in thousandths, from 0 to 1000; write 100 for 10%"))
}
