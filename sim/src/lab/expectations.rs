//! Derives the expectations of a saved scenario from the state in which its plan leaves the nodes.
//!
//! Runs are the expensive part of saving. One run collects the nodes' views, and another confirms all expectations.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, ensure};
use symbolon_core::oauth::{self, SignatureCache};
use symbolon_core::state::{Client, View};
use symbolon_core::time::Wall;

use super::{Revision, object_names};
use crate::checks::Check;
use crate::modes::core_mode;
use crate::observation::{Moment, Observation};
use crate::plan::Plan;
use crate::runner::phases::same_state;

/// The most objects of each kind that get expectations, so that the file stays readable.
const MAX_OBJECTS: usize = 4;
/// The most runs that are spent on confirming expectations.
const MAX_ATTEMPTS: usize = 8;
/// This run meets each expectation at once. Other seeds and modes may need time.
const WITHIN: &str = "5s";

/// Observes a run until its last plan entry ends.
struct EndState {
    end_ms: u64,
    /// The latest view of each running node, with its wall clock at `end_ms`.
    nodes: Vec<Option<(Arc<View>, Wall)>>,
    /// Tokens and client IDs, by their names in the plan.
    tokens: BTreeMap<String, String>,
    clients: BTreeMap<String, String>,
}

impl Check for EndState {
    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        // The error stops the run, whose remainder is not needed.
        ensure!(moment.at_ms <= self.end_ms, "the plan has ended");
        match observation {
            Observation::Published { after, wall, .. } => {
                self.nodes[moment.node] = Some((Arc::clone(after), Wall(wall.0 + (self.end_ms - moment.at_ms))));
                // A client's first display name is its name in the plan.
                for (id, client) in after.all::<Client>("") {
                    if !self.clients.values().any(|known| **known == **id) {
                        self.clients.insert(client.name.clone(), id.to_string());
                    }
                }
            }
            Observation::Ended => self.nodes[moment.node] = None,
            Observation::Issued(token) => drop(self.tokens.insert(token.name.clone(), token.token.clone())),
            _ => {}
        }
        Ok(())
    }
}

impl EndState {
    /// One expectation if `condition` is the same on all nodes, and otherwise one for each running node that has one.
    fn describe(&self, plan: &Plan, condition: impl Fn(&View, Wall) -> Option<String>) -> Vec<String> {
        let conditions = self.nodes.iter().map(|node| node.as_ref().and_then(|(view, wall)| condition(view, *wall)));
        let conditions: Vec<Option<String>> = conditions.collect();
        if conditions.windows(2).all(|pair| pair[0] == pair[1]) {
            return conditions.into_iter().take(1).flatten().collect();
        }
        let nodes = plan.nodes.iter().zip(conditions);
        nodes.filter_map(|(node, condition)| Some(format!("on = \"{node}\"\n{}", condition?))).collect()
    }

    fn expectations(&self, plan: &Plan) -> Vec<String> {
        let latest = |actions: &[&str]| object_names(plan, actions).into_iter().take(MAX_OBJECTS);
        let object = |kind: &str, name: &str, state: &str| {
            Some(format!("{kind} = {{ id = {}, is = \"{state}\" }}", toml::Value::String(name.into())))
        };
        let mut all = self.describe(plan, |view, _| Some(format!("ready = {}", view.readiness.is_ready())));
        for name in latest(&["token"]) {
            let Some(token) = self.tokens.get(&name) else { continue };
            all.extend(self.describe(plan, |view, wall| {
                // A node that is not ready does not introspect tokens.
                let is_active = oauth::verify(view, token, wall, &SignatureCache::default()).is_ok();
                object("token", &name, if is_active { "active" } else { "inactive" })
                    .filter(|_| view.readiness.is_ready())
            }));
        }
        for name in latest(&["add-user"]) {
            all.extend(self.describe(plan, |view, _| {
                let state = view.user(&name).map(|user| if user.is_disabled { "disabled" } else { "enabled" });
                object("user", &name, state.unwrap_or("gone"))
            }));
        }
        for name in latest(&["create-client"]) {
            let Some(id) = self.clients.get(&name) else { continue };
            all.extend(self.describe(plan, |view, _| {
                object("client", &name, if view.get::<Client>(id).is_some() { "visible" } else { "gone" })
            }));
        }
        let mut pairs = self.nodes.windows(2);
        if pairs.all(|pair| matches!(pair, [Some((one, _)), Some((other, _))] if same_state(one, other))) {
            all.push("converged = true".into());
        }
        all
    }
}

/// The text of a passing plan, followed by expectations with which it still passes and has the same trace.
pub(super) fn with_expectations(revision: &Revision) -> String {
    let Revision { plan, run, results, .. } = revision;
    let end_ms = results.last().map_or(0, |result| result.ended_ms);
    let nodes = vec![None; plan.nodes.len()];
    let mut state = EndState { end_ms, nodes, tokens: BTreeMap::new(), clients: BTreeMap::new() };
    core_mode::run_with_observer(plan, &mut state);

    let (original, mut expectations) = (plan.to_toml(), state.expectations(plan));
    for _ in 0..MAX_ATTEMPTS {
        let tables =
            expectations.iter().map(|condition| format!("\n[[expect]]\nwithin = \"{WITHIN}\"\n{condition}\n"));
        let text = format!("{original}{}", String::from_iter(tables));
        let Ok(extended) = Plan::parse("plan", &text) else { break };
        let verdict = core_mode::run(&extended);
        if verdict.failure.is_none() && verdict.trace == run.verdict.trace {
            return text;
        }
        // A view can change later in the millisecond in which the plan ends, so that an expectation is not yet met.
        let mut added = verdict.acts.iter().skip(plan.acts.len());
        let Some(unmet) = added.position(|result| result.saw.is_err() || result.ended_ms > end_ms) else { break };
        expectations.remove(unmet);
    }
    original
}
