//! A failing mail server, provider, alarm recipient or provisioned account raises an alarm until it works again.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};

use crate::common::browser::{Browser, html};
use crate::common::offset_clock::OffsetClock;
use crate::common::receiver::{MockReceiver, Received, Reply};
use crate::common::smtp::{EndOfDataAction, PLAIN, Smtp, SmtpBehavior};
use crate::common::wait::wait_until;
use crate::common::{TestNode, free_address};

const ALARM_DELAY: Duration = Duration::from_secs(301);

async fn start() -> (TestNode, Arc<OffsetClock>) {
    let (node, clock) = TestNode::start_with_clock(&[]).await;
    node.login("alice", "alice123").await.expect(200);
    (node, clock)
}

async fn save(node: &TestNode, section: &str, values: Value) {
    node.login("alice", "alice123").await.expect(200);
    node.admin_ok("PATCH", &format!("settings/{section}"), json!({ "values": values })).await;
}

/// The details of an alarm, or an empty string if it is not raised.
async fn causes(node: &TestNode, alarm: &str) -> String {
    let status = node.admin_get("status").await;
    let own = status["alarm_details"].as_array().into_iter().flatten().filter(|it| it["name"] == alarm);
    own.filter_map(|it| it["detail"].as_str()).collect()
}

async fn send_mail(node: &TestNode, to: &str, status: u16) {
    node.login("alice", "alice123").await.expect(200);
    node.admin_call("POST", "mail/test", &json!({ "to": to })).await.expect(status);
}

#[tokio::test]
async fn mail_outage_and_its_undelivered_notification_raise_alarms() {
    let (node, clock) = start().await;
    save(&node, "mail", json!({ "server": format!("smtp://{}", free_address()), "from": "id@example.org" })).await;
    send_mail(&node, "eva@example.org", 502).await;
    clock.advance(ALARM_DELAY);
    assert_eq!(causes(&node, "mail_failing").await, "", "one failure is not an outage");

    send_mail(&node, "eva@example.org", 502).await;
    assert!(causes(&node, "mail_failing").await.contains("127.0.0.1"));
    let public = node.get("/readyz").await.json()["alarms"].to_string();
    assert!(public.contains("mail_failing") && !public.contains("cannot be reached"), "{public}");
    let page = html(&node.browser_for("alice").await.get("/ui/settings/mail").await.expect(200));
    assert!(page.contains("cannot be reached"), "{page}");

    let status = Arc::new(Mutex::new(404));
    let shared = status.clone();
    let chat = MockReceiver::start(move |_| Reply::status(*shared.lock().unwrap())).await;
    save(&node, "notifications", json!({ "delay_seconds": 1 })).await;
    save(&node, "webhook.chat", json!({ "url": chat.url, "send": "alarms" })).await;
    let state = async || node.admin_get("webhooks").await["webhooks"][0]["state"].take();
    wait_until("the webhook fails", async || state().await == "failing").await;
    clock.advance(ALARM_DELAY);
    assert!(causes(&node, "notification_failing").await.contains("404"));

    *status.lock().unwrap() = 204;
    wait_until("the webhook recovers", async || state().await == "active").await;
    assert_eq!(causes(&node, "notification_failing").await, "");
    save(&node, "mail", json!({ "from": "login@example.org" })).await;
    assert_eq!(causes(&node, "mail_failing").await, "");
}

#[tokio::test]
async fn refused_recipients_are_not_failures_of_the_mail_server() {
    let (node, clock) = start().await;
    let server = Smtp::start(&node.dir.path().join("node/tls"), SmtpBehavior { puts_off: 2, ..PLAIN }).await;
    save(&node, "mail", json!({ "server": server.url(), "from": "id@example.org" })).await;

    for to in ["jörg@example.org", "eva@example.org", "eva@example.org"] {
        send_mail(&node, to, 502).await;
        clock.advance(ALARM_DELAY);
        assert_eq!(causes(&node, "mail_failing").await, "");
    }
}

#[tokio::test]
async fn mail_server_that_accepts_no_message_keeps_its_alarm_after_a_test_without_an_email() {
    for after_dot in [EndOfDataAction::Defer, EndOfDataAction::HangUp] {
        let (node, clock) = start().await;
        let server = Smtp::start(&node.dir.path().join("node/tls"), SmtpBehavior { after_dot, ..PLAIN }).await;
        save(&node, "mail", json!({ "server": server.url(), "from": "id@example.org" })).await;
        send_mail(&node, "eva@example.org", 502).await;
        clock.advance(ALARM_DELAY);
        assert_eq!(causes(&node, "mail_failing").await, "", "one failure is not an outage");

        send_mail(&node, "eva@example.org", 502).await;
        node.admin_ok("POST", "settings/mail/test", json!({})).await;
        assert_ne!(causes(&node, "mail_failing").await, "");
    }
}

