//! The actions `edit` and `inspect`, with which scenarios change and compare whole objects.

mod reads;
mod writes;

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use serde_json::{Map, Value};

use self::writes::Writer;
use super::impact::Impact;
use super::{Action, ActionDefinition};
use crate::plan::action::{EditObjects, InspectObjects, StepAction};
use crate::runner::SimulatedCluster;
use crate::runner::names::NameBindings;
use crate::runner::responses::{PendingCall, track_call};
use crate::runner::scheduler::must_be_refused;

const SIMULATED_ONLY_REASON: &str = "`edit` and `inspect` read the state of nodes, so they require a simulated mode";
const MAX_PATHS_IN_TITLE: usize = 3;

type Fields = Map<String, Value>;

impl ActionDefinition for EditObjects {
    fn action(&self) -> Action<'_> {
        object_action("edit", &self.objects, |cluster, node| self.send(cluster, node))
    }
}

impl ActionDefinition for InspectObjects {
    fn action(&self) -> Action<'_> {
        object_action("inspect", &self.objects, |cluster, node| self.compare(cluster, node))
    }
}

fn object_action<'a>(
    verb: &str,
    objects: &Fields,
    run: impl Fn(&mut dyn SimulatedCluster, usize) -> Result<()> + 'a,
) -> Action<'a> {
    let paths = Vec::from_iter(objects.keys().take(MAX_PATHS_IN_TITLE).map(String::as_str)).join(", ");
    let more = if objects.len() > MAX_PATHS_IN_TITLE { " and others" } else { "" };
    Action::new(format!("{verb} {paths}{more}")).simulated_only(Some(SIMULATED_ONLY_REASON)).with_effect(
        move |nodes, node| match nodes.stage().filter(|cluster| cluster.answers(node)).map(|it| run(it, node)) {
            None => Impact::skip(nodes, "the node is down or paused"),
            Some(Err(error)) => Impact::refuse(nodes, &format!("{error:#}")),
            Some(Ok(())) => Impact::Applied,
        },
    )
}

impl EditObjects {
    fn send(&self, cluster: &mut dyn SimulatedCluster, node: usize) -> Result<()> {
        let Some(view) = cluster.shown(node) else { bail!("the node has not started") };
        for (path, value) in &self.objects {
            let writer = Writer { view: &view, now: cluster.now(node), names: &cluster.run().names };
            let request = writer.request(&resolve_client(writer.names, path), with_nulls(value));
            let (call, core, http, bind_names) = request.map_err(|error| error.context(path.clone()))?.into_parts();
            let action =
                StepAction::from(EditObjects { objects: Fields::from_iter([(path.clone(), value.clone())]) });
            let (repeats, pending) =
                (!must_be_refused(cluster), PendingCall::new(cluster, node, &action, call, bind_names));
            cluster.run_mut().counts.calls += 1;
            let number = track_call(cluster, pending);
            cluster.ask(node, number, (core, http), repeats);
        }
        Ok(())
    }
}

impl InspectObjects {
    fn compare(&self, cluster: &dyn SimulatedCluster, node: usize) -> Result<()> {
        let Some(view) = cluster.shown(node) else { bail!("the node has not started") };
        let mut problems = Vec::new();
        for (path, expected) in &self.objects {
            let actual = reads::read(&view, cluster.now(node).wall, &resolve_client(&cluster.run().names, path))?;
            problems.extend(differences(path, &with_nulls(expected), &actual, &self.ignore));
        }
        if problems.is_empty() { Ok(()) } else { bail!(problems.join("; ")) }
    }
}

/// Replaces the name that `create-client` gave to a client by its ID.
fn resolve_client(names: &NameBindings, path: &str) -> String {
    let mut parts = Vec::from_iter(path.split('/'));
    if let ["clients", name, ..] | ["conflicts", "clients", name] = &mut parts[..]
        && let Some(client) = names.client(name)
    {
        *name = &client.id;
    }
    parts.join("/")
}

fn with_nulls(value: &Value) -> Value {
    match value {
        Value::String(text) if text == "null" => Value::Null,
        Value::Object(fields) => fields.iter().map(|(key, value)| (key.clone(), with_nulls(value))).collect(),
        other => other.clone(),
    }
}

fn differences(path: &str, expected: &Value, actual: &Value, ignored: &[String]) -> Vec<String> {
    match (expected.as_object(), actual.as_object()) {
        (Some(stated), Some(shown)) => {
            let keys = BTreeSet::from_iter(stated.keys().chain(shown.keys().filter(|key| !ignored.contains(key))));
            let compare = |key: &String| differences(&format!("{path}.{key}"), &expected[key], &actual[key], &[]);
            keys.into_iter().flat_map(compare).collect()
        }
        _ if expected == actual => Vec::new(),
        _ => vec![format!("{path} is {actual}, but should be {expected}")],
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn objects_differ_in_every_field_that_is_not_ignored() {
        let actual = json!({ "name": "Jo", "claims": { "desk": ["a"] } });
        let count =
            |expected: Value| differences("users/jo", &with_nulls(&expected), &actual, &["name".into()]).len();
        assert_eq!(count(json!({ "claims": { "desk": ["a"] }, "email": "null" })), 0);
        assert_eq!(count(json!({})), 1, "an unstated field");
        assert_eq!(count(json!({ "name": "Jan", "claims": { "desk": [] } })), 2, "a stated field is never ignored");
        assert_eq!(count(json!("null")), 1);
    }
}
