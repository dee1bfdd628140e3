//! A dependency that hangs delays only the requests that need it. The node is the real binary, with its real threads.
//!
//! The test runs itself in private network and mount namespaces, in which it is the only name server. Where the system
//! does not permit that, it skips the name server with a notice; the other dependencies have loopback addresses.
#![cfg(target_os = "linux")]

use std::fs::{self, File};
use std::net::{TcpListener, UdpSocket};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::Request;
use rustix::fs::{CWD, Mode, mkfifoat};
use serde_json::{Value, json};
use symbolon_server::net::client::Client;
use tokio::task::JoinSet;

use crate::common::output::test_output;
use crate::common::receiver::{MockReceiver, Received, Reply};
use crate::common::skip::skip;
use crate::common::smtp::{EndOfDataAction, PLAIN, Smtp, SmtpBehavior};
use crate::common::{
    ChildGuard, FORM_CONTENT_TYPE, TEST_TIMEOUT, TestResponse, free_address, init_node_dir, path_in,
};

const ISSUER: &str = "https://id.example.org";
const WIKI: &str = "https://wiki.example";
/// How many requests need the dependency at once. It exceeds the threads of any workload.
const BLOCKED_REQUESTS: usize = 8;
/// Set in the namespaces.
const ISOLATED_VARIABLE: &str = "SYMBOLON_TEST_ISOLATED";
/// Runs its arguments with loopback as the only network, and with a resolver that waits for minutes.
const ISOLATE_SCRIPT: &str = r#"set -e
PATH=$PATH:/usr/sbin:/sbin
ip link set lo up
printf 'nameserver 127.0.0.1\noptions timeout:30 attempts:5\n' > "$0/resolv.conf"
printf 'passwd: files\ngroup: files\nhosts: files dns\n' > "$0/nsswitch.conf"
mount --bind "$0/resolv.conf" /etc/resolv.conf
mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf
if [ -d /run/nscd ]; then mount -t tmpfs none /run/nscd; fi
exec "$@""#;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Dependency {
    Dns,
    Directory,
    Mail,
    Provider,
    ScimApp,
    WebhookReceiver,
    AcmeServer,
    BackupDisk,
}

