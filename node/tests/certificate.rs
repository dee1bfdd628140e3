//! The certificate commands: creating a CA, issuing a node's certificate, and automatic reloading by a running node.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rustls_pki_types::{CertificateDer, ServerName};
use symbolon_server::net::client::{Client, ServerTrust};
use symbolon_server::pki::tls;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::common::browser::{ISSUER, html};
use crate::common::process::symbolon_ok;
use crate::common::{self, TEST_TIMEOUT, TestNode, path_in, symbolon};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The certificate presented to a client that trusts this CA and requests this server name.
async fn served_certificate(world: &TestNode, ca: &Path, name: &'static str) -> Option<CertificateDer<'static>> {
    let stream = TcpStream::connect(world.node.address).await.expect("it listens");
    let trust = tls::node_client_config(Some(ca)).expect("an authority");
    let stream = TlsConnector::from(trust).connect(ServerName::try_from(name).expect("a name"), stream).await.ok()?;
    stream.get_ref().1.peer_certificates()?.first().cloned()
}

#[tokio::test]
async fn running_node_loads_a_newly_issued_certificate() {
    let world = TestNode::start().await;
    let (home, ca) = (world.dir.path().join("node"), path_in(world.dir.path(), "ca"));
    let config = path_in(&home, "symbolon.toml");
    let (own, other) = (home.join("tls/ca.pem"), Path::new(&ca).join("ca.pem"));
    let mut reloader = world.node.reloader(world.settings.clone());
    let before = served_certificate(&world, &own, "localhost").await.expect("init made it");

    symbolon_ok(&["certificate", "authority", &ca]);
    symbolon_ok(&["certificate", "issue", "--config", &config, "--ca", &ca, "--host", "id.example.org"]);
    assert_eq!(served_certificate(&world, &own, "localhost").await, Some(before), "nobody has looked yet");
    let renewed = tokio::time::timeout(TEST_TIMEOUT, reloader.reload_on_renewal(POLL_INTERVAL)).await;
    renewed.expect("it looks often").expect("the new one is right");
    let first = served_certificate(&world, &other, "id.example.org").await.expect("the new one is served");
    assert_eq!(served_certificate(&world, &own, "localhost").await, None, "another authority signed it");

    // A renewal keeps the key, so each of the two files fits the other at any time.
    let key = fs::read(home.join("tls/server.key")).expect("our file");
    symbolon_ok(&["certificate", "issue", "--config", &config, "--ca", &ca]);
    assert_eq!(fs::read(home.join("tls/server.key")).expect("our file"), key);
    reloader.reload_on_renewal(POLL_INTERVAL).await.expect("the new one is right");
    let second = served_certificate(&world, &other, "localhost").await.expect("it is served");
    assert_ne!(first, second);

    // With a new key, key and certificate match only once both files are replaced.
    let cert = fs::read(home.join("tls/server.pem")).expect("our file");
    symbolon_ok(&["certificate", "issue", "--config", &config, "--ca", &ca, "--new-key"]);
    let whole = fs::read(home.join("tls/server.pem")).expect("our file");
    fs::write(home.join("tls/server.pem"), cert).expect("our file");
    let refused =
        reloader.reload_on_renewal(POLL_INTERVAL).await.expect_err("they do not belong together").to_string();
    assert!(refused.contains("tls.cert and tls.key cannot be used"), "{refused}");
    assert_eq!(
        served_certificate(&world, &other, "localhost").await,
        Some(second.clone()),
        "the former one is served on"
    );
    fs::write(home.join("tls/server.pem"), whole).expect("our file");
    reloader.reload_on_renewal(POLL_INTERVAL).await.expect("both are there");
    assert_ne!(served_certificate(&world, &other, "localhost").await, Some(second));
}

#[test]
fn ca_is_never_overwritten_and_limits_certificate_lifetimes() {
    let dir = tempfile::tempdir().expect("a directory");
    let (ca, home) = (path_in(dir.path(), "ca"), path_in(dir.path(), "n1"));
    symbolon_ok(&["certificate", "authority", &ca]);
    let before = fs::read(Path::new(&ca).join("ca.key")).expect("it was made");
    assert_eq!(symbolon(&["certificate", "authority", &ca]).status.code(), Some(1));
    assert_eq!(fs::read(Path::new(&ca).join("ca.key")).expect("it is there"), before);
    symbolon_ok(&["init", &home]);
    let config = path_in(Path::new(&home), "symbolon.toml");
    for (days, code) in [("0", 2), ("826", 2), ("825", 0), ("1", 0)] {
        let issued = symbolon(&["certificate", "issue", "--config", &config, "--ca", &ca, "--days", days]);
        assert_eq!(issued.status.code(), Some(code), "{days}: {issued:?}");
    }
    let missing = symbolon(&["certificate", "issue", "--config", &config, "--ca", &home]);
    assert!(String::from_utf8_lossy(&missing.stderr).contains("ca.key"), "{missing:?}");
}

#[test]
fn commands_recognize_their_node_by_certificate_at_any_address() {
    let dir = tempfile::tempdir().expect("a directory");
    let home = dir.path().join("n1");
    symbolon_ok(&["init", &home.display().to_string(), "--listen", "192.0.2.1:8443"]);
    let client =
        Client::with_trust(ServerTrust::Certificate(&home.join("tls/server.pem")), None).expect("it is there");
    assert!(client.check_origin("https://192.0.2.1:8443").is_ok());
    assert!(client.check_origin("http://192.0.2.1:8443").is_err(), "anybody could answer there");
}

#[tokio::test]
async fn ca_certificate_can_be_downloaded_without_authentication() {
    let world = TestNode::start_in(common::init_node_dir(), &[("SYMBOLON_CLUSTER__ISSUER", ISSUER)]).await;
    let answer = world.get("/ca.pem").await.expect(200);
    assert_eq!(answer.body.to_vec(), fs::read(world.ca_path()).expect("init made it"));
    assert_eq!(answer.header("content-disposition"), "attachment; filename=\"ca.pem\"");
    // The page with an app's settings says where to get the CA certificate.
    world.login("alice", "alice123").await.expect(200);
    let client = serde_json::json!({ "client_name": "Notes", "redirect_uris": ["https://notes.example/back"] });
    let client = world.json("POST", "/api/admin/clients", Some(client)).await.expect(201).json();
    let mut alice = world.browser_for("alice").await;
    let page = alice.get(&format!("/ui/apps/{}/settings", client["client_id"].as_str().expect("an id"))).await;
    assert!(html(&page).contains(&format!("href=\"{ISSUER}/ca.pem\"")), "{}", html(&page));
    TestNode::start_plain().await.get("/ca.pem").await.expect_error(404, "not_found");
}
