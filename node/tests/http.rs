//! HTTP error handling: each client mistake gets the error code, status and headers that the RFC specifies, and no
//! response reveals a secret.

use std::net::SocketAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::CONTENT_TYPE;
use hyper::{HeaderMap, Request};
use serde_json::json;
use symbolon_server::net::callers::{Network, TrustedProxies};

use crate::common::{FORM_CONTENT_TYPE, TestNode, init_node_dir};

#[tokio::test]
async fn token_endpoint_errors_follow_the_rfc() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let (id, secret) = world.create_client("client_secret_post").await;
    world.json("PUT", "/api/admin/scopes/read", Some(json!({ "description": "to read" }))).await.expect(200);
    let form = |rest: &str| format!("client_id={id}&client_secret={secret}&{rest}");

    let token = world.post_form("/token", None, &form("grant_type=client_credentials&scope=read")).await.expect(200);
    assert_eq!(token.header("cache-control"), "no-store");
    assert_eq!(token.header("pragma"), "no-cache");
    assert_eq!(token.header("content-type"), "application/json");
    assert_eq!(token.json()["token_type"], "Bearer");
    assert_eq!(token.json()["scope"], "read");

    let wrong = format!("client_id={id}&client_secret=wrong&grant_type=client_credentials");
    let unknown = "client_id=nobody&client_secret=x&grant_type=client_credentials";
    for mistaken in [wrong.as_str(), unknown] {
        let answer = world.post_form("/token", None, mistaken).await.expect_error(401, "invalid_client");
        assert_eq!(answer.header("cache-control"), "no-store");
        assert!(answer.header("www-authenticate").starts_with("Basic realm="), "{answer:?}");
        assert!(!String::from_utf8_lossy(&answer.body).contains(&secret));
    }
    let basic = format!("Basic {}", STANDARD.encode(format!("{id}:wrong")));
    world
        .post_form("/token", Some(&basic), "grant_type=client_credentials")
        .await
        .expect_error(401, "invalid_client");

    let cases = [
        (form("grant_type=password"), 400, "unsupported_grant_type"),
        (form("scope=read"), 400, "invalid_request"),
        (form("grant_type=client_credentials&grant_type=client_credentials"), 400, "invalid_request"),
        (form("grant_type=client_credentials&scope=nuclear"), 400, "invalid_scope"),
        (form("grant_type=client_credentials&x=%zz"), 400, "invalid_request"),
        (form(&format!("grant_type=client_credentials&x={}", "x".repeat(20_000))), 413, "invalid_request"),
    ];
    for (body, status, error) in cases {
        world.post_form("/token", None, &body).await.expect_error(status, error);
    }

    let basic = format!("Basic {}", STANDARD.encode(format!("{id}:{secret}")));
    let twice = Request::post("/token").header(CONTENT_TYPE, FORM_CONTENT_TYPE).header("authorization", &basic);
    let twice = twice.header("authorization", &basic).body(Full::from("grant_type=client_credentials"));
    world.send(twice.expect("a request")).await.expect_error(400, "invalid_request");
    let request = Request::post("/token").header(CONTENT_TYPE, "application/json").body(Full::from("{}"));
    world.send(request.expect("a request")).await.expect_error(415, "invalid_request");
    let answer = world.get("/token").await.expect_error(405, "method_not_allowed");
    assert_eq!(answer.header("allow"), "POST,OPTIONS");
    world.post_form("/introspect", None, "token=x").await.expect_error(401, "invalid_client");
    world.post_form("/revoke", None, "token=x").await.expect_error(401, "invalid_client");
    world.stop().await;
}

