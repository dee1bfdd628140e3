//! Renders the OpenAPI document as an HTML page. The document is the only input, so the two cannot disagree.

use askama::Template;
use axum::response::Response;
use serde_json::{Map, Value};

use super::build_document;
use crate::pages::response::render;
use crate::pages::{PageContext, Site};

#[derive(Template)]
#[template(path = "api.html")]
struct ApiPage {
    site: Site,
    sections: Vec<SectionDoc>,
    /// The schemas that operations refer to by name.
    schemas: Vec<(String, SchemaDoc)>,
}

/// The section of the page with the operations for one kind of caller.
struct SectionDoc {
    name: String,
    about: String,
    operations: Vec<OperationDoc>,
}

struct OperationDoc {
    method: String,
    path: String,
    about: String,
    who: String,
    parameters: Vec<FieldDoc>,
    /// The content types of the request body, each with its schema.
    takes: Vec<(String, SchemaDoc)>,
    answers: Vec<ResponseDoc>,
    curl: String,
}

struct ResponseDoc {
    status: String,
    about: String,
    content: Vec<(String, SchemaDoc)>,
}

/// A schema as the page shows it: references to named schemas, and inline fields.
#[derive(Default)]
struct SchemaDoc {
    names: Vec<String>,
    fields: Vec<FieldDoc>,
}

struct FieldDoc {
    name: String,
    kind: String,
    about: String,
    is_needed: bool,
}

pub(super) async fn show_api_page(app: PageContext) -> Response {
    let document = build_document(&app);
    let sections = document["tags"].as_array().into_iter().flatten();
    let sections = sections
        .map(|tag| section_doc(&document, &plain_description(&tag["name"]), plain_description(&tag["description"])))
        .collect();
    let schemas = object_entries(&document["components"]["schemas"]);
    let schemas = schemas.map(|(name, schema)| (name.clone(), schema_doc(schema))).collect();
    render(&ApiPage { site: app.in_english().site(), sections, schemas })
}

fn section_doc(document: &Value, name: &str, description: String) -> SectionDoc {
    let all = object_entries(&document["paths"])
        .flat_map(|(path, methods)| object_entries(methods).map(move |each| (path, each)));
    let own = all.filter(|(_, (_, operation))| operation["tags"][0] == name);
    let operations =
        own.map(|(path, (method, operation))| operation_doc(document, path, method, operation)).collect();
    SectionDoc { name: name.to_owned(), about: description, operations }
}

fn operation_doc(document: &Value, path: &str, method: &str, operation: &Value) -> OperationDoc {
    let parameters = operation["parameters"].as_array().into_iter().flatten();
    let responses = object_entries(&operation["responses"]).map(|(status, response)| ResponseDoc {
        status: status.clone(),
        about: plain_description(&response["description"]),
        content: content_docs(response),
    });
    OperationDoc {
        method: method.to_uppercase(),
        path: path.to_owned(),
        about: plain_description(&operation["summary"]),
        who: plain_description(&operation["description"]),
        parameters: parameters
            .map(|parameter| {
                let is_required = parameter["required"] == true;
                field_doc(
                    &plain_description(&parameter["name"]),
                    &parameter["schema"],
                    plain_description(&parameter["description"]),
                    is_required,
                )
            })
            .collect(),
        takes: content_docs(&operation["requestBody"]),
        answers: responses.collect(),
        curl: curl_example(document, path, method, operation),
    }
}

fn content_docs(value: &Value) -> Vec<(String, SchemaDoc)> {
    object_entries(&value["content"])
        .map(|(content_type, content)| (content_type.clone(), schema_doc(&content["schema"])))
        .collect()
}

