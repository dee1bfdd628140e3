//! The [`TestNode`] that tests of pages and of the admin API use: it serves plain HTTP, as if behind a proxy that
//! terminates TLS for [`ISSUER`]. Each `more` argument lists further configuration variables.

use std::sync::Arc;

use serde_json::{Value, json};
use symbolon_server::runtime::ports::Ports;
use tempfile::TempDir;

use super::browser::{Browser, ISSUER};
use super::offset_clock::OffsetClock;
use super::process::symbolon_async;
use super::{TestNode, TestResponse, WriteGate, free_address, init_node_dir, path_in};

/// The variable that makes bob a help desk member.
pub const BOB_ON_HELP_DESK: (&str, &str) = ("SYMBOLON_USERS__HELPER_GROUP", "staff");

/// Writes the proxy setup and a fixed port to the configuration file, so that [`TestNode::run_ok`] finds the node.
pub fn configure_for_commands(dir: &TempDir) {
    let (config, listen) = (dir.path().join("node/symbolon.toml"), free_address());
    let text = std::fs::read_to_string(&config).expect("init wrote it");
    let text = text
        .replace("127.0.0.1:0", &listen.to_string())
        .replace("[http]\n", &format!("[http]\nplain = true\naddress = \"http://{listen}\"\n"))
        .replace("[cluster]\n", &format!("[cluster]\nissuer = \"{ISSUER}\"\n"));
    std::fs::write(config, text).expect("our directory");
}

impl TestNode {
    pub async fn start_proxied(more: &[(&str, &str)]) -> TestNode {
        TestNode::start_proxied_in(init_node_dir(), more).await
    }

    pub async fn start_proxied_in(dir: TempDir, more: &[(&str, &str)]) -> TestNode {
        TestNode::start_with_ports(dir, more, |_| ()).await
    }

    /// A proxied node with alice logged in to the API.
    pub async fn start_with_admin(more: &[(&str, &str)]) -> TestNode {
        TestNode::start_with_admin_in(init_node_dir(), more).await
    }

    pub async fn start_with_admin_in(dir: TempDir, more: &[(&str, &str)]) -> TestNode {
        let world = TestNode::start_proxied_in(dir, more).await;
        world.login("alice", "alice123").await.expect(200);
        world
    }

    /// A proxied node with a clock that the test can move forward.
    pub async fn start_with_clock(more: &[(&str, &str)]) -> (TestNode, Arc<OffsetClock>) {
        let clock = Arc::new(OffsetClock::default());
        (TestNode::start_with_ports(init_node_dir(), more, |ports| ports.clock = clock.clone()).await, clock)
    }

    /// A proxied node with other implementations of the port traits than in production.
    pub async fn start_with_ports(dir: TempDir, more: &[(&str, &str)], change: impl FnOnce(&mut Ports)) -> TestNode {
        let proxied = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", ISSUER)];
        let world = TestNode::spawn_with(dir, &[&proxied, more].concat(), WriteGate::default(), change).await;
        world.wait_until_ready().await;
        world
    }

    /// Two proxied nodes of one cluster, with alice logged in at both.
    pub async fn start_pair(more: &[(&str, &str)]) -> (TestNode, TestNode) {
        let node = async || {
            let listen = free_address().to_string();
            TestNode::start_with_admin(&[&[("SYMBOLON_HTTP__LISTEN", &*listen)], more].concat()).await
        };
        let (one, other) = tokio::join!(node(), node());
        one.pin_peer(&other).await;
        other.pin_peer(&one).await;
        tokio::join!(one.wait_until_ready(), other.wait_until_ready());
        (one, other)
    }

    /// A new browser in which this user has just signed in with a password.
    pub async fn browser_for(&self, user: &str) -> Browser<'_> {
        let mut browser = Browser::new(self);
        browser.password(user).await.expect(200);
        browser
    }

    /// Calls a path below `/api/admin/` with the session of the last log-in. A null body is omitted.
    pub async fn admin_call(&self, method: &str, path: &str, body: &Value) -> TestResponse {
        self.json(method, &format!("/api/admin/{path}"), (!body.is_null()).then(|| body.clone())).await
    }

    /// Creates a user, whose name a deleted user may have had.
    pub async fn recreate_user(&self, body: Value) {
        let request = hyper::Request::post("/api/admin/users")
            .header("cookie", self.session_cookie())
            .header("content-type", "application/json")
            .header("symbolon-confirm", "reused-name");
        self.send(request.body(body.to_string().into()).expect("a request")).await.expect(201);
    }

    /// Like [`TestNode::admin_call`] for a call that must succeed. Returns the response body, or null.
    pub async fn admin_ok(&self, method: &str, path: &str, body: Value) -> Value {
        let answer = self.admin_call(method, path, &body).await;
        assert!(answer.status < 300, "{method} {path}: {answer:?}");
        serde_json::from_slice(&answer.body).unwrap_or_default()
    }

    pub async fn admin_get(&self, path: &str) -> Value {
        self.admin_call("GET", path, &Value::Null).await.expect(200).json()
    }

    pub async fn user(&self, name: &str) -> Value {
        self.admin_get(&format!("users/{name}")).await
    }

    /// Adds a user with a verified email address and no password.
    pub async fn add_verified_user(&self, name: &str) {
        let user = json!({ "username": name, "email": format!("{name}@example.org"), "email_verified": true });
        self.admin_call("POST", "users", &user).await.expect(201);
    }

    /// Runs a command that must succeed, and returns its output. The node's file must have a fixed port.
    pub async fn run_ok(&self, arguments: &[&str]) -> String {
        symbolon_async(&[&["--config", &path_in(self.dir.path(), "node/symbolon.toml")], arguments].concat()).await
    }
}
