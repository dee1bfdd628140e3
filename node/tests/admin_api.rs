//! Rules that hold for every admin route: input is applied or refused, a repeated write changes nothing, PUT accepts
//! what GET returns, and lists link to their next page.

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::state::CollectionInfo;
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::AuditEntry;

use crate::common::browser::html;
use crate::common::{TestNode, TestResponse, init_node_dir};

const SECRET: &str = "0123456789abcdef0123456789abcdef01234567";
/// The password of alice and bob.
const PASSWORD: &str = "alice123";

/// A node on which alice is logged in, and a session cookie of bob.
async fn start_with_bob() -> (TestNode, String) {
    let world = TestNode::start_proxied(&[]).await;
    let bob = world.login("bob", PASSWORD).await.expect(200).cookie();
    world.login("alice", PASSWORD).await.expect(200);
    (world, bob)
}

/// Sends a body that need not be valid JSON, with this session cookie.
async fn send_as(world: &TestNode, cookie: &str, method: &str, url: &str, body: String) -> TestResponse {
    let request = Request::builder().method(method).uri(url).header("cookie", cookie);
    world.send(request.header("content-type", "application/json").body(Full::from(body)).expect("a request")).await
}

/// Like [`send_as`], as alice.
async fn send(world: &TestNode, method: &str, url: &str, body: String) -> TestResponse {
    send_as(world, &world.session_cookie(), method, url, body).await
}

/// Sends a PUT that must succeed, and returns the response with its receipt.
async fn put(world: &TestNode, path: &str, body: &Value) -> Value {
    world.admin_call("PUT", &format!("{path}?wait=0"), body).await.expect(200).json()
}

async fn is_signed_in(world: &TestNode, cookie: &str) -> bool {
    send_as(world, cookie, "GET", "/api/auth/session", String::new()).await.status == 200
}

/// Writes one resource of each kind. Returns its path, and the body that was written.
async fn populate(world: &TestNode) -> Vec<(String, Value)> {
    let new = json!({ "client_id": "notes", "client_secret": SECRET, "client_name": "Notes" });
    world.admin_call("POST", "clients", &new).await.expect(201);
    put(world, "clients/notes/denied/alice", &Value::Null).await;
    let claims = json!({ "quota": 5, "roles": ["reader"] });
    let user = json!({
        "email": "bob@example.org", "email_verified": true, "address": { "locality": "Wien" }, "claims": claims,
        "groups": ["staff", "crew"], "password": PASSWORD,
    });
    let client = json!({
        "client_id": "notes", "client_secret": SECRET, "scope": "openid undefined", "for": ["crew", "undefined"],
        "second_factor": "required", "redirect_uris": ["https://notes.example/back"], "recipe": { "recipe": "x" },
    });
    let group = json!({ "description": "Crew", "claims": claims });
    let own = [("groups/crew", group), ("users/bob", user), ("clients/notes", client)];
    let plain =
        CollectionInfo::crud_collections().map(|(kind, plain)| (format!("{}/one", kind.name), (plain.sample)(1)));
    let all: Vec<_> = own.into_iter().map(|(path, body)| (path.to_owned(), body)).chain(plain).collect();
    for (path, body) in &all {
        assert_eq!(put(world, path, body).await["changed"], true, "{path}");
    }
    all
}

/// Follows the links of a list, and returns its entries.
async fn fetch_all_pages(world: &TestNode, path: &str, field: &str) -> Vec<Value> {
    let (mut url, mut entries) = (format!("/api/admin/{path}"), Vec::new());
    for _ in 0..100 {
        let answer = send(world, "GET", &url, String::new()).await.expect(200);
        let page = answer.json();
        entries.extend(page[field].as_array().expect("a list").iter().cloned());
        let Some(next) = page["next"].as_str() else {
            assert_eq!(answer.header("link"), "", "{url}");
            return entries;
        };
        assert_eq!(answer.header("link"), format!("<{next}>; rel=\"next\""));
        url = next.to_owned();
    }
    panic!("{path} has no last page");
}

#[track_caller]
fn assert_refused(answer: TestResponse, name: &str, context: &str) {
    assert_eq!(answer.status, 400, "{context}: {answer:?}");
    let message = answer.expect_error(400, "invalid").json()["message"].to_string();
    assert!(message.contains(name), "{context}: {message} does not name {name}");
}

