//! Shared test fixtures: an in-process node created by the real `init`, and an HTTP client for it. All listeners use
//! ephemeral loopback ports.
#![allow(dead_code, reason = "each test program uses a part of it")]

pub mod app;
pub mod browser;
pub mod offset_clock;
pub mod output;
mod ports;
pub mod process;
pub mod proxied;
pub mod receiver;
#[path = "../../../core/tests/common/skip.rs"]
pub mod skip;
pub mod slapd;
pub mod smtp;
pub mod solo;
pub mod trio;
pub mod wait;
pub mod workdir;

use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, COOKIE, HOST, SET_COOKIE};
use hyper::{HeaderMap, Request};
use hyper_util::rt::TokioIo;
use rustix::fs::{Mode, OFlags};
use rustix::pty::{grantpt, ptsname, unlockpt};
use rustls_pki_types::ServerName;
use serde_json::{Value, json};
use symbolon_core::replica::{RecoveredRows, Row, StoreVerifier, WriteId};
use symbolon_server::config::{self, Settings};
use symbolon_server::net::dial::Stream;
use symbolon_server::pki::tls;
use symbolon_server::runtime::node::{Node, production_ports};
use symbolon_server::runtime::ports::{
    AuditSearch, BoxFuture, DiskSpace, Ports, Storage, Store, StoreError, StoreReport,
};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio_rustls::TlsConnector;

pub use ports::free_address;
pub use process::{ChildGuard, symbolon};

pub const TEST_TIMEOUT: Duration = Duration::from_secs(30);
pub const FORM_CONTENT_TYPE: &str = "application/x-www-form-urlencoded";

/// The hash of the password in [`USERS`], which is too weak to be set as text.
pub const PASSWORD_HASH: &str =
    "$argon2id$v=19$m=8,t=1,p=1$MHxTrrnD7D3qPlHcCxccPA$98EfA2plRWtqLV6paU3/YmWi1nVeXfR87yCZwgD/PqM";

/// The administrator alice and the regular user bob. Both have the password alice123, hashed at the lowest cost.
const USERS: &str = r#"
[[user]]
name = "alice"
password_hash = "$argon2id$v=19$m=8,t=1,p=1$MHxTrrnD7D3qPlHcCxccPA$98EfA2plRWtqLV6paU3/YmWi1nVeXfR87yCZwgD/PqM"
groups = ["admins"]

[[user]]
name = "bob"
password_hash = "$argon2id$v=19$m=8,t=1,p=1$MHxTrrnD7D3qPlHcCxccPA$98EfA2plRWtqLV6paU3/YmWi1nVeXfR87yCZwgD/PqM"
groups = ["staff"]
"#;

/// The configuration lines that keep RS256, which many recipes require, enabled on a [`solo::SingleNode`].
pub const WITH_RSA: &str = "[tokens]\nid_token_algorithms = [\"ES256\", \"RS256\"]";

/// A directory as `symbolon init` makes it, with alice and bob, and without RS256.
pub fn init_node_dir() -> TempDir {
    let dir = init_node_dir_with_rsa();
    disable_rsa(dir.path().join("node/symbolon.toml"));
    dir
}

/// Like [`init_node_dir`], with the configuration unchanged.
pub fn init_node_dir_with_rsa() -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    let output = symbolon(&["init", &path_in(dir.path(), "node"), "--listen", "127.0.0.1:0"]);
    assert!(output.status.success(), "{output:?}");
    std::fs::write(dir.path().join("node/users.toml"), USERS).expect("our directory");
    dir
}

/// Turns RS256 off, unless the configuration has its own `[tokens]` section. Generating an RSA key would take longer
/// than the rest of a typical test.
pub fn disable_rsa(config: impl AsRef<Path>) {
    let text = std::fs::read_to_string(&config).expect("init wrote it");
    if !text.lines().any(|line| line == "[tokens]") {
        let edited = text.replace("\n[gossip]\n", "\n[tokens]\nid_token_algorithms = [\"ES256\"]\n\n[gossip]\n");
        std::fs::write(config, edited).expect("it can be written");
    }
}

pub fn path_in(dir: &Path, name: &str) -> String {
    dir.join(name).display().to_string()
}

/// Writes a file that only its owner can read.
pub fn write_secret(path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
    std::fs::write(&path, content).expect("our directory");
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).expect("our file");
}

