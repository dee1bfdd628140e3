//! `/api/login` and `/api/refresh` over HTTP: off by default, and no easier way to guess a password than the others.

use serde_json::{Value, json};
use symbolon_core::oauth::MAX_TOKEN_BYTES;

use crate::common::{self, TestNode, init_node_dir};

/// A node that gives tokens for passwords. alice may write, and she is logged in as an administrator.
async fn start_node() -> TestNode {
    let plain = ("SYMBOLON_HTTP__PLAIN", "true");
    let world = TestNode::start_in(init_node_dir(), &[plain]).await;
    world.login("alice", "alice123").await.expect(200);
    let profile = json!({ "client_name": "direct", "token_endpoint_auth_method": "none", "scope": "openid" });
    let created = world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201).json();
    let id = created["client_id"].as_str().expect("an id").to_owned();
    let world = TestNode::start_in(world.stop().await, &[plain, ("SYMBOLON_TOKENS__PASSWORD_LOGIN", &id)]).await;
    world.login("alice", "alice123").await.expect(200);
    let claims = json!({ "claims": { "role": ["reader", "writer"], "team": ["blue"] } });
    let edited = world.json("PATCH", "/api/admin/users/alice", Some(claims)).await;
    assert!(edited.status < 300, "{edited:?}");
    world
}

async fn log_in(world: &TestNode, password: &str, more: Value) -> common::TestResponse {
    let mut body = json!({ "username": "alice", "password": password });
    body.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
    world.json("POST", "/api/login", Some(body)).await
}

/// The claims of the token in an answer.
fn claims(answer: &common::TestResponse) -> Value {
    use base64::Engine;
    let token = answer.json()["token"].as_str().expect("a token").to_owned();
    assert!(token.len() <= MAX_TOKEN_BYTES);
    let claims = token.split('.').nth(1).expect("a token has claims");
    let claims = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(claims).expect("base64url");
    serde_json::from_slice(&claims).expect("JSON")
}

#[tokio::test]
async fn disabled_password_login_checks_no_password() {
    let world = TestNode::start_plain().await;
    for password in ["alice123", "wrong"] {
        let answer = log_in(&world, password, json!({})).await.expect_error(404, "off");
        assert!(answer.json()["message"].as_str().is_some_and(|why| why.contains("tokens.password_login")));
    }
    world.json("POST", "/api/refresh", Some(json!({ "refresh": "x" }))).await.expect_error(404, "off");
}

#[tokio::test]
async fn password_login_issues_a_token_with_the_requested_claims() {
    let world = start_node().await;
    let all = log_in(&world, "alice123", json!({})).await.expect(200);
    assert_eq!((all.json()["username"].as_str(), all.header("cache-control")), (Some("alice"), "no-store"));
    assert!(all.header("set-cookie").is_empty(), "a program gets no session");
    assert_eq!((&claims(&all)["role"], &claims(&all)["team"]), (&"reader,writer".into(), &"blue".into()));
    let token = all.json()["token"].as_str().expect("a token").to_owned();
    let request = hyper::Request::get("/userinfo").header("authorization", format!("Bearer {token}"));
    world.send(request.body(http_body_util::Full::default()).expect("a request")).await.expect(200);

    let some = log_in(&world, "alice123", json!({ "filter_claims": ["team"] })).await.expect(200);
    assert_eq!((&claims(&some)["role"], &claims(&some)["team"]), (&Value::Null, &"blue".into()));
    let renewal = json!({ "refresh": some.json()["refresh"] });
    let next = world.json("POST", "/api/refresh", Some(renewal)).await.expect(200);
    assert_eq!((&claims(&next)["role"], &claims(&next)["team"]), (&Value::Null, &"blue".into()));

    for (required, status) in [
        (json!({ "role": "writer" }), 200),
        (json!({ "role": "writer", "team": "red" }), 401),
        (json!([{ "team": "red" }, { "role": "writer" }]), 200),
        (json!([{ "team": "red" }, { "role": "owner" }]), 401),
        (json!("writer"), 400),
        (json!({ "role": 7 }), 400),
    ] {
        let answer = log_in(&world, "alice123", json!({ "required_claims": required })).await;
        assert_eq!(answer.status, status, "{required}: {answer:?}");
    }
    log_in(&world, "alice123", json!({ "filter_claims": ["x".repeat(9000)] })).await.expect(400);
    log_in(&world, "alice123", json!({ "scope": "admin" })).await.expect(400);
}

#[tokio::test]
async fn blocked_user_can_neither_log_in_nor_refresh() {
    let world = start_node().await;
    let add = json!({ "username": "eva", "password": "correct horse battery" });
    assert!(world.json("POST", "/api/admin/users", Some(add.clone())).await.status < 300);
    let first = world.json("POST", "/api/login", Some(add.clone())).await.expect(200).json();
    let disabled = world.json("PUT", "/api/admin/users/eva/disabled", None).await;
    assert!(disabled.status < 300, "{disabled:?}");
    let refused = world.json("POST", "/api/login", Some(add)).await.expect(401).json();
    let unknown = json!({ "username": "nobody", "password": "correct horse battery" });
    let unknown = world.json("POST", "/api/login", Some(unknown)).await.expect(401).json();
    assert_eq!(refused, unknown, "nobody learns who exists");
    world
        .json("POST", "/api/refresh", Some(json!({ "refresh": first["refresh"] })))
        .await
        .expect_error(401, "refused");
    world
        .json("POST", "/api/refresh", Some(json!({ "refresh": "x".repeat(10_000) })))
        .await
        .expect_error(401, "refused");
}

#[tokio::test]
async fn guesses_count_here_as_they_do_for_browsers() {
    let world = start_node().await;
    for _ in 0..10 {
        log_in(&world, "wrong", json!({})).await.expect(401);
    }
    log_in(&world, "alice123", json!({})).await.expect_error(429, "too_many_guesses");
    world.login("alice", "alice123").await.expect_error(429, "too_many_guesses");
    let bob = json!({ "username": "bob", "password": "alice123" });
    world.json("POST", "/api/login", Some(bob)).await.expect(200);
}
