//! Kubernetes pods join with a service account token. A mock server replaces the Kubernetes API.

use std::process::{Command, Stdio};
use std::sync::Arc;

use axum::http::HeaderMap;
use axum::routing::post;
use axum::{Json, Router};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use symbolon_server::cluster::join::join;
use symbolon_server::cluster::kubernetes::KubernetesClient;
use symbolon_server::net::client::Client;
use symbolon_server::runtime::ports::{PodTokenError, PodVerifier, Ports};
use tempfile::TempDir;

use crate::common::output::test_output;
use crate::common::wait::wait_until;
use crate::common::{ChildGuard, TestNode, WriteGate, free_address, init_node_dir, path_in, settings, write_secret};

const SECRET: &str = "c2l4dGVlbiBieXRlcyBhbmQgc2l4dGVlbiBtb3JlIQ";

/// Answers a TokenReview as the Kubernetes API does.
async fn token_review(headers: HeaderMap, Json(request): Json<Value>) -> Json<Value> {
    assert_eq!(headers["authorization"], "Bearer token-of-the-member");
    assert_eq!((&request["kind"], &request["spec"]["audiences"]), (&json!("TokenReview"), &json!(["symbolon"])));
    let of = |user: &str, audience: &str| {
        let extra = json!({ "authentication.kubernetes.io/pod-name": ["symbolon-1"] });
        json!({ "authenticated": true, "audiences": [audience], "user": { "username": user, "extra": extra } })
    };
    let status = match request["spec"]["token"].as_str() {
        Some("right") => of("system:serviceaccount:auth:symbolon", "symbolon"),
        Some("of another account") => of("system:serviceaccount:auth:default", "symbolon"),
        Some("for the interface") => of("system:serviceaccount:auth:symbolon", "https://kubernetes.default.svc"),
        _ => json!({ "authenticated": false, "error": "token has expired" }),
    };
    Json(json!({ "kind": "TokenReview", "status": status }))
}

async fn mock_api(dir: &TempDir) -> KubernetesClient {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let origin = format!("http://{}", listener.local_addr().expect("bound"));
    let router = Router::new().route("/apis/authentication.k8s.io/v1/tokenreviews", post(token_review));
    tokio::spawn(async move { axum::serve(listener, router).await });
    write_secret(dir.path().join("token"), "token-of-the-member\n");
    std::fs::copy(dir.path().join("node/tls/ca.pem"), dir.path().join("ca.crt")).expect("our directory");
    KubernetesClient { account: "auth/symbolon".into(), origin, files: dir.path().to_owned() }
}

/// A member that lets pods join, if `with_pods` gives it a Kubernetes API.
async fn start_member(with_pods: bool) -> TestNode {
    start_member_at(&free_address().to_string(), with_pods, "permissive").await
}

async fn start_member_at(listen: &str, with_pods: bool, link_mode: &str) -> TestNode {
    let dir = init_node_dir();
    let interface = mock_api(&dir).await;
    let environment = [
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_HTTP__LISTEN", listen),
        ("SYMBOLON_LINK__SECRET", SECRET),
        ("SYMBOLON_LINK__MODE", link_mode),
    ];
    let pods = with_pods.then(|| Arc::new(Arc::new(interface)) as Arc<dyn PodVerifier>);
    let world =
        TestNode::spawn_with(dir, &environment, WriteGate::default(), |ports: &mut Ports| ports.pods = pods).await;
    world.wait_until_ready().await;
    world
}

/// A new pod with this token asks to join.
async fn join_with_token(member: &TestNode, token: &str, secret: &[(&str, &str)]) -> Result<(), String> {
    let (dir, listen) = (init_node_dir(), free_address().to_string());
    let file = path_in(dir.path(), "token");
    write_secret(&file, token);
    let mut environment = vec![
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_HTTP__LISTEN", &*listen),
        ("SYMBOLON_CLUSTER__ISSUER", &*member.settings.issuer),
        ("SYMBOLON_KUBERNETES__TOKEN_FILE", &*file),
    ];
    environment.extend(secret);
    let members = format!("kubernetes:{}", member.settings.address);
    join(&settings(dir.path(), &environment), &members).await
}

#[tokio::test]
async fn a_pod_joins_by_a_token_of_its_account() {
    let member = start_member(true).await;
    let knows = [("SYMBOLON_LINK__SECRET", SECRET), ("SYMBOLON_LINK__MODE", "required")];
    for token in ["of another account", "for the interface", "expired"] {
        let refused = join_with_token(&member, token, &knows).await.expect_err(token);
        assert!(refused.contains("token was rejected"), "{token}: {refused}");
    }
    let refused = join_with_token(&member, "right", &[]).await.expect_err("it knows no secret");
    assert!(refused.contains("link.secret_file"), "{refused}");
    let other = [("SYMBOLON_LINK__SECRET", "YW5vdGhlciBzZWNyZXQgb2YgdGhpcnR5LXR3byBieXRlcw"), knows[1]];
    join_with_token(&member, "right", &other).await.expect_err("it knows another secret");
    // An attacker who intercepted a valid token cannot prove the link secret.
    let overheard = Some(json!({ "token": "right" }));
    member.json("POST", "/api/gossip/pod", overheard).await.expect_error(403, "not_admitted");
    join_with_token(&member, " right\n", &knows).await.expect("it joins");

    member.login("alice", "alice123").await.expect(200);
    let members = member.admin_get("members").await;
    assert_eq!(members["members"].as_array().map(Vec::len), Some(2), "{members}");
    let audit_log = member.admin_get("audit").await.to_string();
    assert!(
        audit_log.contains("pod symbolon-1") && audit_log.contains("is not the service account auth/symbolon"),
        "{audit_log}"
    );
    member.stop().await;
}

