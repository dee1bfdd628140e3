//! Bypass entries at a node: which client address a check uses, and the commands and forms that edit and explain them.

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};

use crate::client_addresses::start_in_container;
use crate::common::TestNode;
use crate::common::browser::{ISSUER, html};
use crate::common::solo::SingleNode;

const RELAY: &str = "/forward-auth-shared/relay";
const TUNNEL: &str = "/forward-auth-shared/relay-https";
const TRAEFIK_TUNNEL: &str = "/forward-auth-shared/relay-https?check=symbolon";

/// A node whose app admits a network that also contains the proxies.
async fn start_node(proxies: &str) -> TestNode {
    let node = start_in_container(&[("SYMBOLON_CLUSTER__ISSUER", ISSUER), ("SYMBOLON_HTTP__PROXIES", proxies)]).await;

    let app = json!({
        "client_id": "wiki", "client_name": "Wiki", "protect": true, "origins": ["wiki.example"], "bypass": ["10.0.0.0/8"],
    });
    node.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    node
}

/// The status of a check, and the address that the node then reports to administrators.
async fn check(node: &TestNode, endpoint: &str, hops: &str) -> String {
    let request = Request::get(endpoint)
        .header("host", "wiki.example")
        .header("x-forwarded-proto", "https")
        .header("x-forwarded-host", "wiki.example")
        .header("x-forwarded-method", "GET")
        .header("x-forwarded-uri", "/")
        .header("x-forwarded-for", hops);
    let response = node.send(request.body(Full::default()).expect("a request")).await;
    assert_eq!(response.header("remote-user"), "");

    let verdict = node.admin_get("forward-auth/decision?url=https://wiki.example").await;
    let seen = ["status", "address"].map(|field| verdict["recent_addresses"][0][field].as_str().unwrap_or("-"));
    format!("{} {}", response.status, seen.join(" "))
}

#[tokio::test]
async fn client_address_is_the_last_unlisted_hop_and_never_a_proxy_or_tunnel() {
    let node = start_node("127.0.0.1,10.0.0.2").await;
    for (endpoint, hops, expected) in [
        (RELAY, "10.1.1.1", "200 known 10.1.1.1"),
        (RELAY, "10.1.1.1, 203.0.113.9", "401 known 203.0.113.9"),
        (RELAY, "[::ffff:10.1.1.1]:4711, 10.0.0.2", "200 known 10.1.1.1"),
        (RELAY, "10.9.0.1", "401 gateway 10.9.0.1"),
        (RELAY, "10.1.1.1, ::ffff:10.9.0.1", "401 gateway 10.9.0.1"),
        (RELAY, "10.9.0.2", "401 gateway 10.9.0.2"),
        (RELAY, "10.0.0.2", "401 not_forwarded -"),
        (RELAY, "10.1.1.1, unknown", "401 not_forwarded -"),
        (RELAY, "", "401 not_forwarded -"),
        (RELAY, "10.1.1.1, ::1", "401 unlisted_tunnel ::1"),
        (TUNNEL, "203.0.113.9, 10.0.0.3", "401 unlisted_tunnel 10.0.0.3"),
        (TUNNEL, "10.1.1.1, 10.0.0.2", "200 known 10.1.1.1"),
        (TRAEFIK_TUNNEL, "203.0.113.9, 10.0.0.3, 127.0.0.1", "401 unlisted_tunnel 10.0.0.3"),
        (TRAEFIK_TUNNEL, "10.1.1.1, 127.0.0.1, 127.0.0.1", "200 known 10.1.1.1"),
        ("/forward-auth-shared/envoy-https/?check=a", "10.1.1.2, 127.0.0.1", "200 known 10.1.1.2"),
        // Installed configurations for nginx and Envoy pass the client's own header to these two.
        ("/forward-auth/wiki/status-all", "10.1.1.1", "401 unsupported_format -"),
        ("/forward-auth/wiki/check-all/?address=forwarded", "10.1.1.1", "401 unsupported_format -"),
        ("/forward-auth/wiki/status-all?address=forwarded", "10.1.1.1", "200 known 10.1.1.1"),
    ] {
        assert_eq!(check(&node, endpoint, hops).await, expected, "{endpoint} {hops}");
    }
}

#[tokio::test]
async fn explanation_names_a_gateway_until_an_entry_names_it_alone() {
    let node = start_node("127.0.0.1").await;
    let verdict = node.admin_get("forward-auth/decision?url=https://wiki.example&address=10.9.0.1").await;
    assert_eq!(json!([verdict["admitted"], verdict["bypass"][0]["mismatch"]]), json!([false, "gateway_address"]));

    let form = [("name", "Wiki"), ("origins", "https://wiki.example"), ("bypass", "10.9.0.1")];
    node.browser_for("alice").await.post("/ui/apps/wiki", &form).await.expect(303);
    assert_eq!(check(&node, RELAY, "10.9.0.1").await, "200 gateway 10.9.0.1");
}