/// A method, a path, and a JSON body or null.
type Call = (&'static str, String, Value);

/// A dependency that never responds, and how to make a node wait for it.
struct Hang {
    /// Options of the node, without the prefix of their variables.
    options: Vec<(&'static str, String)>,
    /// Calls that save the dependency's settings.
    setup: Vec<Call>,
    /// Calls that need the dependency, in addition to the node's background tasks.
    load: Vec<Call>,
    /// Whether the node with this process ID has reached the dependency.
    is_reached: Box<dyn FnMut(u32) -> bool>,
}

impl Hang {
    fn new(is_reached: impl FnMut(u32) -> bool + 'static) -> Hang {
        Hang { options: Vec::new(), setup: Vec::new(), load: Vec::new(), is_reached: Box::new(is_reached) }
    }

    /// A server that accepts connections and sends nothing, with its address.
    fn silent_server() -> (Hang, String) {
        let (listener, mut connections) = (TcpListener::bind("127.0.0.1:0").expect("a free port"), Vec::new());
        listener.set_nonblocking(true).expect("a socket");
        let address = listener.local_addr().expect("it is bound").to_string();
        let is_reached = move |_| {
            connections.extend(listener.accept());
            !connections.is_empty()
        };
        (Hang::new(is_reached), address)
    }

    /// An HTTP server that reads requests and does not respond, with its URL.
    async fn silent_receiver() -> (Hang, String) {
        let receiver = MockReceiver::start(|_: &Received| Reply::status(200).after(Duration::from_secs(3600))).await;
        let url = receiver.url.clone();
        (Hang::new(move |_| !receiver.requests().is_empty()), url)
    }

    fn with_section(mut self, section: &str, values: Value) -> Hang {
        self.setup.push(("PUT", format!("/api/admin/settings/{section}"), json!({ "values": values })));
        self
    }

    fn with_load(mut self, count: usize, call: impl Fn(usize) -> Call) -> Hang {
        self.load.extend((0..count).map(call));
        self
    }

    fn with_tests_of(self, section: &str) -> Hang {
        self.with_load(BLOCKED_REQUESTS, |_| ("POST", format!("/api/admin/settings/{section}/test"), json!({})))
    }

    fn with_directory_sign_ins(self, address: &str) -> Hang {
        let values = json!({ "urls": [format!("ldaps://{address}")], "people": "dc=example,dc=org" });
        self.with_section("directory", values).with_load(BLOCKED_REQUESTS, |index| {
            ("POST", "/api/auth/login".into(), json!({ "username": format!("user{index}"), "password": "secret" }))
        })
    }
}

impl Dependency {
    async fn hang(self, dir: &Path) -> Hang {
        match self {
            Dependency::Dns => {
                let server = UdpSocket::bind("127.0.0.1:53").expect("the namespace has no other name server");
                server.set_nonblocking(true).expect("a socket");
                let mut query = [0; 512];
                let hang = Hang::new(move |_| {
                    server
                        .recv(&mut query)
                        .is_ok_and(|length| query[..length].windows(6).any(|it| it == b"\x04test\0"))
                });
                // Lookups of one name are shared, so many other names are needed to exhaust the resolver.
                hang.with_directory_sign_ins("ldap.test").with_load(40, |index| {
                    let values = json!({ "url": format!("https://hook{index}.test"), "events": ["group.created"] });
                    ("POST", "/api/admin/settings/webhook.hr/test".into(), json!({ "values": values }))
                })
            }
            Dependency::Directory => {
                let (hang, address) = Hang::silent_server();
                hang.with_directory_sign_ins(&address)
            }
            Dependency::Mail => {
                let mut server =
                    Smtp::start(&dir.join("node/tls"), SmtpBehavior { after_dot: EndOfDataAction::Wait, ..PLAIN })
                        .await;
                let values = json!({ "server": server.url(), "from": "login@example.org" });
                let send = |_| ("POST", "/api/admin/mail/test".into(), json!({ "to": "eva@example.org" }));
                Hang::new(move |_| !server.is_empty()).with_section("mail", values).with_load(BLOCKED_REQUESTS, send)
            }
            Dependency::Provider => {
                let (hang, url) = Hang::silent_receiver().await;
                let values =
                    json!({ "issuer": url, "client_id": "id", "client_secret": "secret", "new_users": true });
                let sign_in = |_| ("GET", "/ui/upstream/office?to=/ui/account".into(), Value::Null);
                hang.with_section("upstream.office", values).with_load(BLOCKED_REQUESTS, sign_in)
            }
            Dependency::ScimApp => {
                let (hang, url) = Hang::silent_receiver().await;
                let values = json!({ "url": url, "token": "secret" });
                hang.with_section("provisioning.wiki", values).with_tests_of("provisioning.wiki")
            }
            Dependency::WebhookReceiver => {
                let (hang, url) = Hang::silent_receiver().await;
                let create = |index| ("PUT", format!("/api/admin/groups/team{index}"), json!({}));
                let values = json!({ "url": url, "events": ["group.created"] });
                hang.with_section("webhook.hr", values).with_load(BLOCKED_REQUESTS, create)
            }
            Dependency::AcmeServer => {
                let (hang, address) = Hang::silent_server();
                let options = vec![
                    ("ACME__ENABLED", "true".into()),
                    ("ACME__ACCEPT_TERMS", "true".into()),
                    ("ACME__DIRECTORY", format!("https://{address}/directory")),
                    ("ACME__CA", path_in(dir, "node/tls/ca.pem")),
                ];
                Hang { options, ..hang }
            }
            Dependency::BackupDisk => hang_backup_disk(dir),
        }
    }
}

/// Every backup and test reads the key file. As a pipe without data, it blocks a thread as a dead NFS server does.
fn hang_backup_disk(dir: &Path) -> Hang {
    let path = dir.canonicalize().expect("it exists").join("backup.key");
    mkfifoat(CWD, &path, Mode::RUSR | Mode::WUSR).expect("a named pipe");
    let options = vec![("NODE__BACKUP_KEY_FILE", path.display().to_string())];
    let writer = File::options().read(true).write(true).open(&path).expect("it opens");
    let is_reached = move |process| {
        let _open = &writer;
        let mut files = fs::read_dir(format!("/proc/{process}/fd")).expect("the node runs").flatten();
        files.any(|file| fs::read_link(file.path()).is_ok_and(|target| target == path))
    };
    let hang = Hang { options, ..Hang::new(is_reached) };
    hang.with_section("backups", json!({ "interval_hours": 24 })).with_tests_of("backups")
}

#[derive(Clone)]
struct Caller {
    client: Arc<Client>,
    origin: String,
    cookie: String,
}

impl Caller {
    async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: String,
    ) -> Result<TestResponse, String> {
        let request = Request::builder().method(method).uri(path).header("cookie", &self.cookie);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let response = self.client.exchange(&self.origin, request.body(Full::from(body)).expect("a request")).await;
        let (head, body) = response.map_err(|problem| format!("{path}: {problem}"))?.into_parts();
        Ok(TestResponse { status: head.status.as_u16(), headers: head.headers, body })
    }

    async fn call(&self, (method, path, body): Call) -> Result<TestResponse, String> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.send(method, &path, &[("content-type", "application/json")], body).await
    }

    async fn get(&self, path: &str) -> Result<TestResponse, String> {
        self.call(("GET", path.into(), Value::Null)).await
    }

    fn with_cookie_of(&self, response: &TestResponse) -> Caller {
        let cookie = response.cookie();
        Caller { cookie, ..self.clone() }
    }

    async fn sign_in(&self, user: &str) -> Result<Caller, String> {
        let body = json!({ "username": user, "password": "alice123" });
        Ok(self.with_cookie_of(&self.call(("POST", "/api/auth/login".into(), body)).await?.expect(200)))
    }

    /// Sends what a reverse proxy would for a page of the wiki.
    async fn forward_auth(&self, path: &str) -> Result<TestResponse, String> {
        let headers = [
            ("x-forwarded-proto", "https"),
            ("x-forwarded-host", "wiki.example"),
            ("x-forwarded-method", "GET"),
            ("x-forwarded-uri", "/"),
            ("sec-fetch-mode", "navigate"),
        ];
        self.send("GET", path, &headers, String::new()).await
    }

    /// Signs a local user in, opens the wiki through forward auth, and requests a token.
    async fn use_local_services(&self, token_request: &str) -> Result<(), String> {
        let path = |response: &TestResponse, origin| response.header("location").replacen(origin, "", 1);
        let bob = self.sign_in("bob").await?;
        let started = self.forward_auth("/forward-auth/wiki/check").await?.expect(303);
        let authorized = bob.get(&path(&started, ISSUER)).await?.expect(303);
        let admitted = self.with_cookie_of(&started).forward_auth(&path(&authorized, WIKI)).await?.expect(303);
        self.with_cookie_of(&admitted).forward_auth("/forward-auth/wiki/check").await?.expect(200);
        self.send("POST", "/token", &[("content-type", FORM_CONTENT_TYPE)], token_request.into()).await?.expect(200);
        Ok(())
    }
}

