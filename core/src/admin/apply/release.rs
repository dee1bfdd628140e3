//! Releases objects from the declarative configuration that manages them. The objects themselves do not change.

use serde_json::json;

use super::objects::{object_key, owned_objects};
use super::step::ownership_id_by_listed_name;
use super::{ApplyRun, MAX_BATCH_STEPS};
use crate::compact::CollectTree;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{ObjectKind, Ownership, View};

/// Releases objects from a configuration. The records of deleted objects stay, because they keep the files from
/// creating those again.
#[derive(Debug)]
pub struct ReleaseObjects {
    /// The name of the configuration.
    pub configuration: String,
    /// The kind and name of one object; `None` for all, of which one write releases at most [`MAX_BATCH_STEPS`].
    pub object: Option<(ObjectKind, String)>,
}

/// The objects that one write releases.
#[derive(Debug)]
pub struct ReleaseSelection {
    /// Their kinds and keys.
    pub objects: Vec<(ObjectKind, String)>,
    /// Whether the request must be repeated for further objects.
    pub has_more: bool,
}

impl ReleaseObjects {
    /// What the request would release in this state.
    pub fn select(&self, state: &View) -> ReleaseSelection {
        let only = self.object.as_ref().map(|(kind, name)| (*kind, object_key(state, *kind, name)));
        let mut all =
            owned_objects(state, &self.configuration).filter(|it| only.as_ref().is_none_or(|only| only == it));
        ReleaseSelection { objects: all.by_ref().take(MAX_BATCH_STEPS).collect(), has_more: all.next().is_some() }
    }
}

impl Decision for ReleaseObjects {
    type Value = ReleaseSelection;
    type Fault = Refusal;

    const NAME: &'static str = "release_configuration";

    fn subject(&self) -> String {
        self.configuration.clone()
    }

    fn details(&self, before: &View) -> AuditDetails {
        let objects = self.select(before).objects.into_iter().map(|(kind, key)| format!("{} {key}", kind.name()));
        [("objects".to_owned(), json!(Vec::from_iter(objects)))].collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<ReleaseSelection> {
        let name = &self.configuration;
        ApplyRun::check_name(name)?;
        let released = self.select(on.state);
        if released.objects.is_empty() {
            let problem = format!(
                "the configuration {name} manages no matching object: check the names, which the console shows on \
                 each managed object"
            );
            return Err(Refusal::invalid("name", problem).into());
        }
        let records = released.objects.iter().flat_map(|(kind, key)| {
            [Ownership::id(*kind, key, name)]
                .into_iter()
                .chain(ownership_id_by_listed_name(on.state, *kind, key, name))
        });
        let changes = records.map(|id| Change::remove::<Ownership>(&id)).collect();
        Ok((released, changes))
    }
}
