//! Serializes the types of `symbolon_api` as response bodies.

use serde::Serialize;
use serde_json::{Map, Value, json};

/// A JSON response. The intermediate `Value` sorts the keys, and keeps only the last of any duplicates that flattened
/// fields produce.
pub fn to_json(body: impl Serialize) -> axum::Json<Value> {
    axum::Json(json!(body))
}

/// The fields of a value that serializes as an object, for a flattened map.
pub(crate) fn to_fields(object: impl Serialize) -> Map<String, Value> {
    match json!(object) {
        Value::Object(fields) => fields,
        _ => Map::new(),
    }
}
