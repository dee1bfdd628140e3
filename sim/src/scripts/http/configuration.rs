//! Scripts in which pipelines apply configurations with an API token, concurrently or after an administrator's
//! changes.

use symbolon_core::state::TokenRole;

use super::*;
use crate::scripts::api_tokens::TrackedToken;

/// The fields of exported objects, by kind and name.
type ExportedObjects = BTreeMap<(String, String), Value>;

/// A pipeline with access to every running node.
struct Pipeline {
    /// All nodes, starting with the script's own.
    nodes: Vec<HttpNode>,
    token: TrackedToken,
    /// The prefix of all names in this script.
    prefix: String,
}

/// A revision of a configuration, and the options with which it is applied.
#[derive(Clone)]
struct Revision {
    name: String,
    objects: Vec<Value>,
    options: Value,
}

impl Revision {
    fn with_option(&self, option: &str) -> Revision {
        Revision { options: json!({ option: true }), ..self.clone() }
    }
}

impl Pipeline {
    fn prefixed(&self, suffix: &str) -> String {
        format!("{}-{suffix}", self.prefix)
    }

    fn revision(&self, name: &str, objects: &[(&str, &str, Value)]) -> Revision {
        let object = |(kind, name, fields): &(&str, &str, Value)| json!({ "kind": kind, "name": self.prefixed(name), "fields": fields });
        Revision { name: self.prefixed(name), objects: objects.iter().map(object).collect(), options: json!({}) }
    }

    async fn call(&self, node: usize, method: Method, path: &str, body: Value) -> Result<Page> {
        self.nodes[node].call_with_token(&self.token, method, path, &body).await
    }

    async fn request_plan(&self, node: usize, Revision { name, objects, options }: &Revision) -> Result<Value> {
        let body = json!({ "name": name, "options": options, "objects": objects });
        self.call(node, Method::POST, "configuration/plan", body).await?.json()
    }

    /// Plans and applies a revision. Returns the number of steps that write.
    async fn apply(&self, node: usize, revision: &Revision) -> Result<usize> {
        let plan = self.request_plan(node, revision).await?;
        ensure!(plan["problems"] == json!([]), "a valid configuration is rejected: {}", plan["problems"]);
        let approve = |step: &Value| {
            let listed = step["index"].as_u64().map(|index| revision.objects[index as usize].clone());
            let object = listed.unwrap_or_else(|| json!({ "kind": step["kind"], "name": step["name"] }));
            json!({ "object": object, "digest": step["digest"] })
        };
        let steps = plan["steps"].as_array().into_iter().flatten().filter(|step| step["action"] != "none");
        let steps: Vec<Value> = steps.map(approve).collect();
        let body = json!({ "name": revision.name, "options": revision.options, "steps": steps });
        self.call(node, Method::POST, "configuration/apply", body).await?.json()?;
        Ok(steps.len())
    }

    /// Waits for convergence and returns this script's objects, which must be equal on all nodes.
    async fn converged_objects(&self) -> Result<ExportedObjects> {
        self.nodes[0].rejoin().await;
        let mut all: Vec<ExportedObjects> = Vec::new();
        for node in 0..self.nodes.len() {
            let export = self.call(node, Method::GET, "configuration", Value::Null).await?.json()?;
            let own = |object: &Value| {
                let name = object["name"].as_str()?.strip_prefix(&self.prefixed(""))?;
                Some(((object["kind"].as_str()?.to_owned(), name.to_owned()), object["fields"].clone()))
            };
            all.push(export["objects"].as_array().into_iter().flatten().filter_map(own).collect());
        }
        ensure!(all.iter().all(|objects| *objects == all[0]), "the nodes export different objects: {all:?}");
        Ok(all.swap_remove(0))
    }

    /// Isolates the script's node. Returns the two sides in random order, or the same node twice if it has no peers.
    fn partition(&self) -> [usize; 2] {
        let node = &self.nodes[0];
        if self.nodes.len() == 1 {
            return [0, 0];
        }
        node.gateway.set_links(node.choose(&[PeerLinks::Cut, PeerLinks::Delayed]));
        node.choose(&[[0, 1], [1, 0]])
    }

    /// Disables the user and the app with the ordinary routes, as an administrator does.
    async fn disable_manually(&self, node: usize) -> Result<()> {
        let user = format!("users/{}/disabled", self.prefixed("user"));
        ensure!(self.call(node, Method::PUT, &user, Value::Null).await?.is_success(), "a user cannot be disabled");
        let app = format!("clients/{}", self.prefixed("app"));
        self.call(node, Method::PATCH, &app, json!({ "for": [] })).await?.json().map(drop)
    }

    async fn expect_disabled(&self, expected: bool, after: &str) -> Result<()> {
        let objects = self.converged_objects().await?;
        let user = object_fields(&objects, "user", "user")["disabled"] == true;
        let app = object_fields(&objects, "app", "app")["for"] == json!([]);
        let state = if expected { "disabled" } else { "enabled" };
        ensure!([user, app] == [expected; 2], "the user and the app must both be {state} after {after}");
        Ok(())
    }

