//! Applies a scope of a declarative configuration.

use serde_json::json;

use super::Fields;
use super::draft::{Draft, DraftResult, diff_as_patch, without_fields};
use super::objects::to_fields;
use crate::admin::{PutItem, apply_json_patch};
use crate::state::claim_mapping::ClaimMappings;
use crate::state::{CollectionInfo, CollectionValue, Scope};

const MAPPINGS_FIELD: &str = "claim_mappings";

pub(super) fn scope_collection() -> &'static CollectionInfo {
    CollectionInfo::lookup(Scope::COLLECTION).expect("scopes are in the table of collections")
}

pub(super) fn apply_scope(draft: &mut Draft<'_>, fields: &Fields, before: Option<&Fields>) -> DraftResult {
    let mut wanted = without_fields(fields, &[MAPPINGS_FIELD]);
    let mappings = reconcile_mappings(draft, fields)?;
    if !mappings.is_empty() {
        wanted.insert(MAPPINGS_FIELD.to_owned(), json!(mappings));
    }

    let patch = before.map_or(Some(json!(wanted)), |before| diff_as_patch(&wanted, before, |_| true));
    let id = draft.key.to_owned();
    patch.map_or(Ok(()), |fields| draft.decide(&PutItem { kind: scope_collection(), id, fields }))
}

/// The scope's mappings after the step. Files that have only ever described the scope do not change them.
fn reconcile_mappings(draft: &mut Draft<'_>, fields: &Fields) -> DraftResult<ClaimMappings> {
    let current = draft.on.state.get::<Scope>(draft.key);
    let was_listed = draft.record.fields.remove(MAPPINGS_FIELD);
    if fields.contains_key(MAPPINGS_FIELD) {
        draft.record.fields.insert(MAPPINGS_FIELD.to_owned());
    } else if !was_listed {
        return Ok(current.map(|scope| scope.claim_mappings.clone()).unwrap_or_default());
    }

    // Without an applied value, the first mappings in the files would look as if an administrator had removed them.
    if !was_listed {
        draft.record.set_applied(&Scope::default());
    }

    let declared: Scope = apply_json_patch("scope", json!({}), &json!(fields))?;
    declared.check()?;
    Ok(draft.reconcile(&declared, current, to_fields)?.claim_mappings)
}
