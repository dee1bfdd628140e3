//! A service exchanges a token over HTTP, once an administrator made a rule for it.

use serde_json::{Value, json};

use crate::common::TestNode;

const EXCHANGE: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";
const STOCK_AUDIENCE: &str = "https://stock.example";

/// A client with this profile: its id, and the header with its secret.
async fn register_service(world: &TestNode, profile: Value) -> (String, String) {
    use base64::Engine;
    let created = world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201).json();
    let text = |name: &str| created[name].as_str().expect("it has a secret").to_owned();
    let pair = format!("{}:{}", text("client_id"), text("client_secret"));
    (text("client_id"), format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(pair)))
}

#[tokio::test]
async fn service_exchanges_a_token_for_a_downstream_service() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    world.json("PUT", "/api/admin/scopes/count", Some(json!({ "description": "Count" }))).await.expect(200);
    let grants = ["client_credentials", EXCHANGE];
    let profile = json!({ "client_name": "Shop", "audience": ["https://shop.example"], "grant_types": grants });
    let (id, shop) = register_service(&world, profile).await;
    let (_, stock) = register_service(&world, json!({ "client_name": "Stock", "audience": [STOCK_AUDIENCE] })).await;

    let own = world.post_form("/token", Some(&shop), "grant_type=client_credentials").await.expect(200).json();
    let own = own["access_token"].as_str().expect("a token");
    let form = format!("grant_type={EXCHANGE}&subject_token={own}&subject_token_type={ACCESS_TOKEN}&scope=count");
    world.post_form("/token", Some(&shop), &form).await.expect_error(400, "unauthorized_client");

    let rule = format!("/api/admin/exchange_rules/{id}");
    world.json("PUT", &rule, Some(json!({ "audience": [] }))).await.expect_error(400, "invalid");
    world.json("PUT", &rule, Some(json!({ "audience": [STOCK_AUDIENCE], "scopes": ["count"] }))).await.expect(200);
    world.post_form("/token", Some(&stock), &form).await.expect_error(400, "unauthorized_client");
    let reply = world.post_form("/token", Some(&shop), &form).await.expect(200).json();
    assert_eq!((&reply["issued_token_type"], &reply["scope"]), (&json!(ACCESS_TOKEN), &json!("count")));
    let asked = format!("token={}", reply["access_token"].as_str().expect("a token"));
    let told = world.post_form("/introspect", Some(&stock), &asked).await.expect(200).json();
    assert_eq!(
        (&told["active"], &told["aud"], &told["client_id"]),
        (&json!(true), &json!(STOCK_AUDIENCE), &json!(id))
    );

    world.json("DELETE", &rule, None).await.expect(204);
    world.post_form("/token", Some(&shop), &form).await.expect_error(400, "unauthorized_client");
}
