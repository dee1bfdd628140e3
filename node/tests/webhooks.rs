//! Webhooks, from their creation to their deletion, against a mock receiver.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::api_tokens::{call, create};
use crate::common::TestNode;
use crate::common::browser::html;
use crate::common::receiver::{MockReceiver, Received, Reply};
use crate::common::solo::SingleNode;
use crate::common::wait::eventually;

fn is_signed_with(request: &Received, secret: &Value) -> bool {
    let key = STANDARD.decode(secret.as_str().and_then(|it| it.strip_prefix("whsec_")).expect("a secret"));
    let content = [request.header("webhook-id"), request.header("webhook-timestamp"), &request.body].join(".");
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key.expect("base64")), content.as_bytes());
    request.header("webhook-signature").split(' ').any(|it| it == format!("v1,{}", STANDARD.encode(tag)))
}

async fn wait_for_event(receiver: &MockReceiver, kind: &str, subject: &str) -> Received {
    let is_match = |event: &Value| event["type"] == kind && event["subject"] == subject;
    receiver
        .wait_for(|it: &Received| it.json()["data"]["events"].as_array().expect("events").iter().any(is_match))
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_rotate_redeliver_and_resume_after_410() {
    let status = Arc::new(AtomicU16::new(204));
    let shared = status.clone();
    let receiver = MockReceiver::start(move |_: &Received| Reply::status(shared.load(Ordering::SeqCst))).await;
    let solo = SingleNode::start("");
    let run = |line: &str| solo.run_json(&Vec::from_iter(line.split(' ')), "");
    let fails = |line: &str| !solo.run(&Vec::from_iter(line.split(' ')), "").status.success();
    let add = format!("webhook add hr url={} events+=group.created", receiver.url);
    run("group add earlier");
    assert!(fails(&format!("{add} events+=group.fired")));
    let misnamed = solo.run_failing(&["webhook", "add", "HR", &format!("url={}", receiver.url)]);
    assert!(misnamed.contains("invalid webhook name"));
    let old = run(&add)["secret"].take();
    assert!(fails(&add));
    run("webhook test hr");
    assert!(is_signed_with(&wait_for_event(&receiver, "webhook.test", "hr").await, &old));

    let new = run("webhook rotate-secret hr")["secret"].take();
    status.store(410, Ordering::SeqCst);
    run("group add first");
    let first = wait_for_event(&receiver, "group.created", "first").await;
    assert!(old != new && is_signed_with(&first, &old) && is_signed_with(&first, &new));
    eventually("the webhook is disabled", || run("webhook list")[0]["state"] == "disabled");
    run("group add second");
    assert_eq!(run("webhook list")[0]["pending"], 1);
    status.store(204, Ordering::SeqCst);
    run("webhook resume hr");
    wait_for_event(&receiver, "group.created", "second").await;
    eventually("the first message is retried", || run("webhook list")[0]["state"] == "active");

    let id = first.header("webhook-id");
    assert_eq!(run(&format!("webhook redeliver hr {id}"))["delivered"], true);
    assert_eq!(run("webhook deliveries hr")[0]["id"], id);
    assert!(fails("webhook redeliver hr 12ab"));
    let requests = receiver.requests();
    assert_eq!((requests.len(), requests.iter().filter(|it| it.body == first.body).count()), (5, 3));

    run("webhook delete hr");
    assert!(fails("webhook deliveries hr"));
    run(&add);
    assert_eq!(run("webhook deliveries hr"), json!([]));
}

#[tokio::test]
async fn filter_matches_each_way_of_disabling_despite_rejected_messages() {
    let receiver = MockReceiver::start(|_: &Received| Reply::status(500)).await;
    let world = TestNode::start().await;
    world.login("alice", "alice123").await.expect(200);
    let call = async |method: &str, path: &str, body: Option<Value>| {
        let response = world.json(method, &format!("/api/admin/{path}"), body).await;
        assert!(response.status < 300, "{path}: {response:?}");
        response
    };
    let values = json!({ "url": receiver.url, "events": ["user.disabled"] });
    call("PUT", "settings/webhook.hr", Some(json!({ "values": values }))).await;
    let users = ["direct", "offboarded", "bulk"];
    for user in users {
        call("POST", "users", Some(json!({ "username": user }))).await;
    }
    call("PUT", "users/direct/disabled", None).await;
    call("PUT", "users/offboarded/offboarding", Some(json!({}))).await;
    let sub = call("GET", "users/bulk", None).await.json()["sub"].take();
    let edit = json!({ "username": "bulk", "sub": sub, "action": { "edit": { "disabled": true } } });
    call("POST", "bulk/apply", Some(edit)).await;
    for user in users {
        wait_for_event(&receiver, "user.disabled", user).await;
    }
    assert!(receiver.requests().iter().all(|it| it.json()["type"] == "user.disabled"));

    // A retry follows the commit of the first attempt.
    let first = receiver.requests().remove(0);
    receiver.wait_for(|it: &Received| it.body == first.body && it.at > first.at).await;
    let mut alice = world.browser_for("alice").await;
    let page = html(&alice.get("/ui/settings/webhooks/hr/deliveries").await.expect(200));
    let redeliver = format!("/ui/settings/webhooks/hr/deliveries/{}/redeliver", first.header("webhook-id"));
    assert!(page.contains(&redeliver) && !page.contains("whsec_"), "{page}");
    alice.post(&redeliver, &[]).await.expect(303);
    let tested = alice.post("/ui/settings/webhooks/hr", &[("action", "test_saved")]).await.expect(200);
    assert!(html(&tested).contains("data-result"));
    let form = [("name", "new"), ("url", "https://new.example"), ("events", "user.*, app.*"), ("paused", "on")];
    assert!(html(&alice.post("/ui/settings/webhooks", &form).await.expect(200)).contains("whsec_"));
    assert!(html(&alice.post("/ui/settings/webhooks/hr/secret", &[]).await.expect(200)).contains("whsec_"));
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_app_access_is_a_session_event() {
    let receiver = MockReceiver::start(|_: &Received| Reply::status(204)).await;
    let solo = SingleNode::start("");
    let run = |line: &str| solo.run_json(&Vec::from_iter(line.split(' ')), "");
    run(&format!("webhook add hr url={} events=session.revoked", receiver.url));
    run("user add eva --no-password");
    run("client add Wiki client_id=wiki");
    run("session end wiki --app-of eva");
    let message = wait_for_event(&receiver, "session.revoked", "eva").await.json();
    assert_eq!(message["data"]["events"][0]["sub"], run("user show eva")["sub"]);
    assert_eq!(receiver.requests().len(), 1);
}

#[tokio::test]
async fn chat_webhook_sends_secret_headers_and_hides_its_url_from_read_only_tokens() {
    let receiver = MockReceiver::start(|_: &Received| Reply::status(204)).await;
    let world = TestNode::start().await;
    world.login("alice", "alice123").await.expect(200);
    let save = async |section: &str, values: Value| {
        world.json("PATCH", &format!("/api/admin/settings/{section}"), Some(json!({ "values": values }))).await
    };
    let url = format!("{}/private-path", receiver.url);
    for headers in ["X-Key", "Host: other", "Webhook-ID: 1", "X-Key: a\rb"] {
        save("webhook.chat", json!({ "url": url, "headers": headers })).await.expect(400);
    }
    let values = json!({ "url": url, "send": "alarms", "format": "slack", "headers": "X-Key: a:b\nX-Other: c" });
    save("webhook.chat", values).await.expect(200);
    save("webhook.chat", json!({ "url": receiver.url })).await.expect(400);
    save("notifications", json!({ "emails": ["ops"] })).await.expect(400);
    let tested = world.json("POST", "/api/admin/settings/notifications/test", Some(json!({}))).await.expect(200);
    assert_eq!(tested.json()["ok"], true);
    let request = receiver.requests().remove(0);
    assert!(
        request.json()["text"].is_string() && [request.header("x-key"), request.header("x-other")] == ["a:b", "c"]
    );

    let reader = create(&world, json!({ "name": "reader", "role": "read-only" })).await;
    let object = json!({ "kind": "settings", "name": "webhook.chat", "fields": { "url": "https://other.example" }, "secrets": { "headers": null } });
    let plan = json!({ "name": "main", "options": { "adopt": true }, "objects": [object] });
    for path in ["webhooks", "settings", "settings/webhook.chat", "configuration", "configuration/plan"] {
        let (method, body) = if path.ends_with("plan") { ("POST", &plan) } else { ("GET", &Value::Null) };
        let response = call(&world, &reader, method, &format!("/api/admin/{path}"), body).await.expect(200).json();
        assert!(!response.to_string().contains("private-path"), "{path}: {response}");
    }
}