#[tokio::test]
async fn every_route_refuses_unknown_parameters_and_unused_bodies_after_authorization() {
    let (world, bob) = start_with_bob().await;
    let document = world.get("/api/openapi.json").await.expect(200).json();
    let paths = document["paths"].as_object().expect("paths").iter();
    let mut routes = 0;
    for (pattern, methods) in paths.filter(|(pattern, _)| pattern.starts_with("/api/admin/")) {
        for (method, operation) in methods.as_object().expect("methods") {
            let (method, url) = (method.to_uppercase(), pattern.replace(['{', '}'], ""));
            let (context, misspelled) = (format!("{method} {pattern}"), format!("{url}?colour=red"));
            assert_refused(send(&world, &method, &misspelled, String::new()).await, "colour", &context);
            send_as(&world, &bob, &method, &misspelled, String::new()).await.expect_error(403, "not_an_admin");
            if operation.get("requestBody").is_none() {
                assert_refused(send(&world, &method, &url, r#"{"a": 1}"#.into()).await, "body", &context);
            }
            routes += 1;
        }
    }
    assert!(routes > 50, "{routes} routes");
    world.admin_call("DELETE", "users/bob/disabled", &json!({})).await.expect(204);
    // The released CLI sends these parameters.
    world.admin_get("keys?after=&limit=1000").await;
    assert_refused(
        world.admin_call("GET", "users?limit=1&limit=2", &Value::Null).await,
        "limit",
        "a repeated parameter",
    );
}

#[tokio::test]
async fn input_that_cannot_change_the_result_is_accepted() {
    let world = TestNode::start_with_admin(&[]).await;
    for path in ["users", "users/bob", "users/bob/sessions", "keys", "nodes", "audit"] {
        for query in ["_=1798284001", "noCache=1", "0.4711", "wait=all&timeout_ms=5", "after=&limit=100"] {
            world.admin_get(&format!("{path}?{query}")).await;
        }
    }
    assert_eq!(
        world.admin_get("users?_=1&limit=1&after=alice").await,
        world.admin_get("users?limit=1&after=alice").await
    );
    for (path, name) in [("nodes?limit=1", "limit"), ("nodes?after=n1", "after"), ("users?_=1&max=5", "max")] {
        assert_refused(world.admin_call("GET", path, &Value::Null).await, name, path);
    }
    let url = "/api/admin/users/bob/disabled?_=1";
    for body in ["{ }", "[]", "\"\"", "true", r#"{"disabled": true}"#] {
        send(&world, "PUT", url, body.into()).await.expect(204);
    }
    for (method, body) in [("PUT", "false"), ("PUT", r#"{"disabled": false}"#), ("DELETE", "true"), ("PUT", "{")] {
        assert_refused(send(&world, method, url, body.into()).await, "body", body);
    }
}

#[tokio::test]
async fn every_resource_refuses_fields_that_it_would_drop() {
    let world = TestNode::start_with_admin(&[]).await;
    for (path, body) in populate(&world).await {
        let (url, before) = (format!("/api/admin/{path}"), world.admin_get(&path).await);
        let (name, value) = body.as_object().and_then(|fields| fields.iter().next()).expect("a field");
        let twice = format!(r#"{{"{name}": {value}, "{name}": {value}}}"#);
        assert_refused(send(&world, "PUT", &url, twice).await, name, &path);
        for value in [json!("red"), json!(""), json!(null), json!([]), json!({}), json!({ "shade": null })] {
            assert_refused(world.admin_call("PUT", &path, &json!({ "colour": value })).await, "colour", &path);
        }
        assert_eq!(world.admin_get(&path).await, before);
    }
    for (path, body, name) in [
        ("users/bob", r#"{"address": {"town": null}}"#, "address.town"),
        ("users/bob", r#"{"claims": {"floor": 1, "floor": 2}}"#, "floor"),
        ("users/bob", r#"{"claims": {}}"#, "claims"),
        ("users/bob", r#"{"groups": null}"#, "groups"),
        ("users/bob", r#"{"password": null}"#, "password"),
        ("users/bob", r#"{"password": ""}"#, "password"),
        ("groups/crew", r#"{"claims": {}}"#, "claims"),
        ("clients/notes", r#"{"client_secret": null}"#, "client_secret"),
        ("clients/notes", r#"{"subject_type": "pairwize"}"#, "subject_type"),
    ] {
        assert_refused(send(&world, "PATCH", &format!("/api/admin/{path}"), body.into()).await, name, body);
    }
}

#[tokio::test]
async fn groups_in_an_update_replace_all_memberships_or_none() {
    let (world, bob) = start_with_bob().await;
    for groups in [json!(["admins", "staff"]), json!(["admins"]), json!([])] {
        world.admin_call("PUT", "users/bob", &json!({ "groups": groups })).await.expect(204);
        assert_eq!(world.admin_get("users/bob").await["groups"], groups);
        let as_bob = send_as(&world, &bob, "GET", "/api/admin/groups", String::new()).await;
        assert_eq!(as_bob.status, if groups == json!([]) { 403 } else { 200 }, "{groups}");
    }
    let line = &world.admin_get("audit?subject=bob&actor=alice&limit=1").await["lines"][0];
    assert_eq!(line["details"], json!({ "groups_removed": ["admins"] }), "{line}");
    let mut console = world.browser_for("alice").await;
    assert!(html(&console.get("/ui/audit").await.expect(200)).contains("/ui/groups/staff"));

    let before = world.admin_get("users/bob").await;
    let unknown = json!({ "name": "Bob", "groups": ["staff", "undefined"] });
    world.admin_call("PUT", "users/bob", &unknown).await.expect_error(404, "not_found");
    assert_eq!(world.admin_get("users/bob").await, before);
    put(&world, "users/bob", &json!({ "groups": ["staff"] })).await;
    put(&world, "users/bob", &json!({ "name": "Bob" })).await;
    assert_eq!(
        world.admin_get("users/bob").await["groups"],
        json!(["staff"]),
        "an update without `groups` keeps them"
    );
    assert!(
        put(&world, "users/alice", &json!({ "groups": [] })).await["warning"].is_string(),
        "no administrator is left"
    );
}

#[tokio::test]
async fn repeated_writes_and_copies_of_responses_change_nothing() {
    let (world, bob) = start_with_bob().await;
    let mut writes = populate(&world).await;
    for (path, _) in writes.clone() {
        let copy = world.admin_get(&path).await;
        writes.push((path, copy));
    }
    let key = json!({ "key": "B".repeat(42) + "A" });
    put(&world, "keys/wrapping", &key).await;
    world.admin_call("POST", "users", &json!({ "username": "eva" })).await.expect(201);
    put(&world, "users/eva/disabled", &Value::Null).await;
    let others = [
        ("keys/wrapping", key),
        ("users/eva", world.admin_get("users/eva").await),
        ("users/eva", json!({ "claims": { "floor": null }, "address": { "locality": null }, "password": null })),
        ("users/bob", json!({ "email": "bob@example.org", "username": null })),
        ("users/eva/disabled", Value::Null),
        ("users/bob/groups/crew", Value::Null),
        ("clients/notes/denied/alice", Value::Null),
        ("clients/notes", world.admin_get("clients").await["clients"][0].clone()),
    ];
    writes.extend(others.map(|(path, body)| (path.to_owned(), body)));
    let root = world.node.handle.view().cells.root();
    for (path, body) in writes {
        let receipt = put(&world, &path, &body).await;
        assert_eq!((&receipt["changed"], &receipt["warning"]), (&json!(false), &Value::Null), "{path}: {body}");
    }
    assert!(world.node.handle.view().cells.root() == root);
    assert_eq!(world.admin_get("users/bob").await["email_verified"], true);
    assert!(is_signed_in(&world, &bob).await);

    assert_eq!(put(&world, "users/bob", &json!({ "password": "another password" })).await["changed"], true);
    assert!(!is_signed_in(&world, &bob).await);
}

#[tokio::test]
async fn changed_read_only_fields_are_refused_by_name() {
    let world = TestNode::start_with_admin(&[]).await;
    populate(&world).await;
    let fixed = [
        ("users/bob", "username", json!("rob")),
        ("users/bob", "sub", json!("another")),
        ("users/bob", "disabled", json!(true)),
        ("groups/crew", "name", json!("team")),
        ("groups/crew", "members", json!([])),
        ("clients/notes", "client_id", json!("wiki")),
        ("clients/notes", "client_id_issued_at", json!(1)),
        ("clients/notes", "client_secret", json!(SECRET.to_uppercase())),
        ("clients/notes", "denied", json!([])),
    ];
    let plain =
        CollectionInfo::crud_collections().map(|(kind, _)| (format!("{}/one", kind.name), "id", json!("two")));
    for (path, name, value) in
        fixed.into_iter().map(|(path, name, value)| (path.to_owned(), name, value)).chain(plain)
    {
        let mut copy = world.admin_get(&path).await;
        copy[name] = value;
        assert_refused(world.admin_call("PUT", &path, &copy).await, name, &path);
    }
    assert_eq!(put(&world, "groups/crew", &json!({ "members": ["bob"] })).await["changed"], false);

    for (path, name, value) in [
        ("users/bob", "has_password", json!(false)),
        ("users/bob", "has_second_factor", json!(true)),
        ("users/bob", "passkeys", json!(1)),
        ("clients/notes", "undefined_groups", json!(["crew"])),
        ("clients/notes", "undefined_scopes", json!([])),
        ("clients/notes", "for_each_of", json!([["crew"], ["staff"]])),
    ] {
        assert_refused(world.admin_call("PUT", path, &json!({ name: value })).await, name, path);
        let mut outdated = world.admin_get(path).await;
        outdated[name] = value;
        let receipt = world.admin_call("PUT", path, &outdated).await.expect(200).json();
        assert!(receipt["changed"] == false && receipt["warning"].to_string().contains(name), "{name}: {receipt}");
    }

    let mut edited = world.admin_get("clients/notes").await;
    edited["for"] = json!([]);
    for is_first in [true, false] {
        let saved = put(&world, "clients/notes", &edited).await;
        assert_eq!((&saved["for"], &saved["changed"]), (&json!([]), &json!(is_first)));
    }
}

#[tokio::test]
async fn every_list_links_to_its_next_page_until_it_is_complete() {
    let world = TestNode::start_with_admin(&[]).await;
    for name in ["a", "b&c", "d"] {
        let user = json!({ "username": name, "groups": ["staff"] });
        world.admin_call("POST", "users", &user).await.expect(201);
        world.admin_call("POST", "clients", &json!({ "client_id": name, "client_name": name })).await.expect(201);
        put(&world, &format!("groups/{name}"), &json!({})).await;
        for (kind, plain) in CollectionInfo::crud_collections() {
            put(&world, &format!("{}/{name}", kind.name), &(plain.sample)(1)).await;
        }
    }
    let named = ["users", "groups", "clients"]
        .into_iter()
        .chain(CollectionInfo::crud_collections().map(|(kind, _)| kind.name));
    for (path, field) in named.map(|name| (name, name)).chain([("groups/staff/members", "members")]) {
        let all = fetch_all_pages(&world, path, field).await;
        assert!(all.len() >= 3, "{path}");
        for limit in [0, 1, 2, all.len(), 5000] {
            assert_eq!(
                fetch_all_pages(&world, &format!("{path}?limit={limit}"), field).await,
                all,
                "{path}, limit {limit}"
            );
        }
        assert!(world.admin_get(&format!("{path}?limit={}", all.len())).await["next"].is_null(), "{path}");
    }
    assert!(world.admin_get("keys?limit=0").await["next"].is_string());
    let members = fetch_all_pages(&world, "groups/staff/members", "members").await;
    assert_eq!(members.iter().map(|user| &user["username"]).collect::<Vec<_>>(), ["a", "b&c", "bob", "d"]);
    world.admin_call("GET", "groups/undefined/members", &Value::Null).await.expect_error(404, "not_found");
}

#[tokio::test]
async fn next_link_has_no_path_if_a_proxy_adds_a_prefix() {
    let options = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", "https://id.example.org/auth")];
    let world = TestNode::start_in(init_node_dir(), &options).await;
    world.login("alice", PASSWORD).await.expect(200);
    assert_eq!(world.admin_get("users?limit=1").await["next"], "?after=alice&limit=1");
}

#[tokio::test]
async fn audit_pages_return_each_entry_once_within_the_time_range() {
    let world = TestNode::start_with_admin(&[]).await;
    // Four entries in each second, so that pages end between entries with the same timestamp.
    for number in 0..12 {
        let (actor, action, subject) = ("operator".into(), "put".into(), format!("paged {number}"));
        let entry = AuditEntry { actor, action, subject, ..AuditEntry::default() };
        world.node.handle.write_audit_entry(&entry, Wall((1000 + number / 4) * 1000));
    }
    for nodes in ["", "&nodes=all", "&nodes=node"] {
        for (range, numbers) in [("", 0..12), ("&until=1002", 0..8), ("&since=1001&until=1002", 4..8)] {
            let expected: Vec<String> = numbers.rev().map(|number| format!("paged {number}")).collect();
            for limit in [0, 1, 3, 4, 1000] {
                let path = format!("audit?subject=paged&limit={limit}{nodes}{range}");
                let lines = fetch_all_pages(&world, &path, "lines").await;
                let subjects: Vec<&str> = lines.iter().filter_map(|line| line["subject"].as_str()).collect();
                assert_eq!(subjects, expected, "{path}");
            }
        }
    }
    assert_refused(world.admin_call("GET", "audit?cursor=first", &Value::Null).await, "cursor", "a malformed cursor");
}
