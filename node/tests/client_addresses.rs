//! Which requests share a rate limit, and what the status reports about their addresses.

use std::net::IpAddr;
use std::sync::Arc;

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::admin::API_TOKEN_PREFIX;
use symbolon_server::runtime::ports::{AddressRole, Connector};

use crate::common::{TestNode, WriteGate, init_node_dir};

const GATEWAY: &str = "10.9.0.1";
const INTERFACE: &str = "10.9.0.2";
const CLIENT: &str = "203.0.113.9";
const OTHER_CLIENT: &str = "203.0.113.10";

/// The network of a container, so that no test depends on the routes of the machine that runs it.
struct ContainerNetwork;

impl Connector for ContainerNetwork {
    fn address_role(&self, address: IpAddr) -> AddressRole {
        match address.to_canonical().to_string().as_str() {
            GATEWAY => AddressRole::Gateway,
            INTERFACE => AddressRole::Interface,
            _ => AddressRole::Other,
        }
    }
}

/// A node in a [`ContainerNetwork`], with alice signed in.
pub async fn start_in_container(options: &[(&str, &str)]) -> TestNode {
    let options = [&[("SYMBOLON_HTTP__PLAIN", "true")][..], options].concat();
    let node = TestNode::spawn_with(init_node_dir(), &options, WriteGate::default(), |ports| {
        ports.connector = Arc::new(ContainerNetwork);
    })
    .await;

    node.wait_until_ready().await;
    node.login("alice", "alice123").await.expect(200);
    node
}

/// A request that is limited per address.
#[derive(Clone, Copy, Debug)]
enum Attempt {
    Password,
    DeviceAuthorization,
    ApiToken,
    InvitationLink,
    Registration,
}

impl Attempt {
    /// Sends the request with this `X-Forwarded-For` header. Returns whether it was rate-limited.
    async fn is_limited(self, node: &TestNode, hops: &str, number: usize) -> bool {
        let mut body = String::new();
        let request = match self {
            Attempt::Password => {
                body = json!({ "username": format!("user{number}"), "password": "a guess" }).to_string();
                Request::post("/api/auth/login").header("content-type", "application/json")
            }
            Attempt::DeviceAuthorization => Request::post("/device_authorization"),
            Attempt::ApiToken => {
                Request::get("/api/admin/users").header("authorization", format!("Bearer {API_TOKEN_PREFIX}guess"))
            }
            Attempt::InvitationLink => Request::get("/ui/join/guess"),
            Attempt::Registration => Request::post("/register"),
        };

        let request = request.header("host", "id.example").header("x-forwarded-for", hops);
        node.send(request.body(Full::from(body)).expect("a request")).await.status == 429
    }

    /// The number of requests that are allowed before one is rate-limited. `None` if `max` are all allowed.
    async fn count_allowed(self, node: &TestNode, hops: &str, max: usize) -> Option<usize> {
        for number in 0..max {
            if self.is_limited(node, hops, number).await {
                return Some(number);
            }
        }
        None
    }
}

/// The text of the entry with this name in a list of the status.
async fn status_detail(node: &TestNode, list: &str, name: &str) -> Option<String> {
    let status: Value = node.admin_get("status").await;
    let entry = status[list].as_array()?.iter().find(|entry| entry["name"] == name)?;
    entry["detail"].as_str().map(str::to_owned)
}

#[tokio::test]
async fn gateway_shares_no_limit_and_is_named_in_the_status() {
    let node = start_in_container(&[("SYMBOLON_HTTP__PROXIES", "127.0.0.1")]).await;
    assert_eq!(status_detail(&node, "warnings", "gateway_address").await, None);

    for attempt in [
        Attempt::Password,
        Attempt::DeviceAuthorization,
        Attempt::ApiToken,
        Attempt::InvitationLink,
        Attempt::Registration,
    ] {
        let allowed = attempt.count_allowed(&node, INTERFACE, 250).await;
        let allowed = allowed.unwrap_or_else(|| panic!("{attempt:?} has no limit"));
        assert_eq!(attempt.count_allowed(&node, GATEWAY, allowed + 5).await, None, "{attempt:?}");
    }

    let warning = status_detail(&node, "warnings", "gateway_address").await;
    assert!(warning.is_some_and(|warning| warning.contains(GATEWAY)));
}

