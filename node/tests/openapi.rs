//! The OpenAPI document describes exactly what the router does.

use std::collections::BTreeSet;
use std::path::Path;

use http_body_util::Full;
use hyper::Request;
use hyper::body::Bytes;
use serde_json::{Value, json};
use symbolon_server::http::route_list;

use crate::common::TestNode;

/// HTML pages are not in the OpenAPI document, except the one to which apps redirect users. Neither are the paths
/// that exist on protected sites and not on the issuer.
fn belongs_in_openapi(path: &str) -> bool {
    !path.starts_with("/ui/") && !path.starts_with("/.symbolon/") || path == "/ui/sign-out"
}

/// The paths that the sources of the HTTP interface route, and those of the admin API.
fn routed_paths() -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    let mut directories = Vec::from(
        ["server/src/http", "http/src", "console/src"]
            .map(|crate_sources| Path::new(env!("CARGO_MANIFEST_DIR")).join(crate_sources)),
    );
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(directory).expect("our sources") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                directories.push(path);
                continue;
            }
            let text = std::fs::read_to_string(path).expect("a source");
            let routes = text.split(".route(").skip(1).filter_map(|rest| rest.trim_start().strip_prefix('"'));
            paths.extend(routes.filter_map(|rest| Some(rest.split_once('"')?.0.to_owned())));
        }
    }
    paths.extend(route_list().into_iter().map(|(_, path)| path).filter(|path| path.starts_with("/api/admin/")));
    paths
}

fn documented_paths(document: &Value) -> BTreeSet<String> {
    document["paths"].as_object().expect("paths").keys().cloned().collect()
}

#[tokio::test]
async fn every_route_is_described_with_its_methods_and_nothing_else_is() {
    let world = TestNode::start_plain().await;
    let document = world.get("/api/openapi.json").await.expect(200).json();
    let paths: BTreeSet<String> = routed_paths().into_iter().filter(|path| belongs_in_openapi(path)).collect();
    assert_eq!(
        documented_paths(&document),
        paths,
        "a route has a line in node/http/src/openapi, and a line has a route"
    );
    for path in paths {
        let request = Request::builder().method("BREW").uri(path.replace(['{', '}'], ""));
        let refused = world.send(request.body(Full::<Bytes>::default()).expect("a request")).await.expect(405);
        let allowed = refused.header("allow").split(',').map(str::to_lowercase);
        let allowed: BTreeSet<String> =
            allowed.filter(|name| !["head", "options"].contains(&name.as_str())).collect();
        let documented: BTreeSet<String> =
            document["paths"][&path].as_object().expect("methods").keys().cloned().collect();
        assert_eq!(documented, allowed, "{path}");
    }
}

#[tokio::test]
async fn document_is_complete() {
    let world = TestNode::start_plain().await;
    let document = world.get("/api/openapi.json").await.expect(200).json();
    assert_eq!(document["openapi"], "3.1.0");
    let schemas = document["components"]["schemas"].as_object().expect("schemas");
    let text = document.to_string();
    for rest in text.split("#/components/schemas/").skip(1) {
        let name = rest.split('"').next().expect("an end");
        assert!(schemas.contains_key(name), "{name} is called and not there");
    }
    let mut ids = BTreeSet::new();
    for operation in
        document["paths"].as_object().expect("paths").values().flat_map(|path| path.as_object()).flatten()
    {
        assert!(ids.insert(operation.1["operationId"].to_string()), "two are called {}", operation.1["operationId"]);
        assert_ne!(operation.1["summary"], "", "{operation:?}");
        let answers = operation.1["responses"].as_object().expect("answers");
        assert!(answers.values().all(|answer| answer["description"] != ""), "{operation:?}");
        assert!(answers.keys().any(|status| status.as_str() < "400"), "{operation:?}");
    }
    assert_eq!(schemas["Client"]["properties"]["client_id"]["type"], "string");
    assert_eq!(schemas["Client"]["required"], json!(["client_id", "client_id_issued_at"]));
    assert_eq!(schemas["ClientProfile"]["additionalProperties"], false);
    let parameters = document["paths"]["/saml/{id}/sso"]["get"]["parameters"].as_array().expect("parameters");
    assert!(parameters.iter().any(|one| one["name"] == "RelayState" && one["required"] == false));
}

#[tokio::test]
async fn the_page_shows_every_operation_and_runs_no_code() {
    let world = TestNode::start_plain().await;
    let document = world.get("/api/openapi.json").await.expect(200).json();
    let page = world.get("/api/docs").await.expect(200);
    assert!(page.header("content-security-policy").starts_with("default-src 'none'"), "{page:?}");
    let html = String::from_utf8(page.body.to_vec()).expect("text");
    for (path, methods) in document["paths"].as_object().expect("paths") {
        for method in methods.as_object().expect("methods").keys() {
            assert!(html.contains(&format!("{} {path}<", method.to_uppercase())), "{method} {path}");
        }
    }
    assert!(!html.contains("<script>") && !html.contains("style=") && !html.contains("onclick"), "{html}");
}

#[tokio::test]
async fn non_utf8_path_gets_the_documented_error() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let answer = world.get("/register/%ff").await.expect_error(400, "invalid_request").json();
    assert!(answer["error_description"].is_string(), "{answer}");
    let answer = world.json("PUT", "/api/admin/users/bob/groups/%ff", None).await.expect_error(400, "invalid").json();
    assert!(answer["message"].is_string(), "{answer}");
}