/// Starts a sign-in at the provider `work`, and returns with this authorization response.
async fn return_from_provider(node: &TestNode, response: &str) {
    let mut browser = Browser::new(node);
    let redirect = browser.get("/ui/upstream/work?to=/ui/account").await.expect(303);
    let state = redirect.header("location").split(['?', '&']).find(|it| it.starts_with("state=")).expect("a state");
    browser.get(&format!("/ui/upstream/work/back?{state}&{response}")).await;
}

#[tokio::test]
async fn provider_reasons_are_audited_and_only_its_own_failures_raise_the_alarm() {
    let provider = MockReceiver::start(|request: &Received| match &*request.body {
        "" => Reply::json(200, &json!({ "sub": "1", "preferred_username": "ida" })),
        form if form.contains("code=good") => Reply::json(200, &json!({ "access_token": "token" })),
        form if form.contains("code=expired") => Reply::json(401, &json!({ "error": "invalid_client" })),
        _ => Reply::json(400, &json!({ "error": "invalid_grant" })),
    })
    .await;
    let (node, clock) = start().await;
    let mut values = json!({ "type": "oauth2", "issuer": provider.url, "client_id": "c", "client_secret": "secret" });
    for endpoint in ["authorization_endpoint", "token_endpoint", "userinfo_endpoint"] {
        values[endpoint] = json!(format!("{}/{endpoint}", provider.url));
    }
    values["new_users"] = json!(true);
    save(&node, "upstream.work", values).await;

    let forged = format!("error=invalid_scope&error_description=Not%0Aallowed{}", "x".repeat(500));
    for (response, reason, has_alarm) in [
        (&*forged, "invalid_scope: Not allowed", false),
        ("code=guess", "400 invalid_grant", false),
        ("code=expired", "401 invalid_client", true),
        ("code=guess", "", true),
        ("code=good", "", false),
        ("code=expired", "", true),
    ] {
        return_from_provider(&node, response).await;
        wait_until(reason, async || node.admin_get("audit").await.to_string().contains(reason)).await;
        clock.advance(ALARM_DELAY);
        assert_eq!(causes(&node, "provider_failing").await.contains("upstream.work"), has_alarm, "{response}");
    }
    assert!(!node.admin_get("audit").await.to_string().contains(&"x".repeat(200)));

    node.login("alice", "alice123").await.expect(200);
    node.admin_ok("POST", "settings/upstream.work/test", json!({})).await;
    assert_eq!(causes(&node, "provider_failing").await, "");
}

#[tokio::test]
async fn refused_account_raises_an_alarm_until_provisioning_is_paused() {
    let app = MockReceiver::start(|request: &Received| match &*request.method {
        "POST" => Reply::json(400, &json!({ "detail": "no seats left" })),
        _ => Reply::json(200, &json!({ "totalResults": 0, "Resources": [] })),
    })
    .await;
    let (node, clock) = start().await;
    let client = json!({ "client_id": "crm", "client_name": "CRM", "redirect_uris": ["https://crm.example/back"] });
    node.admin_ok("POST", "clients", client).await;
    save(&node, "provisioning.crm", json!({ "url": app.url, "token": "scim-token" })).await;
    node.admin_ok("POST", "clients/crm/provisioning/approve", Value::Null).await;
    wait_until("it fails", async || node.admin_get("clients/crm/provisioning").await["failing"] == 2).await;
    assert_eq!(causes(&node, "provisioning_incomplete").await, "");

    wait_until("the alarm is raised", async || {
        clock.advance(Duration::from_secs(10));
        causes(&node, "provisioning_incomplete").await.contains("no seats left")
    })
    .await;
    save(&node, "provisioning.crm", json!({ "paused": true })).await;
    wait_until("the alarm ends", async || causes(&node, "provisioning_incomplete").await.is_empty()).await;
}

#[tokio::test]
async fn chat_gets_a_backlog_in_one_message_and_a_test_quotes_the_refusal() {
    let chat = MockReceiver::start(|request: &Received| match request.body.contains("test message") {
        true => Reply::json(404, &json!({ "message": "Unknown Webhook", "path": request.target })),
        false => Reply::status(204),
    })
    .await;
    let (node, _) = start().await;
    let url = format!("{}/private-path", chat.url);
    save(&node, "webhook.chat", json!({ "url": url, "format": "discord", "paused": true })).await;
    for number in 0..12 {
        node.admin_ok("POST", "users", json!({ "username": format!("user{number}") })).await;
    }

    save(&node, "webhook.chat", json!({ "paused": false })).await;
    let body = chat.wait_for(|_| true).await.body;
    assert!(body.matches("user.created").count() == 12 && body.contains("webhook.chat"), "{body}");
    wait_until("all are recorded", async || node.admin_get("webhooks").await["webhooks"][0]["pending"] == 0).await;

    let tested = node.admin_ok("POST", "settings/webhook.chat/test", json!({})).await.to_string();
    assert!(tested.contains("Unknown Webhook") && !tested.contains("private-path"), "{tested}");
}