#[tokio::test]
async fn admin_endpoints_authenticate_callers_and_validate_input() {
    let world = TestNode::start_plain().await;
    let client = |extra: &str| serde_json::from_str(&format!(r#"{{"client_name":"c"{extra}}}"#)).expect("JSON");
    world.json("GET", "/api/admin/clients", None).await.expect_error(401, "no_session");
    world.login("alice", "wrong").await.expect_error(401, "bad_credentials");
    world.login("nobody", "alice123").await.expect_error(401, "bad_credentials");
    world.login("bob", "alice123").await.expect(200);
    world.json("POST", "/api/admin/clients", Some(client(""))).await.expect_error(403, "not_an_admin");
    let login = world.login("alice", "alice123").await.expect(200);
    assert_eq!(login.json()["admin"], true);
    let cookie = login.header("set-cookie");
    assert!(cookie.contains("; HttpOnly; SameSite=Lax; Path=/; Max-Age="), "{cookie}");

    let unknown = world.json("POST", "/api/admin/clients", Some(client(r#","colour":"red""#))).await;
    let unknown = unknown.expect_error(400, "invalid");
    assert!(unknown.json()["message"].as_str().expect("text").contains("colour"), "{unknown:?}");
    let method = client(r#","token_endpoint_auth_method":"tls""#);
    let answer = world.json("POST", "/api/admin/clients", Some(method)).await.expect_error(400, "invalid");
    assert!(
        answer.json()["message"].as_str().expect("text").starts_with("token_endpoint_auth_method:"),
        "{answer:?}"
    );
    let waited =
        world.json("PUT", "/api/admin/scopes/kept?wait=1&timeout_ms=1", Some(json!({ "description": "" }))).await;
    let waited = waited.expect(200).json();
    assert_eq!((&waited["concern_met"], &waited["peers"]), (&json!(false), &json!(0)), "a lone node has no peers");
    world.json("DELETE", "/api/admin/scopes/kept", None).await.expect(204);
    world.json("GET", "/api/admin/clients/nobody", None).await.expect_error(404, "not_found");
    world.json("DELETE", "/api/admin/scopes/nothing", None).await.expect_error(404, "not_found");
    world.json("PUT", "/api/admin/keys/cluster", Some(json!({ "key": "AAAA" }))).await.expect_error(400, "invalid");
    world.json("DELETE", "/api/admin/sessions/xyz", None).await.expect_error(400, "invalid");
    world.json("GET", "/api/nothing", None).await.expect_error(404, "not_found");

    let text = Request::post("/api/auth/login").header(CONTENT_TYPE, "text/plain").body(Full::from("{}"));
    world.send(text.expect("a request")).await.expect_error(415, "unsupported_media_type");
    let large = Request::post("/api/auth/login")
        .header(CONTENT_TYPE, "application/json")
        .body(Full::from(format!("\"{}\"", "x".repeat(70_000))));
    world.send(large.expect("a request")).await.expect_error(413, "too_large");
    let foreign = Request::post("/api/auth/login")
        .header(CONTENT_TYPE, "application/json")
        .header("origin", "https://evil.example")
        .body(Full::from(r#"{"username":"alice","password":"alice123"}"#));
    world.send(foreign.expect("a request")).await.expect_error(403, "foreign_origin");
    world.stop().await;
}

#[tokio::test]
async fn revoking_all_sessions_still_allows_a_new_sign_in() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    world.json("DELETE", "/api/admin/users/bob/sessions", None).await.expect(204);
    world.json("GET", "/api/auth/session", None).await.expect(200);
    world.json("DELETE", "/api/admin/users/alice/sessions", None).await.expect(204);
    world.json("GET", "/api/auth/session", None).await.expect_error(401, "invalid_session");
    world.login("alice", "alice123").await.expect(200);
    world.json("GET", "/api/auth/session", None).await.expect(200);
    world.stop().await;
}

#[tokio::test]
async fn metrics_count_what_happened() {
    let world = TestNode::start_plain().await;
    world.login("alice", "wrong").await.expect(401);
    world.login("alice", "alice123").await.expect(200);
    world.create_client("client_secret_post").await;
    let answer = world.metrics().await.expect(200);
    assert_eq!(answer.header("content-type"), "text/plain; version=0.0.4");
    let text = String::from_utf8(answer.body.to_vec()).expect("text");
    let value = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.unwrap_or_else(|| panic!("{name} in {text}")).parse::<f64>().expect("a number")
    };
    assert_eq!(value("symbolon_ready"), 1.0);
    assert_eq!(value("symbolon_changes_total"), 1.0, "{text}");
    world.stop().await;
}

#[tokio::test]
async fn peer_endpoints_reject_unauthenticated_callers() {
    let world = TestNode::start_plain().await;
    let frame = |content_type: &str, bytes: Vec<u8>| {
        Request::post("/api/gossip/sync")
            .header(CONTENT_TYPE, content_type)
            .body(Full::from(bytes))
            .expect("a request")
    };
    world.send(frame("application/json", vec![])).await.expect_error(415, "unsupported_media_type");
    world.send(frame("application/pkcs7-mime", vec![0; 64])).await.expect_error(400, "malformed");
    world.send(frame("application/pkcs7-mime", vec![0; (1 << 20) + 1])).await.expect_error(413, "oversized");
    world.get("/api/gossip/wrapping-key").await.expect_error(400, "malformed");

    let stats = world.get("/api/gossip/stats").await.expect(200).json();
    assert!(stats["gossip"].is_null() && stats["counts"]["clients"] == 0, "{stats}");
    world.login("alice", "alice123").await.expect(200);
    let stats = world.json("GET", "/api/gossip/stats", None).await.expect(200).json();
    assert_eq!(stats["gossip"]["rejects"]["malformed"], 1, "{stats}");

    let info = world.get("/api/gossip/kem-info").await.expect(200).json();
    assert_eq!(info["registered"], true);
    let mut refused = 0;
    for _ in 0..40 {
        refused += u32::from(world.get("/api/gossip/kem-info").await.status == 429);
    }
    assert!(refused > 0, "40 requests at once are too many");
    world.stop().await;
}

/// A node behind a proxy that ends TLS.
async fn behind_a_proxy(issuer: &str) -> TestNode {
    let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", issuer)];
    TestNode::start_in(init_node_dir(), &environment).await
}

/// A request with these headers.
fn with_headers(method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Request<Full<Bytes>> {
    let request = Request::builder().method(method).uri(path);
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    request.body(Full::from(body.to_owned())).expect("a request")
}

/// Host, Origin and Sec-Fetch-Site, as browsers and proxies send them; an empty one is left out.
const SAME_ORIGIN: &[[&str; 3]] = &[
    ["127.0.0.1:8080", "", ""],
    ["127.0.0.1:8080", "https://id.example.org:8443", ""],
    ["127.0.0.1:8080", "https://id.example.org:8443", "same-origin"],
    ["id.example.org", "https://id.example.org:8443", "same-origin"],
    ["id.example.org:8443", "null", "same-origin"],
    ["127.0.0.1:8080", "null", "same-origin"],
    ["127.0.0.1:8080", "", "same-origin"],
    ["127.0.0.1:8080", "", "none"],
    ["n1.example.org:8080", "http://n1.example.org:8080", ""],
    ["n1.example.org:443", "https://n1.example.org", ""],
    ["127.0.0.1:443", "https://127.0.0.1:443", ""],
    ["N1.example.org", "https://n1.example.org", "same-origin"],
];
const CROSS_ORIGIN: &[[&str; 3]] = &[
    ["id.example.org:8443", "https://evil.example", ""],
    ["id.example.org:8443", "https://evil.example", "same-origin"],
    ["id.example.org:8443", "https://evil.example", "cross-site"],
    ["id.example.org:8443", "null", ""],
    ["id.example.org:8443", "null", "none"],
    ["id.example.org:8443", "null", "same-site"],
    ["id.example.org:8443", "null", "cross-site"],
    ["id.example.org:8443", "", "cross-site"],
    ["id.example.org:8443", "", "same-site"],
    ["id.example.org:8443", "", "who-knows"],
    ["id.example.org:8443", "https://id.example.org:8443", "cross-site"],
    ["id.example.org:8443", "https://id.example.org:8443.evil.example", ""],
    // The proxy calls the node by an address at which another page may run.
    ["127.0.0.1:8080", "http://127.0.0.1:8080", "cross-site"],
    ["127.0.0.1:8080", "http://id.example.org:8443", ""],
    ["127.0.0.1:8080", "https://id.example.org", ""],
    ["127.0.0.1:8080", "https://wiki.example.org:8443", "same-site"],
    ["null", "null", ""],
    ["127.0.0.1:8080", "id.example.org:8443", ""],
    ["127.0.0.1:8080", "https://", ""],
];

#[tokio::test]
async fn forms_work_behind_any_proxy_and_from_no_other_site() {
    let world = behind_a_proxy("https://ID.example.org:8443/auth").await;
    let ask = |[host, origin, site]: [&'static str; 3]| {
        let headers = [("host", host), ("origin", origin), ("sec-fetch-site", site)];
        let headers: Vec<_> = headers.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        world.send(with_headers("POST", "/api/auth/logout", &headers, ""))
    };
    for headers in SAME_ORIGIN {
        assert_eq!(ask(*headers).await.json()["error"], "no_session", "{headers:?}");
    }
    for headers in CROSS_ORIGIN {
        assert_eq!(ask(*headers).await.json()["error"], "foreign_origin", "{headers:?}");
    }
    let twice = [("origin", "https://id.example.org:8443"), ("origin", "https://evil.example")];
    world.send(with_headers("POST", "/api/auth/logout", &twice, "")).await.expect_error(403, "foreign_origin");

    // Browsers get an error page, which explains what the proxy's operator has to change.
    let headers = [("accept", "text/html,*/*;q=0.8"), ("origin", "null"), ("content-type", FORM_CONTENT_TYPE)];
    let page = world.send(with_headers("POST", "/ui/sign-in", &headers, "username=a&password=b")).await.expect(403);
    let html = String::from_utf8_lossy(&page.body);
    assert_eq!(page.header("content-type"), "text/html; charset=utf-8");
    assert!(html.contains("The form was rejected") && html.contains("Host: id.example.org:8443"), "{html}");
    world.stop().await;
}

#[tokio::test]
async fn cookies_are_secure_if_the_issuer_uses_https() {
    for (issuer, is_secure) in [("https://id.example.org", true), ("http://id.example.org", false)] {
        let world = behind_a_proxy(issuer).await;
        let answer = world.login("alice", "alice123").await.expect(200);
        let cookies: Vec<_> =
            answer.headers.get_all("set-cookie").iter().filter_map(|one| one.to_str().ok()).collect();
        assert_eq!(cookies.len(), 2, "the session, and the browser");
        assert!(cookies.iter().all(|cookie| cookie.contains("; Secure") == is_secure), "{cookies:?}");
        let session = cookies[0].split(';').next().expect("a pair");
        assert!(session.starts_with("symbolon_session="), "its name does not follow the issuer: {session}");
        // Other nodes of the cluster may speak TLS themselves.
        let theirs = format!("__Host-{session}");
        for cookie in [session, &theirs] {
            world.send(with_headers("GET", "/api/auth/session", &[("cookie", cookie)], "")).await.expect(200);
        }
        world.stop().await;
    }
    // A browser that came over plain HTTP would discard `Secure` cookies.
    let world = behind_a_proxy("https://id.example.org").await;
    let sign_in = |origin: &'static str| {
        let headers = [("host", &origin[7..]), ("origin", origin), ("content-type", FORM_CONTENT_TYPE)];
        world.send(with_headers("POST", "/ui/sign-in", &headers, "username=bob&password=alice123"))
    };
    let page = sign_in("http://10.0.0.1:8080").await.expect(400);
    let there = "<a href=\"https://id.example.org/ui/sign-in?to=/ui/account\">https://id.example.org</a>";
    assert!(String::from_utf8_lossy(&page.body).contains(there), "{}", String::from_utf8_lossy(&page.body));
    sign_in("http://localhost:8080").await.expect(200);
    world.stop().await;
    // Neighbours under the same domain can set a cookie with the plain name.
    let world = TestNode::start().await;
    let answer = world.login("alice", "alice123").await.expect(200);
    let session = answer.header("set-cookie").split(';').next().expect("a pair");
    world.send(with_headers("GET", "/api/auth/session", &[("cookie", session)], "")).await.expect(200);
    let plain = session.strip_prefix("__Host-").expect("it is held to this host");
    world
        .send(with_headers("GET", "/api/auth/session", &[("cookie", plain)], ""))
        .await
        .expect_error(401, "no_session");
    world.stop().await;
}

#[tokio::test]
async fn commonly_typed_paths_resolve() {
    let world = behind_a_proxy("https://example.org/auth").await;
    let browser = [("accept", "text/html,application/xhtml+xml")];
    for bare in ["/", "/ui", "/ui/"] {
        let answer = world.get(bare).await.expect(303);
        assert_eq!(answer.header("location"), "/auth/ui/sign-in?to=/ui/", "{bare}");
    }
    assert_eq!(world.get("/ui/account/").await.expect(303).header("location"), "/auth/ui/sign-in?to=/ui/account");
    let page = world.get("/ui/sign-in").await.expect(200);
    assert!(String::from_utf8_lossy(&page.body).contains("value=\"to=/ui/account\""), "a bookmark works");
    let password = world.get("/.well-known/change-password").await.expect(303);
    assert_eq!(password.header("location"), "/auth/ui/account?open=password");

    for missing in ["/nothing", "/ui/nothing", "/api/nothing", "/.well-known/nothing", "//ui/account"] {
        world.get(missing).await.expect_error(404, "not_found");
        let page = world.send(with_headers("GET", missing, &browser, "")).await.expect(404);
        assert!(String::from_utf8_lossy(&page.body).contains("Page not found"), "{missing}");
    }
    let page = world.send(with_headers("GET", "/token", &browser, "")).await.expect(405);
    assert_eq!((page.header("allow"), page.header("content-type")), ("POST,OPTIONS", "text/html; charset=utf-8"));
    world.stop().await;
}

#[tokio::test]
async fn well_known_documents_are_found_as_programs_look_for_them() {
    let world = behind_a_proxy("https://example.org/auth").await;
    let metadata = world.get("/.well-known/openid-configuration").await.expect(200).body;
    let same = [
        "//.well-known/openid-configuration",
        "/.well-known/openid-configuration/",
        "/.well-known/openid-configuration/auth",
        "/.well-known/oauth-authorization-server",
        "/.well-known/oauth-authorization-server/auth",
        "/.well-known/oauth-authorization-server/auth/",
    ];
    for path in same {
        assert_eq!(world.get(path).await.expect(200).body, metadata, "{path}");
    }
    for other in ["/.well-known/oauth-authorization-server/other", "/.well-known/jwks.json/auth"] {
        world.get(other).await.expect_error(404, "not_found");
    }
    // The path of a POST request is not corrected.
    world.post_form("//.well-known/webfinger", None, "").await.expect_error(404, "not_found");

    let found = world.get("/.well-known/webfinger?resource=acct%3Aeva%40example.org").await.expect(200);
    assert_eq!(found.header("content-type"), "application/jrd+json");
    assert_eq!(found.header("access-control-allow-origin"), "*");
    let issuer = json!({ "rel": "http://openid.net/specs/connect/1.0/issuer", "href": "https://example.org/auth" });
    assert_eq!(found.json(), json!({ "subject": "acct:eva@example.org", "links": [issuer] }));
    let some = "/.well-known/webfinger?resource=acct:eva@example.org&rel=x";
    assert_eq!(world.get(some).await.expect(200).json()["links"], json!([]));
    let both = format!("{some}&rel=http%3A%2F%2Fopenid.net%2Fspecs%2Fconnect%2F1.0%2Fissuer");
    assert_eq!(world.get(&both).await.expect(200).json()["links"], json!([issuer]));
    for wrong in ["", "?resource=", "?resource=eva", "?rel=x"] {
        world.get(&format!("/.well-known/webfinger{wrong}")).await.expect_error(400, "invalid");
    }
    world.stop().await;
}

#[tokio::test]
async fn the_sign_in_form_holds_the_longest_request() {
    let world = TestNode::start_plain().await;
    let request = serde_urlencoded::to_string([("client_id", "x"), ("state", &"{".repeat(4096))]).expect("pairs");
    let form = [("request", request.as_str()), ("username", "bob"), ("password", "alice123")];
    let form = serde_urlencoded::to_string(form).expect("pairs");
    let page = world.post_form("/ui/sign-in", None, &form).await.expect(200);
    assert!(String::from_utf8_lossy(&page.body).contains(&request.replace('&', "&#38;")), "they go on with it");
    world.post_form("/ui/sign-in", None, &"x".repeat(70_000)).await.expect_error(413, "too_large");
    world.stop().await;
}

#[test]
fn client_address_comes_from_trusted_proxies_only() {
    let network = |text| Network::parse(text).expect("a network");
    let proxies = vec![network("10.0.0.0/24"), network("::1")];
    let callers = TrustedProxies { proxies, ..TrustedProxies::default() };
    let cases: [(&str, &[&str], &str); 13] = [
        ("192.0.2.1", &[], "192.0.2.1"),
        ("192.0.2.1", &["198.51.100.7"], "192.0.2.1"),
        ("10.0.0.1", &[], "10.0.0.1"),
        ("10.0.0.1", &["198.51.100.7"], "198.51.100.7"),
        ("::1", &["198.51.100.7"], "198.51.100.7"),
        ("10.0.0.1", &["203.0.113.9, 198.51.100.7"], "198.51.100.7"),
        ("10.0.0.1", &["203.0.113.9", "198.51.100.7"], "198.51.100.7"),
        ("10.0.0.1", &["203.0.113.9,198.51.100.7 , 10.0.0.2"], "198.51.100.7"),
        ("10.0.0.1", &["127.0.0.1, 198.51.100.7:4711"], "198.51.100.7"),
        ("10.0.0.1", &["[2001:db8::7]:4711"], "2001:db8::7"),
        ("10.0.0.1", &["2001:db8::7"], "2001:db8::7"),
        ("10.0.0.1", &["198.51.100.7, unknown"], "10.0.0.1"),
        ("10.0.0.1", &["198.51.100.7, "], "10.0.0.1"),
    ];
    for (peer, named, caller) in cases {
        let peer = SocketAddr::new(peer.parse().expect("an address"), 1);
        let mut headers = HeaderMap::new();
        for line in named {
            headers.append("x-forwarded-for", line.parse().expect("a header"));
        }
        assert_eq!(callers.client_address(peer, &headers).ip().to_string(), caller, "{peer} {named:?}");
    }
}