fn schema_doc(schema: &Value) -> SchemaDoc {
    if let Some(name) = ref_name(schema) {
        return SchemaDoc { names: vec![name.to_owned()], fields: Vec::new() };
    }
    let parts = [&schema["allOf"], &schema["anyOf"]].into_iter().filter_map(Value::as_array).flatten();
    let mut merged = SchemaDoc::default();
    for part in parts.map(schema_doc) {
        merged.names.extend(part.names);
        merged.fields.extend(part.fields);
    }
    let is_required =
        |name: &str| schema["required"].as_array().is_some_and(|names| names.iter().any(|value| value == name));
    let own = object_entries(&schema["properties"]);
    merged.fields.extend(
        own.map(|(name, schema)| {
            field_doc(name, schema, plain_description(&schema["description"]), is_required(name))
        }),
    );
    merged
}

fn field_doc(name: &str, schema: &Value, description: String, is_required: bool) -> FieldDoc {
    FieldDoc { name: name.to_owned(), kind: describe_type(schema), about: description, is_needed: is_required }
}

/// Describes the type of a schema in a few words.
fn describe_type(schema: &Value) -> String {
    if let Some(name) = ref_name(schema) {
        return name.to_owned();
    }
    let list =
        |values: &Value| values.as_array().map(|values| values.iter().map(plain_description).collect::<Vec<_>>());
    if let Some(values) = list(&schema["enum"]) {
        return values.join(", ");
    }
    if let Some(choices) = schema["anyOf"].as_array() {
        return choices.iter().map(describe_type).collect::<Vec<_>>().join(" or ");
    }
    match list(&schema["type"]).unwrap_or_else(|| vec![plain_description(&schema["type"])]) {
        types if types[0] == "array" => format!("list of {}", describe_type(&schema["items"])),
        types if types[0] == "object" && schema["properties"].is_object() => {
            let names: Vec<&str> = object_entries(&schema["properties"]).map(|(name, _)| name.as_str()).collect();
            format!("object with {}", names.join(", "))
        }
        types => types.into_iter().filter(|name| name != "null").collect(),
    }
}

fn ref_name(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.rsplit('/').next()
}

/// An example `curl` command. Values that the reader has to fill in are shell variables.
fn curl_example(document: &Value, path: &str, method: &str, operation: &Value) -> String {
    let variable = |name: &str| format!("${}", name.to_uppercase());
    let (mut address, mut line) =
        (format!("{}{path}", plain_description(&document["servers"][0]["url"])), "curl".to_owned());
    let mut separator = '?';
    for parameter in operation["parameters"].as_array().into_iter().flatten().filter(|each| each["required"] == true)
    {
        let name = plain_description(&parameter["name"]);
        if parameter["in"] == "path" {
            address = address.replace(&format!("{{{name}}}"), &variable(&name));
        } else {
            address = format!("{address}{separator}{name}={}", variable(&name));
            separator = '&';
        }
    }
    let request_body = object_entries(&operation["requestBody"]["content"]).next();
    if !(method == "get" || method == "post" && request_body.is_some()) {
        line += &format!(" -X {}", method.to_uppercase());
    }
    line += match object_entries(&operation["security"][0]).next().map(|(name, _)| name.as_str()) {
        Some("client") => " -u \"$CLIENT_ID:$CLIENT_SECRET\"",
        Some("token") => " -H \"Authorization: Bearer $TOKEN\"",
        Some("session") => " -b cookies.txt",
        _ if path == "/api/auth/login" => " -c cookies.txt",
        _ => "",
    };
    if let Some((content_type, content)) = request_body {
        line += &curl_body_args(content_type, &content["example"]);
    }
    let quote = if address.contains('$') { "\"" } else { "" };
    format!("{line} {quote}{address}{quote}")
}

fn curl_body_args(content_type: &str, example: &Value) -> String {
    let quoted = |text: String| format!("'{}'", text.replace('\'', r"'\''"));
    match example {
        Value::Object(_) if content_type == "application/json" => format!(" --json {}", quoted(example.to_string())),
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| format!(" -d {}", quoted(format!("{name}={}", plain_description(value)))))
            .collect(),
        other => format!(" -H 'Content-Type: {content_type}' --data-binary {}", plain_description(other)),
    }
}

fn object_entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flat_map(Map::iter)
}

/// A description without its Markdown code marks.
fn plain_description(value: &Value) -> String {
    value.as_str().unwrap_or_default().replace('`', "")
}
