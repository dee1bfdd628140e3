//! Stores of earlier builds open without losing data.

use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use data_encoding::BASE32_NOPAD;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::login::totp;
use symbolon_core::time::{Now, Wall};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock;
use tempfile::TempDir;

use super::{RELEASES, V1_STORE_COMMIT, copy_of_release, expected_data, rows};
use crate::common::{TestNode, WriteGate};

/// A clock that began on another day.
struct BackdatedClock {
    began: Wall,
    clock: SystemClock,
}

impl Clock for BackdatedClock {
    fn now(&self) -> Now {
        let now = self.clock.now();
        Now { wall: Wall(self.began.0 + now.tick.0), ..now }
    }

    fn micros(&self) -> u64 {
        self.clock.micros()
    }
}

/// The node runs again, as on the day when its build left it.
async fn start_node(dir: TempDir, expected: &Value) -> TestNode {
    let token = expected["good_token"].as_str().expect("a token");
    let issued = claims(token)["iat"].as_u64().expect("a time");
    let issuer = expected["issuer"].as_str().expect("an address");
    let environment = [
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_HTTP__LISTEN", "127.0.0.1:0"),
        ("SYMBOLON_CLUSTER__ISSUER", issuer),
    ];
    let that_day = BackdatedClock { began: Wall((issued + 60) * 1000), clock: SystemClock::default() };
    let world =
        TestNode::spawn_with(dir, &environment, WriteGate::default(), |ports| ports.clock = Arc::new(that_day)).await;
    world.wait_until_ready().await;
    world
}

fn claims(token: &str) -> Value {
    let payload = token.split('.').nth(1).expect("a payload");
    let payload = URL_SAFE_NO_PAD.decode(payload).expect("base64url");
    serde_json::from_slice(&payload).expect("claims")
}

fn basic(client: &Value) -> String {
    let [id, secret] = ["client_id", "client_secret"].map(|name| client[name].as_str().expect("it has one"));
    format!("Basic {}", STANDARD.encode(format!("{id}:{secret}")))
}

async fn is_active(world: &TestNode, client: &Value, token: &Value) -> bool {
    let form = format!("token={}", token.as_str().expect("a token"));
    let answer = world.post_form("/introspect", Some(&basic(client)), &form).await.expect(200).json();
    answer["active"].as_bool().expect("a verdict")
}

async fn gets_a_token(world: &TestNode, client: &Value) -> u16 {
    world.post_form("/token", Some(&basic(client)), "grant_type=client_credentials").await.status
}

async fn assert_ids(world: &TestNode, path: &str, ids: &[&str], gone: &Value) {
    for id in ids {
        world.json("GET", &format!("{path}/{id}"), None).await.expect(200);
    }
    world.json("GET", &format!("{path}/{}", gone.as_str().expect("an id")), None).await.expect(404);
}

#[tokio::test]
async fn a_store_of_version_1_opens_whole() {
    let expected = expected_data(V1_STORE_COMMIT);
    let dir = copy_of_release(V1_STORE_COMMIT);
    let world = start_node(dir, &expected).await;
    let password = expected["admin_password"].as_str().expect("a password");
    world.login("admin", password).await.expect(200);

    let (shop, phone) = (&expected["clients"]["shop"], &expected["clients"]["phone"]);
    let ids = [shop, phone].map(|client| client["client_id"].as_str().expect("an id"));
    assert_ids(&world, "/api/admin/clients", &ids, &expected["deleted_client"]).await;
    for (client, id) in [shop, phone].into_iter().zip(ids) {
        let stored = world.json("GET", &format!("/api/admin/clients/{id}"), None).await.json();
        let fields =
            ["client_name", "scope", "audience", "redirect_uris", "grant_types", "token_endpoint_auth_method"];
        for field in fields {
            assert_eq!(stored[field], client[field], "{field} of {id}");
        }
        assert_eq!(stored["client_id_issued_at"], client["client_id_issued_at"]);
    }
    assert_ids(&world, "/api/admin/scopes", &["orders.read", "orders.write"], &expected["deleted_scope"]).await;
    assert_eq!(gets_a_token(&world, shop).await, 200);
    assert!(is_active(&world, shop, &expected["good_token"]).await);
    assert!(!is_active(&world, shop, &expected["revoked_token"]).await);

    // New changes are stored as usual, and the old database file stays unchanged beside the new one.
    world.json("PUT", "/api/admin/scopes/later", Some(json!({}))).await;
    let dir = world.stop().await;
    let kept = dir.path().join("node/data/symbolon.db.version-1");
    let untouched = copy_of_release(V1_STORE_COMMIT);
    assert_eq!(rows(&kept), rows(&untouched.path().join("node/data/symbolon.db")));
    assert_eq!(std::fs::metadata(&kept).expect("it is kept").permissions().mode() & 0o777, 0o600);
    let world = start_node(dir, &expected).await;
    world.login("admin", password).await.expect(200);
    world.json("GET", "/api/admin/scopes/later", None).await.expect(200);
}

#[tokio::test]
async fn the_store_of_each_release_opens_whole() {
    for release in RELEASES {
        assert_data_intact(&expected_data(release), copy_of_release(release)).await;
    }
}

