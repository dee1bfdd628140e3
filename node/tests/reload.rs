//! Reloading on SIGHUP: changed files are loaded, invalid ones change nothing, and open connections stay open.

use std::fs;
use std::os::fd::OwnedFd;
use std::process::Stdio;
use std::time::Duration;

use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::body::Bytes;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{CACHE_CONTROL, HOST};
use hyper_util::rt::TokioIo;
use rustix::process::{Signal, kill_process};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use symbolon_server::pki::tls;
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::common::process::{NodeProcess, serve_command};
use crate::common::{ChildGuard, TEST_TIMEOUT, init_node_dir_with_rsa, open_pty, path_in, symbolon};

/// One open connection to a node.
struct OpenConnection {
    certificate: CertificateDer<'static>,
    sender: SendRequest<Full<Bytes>>,
}

/// Starts a node that logs to this terminal, or to its file `log`.
async fn start(terminal: Option<OwnedFd>) -> (TempDir, NodeProcess) {
    let dir = init_node_dir_with_rsa();
    let mut node = NodeProcess::first(dir.path());
    node.edit_config(|text| text + "\n[log]\nlevel = \"warn\"\n");
    let file = fs::File::create(node.home.join("log")).expect("our directory");
    let stderr = terminal.map_or_else(|| file.into(), Stdio::from);
    node.process = Some(ChildGuard::spawn(serve_command(&node.config()).stderr(stderr)));
    let is_ready = async |node: &NodeProcess| get(node, "/readyz").await.is_some_and(|(status, _)| status == 200);
    wait_or_show_log(&node, "it is ready", is_ready).await;
    (dir, node)
}

fn send_sighup(node: &NodeProcess) {
    kill_process(node.pid(), Signal::HUP).expect("it is our child");
}

async fn connect(node: &NodeProcess) -> Option<OpenConnection> {
    let trust = tls::node_client_config(Some(&node.home.join("tls/ca.pem"))).expect("the CA of init");
    let stream = TcpStream::connect(node.address).await.ok()?;
    let name = ServerName::try_from("127.0.0.1").expect("an address");
    let stream = TlsConnector::from(trust).connect(name, stream).await.ok()?;
    let certificate = stream.get_ref().1.peer_certificates()?.first()?.clone();
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.ok()?;
    tokio::spawn(connection);
    Some(OpenConnection { certificate, sender })
}

/// Status and Cache-Control on a new connection.
async fn get(node: &NodeProcess, path: &str) -> Option<(u16, String)> {
    connect(node).await?.get(path).await
}

async fn wait_or_show_log(node: &NodeProcess, what: &str, condition: impl AsyncFn(&NodeProcess) -> bool) {
    let wait = async {
        while !condition(node).await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    if tokio::time::timeout(TEST_TIMEOUT, wait).await.is_err() {
        panic!("not in time: {what}; the log says\n{}", log(node));
    }
}

async fn wait_for_log(node: &NodeProcess, text: &str) {
    wait_or_show_log(node, text, async |served| log(served).contains(text)).await;
}

fn log(node: &NodeProcess) -> String {
    fs::read_to_string(node.home.join("log")).expect("our file")
}

impl OpenConnection {
    async fn get(&mut self, path: &str) -> Option<(u16, String)> {
        let request = Request::get(path).header(HOST, "127.0.0.1").body(Full::default()).expect("a request");
        let response = self.sender.send_request(request).await.ok()?;
        let status = response.status().as_u16();
        let cache = response.headers().get(CACHE_CONTROL).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let cache = cache.to_owned();
        response.into_body().collect().await.ok()?;
        Some((status, cache))
    }
}

#[tokio::test]
async fn reload_applies_new_files_and_keeps_open_connections() {
    let (dir, served) = start(None).await;
    let mut old = connect(&served).await.expect("it serves");
    assert_eq!(old.get("/jwks").await, Some((200, "public, max-age=60".to_owned())));

    let (home, spare) = (path_in(dir.path(), "node"), path_in(dir.path(), "spare"));
    let output = symbolon(&["init", &spare, "--name", "spare", "--like", &home]);
    assert!(output.status.success(), "{output:?}");
    for file in ["tls/server.pem", "tls/server.key"] {
        fs::copy(format!("{spare}/{file}"), served.home.join(file)).expect("our directory");
    }
    served.edit_config(|text| {
        let text =
            text.replace("name = \"node\"", "name = \"another\"").replace("name = \"n1\"", "name = \"another\"");
        text.replace("level = \"warn\"", "level = \"info\"") + "\n[tokens]\njwks_max_age_s = 7\n"
    });
    send_sighup(&served);

    let expected = CertificateDer::from_pem_file(served.home.join("tls/server.pem")).expect("our file");
    let shows_it =
        async |served: &NodeProcess| connect(served).await.is_some_and(|caller| caller.certificate == expected);
    wait_or_show_log(&served, "the new certificate is served", shows_it).await;
    let tells_it =
        async |served: &NodeProcess| get(served, "/jwks").await.is_some_and(|(_, cache)| cache.ends_with("=7"));
    wait_or_show_log(&served, "the new value counts", tells_it).await;
    // This line is an `info`, so it shows that the log level changed too.
    wait_for_log(&served, "configuration and certificates were reloaded").await;
    assert!(log(&served).contains("node.name"), "a value that stays as it was is named: {}", log(&served));

    assert_ne!(old.certificate, expected);
    assert_eq!(old.get("/livez").await.map(|(status, _)| status), Some(200), "the old connection goes on");
}

#[tokio::test]
async fn broken_files_change_nothing_and_are_named() {
    let (_dir, served) = start(None).await;
    let before = connect(&served).await.expect("it serves").certificate;
    let works_as_before = async || {
        let mut caller = connect(&served).await.expect("it serves");
        assert_eq!(caller.certificate, before);
        assert_eq!(caller.get("/jwks").await, Some((200, "public, max-age=60".to_owned())));
    };

    let tokens = "\n[tokens]\njwks_max_age_s = 7\n";
    served.edit_config(|text| text.replace("[gossip]\n", "[gossip]\nintervall_ms = 900\n") + tokens);
    send_sighup(&served);
    wait_for_log(&served, "gossip.intervall_ms: unknown key; did you mean gossip.interval_ms?").await;
    let text = fs::read_to_string(served.home.join("symbolon.toml")).expect("our file");
    let line = 1 + text.lines().position(|line| line.starts_with("intervall_ms")).expect("it was written");
    assert!(log(&served).contains(&format!("symbolon.toml:{line}: gossip.intervall_ms")), "{}", log(&served));
    works_as_before().await;

    served.edit_config(|text| text.replace("intervall_ms = 900\n", ""));
    fs::write(served.home.join("tls/server.pem"), "no certificate").expect("our directory");
    send_sighup(&served);
    wait_for_log(&served, "tls.cert: ").await;
    works_as_before().await;
}

#[tokio::test]
async fn node_keeps_serving_after_its_terminal_closes() {
    let (keyboard, screen) = open_pty();
    let (_dir, served) = start(Some(screen)).await;
    drop(keyboard);
    for age in ["7", "8"] {
        served.edit_config(|text| {
            let text = text.split("\n[tokens]\n").next().expect("the first part").replace("\"warn\"", "\"info\"");
            format!("{text}\n[tokens]\njwks_max_age_s = {age}\n")
        });
        send_sighup(&served);
        let tells_it =
            async |served: &NodeProcess| get(served, "/jwks").await.is_some_and(|(_, cache)| cache.ends_with(age));
        wait_or_show_log(&served, "the new value counts", tells_it).await;
    }
}
