//! Checks that every public name of a released version, such as an API route or field, still exists. Names may be
//! added, and descriptions may change.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use crate::common::{TestNode, symbolon};

/// Schemas may name themselves.
const MAX_DEPTH: usize = 8;

/// The names of all routes, with their methods, parameters and fields.
fn api_names(document: &Value) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let objects = |value: &Value| value.as_object().cloned().unwrap_or_default().into_iter();
    for (path, methods) in objects(&document["paths"]) {
        for (method, operation) in objects(&methods) {
            let route = format!("{} {path}", method.to_uppercase());
            for parameter in operation["parameters"].as_array().into_iter().flatten() {
                names.insert(format!("{route}: {} {}", parameter["in"], parameter["name"]));
            }
            for (_, content) in objects(&operation["requestBody"]["content"]) {
                collect_fields(document, &content["schema"], &format!("{route}: takes "), 0, &mut names);
            }
            for (status, answer) in objects(&operation["responses"]) {
                for (_, content) in objects(&answer["content"]) {
                    collect_fields(document, &content["schema"], &format!("{route}: {status} gives "), 0, &mut names);
                }
            }
            names.insert(route);
        }
    }
    names
}

fn collect_fields(document: &Value, schema: &Value, before: &str, depth: usize, names: &mut BTreeSet<String>) {
    if depth == MAX_DEPTH {
        return;
    }
    if let Some(place) = schema["$ref"].as_str() {
        let named = document.pointer(place.trim_start_matches('#')).expect("what is called is there");
        return collect_fields(document, named, before, depth + 1, names);
    }
    for (name, schema) in schema["properties"].as_object().into_iter().flatten() {
        names.insert(format!("{before}{name}"));
        collect_fields(document, schema, &format!("{before}{name}."), depth + 1, names);
    }
    let parts =
        ["allOf", "anyOf", "oneOf"].into_iter().flat_map(|kind| schema[kind].as_array().into_iter().flatten());
    for schema in parts.chain(schema.get("items")) {
        collect_fields(document, schema, before, depth + 1, names);
    }
}

#[tokio::test]
async fn every_route_with_its_methods_and_fields_is_there() {
    let then = api_names(&serde_json::from_str(include_str!("names/openapi.json")).expect("JSON"));
    assert!(then.contains("POST /api/admin/clients: takes client_name"), "names are found");
    let now = api_names(&TestNode::start_plain().await.get("/api/openapi.json").await.expect(200).json());
    let lost: Vec<&String> = then.difference(&now).collect();
    assert!(lost.is_empty(), "callers rely on {lost:#?}");
}

/// A command or an option that help does not show any more still works.
#[test]
fn every_command_takes_its_options() {
    for line in include_str!("names/commands.txt").lines() {
        let (options, command): (Vec<&str>, Vec<&str>) = line.split(' ').partition(|word| word.starts_with('-'));
        let command = command.strip_prefix(&["symbolon"]).unwrap_or(&command);
        let help = symbolon(&[command, &["--help"]].concat());
        assert!(help.status.success(), "{command:?}: {help:?}");
        let shown = String::from_utf8_lossy(&help.stdout).into_owned();
        let is_shown = |option: &str| shown.split([' ', '\n', '[', ',', '=']).any(|word| word == option);
        for option in options.into_iter().filter(|option| !is_shown(option)) {
            // The option must be recognised, even if the command fails for another reason.
            let tried = symbolon(&[command, &[&format!("{option}=1"), "--help"]].concat());
            let stderr = String::from_utf8_lossy(&tried.stderr);
            assert!(!stderr.contains("unexpected argument"), "{command:?} {option}: {stderr}");
        }
    }
}

#[test]
fn every_option_of_the_configuration_is_known() {
    for line in include_str!("names/options.txt").lines() {
        let (section, key) = line.split_once('.').expect("a section and a key");
        let header = if section == "upstream" { "[[upstream]]" } else { &format!("[{section}]") };
        // No option takes a table, so each gives an error. An unknown option gives a different error.
        let text = format!("{header}\n{key} = {{}}\n");
        let problems = symbolon_server::config::parse(Path::new("symbolon.toml"), &text, []).expect_err("no table");
        let of_it = problems.iter().find(|problem| problem.key.as_deref() == Some(line)).expect("it complains");
        assert!(!of_it.message.starts_with("unknown"), "{of_it}");
    }
}