async fn assert_data_intact(expected: &Value, dir: TempDir) {
    let world = start_node(dir, expected).await;
    let password = |user: &str| expected[user]["password"].as_str().expect("a password").to_owned();
    world.login("ada", &password("ada")).await.expect(200);

    let (shop, notes) = (&expected["shop"], &expected["notes"]);
    let ids = [shop, notes].map(|client| client["client_id"].as_str().expect("an id"));
    assert_ids(&world, "/api/admin/clients", &ids, &expected["deleted"]["client_id"]).await;
    assert_ids(&world, "/api/admin/scopes", &["orders.read", "orders.write"], &json!("gone")).await;
    assert_ids(&world, "/api/admin/exchange_rules", &ids[..1], &json!("other")).await;
    assert_ids(&world, "/api/admin/trusted_issuers", &["builds"], &json!("other")).await;
    let eva = world.json("GET", "/api/admin/users/eva", None).await.expect(200).json();
    assert_eq!((&eva["groups"], &eva["email"]), (&json!(["staff"]), &json!("eva@example.org")));
    assert_eq!((&eva["has_second_factor"], &eva["sub"]), (&json!(true), &expected["eva"]["sub"]));
    let staff = world.json("GET", "/api/admin/groups", None).await.expect(200).json().to_string();
    assert!(staff.contains("floor"), "{staff}");

    assert_eq!(gets_a_token(&world, shop).await, 200);
    assert_eq!(gets_a_token(&world, &expected["deleted"]).await, 401);
    assert!(is_active(&world, shop, &expected["good_token"]).await);
    assert!(!is_active(&world, shop, &expected["revoked_token"]).await);
    let form = format!(
        "grant_type=refresh_token&client_id={}&refresh_token={}",
        ids[1],
        expected["ada"]["refresh_token"].as_str().expect("a token")
    );
    world.post_form("/token", None, &form).await.expect(200);

    // Users with a second factor are still asked for it, and disabled users stay disabled.
    world.login("eva", &password("eva")).await.expect_error(401, "second_factor_required");
    let with = |code: &str| json!({ "username": "eva", "password": password("eva"), "code": code });
    let secret = expected["eva"]["authenticator"].as_str().expect("a secret");
    let secret = BASE32_NOPAD.decode(secret.as_bytes()).expect("base32");
    let code = totp::code(&secret, world.node.handle.view().read.wall);
    world.json("POST", "/api/auth/login", Some(with(&code))).await.expect(200);
    let recovery = expected["eva"]["recovery_code"].as_str().expect("a code");
    world.json("POST", "/api/auth/login", Some(with(recovery))).await.expect(200);
    world.login("tom", "tom tom tom tom").await.expect(401);
}

/// Asserts that `now` has every value of `released`. Objects may have gained fields, and fixed policies are not shown.
fn assert_contains(now: &Value, released: &Value, path: &str) {
    match released {
        Value::Object(fields) => {
            let kept =
                fields.iter().filter(|(name, _)| !symbolon_core::config::Policies::FIXED.contains(&name.as_str()));
            kept.for_each(|(name, value)| assert_contains(&now[name], value, &format!("{path}.{name}")));
        }
        Value::Array(items) => {
            assert_eq!(now.as_array().map(Vec::len), Some(items.len()), "{path}");
            items.iter().enumerate().for_each(|(index, item)| assert_contains(&now[index], item, path));
        }
        _ => assert_eq!(now, released, "{path}"),
    }
}

/// The status of a request with this credential. The other headers are those of a forward auth check.
async fn status_with_auth(world: &TestNode, path: &str, authorization: String) -> u16 {
    let mut request = Request::get(path).header("authorization", authorization);
    for (name, value) in [("proto", "https"), ("host", "wiki.example"), ("method", "GET"), ("uri", "/")] {
        request = request.header(format!("x-forwarded-{name}"), value);
    }
    world.send(request.body(Default::default()).expect("a request")).await.status
}

#[tokio::test]
async fn stores_since_e7f74b7_keep_their_settings_apps_and_credentials() {
    for release in RELEASES.iter().skip_while(|release| **release != "e7f74b7") {
        let expected = expected_data(release);
        let world = start_node(copy_of_release(release), &expected).await;
        for (state, status) in [("valid", 200), ("revoked", 401)] {
            let secrets =
                |kind: &str| expected[kind][state].as_array().expect("a list").iter().filter_map(Value::as_str);
            for token in secrets("api_tokens") {
                assert_eq!(
                    status_with_auth(&world, "/api/admin/users", format!("Bearer {token}")).await,
                    status,
                    "{token}"
                );
            }
            for login in secrets("app_passwords") {
                let basic = format!("Basic {}", STANDARD.encode(login));
                assert_eq!(status_with_auth(&world, "/forward-auth/wiki/check", basic).await, status, "{login}");
            }
        }
        if let Some(token) = expected["scim_token"].as_str() {
            let path = format!("/scim/v2/Users/{}", expected["scim_user"]["id"].as_str().expect("an id"));
            let request = Request::get(&path).header("authorization", format!("Bearer {token}"));
            let now = world.send(request.body(Default::default()).expect("a request")).await.expect(200).json();
            assert_contains(&now, &expected["scim_user"], &path);
        }
        world.login("ada", expected["ada"]["password"].as_str().expect("a password")).await.expect(200);
        for (path, released) in expected["objects"].as_object().expect("an object") {
            let now = world.json("GET", &format!("/api/admin/{path}"), None).await.expect(200).json();
            assert_contains(&now, released, path);
        }
        for (user, password) in expected["passwords"].as_object().expect("an object") {
            world.login(user, password.as_str().expect("a password")).await.expect(200);
        }
    }
}