    /// Two revisions of one configuration are applied concurrently. Applying one of them again gives its state.
    async fn apply_two_revisions(&self, name: &str) -> Result<()> {
        let revision = |own: &str| {
            let app = json!({ "for": [self.prefixed(own)] });
            let objects = [("user", name, json!({ "name": own })), ("app", name, app), ("user", own, json!({}))];
            self.revision(name, &[&objects[..], &[("group", own, json!({}))]].concat())
        };
        for (side, own) in self.partition().into_iter().zip(["old", "new"]) {
            self.apply(side, &revision(own)).await?;
        }
        self.converged_objects().await?;
        self.apply(0, &revision("new")).await?;
        let objects = self.converged_objects().await?;
        let is_new = object_fields(&objects, "user", name)["name"] == "new"
            && object_fields(&objects, "app", name)["for"] == json!([self.prefixed("new")])
            && object_fields(&objects, "user", "old")["disabled"] == true
            && *object_fields(&objects, "user", "new") == json!({});
        ensure!(is_new, "the latest revision does not apply after a partition: {objects:?}");
        ensure!(self.apply(1, &revision("new")).await? == 0, "applying a revision again writes to another node");
        Ok(())
    }
}

/// The fields of an object; null if it does not exist.
fn object_fields<'a>(objects: &'a ExportedObjects, kind: &str, name: &str) -> &'a Value {
    objects.get(&(kind.to_owned(), name.to_owned())).unwrap_or(&Value::Null)
}

impl ScriptRunner {
    async fn create_pipeline(&mut self) -> Result<Pipeline> {
        let node = self.http()?.clone();
        let owner = self.add_token_owner("pipeline").await?;
        let token = self.create_api_token(&owner, TokenRole::Admin, &[]).await?;
        node.await_agreement().await;
        let count = node.gateway.node_count();
        let nodes = (0..count).map(|offset| HttpNode { index: (node.index + offset) % count, ..node.clone() });
        let nodes = nodes.filter(|node| node.gateway.view(node.index).is_some()).collect();
        Ok(Pipeline { nodes, token, prefix: node.unique_name("git") })
    }

    /// Two configurations are applied on two sides of a partition. Each creates a user and an app of its own, and both
    /// create a user and a group with the same name.
    pub(crate) async fn apply_concurrently(&mut self) -> Result<()> {
        let pipeline = self.create_pipeline().await?;
        if pipeline.nodes.len() < 2 {
            return self.skip(SINGLE_NODE);
        }
        let revision = |name: &str| {
            let own = [("user", name, json!({})), ("app", name, json!({ "for": "everyone" }))];
            let contested = [("user", "both", json!({ "name": name })), ("group", "both", json!({}))];
            pipeline.revision(name, &[own, contested].concat())
        };
        for (side, name) in pipeline.partition().into_iter().zip(["a", "b"]) {
            pipeline.apply(side, &revision(name)).await?;
        }
        let mut expected = pipeline.converged_objects().await?;
        ensure!(expected.len() == 6, "objects are missing after concurrent runs: {expected:?}");
        let (winner, loser) =
            if object_fields(&expected, "user", "both")["name"] == "a" { ("a", "b") } else { ("b", "a") };
        ensure!(
            pipeline.request_plan(0, &revision(loser)).await?["problems"] != json!([]),
            "a configuration may change a user that another one owns"
        );
        pipeline.apply(0, &pipeline.revision(loser, &[]).with_option("delete")).await?;
        expected.retain(|(_, name), _| name != loser);
        let remaining = pipeline.converged_objects().await?;
        ensure!(remaining == expected, "a configuration must delete only what it alone owns: {remaining:?}");
        pipeline.apply_two_revisions(winner).await
    }

    /// A configuration enables what it has disabled itself, but not what an administrator has disabled, even
    /// concurrently.
    pub(crate) async fn apply_after_disabling(&mut self) -> Result<()> {
        let pipeline = self.create_pipeline().await?;
        let full =
            pipeline.revision("main", &[("user", "user", json!({})), ("app", "app", json!({ "for": "everyone" }))]);
        let empty = pipeline.revision("main", &[]);
        for (revision, is_disabled) in [(&full, false), (&empty, true), (&full, false)] {
            pipeline.apply(0, revision).await?;
            pipeline.expect_disabled(is_disabled, "a change in the files").await?;
        }
        pipeline.disable_manually(0).await?;
        for revision in [&full, &empty, &full] {
            pipeline.apply(0, revision).await?;
            pipeline.expect_disabled(true, "an administrator disabled them").await?;
        }
        pipeline.apply(0, &full.with_option("overwrite")).await?;
        pipeline.expect_disabled(false, "a run that overwrites").await?;
        let [applying, disabling] = pipeline.partition();
        pipeline.apply(applying, &empty).await?;
        pipeline.disable_manually(disabling).await?;
        pipeline.converged_objects().await?;
        pipeline.apply(0, &full).await?;
        pipeline.expect_disabled(true, "an administrator disabled them on another node").await
    }
}
