//! Orders at a mock ACME CA that needs no validation and fails on demand, and readiness without a certificate.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use symbolon_server::pki::authority::{self, CertificateAuthority, P256PublicKey};
use symbolon_server::pki::tls;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock as _;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use x509_cert::der::Decode;
use x509_cert::request::CertReq;

use crate::common::wait::wait_until;
use crate::common::{TestNode, free_address, init_node_dir, path_in, settings};

const NAME: &str = "id.example.org";

#[derive(Default)]
struct MockCaState {
    url: String,
    /// The response for this path is replaced by this status and `Retry-After`. The request still takes effect.
    fault: Option<(&'static str, u16, u32)>,
    order: Value,
    certificates: Vec<String>,
    /// Whether new certificates are already due for renewal.
    issues_due: bool,
}

impl MockCaState {
    fn body(&mut self, path: &str, payload: &Value) -> String {
        let url = |path: &str| format!("{}/{path}", self.url);
        match path {
            "directory" => {
                let mut directory = json!({ "meta": { "profiles": { "shortlived": "" } } });
                for name in ["newNonce", "newAccount", "newOrder", "renewalInfo"] {
                    directory[name] = url(name).into();
                }
                return directory.to_string();
            }
            "newNonce" => return String::new(),
            "newAccount" => return json!({ "status": "valid" }).to_string(),
            "certificate" => return self.certificates.last().expect("a certificate").clone(),
            "newOrder" => {
                self.order = json!({
                    "status": "ready", "authorizations": [], "finalize": url("finalize"),
                    "certificate": url("certificate"), "profile": payload["profile"], "replaces": payload["replaces"],
                });
            }
            "finalize" => {
                let request = CertReq::from_der(&decode(&payload["csr"])).expect("a CSR");
                let key =
                    P256PublicKey(request.info.public_key.subject_public_key.raw_bytes().try_into().expect("P-256"));
                let length = Duration::from_secs(if self.issues_due { 300 } else { 86_400 });
                let validity = authority::validity_from_now(SystemClock::default().now().wall, length);
                let issued =
                    CertificateAuthority::generate().and_then(|ca| ca.issue(NAME, vec![NAME.into()], &key, validity));
                self.certificates.push(issued.expect("a certificate"));
                self.order["status"] = "valid".into();
            }
            _ => {}
        }
        self.order.to_string()
    }

    fn respond(&mut self, head: &str, request: &[u8]) -> String {
        let path = head.split([' ', '/']).nth(2).expect("a path");
        let jws: Value = serde_json::from_slice(request).unwrap_or_default();
        let body = self.body(path, &serde_json::from_slice(&decode(&jws["payload"])).unwrap_or_default());
        let (status, header, body) = match self.fault.filter(|fault| fault.0 == path) {
            Some((_, status, wait_s)) => (status, format!("retry-after: {wait_s}"), String::new()),
            None => (200, format!("location: {}/order", self.url), body),
        };
        format!(
            "HTTP/1.1 {status} Status\r\n{header}\r\nreplay-nonce: n\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
    }
}

fn decode(text: &Value) -> Vec<u8> {
    URL_SAFE_NO_PAD.decode(text.as_str().unwrap_or_default()).expect("base64url")
}

async fn serve(acceptor: TlsAcceptor, stream: TcpStream, state: Arc<Mutex<MockCaState>>) -> std::io::Result<()> {
    let (mut stream, mut head) = (acceptor.accept(stream).await?, String::new());
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body).await?;
    let response = state.lock().expect("no panic").respond(&head, &body);
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await
}

struct MockCa {
    state: Arc<Mutex<MockCaState>>,
    dir: TempDir,
}

impl MockCa {
    async fn start(fault: Option<(&'static str, u16, u32)>) -> MockCa {
        let (dir, listener) = (init_node_dir(), TcpListener::bind("127.0.0.1:0").await.expect("a port"));
        let (own, url) = (settings(dir.path(), &[]), format!("https://{}", listener.local_addr().expect("a port")));
        let acceptor =
            TlsAcceptor::from(tls::load_server_tls(&own.tls_cert, &own.tls_key).expect("TLS").config.clone());
        let state = Arc::new(Mutex::new(MockCaState { url, fault, ..MockCaState::default() }));
        let shared = state.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(acceptor.clone(), stream, shared.clone()));
            }
        });
        MockCa { state, dir }
    }

    fn state(&self) -> MutexGuard<'_, MockCaState> {
        self.state.lock().expect("no panic")
    }

    async fn node(&self, dir: TempDir, profile: &str) -> TestNode {
        let (url, ca) = (format!("{}/directory", self.state().url), path_in(self.dir.path(), "node/tls/ca.pem"));
        let listen = free_address().to_string();
        let environment = [
            ("SYMBOLON_CLUSTER__ISSUER", "https://id.example.org"),
            ("SYMBOLON_HTTP__LISTEN", &listen),
            ("SYMBOLON_ACME__ENABLED", "true"),
            ("SYMBOLON_ACME__ACCEPT_TERMS", "true"),
            ("SYMBOLON_ACME__DIRECTORY", &url),
            ("SYMBOLON_ACME__CA", &ca),
            ("SYMBOLON_ACME__PROFILE", profile),
        ];
        TestNode::start_in(dir, &environment).await
    }
}