#[tokio::test]
async fn member_that_cannot_query_the_api_server_does_not_blame_the_token() {
    let member = start_member(true).await;
    let knows = [("SYMBOLON_LINK__SECRET", SECRET), ("SYMBOLON_LINK__MODE", "required")];
    let (own_token, moved) = (member.dir.path().join("token"), member.dir.path().join("moved"));
    std::fs::rename(&own_token, &moved).expect("our directory");
    let problem = join_with_token(&member, "right", &knows).await.expect_err("the token cannot be verified");
    assert!(problem.contains("Kubernetes API server") && problem.contains("status 503"), "{problem}");
    std::fs::rename(&moved, &own_token).expect("our directory");
    join_with_token(&member, "right", &knows).await.expect("it joins");

    let unreachable = format!("http://{}", free_address());
    let client = Arc::new(KubernetesClient { origin: unreachable, ..mock_api(&member.dir).await });
    let outcome = client.verify_token("right".to_owned().into()).await;
    assert!(matches!(outcome, Err(PodTokenError::Unverified(_))), "{outcome:?}");
    member.stop().await;
}

#[tokio::test]
async fn no_pod_joins_without_a_configured_service_account() {
    let member = start_member(false).await;
    let knows = [("SYMBOLON_LINK__SECRET", SECRET), ("SYMBOLON_LINK__MODE", "required")];
    let refused = join_with_token(&member, "right", &knows).await.expect_err("pods are off");
    assert!(refused.contains("kubernetes.account"), "{refused}");
    member.stop().await;
}

/// `symbolon serve` with an empty volume and the variables that the Helm chart sets.
struct Pod {
    process: ChildGuard,
    dir: TempDir,
    origin: String,
    health: String,
}

impl Pod {
    fn start(name: &str, service: &str, token: &str) -> Pod {
        let dir = tempfile::tempdir().expect("a directory");
        let (listen, health) = (free_address().to_string(), free_address().to_string());
        write_secret(dir.path().join("token"), token);
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.arg("serve").envs([
            ("SYMBOLON_DIR", &*path_in(dir.path(), "node")),
            ("SYMBOLON_NODE__NAME", name),
            ("SYMBOLON_HTTP__PLAIN", "true"),
            ("SYMBOLON_HTTP__LISTEN", &*listen),
            ("SYMBOLON_HEALTH__LISTEN", &*health),
            ("SYMBOLON_LINK__SECRET", SECRET),
            ("SYMBOLON_LINK__MODE", "required"),
            ("SYMBOLON_KUBERNETES__TOKEN_FILE", &*path_in(dir.path(), "token")),
            ("SYMBOLON_JOIN", &*format!("kubernetes:http://{service}")),
        ]);
        let process =
            ChildGuard(command.stdout(Stdio::null()).stderr(test_output()).spawn().expect("the binary runs"));
        Pod { process, dir, origin: format!("http://{listen}"), health: format!("http://{health}") }
    }

    /// Waits until the pod is not ready for this reason or, without one, until it is ready.
    async fn wait_for_readiness(&self, reason: Option<&str>) {
        wait_until(&format!("/readyz reports {reason:?}"), async || {
            get(&self.health, "/readyz").await.is_some_and(|(status, body)| {
                (status == 200, body["reasons"][0]["name"].as_str()) == (reason.is_none(), reason)
            })
        })
        .await;
    }
}

async fn get(origin: &str, path: &str) -> Option<(u16, Value)> {
    let response =
        Client::insecure().expect("a client").send_request(origin, ("GET", path), None, None).await.ok()?;
    Some((response.status, response.body))
}

#[tokio::test]
async fn pods_that_start_before_the_cluster_wait_and_then_join_it() {
    let service = free_address().to_string();
    let first = Pod::start("id-0", &service, "right");
    let (second, mut tenth) = (Pod::start("id-1", &service, "expired"), Pod::start("id-10", &service, "right"));
    first.wait_for_readiness(Some("not_set_up")).await;
    for pod in [&second, &tenth] {
        pod.wait_for_readiness(Some("waiting_to_join")).await;
        assert_eq!(get(&pod.health, "/livez").await.map(|(status, _)| status), Some(200));
        assert!(get(&pod.origin, "/ui/setup").await.is_none(), "only the first pod offers setup");
        assert!(!pod.dir.path().join("node/identity.key").exists());
    }
    kill_process(Pid::from_child(&tenth.process.0), Signal::TERM).expect("our process");
    assert_eq!(tenth.process.0.wait().expect("it exits").code(), Some(0));

    // The first pod closes its setup page, which could otherwise create a second cluster.
    let member = start_member_at(&service, true, "required").await;
    first.wait_for_readiness(None).await;
    assert!(!first.dir.path().join("node/setup.key").exists());

    // A pod that is refused keeps trying.
    member.login("alice", "alice123").await.expect(200);
    let audit_log = async || member.admin_get("audit").await;
    let is_refusal = |line: &Value| line["subject"] == "a pod" && line["refused"].is_string();
    wait_until("the token is refused", async || {
        audit_log().await["lines"].as_array().is_some_and(|lines| lines.iter().any(is_refusal))
    })
    .await;
    second.wait_for_readiness(Some("waiting_to_join")).await;
    write_secret(second.dir.path().join("token"), "right");
    second.wait_for_readiness(None).await;
    let members = member.admin_get("members").await;
    assert_eq!(members["members"].as_array().map(Vec::len), Some(3), "{members}");
    member.stop().await;
}
