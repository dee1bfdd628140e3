//! Compares the fields of an object before and after a change.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value as Json, json};

use crate::compact::CollectTree;
use crate::wire::audit::{FieldChange, REDACTED, truncate_text};

/// The largest value that is recorded in full, as JSON.
const MAX_VALUE_BYTES: usize = 4 << 10;

/// The fields that one cell contributes to an object.
pub(super) struct AuditFields {
    object: String,
    values: BTreeMap<String, FieldValue>,
}

#[derive(PartialEq)]
enum FieldValue {
    Public(Json),
    /// The hash only detects a change, and is never recorded.
    Secret(blake3::Hash),
}

impl AuditFields {
    pub(super) fn new(collection: &str, id: &str) -> AuditFields {
        let object = if id.is_empty() { collection.to_owned() } else { format!("{collection}/{id}") };
        AuditFields { object: object.replace(char::is_control, " in "), values: BTreeMap::new() }
    }

    /// Adds a field that readers of the audit log may see. The members of an object become separate fields.
    pub(super) fn with_public(mut self, name: &str, value: Json) -> AuditFields {
        match value {
            Json::Null => self,
            // Administrators can put keys and images into otherwise public objects.
            value if name == "jwks" || has_image(name, &value) => {
                self.with_secret(name, value.to_string().as_bytes())
            }
            Json::Object(members) => members.into_iter().fold(self, |fields, (key, value)| {
                fields.with_public(&if name.is_empty() { key } else { format!("{name}.{key}") }, value)
            }),
            value => {
                self.values.insert(name.to_owned(), FieldValue::Public(value));
                self
            }
        }
    }

    /// Adds all members of an object as public fields.
    pub(super) fn with_all_public(self, object: Json) -> AuditFields {
        self.with_public("", object)
    }

    /// Adds a field of which the audit log shows only that it changed.
    pub(super) fn with_secret(mut self, name: &str, value: &[u8]) -> AuditFields {
        self.values.insert(name.to_owned(), FieldValue::Secret(blake3::hash(value)));
        self
    }
}

/// Whether a value, or an item of a list such as a custom claim, is an embedded image.
fn has_image(field: &str, value: &Json) -> bool {
    match value {
        Json::Array(items) => items.iter().any(|item| has_image(field, item)),
        other => other.as_str().is_some_and(|text| is_image(field, text)),
    }
}

/// Whether a field contains an embedded image. The value alone must not decide, or users could hide their new name.
fn is_image(field: &str, text: &str) -> bool {
    let is_image_field = ["icon", "image", "logo", "picture"].iter().any(|word| field.contains(word));
    (is_image_field && text.starts_with("data:")) || (field.starts_with("claims.") && text.starts_with("data:image/"))
}

/// The fields that differ.
pub(super) fn diff_fields(old: Option<AuditFields>, new: Option<AuditFields>) -> Vec<FieldChange> {
    let Some(object) = new.as_ref().or(old.as_ref()).map(|fields| fields.object.clone()) else { return Vec::new() };
    let [old, new] = [old, new].map(|fields| fields.map(|fields| fields.values).unwrap_or_default());
    let names = old.keys().chain(new.keys()).collect_tree::<BTreeSet<_>>();
    let change = |name: &String| {
        let [old, new] = [&old, &new].map(|values| match values.get(name) {
            None => Json::Null,
            Some(FieldValue::Public(value)) => value.clone(),
            Some(FieldValue::Secret(_)) => json!(REDACTED),
        });
        let [old, new] = without_common_items(old, new).map(truncate_value);
        FieldChange { object: object.clone(), field: truncate_text(name.clone()), old, new }
    };
    names.into_iter().filter(|name| old.get(*name) != new.get(*name)).map(change).collect()
}

/// Reduces long lists to their differences, which truncation could hide.
fn without_common_items(old: Json, new: Json) -> [Json; 2] {
    let is_long = json_bytes(&old).max(json_bytes(&new)) > MAX_VALUE_BYTES;
    match (old, new) {
        (Json::Array(old), Json::Array(new)) if is_long => [(&old, &new), (&new, &old)]
            .map(|(own, other)| own.iter().filter(|it| !other.contains(it)).cloned().chain([json!("…")]).collect()),
        (old, new) => [old, new],
    }
}

/// The value, or the beginning of its text if it is too large.
pub(super) fn truncate_value(value: Json) -> Json {
    match json_bytes(&value) > MAX_VALUE_BYTES {
        true => truncate_text(value.as_str().map_or_else(|| value.to_string(), str::to_owned)).into(),
        false => value,
    }
}

pub(super) fn json_bytes(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).expect("an audit entry consists of text and numbers").len()
}
