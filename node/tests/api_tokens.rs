//! API tokens at the admin API, in the console and on the command line.

use std::process::{Command, Output, Stdio};

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};

use crate::common::browser::html;
use crate::common::proxied::BOB_ON_HELP_DESK;
use crate::common::solo::SingleNode;
use crate::common::{TestNode, TestResponse, path_in};

pub(crate) async fn create(world: &TestNode, body: Value) -> String {
    let created = world.json("POST", "/api/admin/tokens", Some(body)).await.expect(201);
    assert_eq!(created.header("cache-control"), "no-store");
    created.json()["token"].as_str().expect("a token").to_owned()
}

/// Sends a request with a token, and without a cookie.
pub(crate) async fn call(world: &TestNode, token: &str, method: &str, path: &str, body: &Value) -> TestResponse {
    let request = Request::builder().method(method).uri(path).header("authorization", format!("Bearer {token}"));
    let body = if body.is_null() { Full::default() } else { Full::from(body.to_string()) };
    world.send(request.header("content-type", "application/json").body(body).expect("a request")).await
}

#[tokio::test]
async fn each_role_and_grant_opens_only_its_routes() {
    let world = TestNode::start_with_admin(&[]).await;
    let tokens = [
        create(&world, json!({ "name": "reader", "role": "read-only" })).await,
        create(&world, json!({ "name": "desk", "role": "help-desk" })).await,
        create(&world, json!({ "name": "plain", "role": "admin" })).await,
        create(&world, json!({ "name": "all", "role": "admin", "grants": ["nodes", "administrators"] })).await,
    ];
    let cases = [
        ("GET", "users", Value::Null, [200, 200, 200, 200]),
        ("GET", "tokens", Value::Null, [200, 403, 200, 200]),
        ("POST", "users/bob/reset", Value::Null, [403, 201, 201, 201]),
        ("POST", "users/alice/reset", Value::Null, [403, 403, 403, 201]),
        ("PUT", "groups/crew", json!({}), [403, 403, 200, 200]),
        ("PUT", "users/bob/groups/admins", Value::Null, [403, 403, 403, 204]),
        ("POST", "members/invite", Value::Null, [403, 403, 403, 201]),
        ("POST", "tokens", json!({ "name": "child", "role": "read-only" }), [403; 4]),
        ("PUT", "tokens/0123456789abcdef/owner", json!({ "owner": "bob" }), [403; 4]),
    ];
    for (method, path, body, statuses) in cases {
        for (token, status) in tokens.iter().zip(statuses) {
            let answer = call(&world, token, method, &format!("/api/admin/{path}"), &body).await;
            assert_eq!(answer.status, status, "{method} {path}: {answer:?}");
        }
    }
    call(&world, &tokens[3], "GET", "/api/auth/session", &Value::Null).await.expect_error(401, "no_session");
    assert!(!html(&call(&world, &tokens[3], "GET", "/ui/settings/tokens", &Value::Null).await).contains("/revoke"));

    let log = world.admin_get("audit?actor=token+plain").await;
    let lines = log["lines"].as_array().expect("lines");
    assert!(lines.iter().any(|line| line["action"] == "edit_group"), "{log}");
    assert!(lines.iter().all(|line| line["actor"].as_str().is_some_and(|actor| actor.starts_with("token plain ("))));
    call(&world, &tokens[0], "DELETE", &format!("/api/admin/tokens/{}", tokens[2]), &Value::Null).await.expect(403);
    for path in ["/api/admin/tokens", "/api/admin/audit?limit=1000"] {
        let text = html(&call(&world, &tokens[0], "GET", path, &Value::Null).await.expect(200));
        assert!(tokens.iter().all(|token| !text.contains(&token[token.len() - 43..])) && !text.contains("/ui/link/"));
    }
}

