//! Generic create, update and delete requests for all CRUD collections.

use serde_json::Value as Json;

use super::key_set::with_key_set;
use super::{check_patch, merge_patch};
use crate::request::{Change, Context, Decision, DecisionResult, Refusal, SideEffect, SubjectParts};
use crate::state::text::{check_https_url, check_path_segment};
use crate::state::{CellId, CollectionInfo, CollectionValue, CrudOperations, ScimMark, Scope, Value};

/// Creates an item in a CRUD collection, or patches an existing one.
#[derive(Debug)]
pub struct PutItem {
    /// The collection's entry in the table of [`crate::state`].
    pub kind: &'static CollectionInfo,
    /// The item's ID.
    pub id: String,
    /// The fields to set, as a JSON merge patch.
    pub fields: Json,
}

/// Removes an item from a CRUD collection.
#[derive(Debug)]
pub struct RemoveItem {
    /// The collection's entry in the table of [`crate::state`].
    pub kind: &'static CollectionInfo,
    /// The item's ID.
    pub id: String,
}

impl Decision for PutItem {
    type Value = Json;
    type Fault = Refusal;

    const NAME: &'static str = "put";

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::Record { collection: self.kind.name.to_owned(), id: vec![self.id.clone()] })
    }

    /// Returns the item as it is after the change.
    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Json> {
        let crud = crud_operations(self.kind)?;
        (crud.check_id)(&self.id)?;
        on.state.check_not_suspended(self.kind.collection, &self.id)?;
        let previous = on.state.value(self.kind.collection, &self.id);
        if previous.is_none() {
            check_path_segment(crud.noun, &self.id)?;
        }
        let stored = previous.map_or(Json::Null, crud.render);
        let (mut json, patch) = (stored.clone(), with_key_set(&self.fields, &stored["jwks"])?);
        check_patch(&stored, &patch, crud.schema)?;
        merge_patch(&mut json, &patch);
        // `jwks_uri` means the same in each collection.
        if let Some(address) = json["jwks_uri"].as_str().filter(|_| json["jwks_uri"] != stored["jwks_uri"]) {
            check_https_url("jwks_uri", address)?;
        }
        let value = (crud.parse)(json)?;
        if self.kind.collection == Scope::COLLECTION
            && let Some(scope) = value.read::<Scope>()
        {
            on.state.check_scope(&self.id, scope)?;
            if let Some(consequence) = previous.is_none().then(|| on.state.scope_inheritance(&self.id)).flatten() {
                on.require_confirmation(SideEffect::ReusedName, consequence)?;
            }
        }
        let value = match previous {
            Some(previous) => (crud.edit)(&value, previous)?,
            None => value,
        };
        let rendered = (crud.render)(&value);
        let changes = match previous == Some(&value) {
            true => Vec::new(),
            false => vec![Change::Put(CellId::new(self.kind.collection, self.id.as_str()), value)],
        };
        Ok((rendered, changes))
    }
}

impl Decision for RemoveItem {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "remove";

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::Record { collection: self.kind.name.to_owned(), id: vec![self.id.clone()] })
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let crud = crud_operations(self.kind)?;
        let found: Option<&Value> = on.state.value(self.kind.collection, &self.id);
        found.ok_or_else(|| Refusal::not_found(crud.noun, self.id.as_str()))?;
        let mut changes = vec![Change::Remove(CellId::new(self.kind.collection, self.id.as_str()))];
        if self.kind.collection == Scope::COLLECTION {
            changes.push(Change::scim_mark(ScimMark::deleted_scope_id(&self.id)));
        }
        Ok(((), changes))
    }
}

fn crud_operations(kind: &'static CollectionInfo) -> Result<&'static CrudOperations, Refusal> {
    kind.plain.as_ref().ok_or_else(|| Refusal::not_found("plain collection", kind.name))
}
