//! Resolves conflicting concurrent edits.

use serde_json::json;

use crate::compact::CollectTree;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{EditConflict, View};

/// Replaces the concurrent versions of an object with one value.
#[derive(Debug)]
pub struct ResolveConflict {
    /// The object, as `COLLECTION/ID`.
    pub object: String,
    /// The [ID](Conflict::id) of the conflict that the caller has reviewed.
    pub id: String,
    /// The position of the version that wins in the conflicting fields. `None` keeps the merged value.
    pub version: Option<usize>,
}

impl ResolveConflict {
    fn find_conflict<'a>(&self, state: &'a View) -> Option<EditConflict<'a>> {
        state.conflicts().find(|conflict| format!("{:?}", conflict.cell) == self.object && conflict.id() == self.id)
    }
}

impl Decision for ResolveConflict {
    type Value = ();
    type Fault = Refusal;
    const NAME: &'static str = "resolve_conflict";

    fn subject(&self) -> String {
        self.object.clone()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.find_conflict(before)
            .map(|conflict| ("fields".to_owned(), json!(conflict.fields)))
            .into_iter()
            .collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let change = self
            .find_conflict(on.state)
            .and_then(|it| Some(Change::Put(it.cell.clone(), it.resolving_value(self.version)?)));
        let problem = "the object was changed by another request: review it and try again";
        Ok(((), vec![change.ok_or_else(|| Refusal::invalid("conflict", problem))?]))
    }
}
