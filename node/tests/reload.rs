//! Reloading on SIGHUP: changed files are loaded, invalid ones change nothing, and open connections stay open.

use std::fs;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::body::Bytes;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{CACHE_CONTROL, HOST};
use hyper_util::rt::TokioIo;
use rustix::process::{Pid, Signal, kill_process};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use symbolon_server::pki::tls;
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::common::{ChildGuard, TEST_TIMEOUT, free_address, init_node_dir_with_rsa, open_pty, path_in, symbolon};

/// A node in a process of its own, with its log in a file.
struct NodeProcess {
    dir: TempDir,
    home: PathBuf,
    address: SocketAddr,
    process: ChildGuard,
}

/// One open connection to a node.
struct OpenConnection {
    certificate: CertificateDer<'static>,
    sender: SendRequest<Full<Bytes>>,
}

impl NodeProcess {
    async fn start() -> NodeProcess {
        NodeProcess::start_with(None).await
    }

    /// A node that logs to this terminal, or to its file.
    async fn start_with(terminal: Option<OwnedFd>) -> NodeProcess {
        let (dir, address) = (init_node_dir_with_rsa(), free_address());
        let home = dir.path().join("node");
        let config = home.join("symbolon.toml");
        let text = fs::read_to_string(&config).expect("init made it").replace("127.0.0.1:0", &address.to_string());
        fs::write(&config, text + "\n[log]\nlevel = \"warn\"\n").expect("our directory");
        let log = fs::File::create(home.join("log")).expect("our directory");
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.arg("serve").arg("--config").arg(config).stdout(Stdio::null());
        command.stderr(terminal.map_or_else(|| log.into(), Stdio::from));
        let process = ChildGuard(command.spawn().expect("the binary runs"));
        let served = NodeProcess { dir, home, address, process };
        served
            .wait_until("it is ready", async |served| {
                served.get("/readyz").await.is_some_and(|(status, _)| status == 200)
            })
            .await;
        served
    }

    fn edit_config(&self, change: impl FnOnce(String) -> String) {
        let path = self.home.join("symbolon.toml");
        fs::write(&path, change(fs::read_to_string(&path).expect("our file"))).expect("our directory");
    }

    fn send_sighup(&self) {
        let pid = i32::try_from(self.process.0.id()).ok().and_then(Pid::from_raw).expect("a process has an id");
        kill_process(pid, Signal::HUP).expect("it is our child");
    }

    async fn connect(&self) -> Option<OpenConnection> {
        let trust = tls::node_client_config(Some(&self.home.join("tls/ca.pem"))).expect("the CA of init");
        let stream = TcpStream::connect(self.address).await.ok()?;
        let name = ServerName::try_from("127.0.0.1").expect("an address");
        let stream = TlsConnector::from(trust).connect(name, stream).await.ok()?;
        let certificate = stream.get_ref().1.peer_certificates()?.first()?.clone();
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.ok()?;
        tokio::spawn(connection);
        Some(OpenConnection { certificate, sender })
    }

    /// Status and Cache-Control on a new connection.
    async fn get(&self, path: &str) -> Option<(u16, String)> {
        self.connect().await?.get(path).await
    }

    async fn wait_until(&self, what: &str, condition: impl AsyncFn(&NodeProcess) -> bool) {
        let wait = async {
            while !condition(self).await {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        if tokio::time::timeout(TEST_TIMEOUT, wait).await.is_err() {
            panic!("not in time: {what}; the log says\n{}", self.log());
        }
    }

    async fn wait_for_log(&self, text: &str) {
        self.wait_until(text, async |served| served.log().contains(text)).await;
    }

    fn log(&self) -> String {
        fs::read_to_string(self.home.join("log")).expect("our file")
    }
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
    let served = NodeProcess::start().await;
    let mut old = served.connect().await.expect("it serves");
    assert_eq!(old.get("/jwks").await, Some((200, "public, max-age=60".to_owned())));

    let (home, spare) = (path_in(served.dir.path(), "node"), path_in(served.dir.path(), "spare"));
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
    served.send_sighup();

    let expected = CertificateDer::from_pem_file(served.home.join("tls/server.pem")).expect("our file");
    let shows_it =
        async |served: &NodeProcess| served.connect().await.is_some_and(|caller| caller.certificate == expected);
    served.wait_until("the new certificate is served", shows_it).await;
    let tells_it =
        async |served: &NodeProcess| served.get("/jwks").await.is_some_and(|(_, cache)| cache.ends_with("=7"));
    served.wait_until("the new value counts", tells_it).await;
    // This line is an `info`, so it shows that the log level changed too.
    served.wait_for_log("configuration and certificates were reloaded").await;
    assert!(served.log().contains("node.name"), "a value that stays as it was is named: {}", served.log());

    assert_ne!(old.certificate, expected);
    assert_eq!(old.get("/livez").await.map(|(status, _)| status), Some(200), "the old connection goes on");
}

#[tokio::test]
async fn broken_files_change_nothing_and_are_named() {
    let served = NodeProcess::start().await;
    let before = served.connect().await.expect("it serves").certificate;
    let works_as_before = async || {
        let mut caller = served.connect().await.expect("it serves");
        assert_eq!(caller.certificate, before);
        assert_eq!(caller.get("/jwks").await, Some((200, "public, max-age=60".to_owned())));
    };

    let tokens = "\n[tokens]\njwks_max_age_s = 7\n";
    served.edit_config(|text| text.replace("[gossip]\n", "[gossip]\nintervall_ms = 900\n") + tokens);
    served.send_sighup();
    served.wait_for_log("gossip.intervall_ms: unknown key; did you mean gossip.interval_ms?").await;
    let text = fs::read_to_string(served.home.join("symbolon.toml")).expect("our file");
    let line = 1 + text.lines().position(|line| line.starts_with("intervall_ms")).expect("it was written");
    assert!(served.log().contains(&format!("symbolon.toml:{line}: gossip.intervall_ms")), "{}", served.log());
    works_as_before().await;

    served.edit_config(|text| text.replace("intervall_ms = 900\n", ""));
    fs::write(served.home.join("tls/server.pem"), "no certificate").expect("our directory");
    served.send_sighup();
    served.wait_for_log("tls.cert: ").await;
    works_as_before().await;
}

#[tokio::test]
async fn node_keeps_serving_after_its_terminal_closes() {
    let (keyboard, screen) = open_pty();
    let served = NodeProcess::start_with(Some(screen)).await;
    drop(keyboard);
    for age in ["7", "8"] {
        served.edit_config(|text| {
            let text = text.split("\n[tokens]\n").next().expect("the first part").replace("\"warn\"", "\"info\"");
            format!("{text}\n[tokens]\njwks_max_age_s = {age}\n")
        });
        served.send_sighup();
        let tells_it =
            async |served: &NodeProcess| served.get("/jwks").await.is_some_and(|(_, cache)| cache.ends_with(age));
        served.wait_until("the new value counts", tells_it).await;
    }
}
