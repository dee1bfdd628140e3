//! The delivery mechanism of SCIM and webhooks: its HTTP client, takeover, `Retry-After`, alarms and progress records.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use symbolon_core::delivery::{
    self, CommitProgress, Failure, Freshness, MAX_RESPONSE_BYTES, OutboundRequest, RetryAfter,
};
use symbolon_core::request::{Actor, Change};
use symbolon_core::state::{CellId, CollectionValue, DeliveryRecord, Destination, Profile, SectionName, View};
use symbolon_core::time::Wall;
use symbolon_server::config;
use symbolon_server::net::fetch::DeliveryClient;
use tokio::time::Instant;

use crate::common::receiver::{MockReceiver, Reply};
use crate::common::{TEST_TIMEOUT, TestNode};

fn client(proxy: Option<&MockReceiver>) -> DeliveryClient {
    let variables = proxy.map(|proxy| ("HTTP_PROXY".to_owned(), proxy.url.clone()));
    DeliveryClient::new(&config::parse(Path::new("symbolon.toml"), "", variables).expect("valid settings"))
}

fn get(url: String) -> OutboundRequest {
    OutboundRequest {
        method: "GET",
        url,
        headers: Vec::new(),
        custom_headers: Vec::new(),
        body: Vec::new(),
        ca: String::new(),
        reads_body: true,
    }
}

fn view(node: &TestNode) -> Arc<View> {
    node.node.handle.view().clone()
}

async fn wait_for_view(node: &TestNode, is_met: impl Fn(&View) -> bool) {
    tokio::time::timeout(TEST_TIMEOUT, node.node.handle.wait_for_view(is_met)).await.expect("the expected state");
}

async fn commit(node: &TestNode, change: Option<Change>) -> (bool, bool) {
    let request = CommitProgress(Box::new(move |_| Vec::from_iter(change.clone())));
    let (is_accepted, receipt) = node.node.handle.request(Actor::Operator, request, None).await.expect("a response");
    (is_accepted, receipt.changed)
}

async fn add_webhook(node: &TestNode, name: &str, receiver: &MockReceiver) -> Destination {
    let body = json!({ "values": { "url": receiver.url, "events": ["user.created"] } });
    let response = node.json("PUT", &format!("/api/admin/settings/webhook.{name}"), Some(body)).await;
    assert!(response.status < 300, "{response:?}");
    let generation = view(node).webhook(name).expect("the webhook").generation.to_string();
    Destination { section: SectionName::Webhook(name.to_owned()), generation }
}

async fn add_user(node: &TestNode) {
    node.json("POST", "/api/admin/users", Some(json!({ "username": "eva" }))).await.expect(201);
}

async fn has_metric(node: &TestNode, line: &str) -> bool {
    String::from_utf8_lossy(&node.metrics().await.body).contains(line)
}

#[tokio::test]
async fn client_reads_retry_after_bounds_responses_and_follows_no_redirect() {
    let receiver = MockReceiver::start(|request| match &*request.target {
        "/seconds" => Reply::status(429).header("retry-after", "7"),
        "/date" => Reply::status(503).header("retry-after", "Thu, 01 Jan 1970 00:01:00 GMT"),
        "/moved" => Reply::status(307).header("location", "/seconds").header("retry-after", "soon"),
        _ => Reply::json(200, &json!("x".repeat(MAX_RESPONSE_BYTES))),
    })
    .await;
    let (client, request) = (client(None), |path: &str| get(format!("{}{path}", receiver.url)));
    for (path, expected) in [
        ("/seconds", (429, Some(RetryAfter::Delay(Duration::from_secs(7))))),
        ("/date", (503, Some(RetryAfter::Date(Wall(60_000))))),
        ("/moved", (307, None)),
    ] {
        assert_eq!(client.send(request(path)).await.map(|it| (it.status, it.retry_after)), Ok(expected));
    }
    assert!(receiver.requests().windows(2).any(|pair| pair[0].peer == pair[1].peer), "a connection is reused");
    assert!(client.send(OutboundRequest { reads_body: false, ..request("/large") }).await.is_ok());
    assert!(client.send(request("/large")).await.unwrap_err().contains("larger than"));
    let headers = vec![("authorization", "two\r\nlines".to_owned())];
    assert!(client.send(OutboundRequest { headers, ..request("/seconds") }).await.is_err());
    assert_eq!(receiver.requests().len(), 5);
}

