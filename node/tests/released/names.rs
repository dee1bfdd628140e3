//! Checks that every command, flag, route, JSON field, option and metric of the last release either still works or is
//! named in the changelog.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use crate::common::process::{stderr_text, stdout_text};
use crate::common::{TestNode, symbolon};

const CHANGELOG: &str = include_str!("../../../CHANGELOG.md");
/// Limits the recursion in schemas that refer to themselves.
const MAX_DEPTH: usize = 8;

/// The names that the newest section of a changelog lists as removed: the code spans in the first column of its tables.
fn removed_names(changelog: &str) -> BTreeSet<&str> {
    let newest = changelog.split("\n## ").nth(1).expect("the changelog has a section");
    let first_cells = newest.lines().filter_map(|line| line.strip_prefix('|')?.split('|').next());
    first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
}

#[track_caller]
fn assert_in_changelog(lost: impl IntoIterator<Item = String>) {
    let removed = removed_names(CHANGELOG);
    let unlisted: BTreeSet<String> = lost.into_iter().filter(|name| !removed.contains(name.as_str())).collect();
    assert!(
        unlisted.is_empty(),
        "these names of the last release no longer work: {unlisted:#?}\n\
         Restore each, or add it as code to the first column of a table in the newest section of CHANGELOG.md."
    );
}

/// An element of the API, preceded by those that contain it. For example: a route, a response and a field.
type ApiName = Vec<String>;

