//! Cross-origin access: pages may call the endpoints for clients, and nothing that uses cookies.

use http_body_util::Full;
use hyper::Request;

use crate::common::{TestNode, TestResponse, init_node_dir};

async fn cross_origin_request(world: &TestNode, method: &str, path: &str) -> TestResponse {
    let request = Request::builder().method(method).uri(path).header("origin", "https://spa.example");
    let request = request.header("access-control-request-headers", "authorization,mcp-protocol-version,traceparent");
    let answer = world.send(request.body(Full::default()).expect("a request")).await;
    assert_eq!(answer.header("access-control-allow-credentials"), "", "{method} {path}");
    answer
}

fn header_lists(answer: &TestResponse, header: &str, item: &str) -> bool {
    answer.header(header).split(',').any(|listed| listed.trim() == item)
}

#[tokio::test]
async fn only_endpoints_for_clients_are_open_to_other_origins() {
    let options = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", "https://id.example/auth")];
    let world = TestNode::start_in(init_node_dir(), &options).await;
    for (method, path) in [
        ("POST", "/register"),
        ("GET", "/register/unknown"),
        ("PUT", "/register/unknown"),
        ("DELETE", "/register/unknown"),
        ("GET", "/.well-known/openid-configuration"),
        ("GET", "/.well-known/oauth-authorization-server"),
        ("GET", "/.well-known/oauth-authorization-server/auth"),
        ("GET", "/.well-known/webfinger"),
        ("GET", "/.well-known/jwks.json"),
        ("GET", "/jwks"),
        ("POST", "/token"),
        ("POST", "/par"),
        ("POST", "/revoke"),
        ("GET", "/userinfo"),
        ("POST", "/device_authorization"),
    ] {
        let preflight = cross_origin_request(&world, "OPTIONS", path).await.expect(204);
        assert!(header_lists(&preflight, "access-control-allow-methods", method), "{method} {path}");
        for header in ["*", "authorization"] {
            assert!(header_lists(&preflight, "access-control-allow-headers", header), "{path}");
        }
        // Most of these requests fail, since they have no body and no credentials.
        let (response, wrong_method) =
            (cross_origin_request(&world, method, path).await, cross_origin_request(&world, "PATCH", path).await);
        for answer in [preflight, response, wrong_method] {
            assert_eq!(answer.header("access-control-allow-origin"), "*", "{path}: {answer:?}");
            for header in ["www-authenticate", "dpop-nonce", "x-request-id"] {
                assert!(header_lists(&answer, "access-control-expose-headers", header), "{path}: {answer:?}");
            }
        }
    }
    let probed = cross_origin_request(&world, "GET", "/.well-known/oauth-protected-resource").await.expect(404);
    assert_eq!(probed.header("access-control-allow-origin"), "*");
    for path in [
        "/authorize",
        "/introspect",
        "/ui/account",
        "/ui/device",
        "/api/auth/session",
        "/api/admin/clients",
        "/api/login",
        "/.well-known/change-password",
    ] {
        for method in ["OPTIONS", "GET", "POST"] {
            let answer = cross_origin_request(&world, method, path).await;
            assert_eq!(answer.header("access-control-allow-origin"), "", "{method} {path}");
        }
    }
}