#[tokio::test]
async fn limit_per_user_applies_behind_the_gateway() {
    let node = start_in_container(&[("SYMBOLON_HTTP__PROXIES", "127.0.0.1")]).await;
    for guess in 0..=10 {
        assert_eq!(Attempt::Password.is_limited(&node, GATEWAY, 0).await, guess == 10);
    }
}

#[tokio::test]
async fn clients_of_an_unlisted_proxy_have_separate_limits_and_raise_an_alarm() {
    for (attempt, burst) in [(Attempt::Password, 50), (Attempt::DeviceAuthorization, 10)] {
        let node = start_in_container(&[]).await;
        assert_eq!(attempt.count_allowed(&node, CLIENT, burst).await, None, "{attempt:?}");
        assert_eq!(status_detail(&node, "alarm_details", "unlisted_proxy").await, None);

        // Only the last hop is the proxy's. A slow machine regains a few tokens meanwhile.
        let forged = format!("{OTHER_CLIENT}, {CLIENT}");
        assert!(attempt.count_allowed(&node, &forged, burst - 1).await.is_some(), "{attempt:?}");
        assert!(!attempt.is_limited(&node, OTHER_CLIENT, 0).await, "{attempt:?}");

        let cause = status_detail(&node, "alarm_details", "unlisted_proxy").await.expect("the alarm is raised");
        assert!(["127.0.0.1", "http.proxies", "http.balancers"].iter().all(|it| cause.contains(it)), "{cause}");
    }
}

#[tokio::test]
async fn known_browser_signs_in_while_its_address_is_limited() {
    let node = start_in_container(&[]).await;
    let mut known = node.browser_for("bob").await;
    assert!(Attempt::Password.count_allowed(&node, "", 100).await.is_some());

    known.json("/api/auth/login", json!({ "username": "bob", "password": "alice123" })).await.expect(200);
}

#[tokio::test]
async fn direct_client_cannot_choose_its_bucket_and_raises_no_alarm() {
    let node = start_in_container(&[("SYMBOLON_HTTP__DIRECT", "true")]).await;
    let attempt = Attempt::DeviceAuthorization;
    assert!(attempt.count_allowed(&node, CLIENT, 20).await.is_some());

    assert!(attempt.count_allowed(&node, OTHER_CLIENT, 5).await.is_some());
    assert_eq!(status_detail(&node, "alarm_details", "unlisted_proxy").await, None);
}

#[tokio::test]
async fn metrics_are_public_only_for_a_client_that_is_known_to_be_private() {
    let proxied = [("SYMBOLON_HTTP__PROXIES", "127.0.0.1")];
    let cases = [
        (&[][..], None, 401),
        (&[], Some("192.168.1.9"), 401),
        (&[("SYMBOLON_HTTP__DIRECT", "true")], None, 200),
        (&proxied, Some("192.168.1.9"), 200),
        (&proxied, Some(CLIENT), 401),
        (&proxied, Some(GATEWAY), 401),
        (&[("SYMBOLON_HTTP__PROXIES", "10.1.1.1")], Some(CLIENT), 401),
    ];

    for (options, hop, status) in cases {
        let node = start_in_container(options).await;
        let request = hop.into_iter().fold(Request::get("/metrics"), |it, hop| it.header("x-forwarded-for", hop));
        let response = node.send(request.body(Full::default()).expect("a request")).await;
        assert_eq!(response.status, status, "{options:?}, {hop:?}");
        node.metrics().await.expect(200);
    }
}