async fn wait_for_metric(world: &TestNode, line: &str) {
    wait_until(line, async || String::from_utf8_lossy(&world.metrics().await.body).contains(line)).await;
}

const ISSUED_METRIC: &str = "symbolon_acme_orders_total{outcome=\"ok\"} 1";
const FAILED_METRIC: &str = "symbolon_alarm{alarm=\"acme_failed\"} 1";

#[tokio::test]
async fn finalized_order_is_resumed_after_a_restart_unless_the_ca_lost_it() {
    let case = async |path, status, expected: usize| {
        let ca = MockCa::start(Some((path, status, 0))).await;
        let world = ca.node(init_node_dir(), "").await;
        wait_for_metric(&world, FAILED_METRIC).await;
        let dir = world.stop().await;
        let before = ca.state().certificates.len();
        ca.state().fault = None;
        let world = ca.node(dir, "").await;
        wait_for_metric(&world, ISSUED_METRIC).await;
        assert_eq!(ca.state().certificates.len() - before, expected, "{path} {status}");
        world.stop().await;
    };
    let cases = [("finalize", 502, 0), ("order", 503, 0), ("certificate", 429, 0), ("order", 404, 1)];
    let [a, b, c, d] = cases.map(|(path, status, expected)| Box::pin(case(path, status, expected)));
    tokio::join!(a, b, c, d);
}

#[tokio::test]
async fn retry_after_on_renewal_information_does_not_delay_a_renewal() {
    let (ca, mut dir) = (MockCa::start(Some(("renewalInfo", 503, 21_600))).await, init_node_dir());
    ca.state().issues_due = true;
    for _ in 0..2 {
        let world = ca.node(dir, "").await;
        wait_for_metric(&world, ISSUED_METRIC).await;
        dir = world.stop().await;
    }
    assert!(ca.state().order["replaces"].is_string());
}

#[tokio::test]
async fn unreadable_account_is_kept_while_no_order_is_due() {
    let ca = MockCa::start(None).await;
    let world = ca.node(init_node_dir(), "").await;
    wait_for_metric(&world, ISSUED_METRIC).await;
    let dir = world.stop().await;
    let path = settings(dir.path(), &[]).acme_account_file();
    // Even root cannot read a link to itself.
    std::fs::remove_file(&path).expect("an account file");
    std::os::unix::fs::symlink(&path, &path).expect("a link");
    let world = ca.node(dir, "").await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert!(path.is_symlink());
    world.stop().await;
}

#[tokio::test]
async fn changed_profile_is_ordered_only_if_the_ca_offers_it() {
    let (ca, mut dir) = (MockCa::start(None).await, init_node_dir());
    for (profile, outcome, ordered) in
        [("shortlived", ISSUED_METRIC, Some("shortlived")), ("", ISSUED_METRIC, None), ("other", FAILED_METRIC, None)]
    {
        let world = ca.node(dir, profile).await;
        wait_for_metric(&world, outcome).await;
        assert_eq!(ca.state().order["profile"].as_str(), ordered);
        dir = world.stop().await;
    }
}

#[tokio::test]
async fn node_without_a_certificate_fails_only_readyz_and_only_while_a_peer_can_serve() {
    let (working, limited) = (MockCa::start(None).await, MockCa::start(Some(("newOrder", 429, 7200))).await);
    let (peer, node) = (working.node(init_node_dir(), "").await, limited.node(init_node_dir(), "").await);
    for (one, other) in [(&peer, &node), (&node, &peer)] {
        one.login("alice", "alice123").await.expect(200);
        one.pin_peer(other).await;
    }
    wait_for_metric(&node, "symbolon_not_ready{reason=\"no_trusted_certificate\"} 1").await;
    node.get("/readyz").await.expect(503);
    node.login("alice", "alice123").await.expect(200);
    // The peer is still reachable, but no longer ready.
    peer.node.handle.begin_drain();
    node.wait_until_ready().await;
    node.stop().await;
    peer.stop().await;
}