#[tokio::test]
async fn client_uses_the_proxy_and_trusts_a_ca_only_for_its_destination() {
    let node = TestNode::start().await;
    let (direct, request) = (client(None), get(format!("https://{}/livez", node.node.address)));
    let ca = std::fs::read_to_string(node.ca_path()).unwrap();
    assert_eq!(direct.send(OutboundRequest { ca, ..request.clone() }).await.unwrap().status, 200);
    assert!(direct.send(request).await.is_err());

    let proxy = MockReceiver::start(|_| Reply::status(204)).await;
    let url = format!("http://{}/Users?count=1", node.node.address);
    client(Some(&proxy)).send(get(url.clone())).await.unwrap();
    assert_eq!(proxy.requests()[0].target, url);
}

#[tokio::test]
async fn peer_takes_over_after_the_retry_after_that_a_stopped_node_received() {
    let (author, peer) = tokio::join!(TestNode::start_member(), TestNode::start_member());
    assert_eq!(Freshness::of(&view(&author), &[]), Freshness::All);
    author.pin_peer(&peer).await;
    peer.pin_peer(&author).await;
    wait_for_view(&author, |view| view.nodes.len() == 2 && view.may_deliver()).await;
    author.login("alice", "alice123").await.expect(200);
    let mut first = Some(Reply::status(429).header("retry-after", "4"));
    let receiver = MockReceiver::start(move |_| first.take().unwrap_or(Reply::status(204))).await;
    let stale = view(&peer);
    let destination = add_webhook(&author, "chat", &receiver).await;
    add_user(&author).await;
    let report = [(view(&author).identity.node, view(&author).cells.vector().clone())];
    assert_eq!(Freshness::of(&stale, &report), Freshness::Alone);
    wait_for_view(&peer, |view| view.delivery_failure(&destination).is_some()).await;
    assert_eq!(Freshness::of(&view(&peer), &report), Freshness::All);

    author.stop().await;
    // A failed push shows the peer that the author is gone, so that only `Retry-After` delays it.
    commit(&peer, delivery::record_activity(&view(&peer), &destination, Wall(1))).await;
    wait_for_view(&peer, |view| view.delivery_failure(&destination).is_none()).await;
    let requests = receiver.requests();
    assert_eq!(requests[0].header("webhook-id"), requests[1].header("webhook-id"));
    assert!(requests[1].at - requests[0].at > Duration::from_millis(3900));
    peer.login("alice", "alice123").await.expect(200);
    let log = peer.json("GET", "/api/admin/audit", None).await.expect(200).json().to_string();
    assert!(log.contains("eva") && !log.contains("commit_progress") && !log.contains("deliveries/"), "{log}");
}

#[tokio::test]
async fn dead_receiver_delays_no_other_and_raises_an_alarm_until_it_is_removed() {
    const ALARM: &str = "symbolon_alarm{alarm=\"delivery_failing\"} 1";
    let node = TestNode::start_member().await;
    let dead = MockReceiver::start(|_| Reply::status(204).after(Duration::from_secs(60))).await;
    let healthy = MockReceiver::start(|_| Reply::status(204)).await;
    let destination = add_webhook(&node, "dead", &dead).await;
    add_webhook(&node, "healthy", &healthy).await;
    let started = Instant::now();
    add_user(&node).await;
    dead.wait_for(|_| true).await;
    assert!(healthy.wait_for(|_| true).await.at - started < Duration::from_secs(10));

    let now = view(&node).read.wall;
    for (since, has_alarm) in [(now, false), (now.before(Duration::from_secs(301)), true)] {
        let change = delivery::record_failure(&view(&node), &destination, &Failure::new("timeout"), since);
        assert_eq!(commit(&node, change.clone()).await, (true, true));
        assert_eq!(commit(&node, change).await, (true, false));
        assert_eq!(has_metric(&node, ALARM).await, has_alarm);
    }
    assert!(has_metric(&node, "symbolon_delivery_failing_destinations{kind=\"webhook\"} 1").await);
    assert_eq!(commit(&node, Some(Change::Remove(CellId::of::<Profile>("eva")))).await, (false, false));

    assert!(node.json("DELETE", "/api/admin/settings/webhook.dead", None).await.status < 300);
    wait_for_view(&node, |view| view.ids(DeliveryRecord::COLLECTION, "").next().is_none()).await;
    assert!(!has_metric(&node, ALARM).await);
}