#[tokio::test]
async fn recovery_routes_name_the_tokens_and_node_invitations_that_they_revoke() {
    let requests = [
        ("PATCH", "", Some(json!({ "password": "amber meadow lantern 73" }))),
        ("DELETE", "/factors", None),
        ("DELETE", "/sessions", None),
    ];
    for (method, path, body) in requests {
        let world = TestNode::start_member().await;
        let token = create(&world, json!({ "name": "nightly-export", "role": "read-only" })).await;
        world.json("POST", "/api/admin/members/invite", None).await.expect(201);
        for page in ["/ui/account", "/ui/people/alice/sessions", "/ui/people/alice/factors", "/ui/people/alice/link"]
        {
            assert!(html(&world.json("GET", page, None).await.expect(200)).contains("nightly-export"), "{page}");
        }

        // Neither an edit of the profile nor an unused reset link revokes anything.
        let edit = world.json("PATCH", "/api/admin/users/alice?wait=0", Some(json!({ "name": "Alice" }))).await;
        assert!(edit.expect(200).json()["warning"].is_null());
        let link = world.json("POST", "/api/admin/users/alice/reset", None).await.expect(201).json();
        assert!(link["warning"].as_str().is_some_and(|text| text.contains("nightly-export")), "{link}");
        call(&world, &token, "GET", "/api/admin/users", &Value::Null).await.expect(200);

        let receipt =
            world.json(method, &format!("/api/admin/users/alice{path}?wait=0"), body).await.expect(200).json();
        let warning = receipt["warning"].as_str().unwrap_or_default();
        assert!(warning.contains("nightly-export") && warning.contains("node invitations"), "{path}: {receipt}");
        call(&world, &token, "GET", "/api/admin/users", &Value::Null).await.expect_error(401, "invalid_token");
    }
}

#[tokio::test]
async fn rejected_tokens_are_rate_limited_without_blocking_valid_ones() {
    let world = TestNode::start_with_admin(&[]).await;
    let token = create(&world, json!({ "name": "reader", "role": "read-only" })).await;
    let wrong = format!("{}{}", &token[..token.len() - 43], "x".repeat(43));
    let read = async |token: &str| call(&world, token, "GET", "/api/admin/users", &Value::Null).await;
    assert!(read(&wrong).await.expect_error(401, "invalid_token").header("www-authenticate").starts_with("Bearer"));
    let mut statuses = Vec::new();
    for _ in 0..60 {
        statuses.push(read(&wrong).await.status);
    }
    assert!(statuses[..49].iter().all(|status| *status == 401) && statuses.contains(&429), "{statuses:?}");
    read(&token).await.expect(200);
    let log = html(&world.json("GET", "/api/admin/audit", None).await.expect(200));
    assert!(log.contains("use_api_token") && !log.contains(&"x".repeat(43)), "{log}");
}

#[tokio::test]
async fn console_creates_transfers_and_revokes_a_token() {
    let world = TestNode::start_with_admin(&[]).await;
    world.json("PUT", "/api/admin/users/bob/groups/admins", None).await.expect(204);
    let mut alice = world.browser_for("alice").await;
    let form = |days| [("name", "nightly-sync"), ("role", "admin"), ("days", days), ("settings", "yes")];
    assert!(html(&alice.post("/ui/settings/tokens/new", &form("soon")).await.expect(400)).contains("aria-invalid"));
    let page = alice.post("/ui/settings/tokens/new", &form("7")).await.expect(200);
    assert_eq!(page.header("cache-control"), "no-store");
    let page = html(&page);
    let token = page.split("id=\"token\">").nth(1).and_then(|rest| rest.split('<').next()).expect("the token");
    let listed = call(&world, token, "GET", "/api/admin/tokens", &Value::Null).await.expect(200).json();
    let info = &listed["tokens"][0];
    assert_eq!((&info["owner"], &info["grants"]), (&json!("alice"), &json!(["settings"])));
    assert_eq!(info["expires"].as_u64(), info["created"].as_u64().map(|created| created + 7 * 24 * 3600));
    let list = html(&alice.get("/ui/settings/tokens").await.expect(200));
    assert!(list.contains("nightly-sync") && !list.contains(token));

    let path = format!("/ui/settings/tokens/{}", info["id"].as_str().expect("an ID"));
    alice.post(&format!("{path}/transfer"), &[("owner", "absent")]).await.expect(400);
    alice.post(&format!("{path}/transfer"), &[("owner", "bob")]).await.expect(303);
    // Alice created the token, so her own transfer does not release it.
    for page in ["bob/disable", "bob/delete", "alice/disable"] {
        let page = html(&alice.get(&format!("/ui/people/{page}")).await.expect(200));
        assert!(page.contains("nightly-sync"), "{page}");
    }
    alice.post(&format!("{path}/revoke"), &[]).await.expect(303);
    assert!(!html(&alice.get("/ui/people/bob/disable").await.expect(200)).contains("nightly-sync"));
    call(&world, token, "GET", "/api/admin/users", &Value::Null).await.expect_error(401, "invalid_token");
}