async fn wait_until(what: &str, mut is_met: impl AsyncFnMut() -> bool) -> Result<(), String> {
    let wait = async {
        while !is_met().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, wait).await.map_err(|_| format!("timed out waiting until {what}"))
}

/// A node in its own process, with a protected app and a client.
struct Fixture {
    node: ChildGuard,
    anonymous: Caller,
    admin: Caller,
    token_request: String,
}

impl Fixture {
    async fn start(dir: &Path, options: impl Iterator<Item = (&str, String)>) -> Result<Fixture, String> {
        let listen = free_address().to_string();
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.args(["serve", "--config", &path_in(dir, "node/symbolon.toml")]).env_clear();
        command.env("SYMBOLON_HTTP__LISTEN", &listen).env("SYMBOLON_CLUSTER__ISSUER", ISSUER);
        command.envs(options.map(|(name, value)| (format!("SYMBOLON_{name}"), value)));
        let node = ChildGuard(command.stdout(Stdio::null()).stderr(test_output()).spawn().expect("the binary runs"));
        let client = Arc::new(Client::insecure()?);
        let anonymous = Caller { client, origin: format!("https://{listen}"), cookie: String::new() };
        let is_ready = async || anonymous.get("/readyz").await.is_ok_and(|response| response.status == 200);
        wait_until("the node is ready", is_ready).await?;

        let admin = anonymous.sign_in("alice").await?;
        let add_app =
            async |app| admin.call(("POST", "/api/admin/clients".into(), app)).await.map(|it| it.expect(201));
        add_app(json!({ "client_id": "wiki", "client_name": "Wiki", "protect": true, "origins": [WIKI] })).await?;
        let job =
            json!({ "client_id": "job", "client_name": "Job", "token_endpoint_auth_method": "client_secret_post" });
        let secret = add_app(job).await?.json()["client_secret"].as_str().expect("a secret").to_owned();
        let token_request = format!("grant_type=client_credentials&client_id=job&client_secret={secret}");
        Ok(Fixture { node, anonymous, admin, token_request })
    }

