//! Describes the SCIM server for the OpenAPI document. `/scim/v2/Schemas` describes the attributes.

use scim_v2::schema_urns;
use serde_json::{Value, json};

use crate::api_schema::operation::{AllowedCaller, Operation, delete, get, patch, post, put};
use crate::scim::{BASE_PATH, MEDIA_TYPE};

pub(super) fn scim_operations() -> Vec<Operation> {
    let discovery = [
        ("ServiceProviderConfig", "Returns the supported features."),
        ("ResourceTypes", "Lists the resource types."),
        ("ResourceTypes/{id}", "Returns a resource type."),
        ("Schemas", "Lists the schemas."),
        ("Schemas/{id}", "Returns a schema."),
    ];
    let mut all =
        Vec::from(discovery.map(|(path, summary)| returning(get(&format!("{BASE_PATH}/{path}"), summary), 200)));
    all.push(search(BASE_PATH, "users and groups"));
    all.extend(resource_operations("Users", "user", json!({ "schemas": [schema_urns::USER], "userName": "eva" })));
    all.extend(resource_operations(
        "Groups",
        "group",
        json!({ "schemas": [schema_urns::GROUP], "displayName": "Sales" }),
    ));
    let error = json!({ "schemas": [""], "status": "", "scimType?": "", "detail": "" });
    let complete = |operation: Operation| {
        operation.auth(AllowedCaller::Token).errors(&[400, 403, 404, 412, 429]).with_error_body(MEDIA_TYPE, &error)
    };
    all.into_iter().map(complete).collect()
}

fn resource_operations(endpoint: &str, noun: &str, example: Value) -> Vec<Operation> {
    let (all, one) = (format!("{BASE_PATH}/{endpoint}"), format!("{BASE_PATH}/{endpoint}/{{id}}"));
    let selection = [
        ("attributes?", "The attributes to return, separated by commas.", json!("")),
        ("excludedAttributes?", "The attributes to omit, separated by commas.", json!("")),
    ];
    let paging = [
        ("filter?", "A SCIM filter.", json!("")),
        ("startIndex?", "The position of the first result, starting at 1.", json!(1)),
        ("count?", "The maximum number of results.", json!(1)),
    ];
    let rename = json!({ "op": "replace", "path": "displayName", "value": "Support" });
    let changes = json!({ "schemas": [schema_urns::PATCH_OP], "Operations": [rename] });
    let read = |operation, status| returning(operation, status).query_parameters(&selection);
    let write = |operation, status, example| accepting(read(operation, status), example).errors(&[409]);
    vec![
        read(get(&all, &format!("Lists the source's {noun}s.")), 200).query_parameters(&paging),
        search(&all, &format!("{noun}s")),
        write(post(&all, &format!("Creates a {noun}.")), 201, example.clone()),
        read(get(&one, &format!("Returns a {noun}.")), 200),
        write(put(&one, &format!("Replaces a {noun}.")), 200, example),
        write(patch(&one, &format!("Changes a {noun} atomically.")), 200, changes).responds_empty(&[204]),
        delete(&one, &format!("Deletes a {noun}.")).responds_empty(&[204]),
    ]
}

fn search(path: &str, nouns: &str) -> Operation {
    let operation = post(&format!("{path}/.search"), &format!("Searches the source's {nouns}."));
    accepting(
        returning(operation, 200),
        json!({ "schemas": [schema_urns::SEARCH_REQUEST], "filter": "externalId pr" }),
    )
}

fn returning(operation: Operation, status: u16) -> Operation {
    operation.responds_as(status, MEDIA_TYPE, json!({ "schemas": [""], "*": null }))
}

fn accepting(operation: Operation, example: Value) -> Operation {
    operation.request_body(MEDIA_TYPE, json!({ "schemas?": [""], "*": null }), example).errors(&[408, 413, 415])
}