fn nested(parent: &[String], name: &str) -> ApiName {
    [parent, &[name.to_owned()]].concat()
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// All routes of an OpenAPI document, with their parameters and fields.
fn api_names(document: &Value) -> BTreeSet<ApiName> {
    let mut names = BTreeSet::new();
    for (path, methods) in members(&document["paths"]) {
        for (method, operation) in members(methods) {
            let route = vec![format!("{} {path}", method.to_uppercase())];
            for parameter in operation["parameters"].as_array().into_iter().flatten() {
                let place = nested(&route, parameter["in"].as_str().expect("a parameter has a place"));
                names.insert(nested(&place, parameter["name"].as_str().expect("a parameter has a name")));
            }

            let responses = members(&operation["responses"]).map(|(status, response)| (status.as_str(), response));
            for (part, body) in responses.chain([("request", &operation["requestBody"])]) {
                for (_, content) in members(&body["content"]) {
                    collect_fields(document, &content["schema"], &nested(&route, part), 0, &mut names);
                }
            }
            names.insert(route);
        }
    }
    names
}

fn collect_fields(document: &Value, schema: &Value, parent: &[String], depth: usize, names: &mut BTreeSet<ApiName>) {
    if depth == MAX_DEPTH {
        return;
    }
    if let Some(place) = schema["$ref"].as_str() {
        let target = document.pointer(place.trim_start_matches('#')).expect("the reference resolves");
        return collect_fields(document, target, parent, depth + 1, names);
    }

    for (name, schema) in members(&schema["properties"]) {
        let field = nested(parent, name);
        collect_fields(document, schema, &field, depth + 1, names);
        names.insert(field);
    }

    let parts =
        ["allOf", "anyOf", "oneOf"].into_iter().flat_map(|kind| schema[kind].as_array().into_iter().flatten());
    for schema in parts.chain(schema.get("items")).chain(schema.get("additionalProperties")) {
        collect_fields(document, schema, parent, depth + 1, names);
    }
}

/// The routes, parameters and fields that `now` lacks. One that went together with its route or object is omitted.
fn lost_api_names(released: &Value, now: &Value) -> BTreeSet<String> {
    let now = api_names(now);
    let lost: BTreeSet<ApiName> = api_names(released).into_iter().filter(|name| !now.contains(name)).collect();
    let is_outermost = |name: &&ApiName| (1..name.len()).all(|length| !lost.contains(&name[..length]));
    lost.iter().filter(is_outermost).filter_map(|name| name.last().cloned()).collect()
}

fn released_api() -> Value {
    serde_json::from_str(include_str!("names/openapi.json")).expect("JSON")
}

#[tokio::test]
async fn every_route_and_field_works_or_is_in_the_changelog() {
    let now = TestNode::start_plain().await.get("/api/openapi.json").await.expect(200).json();
    assert_in_changelog(lost_api_names(&released_api(), &now));
}

#[test]
fn a_lost_route_and_a_lost_field_are_each_reported_once() {
    let mut now = released_api();
    now["paths"]["/api/admin/clients"].as_object_mut().expect("a path").remove("post");
    now["components"]["schemas"]["Client"]["properties"].as_object_mut().expect("fields").remove("claim_mappings");

    let lost = lost_api_names(&released_api(), &now);
    assert_eq!(Vec::from_iter(lost), ["POST /api/admin/clients", "claim_mappings"]);
}

#[test]
fn only_the_first_column_of_the_newest_section_lists_removed_names() {
    let changelog = "# Changelog\n\n## 2\n\n`prose`\n\n| `old`, `older` | `new` |\n\n## 1\n\n| `oldest` | `old` |\n";
    assert_eq!(Vec::from_iter(removed_names(changelog)), ["old", "older"]);
}

/// The help of a command, or `None` if there is no such command.
fn help(command: &[&str]) -> Option<String> {
    let output = symbolon(&[command, &["--help"]].concat());
    output.status.success().then(|| stdout_text(&output))
}

/// Whether a command recognizes a flag, which its help may omit.
fn accepts_flag(command: &[&str], help: &str, flag: &str) -> bool {
    if help.split([' ', '\n', '[', ',', '=']).any(|word| word == flag) {
        return true;
    }
    let output = symbolon(&[command, &[&format!("{flag}=1"), "--help"]].concat());
    !stderr_text(&output).contains("unexpected argument")
}

#[test]
fn every_command_and_flag_works_or_is_in_the_changelog() {
    let mut lost = Vec::new();
    for line in include_str!("names/commands.txt").lines() {
        let (flags, command): (Vec<&str>, Vec<&str>) = line.split(' ').partition(|word| word.starts_with('-'));
        let command = command.strip_prefix(&["symbolon"]).unwrap_or(&command);
        if let Some(help) = help(command) {
            lost.extend(flags.into_iter().filter(|flag| !accepts_flag(command, &help, flag)).map(str::to_owned));
        } else {
            // One entry covers a command with all its subcommands.
            let mut prefixes = (1..=command.len()).map(|length| &command[..length]);
            let outermost = prefixes.find(|prefix| help(prefix).is_none()).expect("`symbolon --help` works");
            lost.push(format!("symbolon {}", outermost.join(" ")));
        }
    }
    assert_in_changelog(lost);
}

/// Whether the configuration has an option, given as `section.key`.
fn is_option(name: &str) -> bool {
    let (section, key) = name.split_once('.').expect("a section and a key");
    let header = if section == "upstream" { "[[upstream]]" } else { &format!("[{section}]") };

    // No option accepts a table, so each causes an error. An unknown option causes a different one.
    let text = format!("{header}\n{key} = {{}}\n");
    let problems = symbolon_server::config::parse(Path::new("symbolon.toml"), &text, []).expect_err("not a table");
    problems.iter().any(|problem| problem.key.as_deref() == Some(name) && !problem.message.starts_with("unknown"))
}

#[test]
fn every_option_works_or_is_in_the_changelog() {
    assert!(!is_option("http.no_such_option"));
    let released = include_str!("names/options.txt").lines();
    assert_in_changelog(released.filter(|name| !is_option(name)).map(str::to_owned));
}

/// The contents of all Rust files below a directory.
fn source_text(dir: &Path) -> String {
    let mut text = String::new();
    for entry in std::fs::read_dir(dir).expect("a source directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            text += &source_text(&path);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            text += &std::fs::read_to_string(&path).expect("a source file");
        }
    }
    text
}

/// Many metrics appear only after an event, such as an ACME order, so this test searches the source for their names.
#[test]
fn every_metric_exists_or_is_in_the_changelog() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let source = ["base/src", "http/src"].map(|dir| source_text(&root.join(dir))).concat();
    let released = include_str!("names/metrics.txt").lines();
    assert_in_changelog(released.filter(|name| !source.contains(&format!("\"{name}\""))).map(str::to_owned));
}
