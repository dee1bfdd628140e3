//! The endpoints that describe this server to clients (RFC 7644, section 4).

use axum::response::Response;
use scim_v2::schema_urns;
use serde_json::{Value, json};

use super::edit::MAX_OPERATIONS;
use super::query::{MAX_PAGE_SIZE, list_response};
use super::schema::{Attribute, DataType, ENTERPRISE, GROUPS, ResourceType, USERS};
use super::{ScimCall, respond, url_of};
use crate::middleware::error::ApiError;

pub(super) async fn show_configuration(_: ScimCall) -> Response {
    let configuration = json!({
        "schemas": [schema_urns::SERVICE_PROVIDER_CONFIG],
        "patch": { "supported": true },
        "filter": { "supported": true, "maxResults": MAX_PAGE_SIZE },
        // authentik splits a PATCH by this number.
        "bulk": { "supported": false, "maxOperations": MAX_OPERATIONS, "maxPayloadSize": 0 },
        "changePassword": { "supported": false },
        "sort": { "supported": false },
        "etag": { "supported": false },
        "authenticationSchemes": [
            { "type": "oauthbearertoken", "name": "Bearer token", "description": "The token of a SCIM source." },
        ],
        "meta": { "resourceType": "ServiceProviderConfig" },
    });
    respond(configuration.to_string())
}

pub(super) async fn show_resource_types(call: ScimCall) -> Result<Response, ApiError> {
    let mut types = [USERS, GROUPS].map(|ResourceType { name, schema, .. }| {
        json!({ "id": name, "name": name, "endpoint": format!("/{name}s"), "schema": schema.name })
    });
    types[0]["schemaExtensions"] = json!([{ "schema": ENTERPRISE.name, "required": false }]);
    show(&call, "ResourceType", schema_urns::RESOURCE_TYPE, &mut types)
}

pub(super) async fn show_schemas(call: ScimCall) -> Result<Response, ApiError> {
    let mut schemas = [
        describe_schema(USERS.name, USERS.schema, Some(USERS.name_attribute)),
        describe_schema(GROUPS.name, GROUPS.schema, Some(GROUPS.name_attribute)),
        describe_schema("EnterpriseUser", &ENTERPRISE, None),
    ];
    show(&call, "Schema", schema_urns::SCHEMA, &mut schemas)
}

/// Responds with the entry that the path names, or with all.
fn show(call: &ScimCall, type_name: &str, urn: &str, entries: &mut [Value]) -> Result<Response, ApiError> {
    if call.query.filter.is_some() {
        return Err(ApiError::new(403, "invalid", "this endpoint does not support filters"));
    }
    for entry in entries.iter_mut() {
        let location = url_of(&call.app.handle.view(), type_name, entry["id"].as_str().unwrap_or_default());
        entry["schemas"] = json!([urn]);
        entry["meta"] = json!({ "resourceType": type_name, "location": location });
    }
    if call.id.is_empty() {
        return Ok(respond(list_response(&Vec::from_iter(entries.iter().map(Value::to_string)), entries.len(), 1)));
    }
    match entries.iter().find(|entry| entry["id"] == call.id) {
        Some(entry) => Ok(respond(entry.to_string())),
        None => Err(ApiError::new(404, "not_found", "no resource exists at this path")),
    }
}

fn describe_schema(name: &str, schema: &Attribute, required: Option<&str>) -> Value {
    // The common attributes belong to no schema (RFC 7643, section 3.1).
    let own =
        schema.children.iter().filter(|one| !one.is_schema() && !["id", "externalId", "meta"].contains(&one.name));
    let attributes: Value = own.map(|one| describe_attribute(one, required == Some(one.name), false)).collect();
    json!({ "id": schema.name, "name": name, "attributes": attributes })
}

fn describe_attribute(attribute: &Attribute, is_name: bool, has_read_only_parent: bool) -> Value {
    let is_read_only = attribute.is_read_only || has_read_only_parent;
    let mut entry = json!({
        "name": attribute.name,
        "multiValued": attribute.is_multi_valued,
        "required": is_name,
        "caseExact": matches!(attribute.data_type, DataType::Exact | DataType::Binary | DataType::Reference(_)),
        "mutability": if is_read_only { "readOnly" } else { "readWrite" },
        "returned": "default",
        "uniqueness": if is_name { "server" } else { "none" },
    });
    let data_type = match attribute.data_type {
        DataType::Text | DataType::Exact => "string",
        DataType::Boolean => "boolean",
        DataType::DateTime => "dateTime",
        DataType::Binary => "binary",
        DataType::Reference(target) => {
            entry["referenceTypes"] = json!([target]);
            "reference"
        }
        DataType::Complex => {
            entry["subAttributes"] =
                attribute.children.iter().map(|one| describe_attribute(one, false, is_read_only)).collect();
            "complex"
        }
    };
    entry["type"] = data_type.into();
    entry
}
