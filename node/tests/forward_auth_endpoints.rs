//! The `relay`, `subrequest` and `envoy` endpoints, both shared and for one app.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http_body_util::Full;
use hyper::Request;
use serde_json::json;
use symbolon_core::apps::forward_auth::CheckPath;
use symbolon_core::login::{CreateAppPassword, OpenSession};
use symbolon_core::request::Actor;

use crate::common::browser::ISSUER;
use crate::common::{TestNode, TestResponse};
use crate::forward_auth::{NAVIGATE, WIKI, location_after, obtain_site_cookie, signed_in, start_node};

const RELAY: &str = "/forward-auth-shared/relay";
const SUBREQUEST: &str = "/forward-auth-shared/subrequest";
const ENVOY: &str = "/forward-auth-shared/envoy";
const SHARED: [&str; 3] = [RELAY, SUBREQUEST, ENVOY];
const WIKI_ENVOY: &str = "/forward-auth/wiki/envoy";

type HeaderList<'a> = &'a [(&'a str, &'a str)];

/// A node with the apps `wiki`, `vault` and `home`, and eva's cookie for the wiki. `home` has a wildcard that covers
/// the vault's host, and `/share/` is public except in the vault.
async fn start_with_apps() -> (TestNode, String) {
    let node = start_node(ISSUER).await;
    add_app(&node, "vault", "https://vault.home.example").await;
    add_app(&node, "home", "https://*.home.example").await;
    for id in ["wiki", "home"] {
        let paths = json!({ "public_paths": ["/share/"] });
        node.json("PATCH", &format!("/api/admin/clients/{id}"), Some(paths)).await.expect(200);
    }

    let cookie = obtain_site_cookie(&mut signed_in(&node).await).await;
    (node, cookie)
}

async fn add_app(node: &TestNode, id: &str, origin: &str) {
    let app = json!({ "client_id": id, "client_name": id, "protect": true, "origins": [origin] });
    node.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
}

/// Sends what the endpoint's proxy would for a request such as `GET https://wiki.example/`.
async fn check(node: &TestNode, endpoint: &str, line: &str, headers: HeaderList<'_>) -> TestResponse {
    let (method, url) = line.split_once(' ').expect("a method");
    let (scheme, rest) = url.split_once("://").expect("a scheme");
    let (host, target) = rest.split_at(rest.find('/').expect("a path"));

    let mut request = if endpoint.contains("/envoy") {
        Request::builder().method(method).uri(format!("{endpoint}{target}")).header("host", host.as_bytes())
    } else {
        Request::get(endpoint)
            .header("x-forwarded-method", method)
            .header("x-forwarded-host", host.as_bytes())
            .header("x-forwarded-uri", target)
    };
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    node.send(request.header("x-forwarded-proto", scheme).body(Full::default()).expect("a request")).await
}

async fn outcome(node: &TestNode, endpoint: &str, line: &str, headers: HeaderList<'_>) -> String {
    let response = check(node, endpoint, line, headers).await;
    format!("{} {}", response.status, response.header("symbolon-result"))
}

