//! JSON Schemas derived from the types of `symbolon_api`, in the notation of [`super::shape`].

use schemars::JsonSchema;
use schemars::generate::{Contract, SchemaSettings};
use serde_json::{Value, json};

use super::shape::embed_schema;

/// The schema of a request body. An `Option` may be absent or `null`.
pub(crate) fn request<T: JsonSchema>() -> Value {
    embed_schema(derive_schema::<T>(Contract::Deserialize))
}

/// The schema of a response body. An `Option` is either absent or `null`, depending on how it is serialized.
pub(crate) fn response<T: JsonSchema>() -> Value {
    embed_schema(derive_schema::<T>(Contract::Serialize))
}

fn derive_schema<T: JsonSchema>(contract: Contract) -> Value {
    let is_request = contract.is_deserialize();
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.contract = contract;
        settings.inline_subschemas = true;
        settings.meta_schema = None;
    });
    let mut root = settings.into_generator().into_root_schema_for::<T>();
    // The name and doc comment of the type are written for Rust programmers.
    root.remove("title");
    root.remove("description");
    let mut root = root.to_value();
    normalize_nulls(&mut root, is_request);
    root
}

/// Rewrites nullable properties as `anyOf`, so that `null` is valid beside an `enum`. An optional property of a
/// response is never `null`.
fn normalize_nulls(schema: &mut Value, is_request: bool) {
    if let Some(items) = schema.get_mut("items") {
        normalize_nulls(items, is_request);
    }
    let required = schema["required"].as_array().cloned().unwrap_or_default();
    for (name, property) in schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten() {
        normalize_nulls(property, is_request);
        let Some([kind, null]) = property["type"].as_array().map(Vec::as_slice) else { continue };
        if null != "null" {
            continue;
        }
        property["type"] = kind.clone();
        if is_request || required.iter().any(|other| other == name) {
            let description = property.as_object_mut().and_then(|property| property.remove("description"));
            *property = json!({ "anyOf": [property, { "type": "null" }] });
            if let Some(description) = description {
                property["description"] = description;
            }
        }
    }
}
