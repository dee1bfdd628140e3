//! JSON Schemas derived from examples, and the named schemas. The schemas of profiles come from their types in the
//! core, and those of the admin API from `symbolon_api`.

use serde_json::{Map, Value, json};
use symbolon_api::clients::ClientResponse;
use symbolon_api::error::ErrorBody;
use symbolon_api::groups::GroupResponse;
use symbolon_api::plain::PlainEntry;
use symbolon_api::receipt::Receipt;
use symbolon_api::users::{UserBody, UserResponse};
use symbolon_core::oauth::{ActiveToken, TokenReply};
use symbolon_core::state::{AppRule, Client, CollectionInfo, Group, Profile, schema_of};

use super::derived::{request, response};

/// Infers a JSON Schema from an example. A name that ends in `?` is optional, and `*` stands for any other name. An
/// [embedded](embed_schema) schema is used unchanged. An empty list allows any items, and `null` allows any value.
pub(crate) fn infer_schema(example: &Value) -> Value {
    match example {
        Value::Null => json!({}),
        Value::Bool(_) => json!({ "type": "boolean" }),
        Value::Number(number) if number.is_f64() => json!({ "type": "number" }),
        Value::Number(_) => json!({ "type": "integer" }),
        Value::String(_) => json!({ "type": "string" }),
        Value::Array(items) => json!({ "type": "array", "items": items.first().map_or(json!({}), infer_schema) }),
        Value::Object(members) => members.get("$schema").cloned().unwrap_or_else(|| object_schema(members)),
    }
}

fn object_schema(members: &Map<String, Value>) -> Value {
    let named = members.iter().filter(|(name, _)| *name != "*");
    let properties: Map<String, Value> =
        named.clone().map(|(name, value)| (name.trim_end_matches('?').to_owned(), infer_schema(value))).collect();
    let required: Vec<&String> = named.map(|(name, _)| name).filter(|name| !name.ends_with('?')).collect();
    let mut schema = json!({ "type": "object", "properties": properties });
    if !required.is_empty() {
        schema["required"] = json!(required);
    }
    if let Some(any) = members.get("*") {
        schema["additionalProperties"] = infer_schema(any);
    }
    schema
}

/// Wraps a schema so that it can be embedded in an example.
pub(crate) fn embed_schema(schema: Value) -> Value {
    json!({ "$schema": schema })
}

/// A reference to one of the [`named_schemas`].
pub(crate) fn schema_ref(name: &str) -> Value {
    embed_schema(json!({ "$ref": format!("#/components/schemas/{name}") }))
}

/// An object with the fields of all the examples.
pub(crate) fn all_of(examples: &[Value]) -> Value {
    embed_schema(json!({ "allOf": examples.iter().map(infer_schema).collect::<Vec<_>>() }))
}

/// A value like the example, or `null`.
pub(crate) fn nullable(example: &Value) -> Value {
    embed_schema(json!({ "anyOf": [infer_schema(example), { "type": "null" }] }))
}

/// An integer within these inclusive bounds.
pub(crate) fn integer_in(min: i64, max: u64) -> Value {
    embed_schema(json!({ "type": "integer", "minimum": min, "maximum": max }))
}

/// A string that matches a regular expression.
pub(crate) fn string_matching(pattern: &str) -> Value {
    embed_schema(json!({ "type": "string", "pattern": pattern }))
}

/// The schema of objects like the example, without additional fields, which the JSON parsers refuse.
pub(crate) fn closed_schema(example: &Value) -> Value {
    let mut schema = infer_schema(example);
    if schema.get("properties").is_some() && schema.get("additionalProperties").is_none() {
        schema["additionalProperties"] = json!(false);
    }
    schema
}

pub(crate) fn one_of<'a>(texts: impl IntoIterator<Item = &'a str>) -> Value {
    embed_schema(json!({ "type": "string", "enum": texts.into_iter().collect::<Vec<_>>() }))
}

/// The schema of a request with the fields of a type and those of `extra`. The type's fields accept `null`, which
/// removes the value.
fn request_schema(mut schema: Value, extra: &Value) -> Value {
    for property in schema["properties"].as_object_mut().into_iter().flat_map(Map::values_mut) {
        if property["type"].is_string() {
            property["type"] = json!([property["type"], "null"]);
        }
        if let Some(choices) = property.get_mut("enum").and_then(Value::as_array_mut) {
            choices.push(Value::Null);
        }
    }
    // A patch can remove one entry of these maps, or change part of it.
    for map in ["attributes", "claim_mappings", "keycloak_scope_roles", "service_attributes"] {
        if let Some(Value::Object(entry)) = schema.pointer_mut(&format!("/properties/{map}/additionalProperties")) {
            entry.remove("required");
            entry.entry("type").and_modify(|kind| *kind = json!([kind, "null"]));
        }
    }
    merge_fields(schema, extra)
}