#[tokio::test]
async fn unlisted_caller_cannot_report_an_address() {
    let node = start_node("10.0.0.2").await;
    assert_eq!(check(&node, RELAY, "10.1.1.1").await, "401 unlisted_proxy 127.0.0.1");
}

#[test]
fn why_matches_no_network_without_trusted_proxies() {
    let mut node = SingleNode::with_usable_issuer();
    let add = ["app", "add", "wiki", "https://wiki.example", "protect=true", "bypass=10.0.0.0/8"];
    assert!(node.run_failing(&add).contains("http.proxies"));

    // Another node of the cluster, or an earlier configuration, may have listed a proxy.
    let original = std::fs::read_to_string(node.config()).unwrap();
    let restart = |node: &mut SingleNode, text: String| {
        node.node.edit_config(|_| text);
        node.node.serve();
    };
    restart(&mut node, original.replace("[http]", "[http]\nproxies = [\"10.9.9.9\"]"));
    node.run_json(&add, "");
    restart(&mut node, original);

    let output = node.run(&["--json", "why", "https://wiki.example", "--address", "10.1.1.1"], "");
    let verdict: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(json!([output.status.code(), verdict["bypass"][0]["mismatch"]]), json!([4, "no_proxies"]));
}

#[tokio::test]
async fn console_saves_one_entry_per_line_and_shows_the_cause_of_a_refusal() {
    let node = start_node("10.0.0.2").await;
    let mut alice = node.browser_for("alice").await;
    let form = |bypass| {
        [("name", "Wiki"), ("origins", "https://wiki.example"), ("bypass", bypass), ("trust_own_origins", "on")]
    };

    alice.post("/ui/apps/wiki", &form("post, get /api/\r\n10.0.0.0/8")).await.expect(303);
    let refusal = html(&alice.post("/ui/apps/wiki", &form("192.0.2.5/24")).await.expect(400));
    assert!(refusal.contains("192.0.2.0/24"), "{refusal}");

    let app = node.admin_get("clients/wiki").await;
    assert_eq!(json!([app["bypass"], app["trust_own_origins"]]), json!([["GET,POST /api/", "10.0.0.0/8"], true]));
}

#[test]
fn commands_keep_an_entry_whole_and_explain_requests() {
    let node = SingleNode::start_with(|text, listen| {
        text.replace("127.0.0.1:0", listen).replace("\n[http]\n", "\n[http]\nproxies = [\"10.0.0.2\"]\n")
    });
    let entries = || node.run_json(&["app", "show", "wiki"], "")["bypass"].clone();
    let typed = "bypass=post,get /api/ 10.0.0.0/8,fd00::/8";
    node.run_json(&["app", "add", "wiki", "https://wiki.example", "protect=true", typed], "");
    assert_eq!(entries(), json!(["GET,POST /api/ 10.0.0.0/8,fd00::/8"]));

    for (arguments, expected) in [
        ("https://wiki.example/api/a#b --method post --address 10.211.73.19", json!([0, "bypass", null])),
        ("https://wiki.example/api/a --app wiki", json!([4, "unauthenticated", "unknown_address"])),
        ("https://wiki.example/api/a --address 192.0.2.219", json!([4, "unauthenticated", "network"])),
        ("https://wiki.example/api/a --address 10.0.0.2", json!([4, "unauthenticated", "proxy_address"])),
        ("https://wiki.example/api/../a", json!([4, "unauthenticated", "ambiguous_path"])),
        ("https://wiki.example?/api/", json!([4, "unauthenticated", "path"])),
        ("https://wiki.example/api/ --method PUT", json!([4, "unauthenticated", "method"])),
        (
            "wss://wiki.example/api/ --address 10.211.73.19 --origin https://a.example",
            json!([4, "cross_origin", null]),
        ),
        ("https://other.example/", json!([4, "unknown_host", null])),
        ("ftp://wiki.example/", json!([1, null, null])),
        ("eva", json!([2, null, null])),
        ("eva wiki --method GET", json!([2, null, null])),
    ] {
        let output = node.run(&Vec::from_iter(["--json", "why"].into_iter().chain(arguments.split(' '))), "");
        let verdict: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        assert_eq!(
            json!([output.status.code(), verdict["result"], verdict["bypass"][0]["mismatch"]]),
            expected,
            "{arguments}"
        );
    }

    assert!(node.run_failing(&["app", "set", "wiki", "bypass+=GTE /a"]).contains("GTE"));
    let unquoted = ["app", "add", "nas", "https://nas.example", "protect=true", "bypass=/api/", "192.0.2.7"];
    assert!(node.run_failing(&unquoted).contains("'bypass=/api/ 192.0.2.7'"));
    // Removing part of an entry must not look like a success.
    assert!(node.run_failing(&["app", "set", "wiki", "bypass-=fd00::/8"]).contains("GET,POST /api/"));
    node.run_json(&["app", "set", "wiki", &typed.replace('=', "-="), "bypass+=GET /a, PUT /b"], "");
    assert_eq!(entries(), json!(["GET /a", "PUT /b"]));
    node.run_json(&["app", "set", "wiki", "bypass="], "");
    assert_eq!(entries(), Value::Null);
}