/// A pseudo-terminal: the user's end, and the program's end.
pub fn open_pty() -> (OwnedFd, OwnedFd) {
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let user_end = rustix::fs::open("/dev/ptmx", flags, Mode::empty()).expect("a terminal");
    grantpt(&user_end).expect("it is ours");
    unlockpt(&user_end).expect("it is ours");
    let name = ptsname(&user_end, Vec::new()).expect("the name of its other end");
    let programs = rustix::fs::open(name, flags, Mode::empty()).expect("its other end");
    (user_end, programs)
}

pub fn settings(dir: &Path, environment: &[(&str, &str)]) -> Settings {
    let environment = environment.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    config::read(&dir.join("node/symbolon.toml"), environment).expect("init writes what serve reads")
}

/// A running node, and a client that calls it.
pub struct TestNode {
    pub dir: TempDir,
    pub settings: Settings,
    pub node: Node,
    pub gate: Arc<WriteGate>,
    cookie: Mutex<Option<String>>,
}

/// An HTTP response.
#[derive(Debug)]
pub struct TestResponse {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// Sends one request over a new connection.
pub async fn http_exchange(
    connect: impl Future<Output = Box<dyn Stream>>,
    request: Request<Full<Bytes>>,
) -> TestResponse {
    let exchange = async {
        let (mut sender, connection) = http1::handshake(TokioIo::new(connect.await)).await.expect("HTTP");
        tokio::spawn(connection);
        let (head, body) = sender.send_request(request).await.expect("an answer").into_parts();
        let body = body.collect().await.expect("a body").to_bytes();
        TestResponse { status: head.status.as_u16(), headers: head.headers, body }
    };
    tokio::time::timeout(TEST_TIMEOUT, exchange).await.expect("in time")
}

/// Connects to a node on 127.0.0.1, over TLS if a CA certificate is given.
pub async fn connect_to(address: SocketAddr, ca: Option<&Path>) -> Box<dyn Stream> {
    let stream = TcpStream::connect(address).await.expect("it listens");
    let Some(ca) = ca else { return Box::new(stream) };
    let trust = tls::node_client_config(Some(ca)).expect("the CA of init");
    let name = ServerName::try_from("127.0.0.1").expect("an address");
    Box::new(TlsConnector::from(trust).connect(name, stream).await.expect("a handshake"))
}

impl TestResponse {
    /// The name and value of the first cookie that the response sets.
    pub fn cookie(&self) -> String {
        self.header(SET_COOKIE.as_str()).split(';').next().unwrap_or_default().to_owned()
    }

    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|e| panic!("{e}: {self:?}"))
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().expect("text"))
    }

    #[track_caller]
    pub fn expect(self, status: u16) -> TestResponse {
        assert_eq!(self.status, status, "{self:?}");
        self
    }

    /// Asserts the status and the stable name of an error.
    #[track_caller]
    pub fn expect_error(self, status: u16, name: &str) -> TestResponse {
        let answer = self.expect(status);
        assert_eq!(answer.json()["error"], name, "{answer:?}");
        answer
    }
}

impl TestNode {
    /// A node over TLS.
    pub async fn start() -> TestNode {
        TestNode::start_in(init_node_dir(), &[]).await
    }

    /// A node over plain HTTP.
    pub async fn start_plain() -> TestNode {
        TestNode::start_in(init_node_dir(), &[("SYMBOLON_HTTP__PLAIN", "true")]).await
    }

    pub async fn start_in(dir: TempDir, environment: &[(&str, &str)]) -> TestNode {
        let world = TestNode::spawn(dir, environment, WriteGate::default()).await;
        world.wait_until_ready().await;
        world
    }

    /// A node over plain HTTP that peers can reach, with alice logged in.
    pub async fn start_member() -> TestNode {
        let listen = free_address().to_string();
        let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_HTTP__LISTEN", &*listen)];
        let world = TestNode::start_in(init_node_dir(), &environment).await;
        world.login("alice", "alice123").await.expect(200);
        world
    }

    /// Starts a node without waiting until it is ready.
    pub async fn spawn(dir: TempDir, environment: &[(&str, &str)], gate: WriteGate) -> TestNode {
        TestNode::spawn_with(dir, environment, gate, |_| ()).await
    }