/// Adds the other fields of a response to the schema of an update, which may repeat their current values.
fn with_read_only(mut update: Value, response: &Value) -> Value {
    for (name, property) in infer_schema(response)["properties"].as_object().into_iter().flatten() {
        if update["properties"].get(name).is_none() {
            update["properties"][name] = property.clone();
            update["properties"][name]["readOnly"] = json!(true);
        }
    }
    update
}

/// The schema of a response with the fields of a type and those of `extra`. Additional fields are allowed.
fn response_schema(schema: Value, extra: &Value) -> Value {
    let mut schema = merge_fields(schema, extra);
    if let Some(members) = schema.as_object_mut() {
        members.remove("additionalProperties");
    }
    schema
}

fn merge_fields(mut schema: Value, extra: &Value) -> Value {
    let extra = infer_schema(extra);
    if let (Some(properties), Value::Object(added)) = (schema["properties"].as_object_mut(), &extra["properties"]) {
        properties.extend(added.clone());
    }
    if let Some(members) = schema.as_object_mut() {
        members.remove("$schema");
        members.extend(extra.get("required").map(|required| ("required".to_owned(), required.clone())));
    }
    schema
}

/// An app as administrators see it: its profile, and who may use it.
pub(crate) fn client_schema() -> Value {
    let (mut client, rule) = (schema_of::<Client>(), schema_of::<AppRule>());
    if let (Some(properties), Value::Object(added)) = (client["properties"].as_object_mut(), &rule["properties"]) {
        properties.extend(added.clone());
    }
    client
}

/// The schemas that operations refer to by name.
pub(crate) fn named_schemas() -> Value {
    let mut new_user = infer_schema(&request::<UserBody>());
    let user_update = request_schema(schema_of::<Profile>(), &embed_schema(new_user.clone()));
    new_user["required"] = json!(["username"]);
    let client_update = request_schema(
        client_schema(),
        &json!({ "client_secret?": nullable(&json!("")), "saml_metadata?": nullable(&json!("")) }),
    );
    let group_update = with_read_only(request_schema(schema_of::<Group>(), &json!({})), &json!({ "members": [""] }));
    let schemas = json!({
        "Error": infer_schema(&response::<ErrorBody>()),
        "OAuthError": infer_schema(&json!({ "error": "invalid_grant", "error_description": "the authorization code has expired" })),
        "Receipt": infer_schema(&response::<Receipt>()),
        "Token": response_schema(schema_of::<TokenReply>(), &json!({ "access_token": "", "token_type": "", "expires_in": 300 })),
        "Introspection": { "anyOf": [schema_of::<ActiveToken>(), infer_schema(&json!({ "active": false, "*": null }))] },
        "KeySet": infer_schema(&json!({ "keys": [{ "kty": "EC", "kid": "a name", "alg": "ES256", "use": "sig", "*": null }] })),
        "ClientProfile": with_read_only(client_update, &response::<ClientResponse>()),
        "NewClient": request_schema(client_schema(), &json!({ "client_id?": nullable(&json!("")), "client_secret?": nullable(&json!("")), "saml_metadata?": nullable(&json!("")) })),
        "Client": response_schema(client_schema(), &response::<ClientResponse>()),
        "NewUser": request_schema(schema_of::<Profile>(), &embed_schema(new_user)),
        "UserProfile": with_read_only(user_update, &response::<UserResponse>()),
        "User": response_schema(schema_of::<Profile>(), &response::<UserResponse>()),
        "GroupProfile": with_read_only(group_update, &response::<GroupResponse>()),
        "Group": response_schema(schema_of::<Group>(), &response::<GroupResponse>()),
    });
    let crud = CollectionInfo::crud_collections().flat_map(|(_, crud)| {
        let (input, output) = (
            request_schema((crud.schema)(), &json!({})),
            response_schema((crud.schema)(), &response::<PlainEntry>()),
        );
        [
            (request_schema_name(crud.noun), with_read_only(input, &response::<PlainEntry>())),
            (response_schema_name(crud.noun), output),
        ]
    });
    let Value::Object(schemas) = schemas else { return Value::Null };
    schemas.into_iter().chain(crud).collect::<Map<_, _>>().into()
}

/// The name of a CRUD collection's request schema.
pub(crate) fn request_schema_name(noun: &str) -> String {
    format!("{}Profile", response_schema_name(noun))
}

/// The name of a CRUD collection's response schema: `exchange-rule` becomes `ExchangeRule`.
pub(crate) fn response_schema_name(noun: &str) -> String {
    let words = noun.split(['-', '_', ' ']);
    words
        .map(|word| word.chars().take(1).flat_map(char::to_uppercase).chain(word.chars().skip(1)).collect::<String>())
        .collect()
}