#[tokio::test]
async fn no_spelling_of_a_host_or_port_selects_another_app() {
    let (node, cookie) = start_with_apps().await;
    let cases = [
        ("https://wiki.example/", "200 session"),
        ("wss://WIKI.example:443/", "200 session"),
        ("http://wiki.example:8080/", "401 unauthenticated"),
        ("https://a.home.example/", "401 unauthenticated"),
        ("https://a.home.example/share/", "200 public"),
        ("https://vault.home.example/share/", "401 unauthenticated"),
        ("https://VAULT.Home.example:0443/share/", "401 unauthenticated"),
        ("https://vault.home.example:8443/share/", "403 wrong_site"),
        ("http://vault.home.example/share/", "403 wrong_site"),
        ("http://vault.home.example:443/share/", "403 wrong_site"),
        ("https://a.vault.home.example/share/", "403 unknown_host"),
        ("https://home.example/share/", "403 unknown_host"),
        ("https://[2001:db8::1]/share/", "403 unknown_host"),
        ("https://vault.home.example./share/", "403 bad_request"),
        ("https://vault.home.example:/share/", "403 bad_request"),
        ("https://vault.home.example:+443/share/", "403 bad_request"),
        ("https://vault.home.example:65979/share/", "403 bad_request"),
        ("https://vault.home.example:443:443/share/", "403 bad_request"),
        ("https://vault.home.example:1@wiki.example/", "403 bad_request"),
        ("https://wiki.example, vault.home.example/", "403 bad_request"),
        ("https://%76ault.home.example/share/", "403 bad_request"),
        ("https://\u{ff56}ault.home.example/share/", "403 bad_request"),
        ("https://*.home.example/share/", "403 bad_request"),
        ("https://.home.example/share/", "403 bad_request"),
        ("https:///share/", "403 bad_request"),
        ("https,http://wiki.example/", "403 bad_request"),
    ];

    for endpoint in SHARED {
        for (url, expected) in cases {
            let actual = outcome(&node, endpoint, &format!("GET {url}"), &[("cookie", &cookie)]).await;
            assert_eq!(actual, expected, "{endpoint} {url}");
        }
    }
    assert_eq!(outcome(&node, WIKI_ENVOY, "GET https://a.home.example/share/", &[]).await, "403 wrong_site");
}