#[test]
fn commands_work_with_a_token_and_without_a_configuration() {
    let solo = SingleNode::start("");
    assert_eq!(solo.run(&["token", "create", "ci", "--role", "admin"], "").status.code(), Some(2));
    let created =
        solo.run(&["token", "create", "ci", "--role", "admin", "--owner", "alice", "--expires-in", "1h"], "");
    let token = String::from_utf8(created.stdout).expect("text");
    let settings = symbolon_server::config::read(solo.config().as_ref(), Vec::new()).expect("a valid configuration");
    let (url, elsewhere) = (format!("https://{}", settings.listen), tempfile::tempdir().expect("a directory"));
    let run = |token: &str, arguments: &[&str]| -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command
            .env_clear()
            .env("SYMBOLON_TOKEN", token)
            .env("SYMBOLON_CA", path_in(solo.dir.path(), "node/tls/ca.pem"));
        command.current_dir(elsewhere.path()).stdin(Stdio::null()).args(arguments).output().expect("the binary runs")
    };
    // The node's port on the unspecified address reaches only this test's node, but does not count as loopback.
    let (plain, config) = (format!("http://0.0.0.0:{}", settings.listen.port()), solo.config());
    let cases: [(&str, &[&str], i32); 9] = [
        (&token, &["--url", &url, "group", "add", "crew"], 0),
        (&token, &["--url", &url, "status"], 0),
        (&token, &["--url", &url, "token", "list"], 0),
        (&token, &["--config", &config, "config", "check"], 0),
        (&token, &["--url", &url, "node", "invite"], 1),
        (&token, &["--url", &url, "token", "create", "child", "--role", "admin"], 1),
        (&token, &["--url", &url, "logout"], 2),
        (&token, &["--url", &plain, "user", "list"], 2),
        (&token[..40], &["--url", &url, "user", "list"], 2),
    ];
    for (token, arguments, code) in cases {
        let output = run(token, arguments);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {output:?}");
        assert!(!String::from_utf8_lossy(&output.stderr).contains(token.trim()));
    }
    solo.run_json(&["group", "add-member", "admins", "bob"], "");
    solo.run_json(&["token", "transfer", "ci", "bob"], "");
    solo.run_json(&["token", "revoke", "ci"], "");
    let listed = solo.run_json(&["token", "list"], "");
    assert_eq!((&listed[0]["owner"], &listed[0]["status"]), (&json!("bob"), &json!("revoked")));
    assert_eq!(run(&token, &["--url", &url, "user", "list"]).status.code(), Some(1));
}

#[tokio::test]
async fn groups_in_a_user_update_assign_a_role_only_with_the_grant() {
    let world = TestNode::start_with_admin(&[BOB_ON_HELP_DESK]).await;
    world.json("POST", "/api/admin/users", Some(json!({ "username": "eva" }))).await.expect(201);
    let plain = create(&world, json!({ "name": "plain", "role": "admin" })).await;
    let granted = create(&world, json!({ "name": "granted", "role": "admin", "grants": ["administrators"] })).await;

    // The group staff has the help desk role here.
    for group in ["staff", "admins"] {
        let body = json!({ "groups": [group] });
        call(&world, &plain, "PATCH", "/api/admin/users/eva", &body).await.expect(403);
        assert_eq!(world.user("eva").await["groups"], json!([]));
    }
    call(&world, &granted, "PATCH", "/api/admin/users/eva", &json!({ "groups": ["admins"] })).await.expect(204);
}