    /// Like `spawn`, with other implementations of the port traits than in production.
    pub async fn spawn_with(
        dir: TempDir,
        environment: &[(&str, &str)],
        gate: WriteGate,
        change: impl FnOnce(&mut Ports),
    ) -> TestNode {
        let settings = settings(dir.path(), environment);
        let mut ports: Ports = production_ports(&settings).expect("ports");
        change(&mut ports);
        let gate = Arc::new(gate);
        ports.storage = Arc::new(GatedStorage { storage: ports.storage, gate: gate.clone() });
        let node = Node::start(&settings, ports).await.expect("it starts");
        TestNode { dir, settings, node, gate, cookie: Mutex::default() }
    }

    pub async fn wait_until_ready(&self) {
        wait::wait_until("the node is ready", async || self.get("/readyz").await.status == 200).await;
    }

    /// Pins another node here, as an administrator who is logged in.
    pub async fn pin_peer(&self, other: &TestNode) {
        let mut seed = other.get("/api/gossip/kem-info").await.expect(200).json();
        let fields = ["node_id", "kem_public_key_der", "gossip_signing_pub_key_der", "address"];
        seed.as_object_mut().expect("an object").retain(|name, _| fields.contains(&&**name));
        let answer = self.json("POST", "/api/admin/nodes/seed", Some(seed)).await;
        assert!(answer.status < 300, "{answer:?}");
    }

    /// Stops the node, and hands back its directory.
    pub async fn stop(self) -> TempDir {
        self.node.stop();
        tokio::time::timeout(TEST_TIMEOUT, self.node.wait_until_stopped())
            .await
            .expect("in time")
            .expect("without a fault");
        self.dir
    }

    /// The CA that `init` made.
    pub fn ca_path(&self) -> PathBuf {
        self.dir.path().join("node/tls/ca.pem")
    }

    pub async fn connect(&self) -> Box<dyn Stream> {
        connect_to(self.node.address, (!self.settings.plain).then(|| self.ca_path()).as_deref()).await
    }

    pub async fn send(&self, mut request: Request<Full<Bytes>>) -> TestResponse {
        let host = self.node.address.to_string();
        request.headers_mut().entry(HOST).or_insert(host.parse().expect("a host"));
        http_exchange(self.connect(), request).await
    }

    pub async fn get(&self, path: &str) -> TestResponse {
        self.send(Request::get(path).body(Full::default()).expect("a request")).await
    }

    /// The metrics. If they are refused, an administrator signs in first.
    pub async fn metrics(&self) -> TestResponse {
        let response = self.json("GET", "/metrics", None).await;
        if response.status != 401 {
            return response;
        }
        self.login("alice", "alice123").await;
        self.json("GET", "/metrics", None).await
    }

    /// Posts a form, with an Authorization header if one is given.
    pub async fn post_form(&self, path: &str, authorization: Option<&str>, form: &str) -> TestResponse {
        let mut request = Request::post(path).header(CONTENT_TYPE, FORM_CONTENT_TYPE);
        if let Some(value) = authorization {
            request = request.header("authorization", value);
        }
        self.send(request.body(Full::from(form.to_owned())).expect("a request")).await
    }

    /// Sends a JSON request with the session of the last log-in.
    pub async fn json(&self, method: &str, path: &str, body: Option<Value>) -> TestResponse {
        let mut request = Request::builder().method(method).uri(path);
        if let Some(cookie) = self.cookie.lock().expect("no panic").as_deref() {
            request = request.header(COOKIE, cookie);
        }
        let body = match body {
            Some(body) => {
                request = request.header(CONTENT_TYPE, "application/json");
                Full::from(body.to_string())
            }
            None => Full::default(),
        };
        self.send(request.body(body).expect("a request")).await
    }

    /// The session cookie of the last log-in.
    pub fn session_cookie(&self) -> String {
        self.cookie.lock().expect("no panic").clone().expect("a user is logged in")
    }

    /// Logs in, and keeps the cookie.
    pub async fn login(&self, user: &str, password: &str) -> TestResponse {
        let answer =
            self.json("POST", "/api/auth/login", Some(json!({ "username": user, "password": password }))).await;
        if answer.status == 200 {
            *self.cookie.lock().expect("no panic") = Some(answer.cookie());
        }
        answer
    }

    /// A confidential client: its id and secret.
    pub async fn create_client(&self, method: &str) -> (String, String) {
        let profile = json!({ "client_name": "test", "token_endpoint_auth_method": method, "scope": "read write" });
        let created = self.json("POST", "/api/admin/clients", Some(profile)).await.expect(201).json();
        let text = |name: &str| created[name].as_str().expect("a confidential client has it").to_owned();
        (text("client_id"), text("client_secret"))
    }
}

