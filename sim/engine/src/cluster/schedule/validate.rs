//! Finds the mistakes in a plan that its syntax allows.

use std::collections::BTreeSet;

use super::{Action, Schedule, Scheduled};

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
        if let Some(name) = repeated(self.nodes.iter()) {
            return Err(format!("`nodes` lists {name:?} twice; give each node its own name"));
        }
        let rates = self.conditions;
        for (key, rate) in [("lost", rates.lost), ("twice", rates.twice), ("slow", rates.slow), ("torn", rates.torn)]
        {
            if rate > 1000 {
                return Err(format!("`faults.{key}` is {rate}; it is a rate in thousandths, from 0 to 1000"));
            }
        }
        for (index, step) in self.steps.iter().enumerate() {
            self.validate_step(step).map_err(|problem| format!("step {} (at {}): {problem}", index + 1, step.at))?;
        }
        Ok(())
    }

    fn validate_step(&self, step: &Scheduled<C>) -> Result<(), String> {
        let groups = step.action.groups();
        let grouped = || groups.iter().copied().flatten();
        if let Some(name) = step.on.iter().chain(grouped()).find(|name| self.index_of(name).is_none()) {
            return Err(format!("unknown node {name:?}; the nodes are {}", self.nodes.join(", ")));
        }
        if let Some(name) = repeated(grouped()) {
            return Err(format!("the step lists {name:?} twice; a node can be on only one side"));
        }
        match (&step.on, step.action.is_between_nodes()) {
            (None, false) => Err(format!("the step requires a node, such as on = {:?}", self.nodes[0])),
            (Some(_), true) => Err("a partition names its own nodes; remove `on`".into()),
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

fn repeated<'a>(mut names: impl Iterator<Item = &'a String>) -> Option<&'a String> {
    let mut seen = BTreeSet::new();
    names.find(|name| !seen.insert(*name))
}