#[tokio::test]
async fn ambiguous_paths_foreign_writes_and_identity_headers_are_refused() {
    let (node, cookie) = start_with_apps().await;
    let session = ("cookie", cookie.as_str());
    let foreign = ("origin", "https://a.home.example");
    let cases: &[(&str, &str, HeaderList<'_>, &str)] = &[
        ("GET", "/share/a?to=../b", &[], "200 public"),
        ("GET", "/share/../a", &[], "401 unauthenticated"),
        ("GET", "/share/%2E%2e/a", &[], "401 unauthenticated"),
        ("GET", "/share/..;/a", &[], "401 unauthenticated"),
        ("GET", "//share/a", &[], "401 unauthenticated"),
        ("GET", "/%73hare/a", &[], "401 unauthenticated"),
        ("GET", "/a?/share/", &[], "401 unauthenticated"),
        ("GET", "/../../forward-auth/home/envoy/share/", &[], "401 unauthenticated"),
        ("GET", "/", &[("x-original-url", "https://wiki.example/share/")], "401 unauthenticated"),
        ("POST", "/", &[session, ("origin", WIKI)], "200 session"),
        ("POST", "/", &[session, foreign], "403 cross_origin"),
        ("get", "/", &[session, foreign], "403 cross_origin"),
        ("PROPPATCH", "/", &[session, foreign, ("x-original-method", "GET")], "403 cross_origin"),
        ("GET", "/", &[session, foreign, ("sec-websocket-key", "AA")], "403 cross_origin"),
        ("GET", "/", &[session, ("Remote-User", "alice")], "403 forged_header"),
        ("GET", "/share/", &[("REMOTE_GROUPS", "admins")], "403 forged_header"),
        ("GET", "/share/", &[("remote~email", "")], "403 forged_header"),
        ("GET", "/", &[session, ("x-forwarded-proto", "https")], "403 bad_request"),
    ];

    for endpoint in [RELAY, SUBREQUEST, ENVOY, WIKI_ENVOY] {
        for (method, path, headers, expected) in cases {
            let actual = outcome(&node, endpoint, &format!("{method} {WIKI}{path}"), headers).await;
            assert_eq!(actual, *expected, "{endpoint} {method} {path} {headers:?}");
        }
    }
}

#[tokio::test]
async fn forwarded_headers_from_the_client_are_ignored_by_envoy_and_refused_elsewhere() {
    let (node, cookie) = start_with_apps().await;

    for (line, forged, expected) in [
        ("GET https://vault.home.example/", ("x-forwarded-host", "wiki.example"), "401 unauthenticated"),
        ("GET https://a.home.example/", ("x-forwarded-uri", "/share/"), "401 unauthenticated"),
        ("POST https://wiki.example/", ("x-forwarded-method", "GET"), "403 cross_origin"),
    ] {
        let headers = [forged, ("cookie", cookie.as_str()), ("origin", "https://other.example")];
        assert_eq!(outcome(&node, ENVOY, line, &headers).await, expected, "{line}");
        assert_eq!(outcome(&node, RELAY, line, &headers).await, "403 bad_request", "{line}");
    }
}

#[tokio::test]
async fn user_signs_in_and_out_through_the_check_alone_also_behind_a_tunnel() {
    let node = start_node(ISSUER).await;

    for (endpoint, seen_origin) in [
        (RELAY, WIKI),
        (WIKI_ENVOY, WIKI),
        ("/forward-auth/wiki/relay-https", "http://wiki.example"),
        ("/forward-auth-shared/envoy-https", "http://wiki.example"),
    ] {
        let get = |target: &str| format!("GET {seen_origin}{target}");
        let mut eva = signed_in(&node).await;
        let mut cookie = String::new();

        for start in ["/page?a=1", "/.symbolon/sign-in?rd=%2Fpage%3Fa%3D1"] {
            let started = check(&node, endpoint, &get(start), &[NAVIGATE]).await.expect(303);
            let authorized = eva.get(location_after(&started, ISSUER)).await.expect(303);
            let callback = get(location_after(&authorized, WIKI));
            let done = check(&node, endpoint, &callback, &[("cookie", &started.cookie())]).await.expect(303);
            assert_eq!(location_after(&done, WIKI), "/page?a=1", "{endpoint}");
            cookie = done.cookie();
        }

        let headers = [("cookie", cookie.as_str()), ("origin", WIKI)];
        assert_eq!(check(&node, endpoint, &get("/"), &headers).await.expect(200).header("remote-user"), "eva");
        for path in ["/.symbolon/", "/.symbolon/logout/", "/.symbolon/../page"] {
            check(&node, endpoint, &get(path), &headers).await.expect(404);
        }
        check(&node, endpoint, &format!("OPTIONS {seen_origin}/.symbolon/logout"), &headers).await.expect(404);
        check(&node, SUBREQUEST, "GET https://wiki.example/.symbolon/logout", &headers).await.expect(403);
        check(&node, endpoint, &get("/"), &headers).await.expect(200);

        check(&node, endpoint, &format!("POST {seen_origin}/.symbolon/logout"), &headers).await.expect(303);
        check(&node, endpoint, &get("/"), &headers).await.expect(401);
    }
}

#[tokio::test]
async fn proxies_that_read_only_the_status_get_401_and_can_fix_the_scheme() {
    let (node, cookie) = start_with_apps().await;
    let line = "GET http://wiki.example/";

    let started = check(&node, "/forward-auth-shared/subrequest-https", line, &[NAVIGATE]).await.expect(401);
    assert!(started.cookie().starts_with("__Host-") && location_after(&started, ISSUER).starts_with("/authorize?"));

    let headers = [("x-original-url", "http://wiki.example/"), ("x-original-method", "GET"), ("cookie", &cookie)];
    for (name, expected) in [("ingress-https", "200 session"), ("ingress", "403 wrong_site")] {
        let endpoint = format!("/forward-auth/wiki/{name}/wiki.example?cookies=app");
        assert_eq!(outcome(&node, &endpoint, line, &headers).await, expected);
    }
}

#[tokio::test]
async fn app_receives_neither_symbolon_credentials_nor_an_identity_from_the_client() {
    let (node, cookie) = start_with_apps().await;
    let mixed = format!("a=1; {cookie}; b=2");
    for endpoint in SHARED {
        for line in ["GET https://wiki.example/?cookies=all", "GET https://wiki.example/share/"] {
            assert_eq!(check(&node, endpoint, line, &[("cookie", &mixed)]).await.header("cookie"), "a=1; b=2");
        }
    }

    let handle = &node.node.handle;
    let question = OpenSession { cookie: signed_in(&node).await.cookies["symbolon_session"].clone().into() };
    let session = handle.request(Actor::Operator, question, None).await.expect("an answer").0.expect("a session");
    let question = CreateAppPassword { session, client: "wiki".into(), name: "script".into(), lifetime: None };
    let created = handle.request(Actor::Operator, question, None).await.expect("an answer").0.expect("a password");
    let basic = format!("Basic {}", STANDARD.encode(["eva", &created.password].join(":")));

    let observed = ["remote_user", "remote-user", "remote-groups", "cookie", "authorization"];
    for (path, header, expected) in [
        ("/", ("cookie", mixed.as_str()), &["remote_user"][..]),
        ("/", ("cookie", cookie.as_str()), &["remote_user", "cookie"]),
        ("/", ("authorization", basic.as_str()), &["remote_user", "cookie", "authorization"]),
        ("/share/", ("cookie", mixed.as_str()), &["remote_user", "remote-user", "remote-groups"]),
    ] {
        let response = check(&node, ENVOY, &format!("GET {WIKI}{path}"), &[header]).await.expect(200);
        let listed: Vec<&str> = response.header("x-envoy-auth-headers-to-remove").split(',').collect();
        let removed: Vec<&str> = observed.into_iter().filter(|name| listed.contains(name)).collect();
        assert_eq!(removed, expected, "{path} {header:?}");
    }

    let elsewhere = outcome(&node, RELAY, "GET https://vault.home.example/", &[("authorization", &basic)]).await;
    assert_eq!(elsewhere, "401 wrong_password");
}

#[tokio::test]
async fn shared_endpoint_refuses_the_public_paths_of_shared_and_retired_hosts() {
    let (node, _) = start_with_apps().await;
    add_app(&node, "second", "https://wiki.example:8443").await;
    assert!(node.json("DELETE", "/api/admin/clients/vault", None).await.status < 300);

    for endpoint in SHARED {
        assert_eq!(outcome(&node, endpoint, "GET https://wiki.example/share/", &[]).await, "403 host_conflict");
        assert_eq!(outcome(&node, endpoint, "GET https://vault.home.example/share/", &[]).await, "403 retired_host");
    }
    assert_eq!(outcome(&node, WIKI_ENVOY, "GET https://wiki.example/share/", &[]).await, "200 public");
}

#[tokio::test]
async fn misspelled_endpoints_do_not_exist() {
    let node = TestNode::start_plain().await;

    for path in [
        "/forward-auth-shared/check",
        "/forward-auth-shared/ingress/wiki.example",
        "/forward-auth-shared/relay/page",
        "/forward-auth-shared/envoy-http/",
        "/forward-auth-shared/envoy/..%2f..%2f.symbolon/a",
        "/forward-auth-sharedrelay",
        "/forward-auth/wiki/check-https",
    ] {
        assert_eq!(node.get(path).await.status, 404, "{path}");
    }
    assert_eq!(node.get(ENVOY).await.expect(403).header("symbolon-result"), "bad_request");
}

#[test]
fn check_path_parses_only_the_endpoints_that_it_can_describe() {
    let ingress =
        CheckPath { app: "a/b".into(), relays_redirects: false, checks_public_paths: true, ingress_host: Some("c") };
    assert_eq!(CheckPath::parse("/forward-auth/a%2Fb/ingress/c/d"), Some(ingress));

    for path in [RELAY, WIKI_ENVOY, "/forward-auth/wiki/ingress-https/wiki.example"] {
        assert_eq!(CheckPath::parse(path), None, "{path}");
    }
}