    /// Makes the node wait for a dependency, uses the node meanwhile, and removes the dependency again.
    async fn check_isolation(&self, Hang { setup, load, mut is_reached, .. }: Hang) -> Result<(), String> {
        for call in &setup {
            self.admin.call(call.clone()).await?.expect(200);
        }
        let mut blocked = JoinSet::new();
        for call in load {
            let admin = self.admin.clone();
            blocked.spawn(async move { admin.call(call).await });
        }
        let reached = wait_until("the node reaches the dependency", async || is_reached(self.node.0.id())).await;
        reached.map_err(|problem| format!("{problem}: {:?}", blocked.try_join_next()))?;
        // The first round may overtake some of the blocked requests.
        for _ in 0..2 {
            self.anonymous.use_local_services(&self.token_request).await?;
            self.admin.get("/api/admin/audit?limit=1").await?.expect(200);
        }
        blocked.shutdown().await;
        drop(is_reached);
        for (_, section, _) in setup {
            let response = self.admin.call(("DELETE", section, Value::Null)).await?;
            assert!(response.status < 300, "{response:?}");
        }
        Ok(())
    }
}

/// Runs the test in namespaces. Returns false if they are not available.
fn run_in_namespaces(test: &str) -> bool {
    let dir = tempfile::tempdir().expect("a directory");
    let isolated = || {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--net", "--mount", "sh", "-c", ISOLATE_SCRIPT]).arg(dir.path());
        command
    };
    if !isolated().arg("true").output().is_ok_and(|output| output.status.success()) {
        return false;
    }
    let program = std::env::current_exe().expect("the test program");
    let output = isolated().arg(program).args(["--exact", test]).env(ISOLATED_VARIABLE, "1").output();
    let output = output.expect("unshare runs");
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && report.contains("1 passed"), "{report}");
    true
}

#[tokio::test]
async fn local_sign_in_token_and_forward_auth_work_while_a_dependency_hangs() {
    use Dependency::{AcmeServer, BackupDisk, Directory, Dns, Mail, Provider, ScimApp, WebhookReceiver};
    let is_isolated = std::env::var_os(ISOLATED_VARIABLE).is_some();
    if !is_isolated && run_in_namespaces(std::thread::current().name().expect("the thread is named after the test")) {
        return;
    }
    let (dir, mut hangs) = (init_node_dir(), Vec::new());
    // The ACME server is first, because the node contacts it at startup.
    for dependency in [AcmeServer, Directory, Mail, Provider, ScimApp, WebhookReceiver, Dns, BackupDisk] {
        if dependency == Dns && !is_isolated {
            skip("a silent name server requires unshare, ip and unprivileged user namespaces");
            continue;
        }
        hangs.push((dependency, dependency.hang(dir.path()).await));
    }
    let options = hangs.iter().flat_map(|(_, hang)| hang.options.clone());
    let fixture = Fixture::start(dir.path(), options).await.expect("the node starts");
    for (dependency, hang) in hangs {
        println!("{dependency:?} hangs");
        assert_eq!(fixture.check_isolation(hang).await, Ok(()), "while {dependency:?} hangs");
    }
}