/// A gate that holds back disk writes while it is shut.
#[derive(Default)]
pub struct WriteGate {
    blocked: Mutex<Option<Vec<(WriteId, Vec<Row>)>>>,
    store: Mutex<Option<Arc<dyn Store + Sync>>>,
    reports: Mutex<Option<mpsc::UnboundedSender<StoreReport>>>,
}

struct GatedStorage {
    storage: Arc<dyn Storage>,
    gate: Arc<WriteGate>,
}

/// The real store behind a mutex, since the gate passes on what it held from another task.
struct SharedStore(Mutex<Option<Box<dyn Store>>>);

impl SharedStore {
    fn with(&self, act: impl FnOnce(&dyn Store)) {
        if let Some(store) = self.0.lock().expect("no panic").as_deref() {
            act(store);
        }
    }
}

impl Store for SharedStore {
    fn commit(&self, id: WriteId, batch: Vec<Row>) {
        self.with(|store| store.commit(id, batch));
    }

    fn note(&self, row: Row) {
        self.with(|store| store.note(row));
    }

    fn noted(&self) -> BoxFuture<()> {
        self.0.lock().expect("no panic").as_deref().expect("it is open").noted()
    }

    fn scrub(&self, auditor: StoreVerifier) {
        self.with(|store| store.scrub(auditor));
    }

    fn close(self: Box<Self>) -> BoxFuture<()> {
        unreachable!("the gate closes what is inside")
    }
}

struct GatedStore {
    inner: Arc<SharedStore>,
    gate: Arc<WriteGate>,
}

impl WriteGate {
    pub fn block_writes(&self) {
        *self.blocked.lock().expect("no panic") = Some(Vec::new());
    }

    /// The number of blocked writes.
    pub fn blocked_writes(&self) -> usize {
        self.blocked.lock().expect("no panic").as_ref().map_or(0, Vec::len)
    }

    /// Reports a disk failure to the driver.
    pub fn report_disk_failure(&self) {
        let reports = self.reports.lock().expect("no panic").clone().expect("a store is open");
        reports.send(StoreReport::Failed("no space left on device".into())).expect("the driver listens");
    }

    /// Opens the gate and drops the held writes, as a failed disk does.
    pub fn discard_writes(&self) {
        *self.blocked.lock().expect("no panic") = None;
    }

    pub fn release_writes(&self) {
        let blocked = self.blocked.lock().expect("no panic").take().unwrap_or_default();
        let store = self.store.lock().expect("no panic").clone().expect("a store is open");
        blocked.into_iter().for_each(|(id, batch)| store.commit(id, batch));
    }
}

impl Storage for GatedStorage {
    fn open(
        &self,
        reports: mpsc::UnboundedSender<StoreReport>,
    ) -> Result<(Box<dyn Store>, RecoveredRows), StoreError> {
        *self.gate.reports.lock().expect("no panic") = Some(reports.clone());
        let (store, recovered) = self.storage.open(reports)?;
        let inner = Arc::new(SharedStore(Mutex::new(Some(store))));
        *self.gate.store.lock().expect("no panic") = Some(inner.clone());
        Ok((Box::new(GatedStore { inner, gate: self.gate.clone() }), recovered))
    }

    fn audit_log(&self) -> Result<Option<Box<dyn symbolon_server::runtime::ports::AuditLog>>, StoreError> {
        self.storage.audit_log()
    }

    fn set_aside(&self) -> Result<String, StoreError> {
        self.storage.set_aside()
    }

    fn past(&self, past: &AuditSearch) -> Result<Vec<(i64, i64, Vec<u8>)>, StoreError> {
        self.storage.past(past)
    }

    fn room(&self) -> Option<DiskSpace> {
        self.storage.room()
    }
}

impl Store for GatedStore {
    fn commit(&self, id: WriteId, batch: Vec<Row>) {
        match self.gate.blocked.lock().expect("no panic").as_mut() {
            Some(blocked) => blocked.push((id, batch)),
            None => self.inner.commit(id, batch),
        }
    }

    fn note(&self, row: Row) {
        self.inner.note(row);
    }

    fn noted(&self) -> BoxFuture<()> {
        self.inner.noted()
    }

    fn scrub(&self, auditor: StoreVerifier) {
        self.inner.scrub(auditor);
    }

    fn close(self: Box<Self>) -> BoxFuture<()> {
        let store = self.inner.0.lock().expect("no panic").take().expect("it is closed once");
        store.close()
    }
}
