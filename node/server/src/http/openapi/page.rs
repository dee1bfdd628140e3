//! The OpenAPI document as a page. The page is made of the document alone, so it cannot say anything else.

use askama::Template;
use axum::response::Response;
use serde_json::{Map, Value};

use super::super::pages::{Pages, Site};
use super::document;
use crate::http::login::people::render;

#[derive(Template)]
#[template(path = "api.html")]
struct ApiPage {
    site: Site,
    sections: Vec<Section>,
    /// The schemas that operations refer to by name.
    schemas: Vec<(String, Shape)>,
}

/// The section of the page with the operations for one kind of caller.
struct Section {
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
    /// The content type of what is sent, and its shape.
    takes: Vec<(String, Shape)>,
    answers: Vec<ResponseDoc>,
    curl: String,
}

struct ResponseDoc {
    status: String,
    about: String,
    content: Vec<(String, Shape)>,
}

/// What a value consists of: named schemas, and fields of its own.
#[derive(Default)]
struct Shape {
    names: Vec<String>,
    fields: Vec<FieldDoc>,
}

struct FieldDoc {
    name: String,
    kind: String,
    about: String,
    is_needed: bool,
}

pub(super) async fn show(app: Pages) -> Response {
    let document = document(&app);
    let sections = document["tags"].as_array().into_iter().flatten();
    let sections = sections.map(|tag| section(&document, &text(&tag["name"]), text(&tag["description"]))).collect();
    let schemas = members(&document["components"]["schemas"]);
    let schemas = schemas.map(|(name, schema)| (name.clone(), shape(schema))).collect();
    render(&ApiPage { site: app.in_english().site(), sections, schemas })
}

fn section(document: &Value, name: &str, about: String) -> Section {
    let all = members(&document["paths"]).flat_map(|(path, methods)| members(methods).map(move |each| (path, each)));
    let own = all.filter(|(_, (_, operation))| operation["tags"][0] == name);
    let operations = own.map(|(path, (method, operation))| entry(document, path, method, operation)).collect();
    Section { name: name.to_owned(), about, operations }
}

fn entry(document: &Value, path: &str, method: &str, operation: &Value) -> OperationDoc {
    let parameters = operation["parameters"].as_array().into_iter().flatten();
    let answers = members(&operation["responses"]).map(|(status, answer)| ResponseDoc {
        status: status.clone(),
        about: text(&answer["description"]),
        content: content(answer),
    });
    OperationDoc {
        method: method.to_uppercase(),
        path: path.to_owned(),
        about: text(&operation["summary"]),
        who: text(&operation["description"]),
        parameters: parameters
            .map(|parameter| {
                let is_needed = parameter["required"] == true;
                field(&text(&parameter["name"]), &parameter["schema"], text(&parameter["description"]), is_needed)
            })
            .collect(),
        takes: content(&operation["requestBody"]),
        answers: answers.collect(),
        curl: curl(document, path, method, operation),
    }
}

fn content(of: &Value) -> Vec<(String, Shape)> {
    members(&of["content"]).map(|(content_type, content)| (content_type.clone(), shape(&content["schema"]))).collect()
}

fn shape(schema: &Value) -> Shape {
    if let Some(name) = name_of(schema) {
        return Shape { names: vec![name.to_owned()], fields: Vec::new() };
    }
    let parts = [&schema["allOf"], &schema["anyOf"]].into_iter().filter_map(Value::as_array).flatten();
    let mut whole = Shape::default();
    for part in parts.map(shape) {
        whole.names.extend(part.names);
        whole.fields.extend(part.fields);
    }
    let is_needed = |name: &str| schema["required"].as_array().is_some_and(|names| names.iter().any(|of| of == name));
    let own = members(&schema["properties"]);
    whole.fields.extend(own.map(|(name, schema)| field(name, schema, text(&schema["description"]), is_needed(name))));
    whole
}

fn field(name: &str, schema: &Value, about: String, is_needed: bool) -> FieldDoc {
    FieldDoc { name: name.to_owned(), kind: kind(schema), about, is_needed }
}

/// Describes the type of a schema in a few words.
fn kind(schema: &Value) -> String {
    if let Some(name) = name_of(schema) {
        return name.to_owned();
    }
    let list = |values: &Value| values.as_array().map(|values| values.iter().map(text).collect::<Vec<_>>());
    if let Some(values) = list(&schema["enum"]) {
        return values.join(", ");
    }
    if let Some(choices) = schema["anyOf"].as_array() {
        return choices.iter().map(kind).collect::<Vec<_>>().join(" or ");
    }
    match list(&schema["type"]).unwrap_or_else(|| vec![text(&schema["type"])]) {
        types if types[0] == "array" => format!("list of {}", kind(&schema["items"])),
        types if types[0] == "object" && schema["properties"].is_object() => {
            let names: Vec<&str> = members(&schema["properties"]).map(|(name, _)| name.as_str()).collect();
            format!("object with {}", names.join(", "))
        }
        types => types.into_iter().filter(|name| name != "null").collect(),
    }
}

fn name_of(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.rsplit('/').next()
}

/// An example `curl` command. Values that the reader has to fill in are shell variables.
fn curl(document: &Value, path: &str, method: &str, operation: &Value) -> String {
    let variable = |name: &str| format!("${}", name.to_uppercase());
    let (mut address, mut line) = (format!("{}{path}", text(&document["servers"][0]["url"])), "curl".to_owned());
    let mut between = '?';
    for parameter in operation["parameters"].as_array().into_iter().flatten().filter(|each| each["required"] == true)
    {
        let name = text(&parameter["name"]);
        if parameter["in"] == "path" {
            address = address.replace(&format!("{{{name}}}"), &variable(&name));
        } else {
            address = format!("{address}{between}{name}={}", variable(&name));
            between = '&';
        }
    }
    let takes = members(&operation["requestBody"]["content"]).next();
    if !(method == "get" || method == "post" && takes.is_some()) {
        line += &format!(" -X {}", method.to_uppercase());
    }
    line += match members(&operation["security"][0]).next().map(|(name, _)| name.as_str()) {
        Some("client") => " -u \"$CLIENT_ID:$CLIENT_SECRET\"",
        Some("token") => " -H \"Authorization: Bearer $TOKEN\"",
        Some("session") => " -b cookies.txt",
        _ if path == "/api/auth/login" => " -c cookies.txt",
        _ => "",
    };
    if let Some((content_type, content)) = takes {
        line += &sent(content_type, &content["example"]);
    }
    let quote = if address.contains('$') { "\"" } else { "" };
    format!("{line} {quote}{address}{quote}")
}

fn sent(content_type: &str, example: &Value) -> String {
    let quoted = |text: String| format!("'{}'", text.replace('\'', r"'\''"));
    match example {
        Value::Object(_) if content_type == "application/json" => format!(" --json {}", quoted(example.to_string())),
        Value::Object(fields) => {
            fields.iter().map(|(name, value)| format!(" -d {}", quoted(format!("{name}={}", text(value))))).collect()
        }
        other => format!(" -H 'Content-Type: {content_type}' --data-binary {}", text(other)),
    }
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flat_map(Map::iter)
}

/// A description without its Markdown code marks.
fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().replace('`', "")
}
