//! ACME without a real CA: options, the choice of a certificate, a CA that is down or limits requests, and inheritance.
//! `node/e2e/acme` tests complete orders. Every node that runs here has a directory URL on loopback.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rustls::ClientConfig;
use rustls_pki_types::{CertificateDer, ServerName};
use serde_json::json;
use symbolon_server::config::acme::{ChallengeKind, MAX_NAMES, is_public_name};
use symbolon_server::config::{self, Settings};
use symbolon_server::pki::acme::AcmeSection;
use symbolon_server::pki::tls::{self, ACME_TLS_ALPN, AcmeCertificate};
use symbolon_server::storage::backup::node_files;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::common::wait::wait_until;
use crate::common::{TestNode, free_address, init_node_dir, path_in, settings, symbolon};

const NAME: &str = "id.example.org";
const ACME_ENABLED_CONFIG: &str =
    "[cluster]\nissuer = \"https://ID.example.org:8443/auth\"\n[acme]\nenabled = true\n";

fn parse(text: &str) -> Result<Settings, Vec<String>> {
    config::parse(Path::new("symbolon.toml"), text, [])
        .map_err(|problems| problems.into_iter().filter_map(|problem| problem.key).collect())
}

fn environment(directory: &str) -> Vec<(&'static str, &str)> {
    vec![
        ("SYMBOLON_ACME__ENABLED", "true"),
        ("SYMBOLON_ACME__ACCEPT_TERMS", "true"),
        ("SYMBOLON_ACME__NAMES", "id.example.org,localhost"),
        ("SYMBOLON_ACME__DIRECTORY", directory),
    ]
}

async fn presented_certificate(
    world: &TestNode,
    client: Arc<ClientConfig>,
    name: &'static str,
) -> Option<CertificateDer<'static>> {
    let stream = TcpStream::connect(world.node.address).await.expect("it listens");
    let stream =
        TlsConnector::from(client).connect(ServerName::try_from(name).expect("a name"), stream).await.ok()?;
    stream.get_ref().1.peer_certificates()?.first().cloned()
}

async fn wait_for_alarm(world: &TestNode, name: &str) {
    let has_alarm = async || {
        let readiness = world.get("/readyz").await.json();
        readiness["alarms"].as_array().expect("a list").iter().any(|alarm| alarm["name"] == name)
    };
    wait_until("the alarm is raised", has_alarm).await;
}

#[test]
fn options_have_defaults_and_invalid_ones_name_their_key() {
    let acme = parse(&format!("{ACME_ENABLED_CONFIG}accept_terms = true\nchallenge = \"http-01\""))
        .expect("it is valid")
        .acme;
    assert_eq!((acme.names, acme.challenge), (vec![NAME.to_owned()], ChallengeKind::Http));
    assert_eq!(acme.http_listen, "127.0.0.1:80".parse().ok());

    assert_eq!(parse(ACME_ENABLED_CONFIG).err(), Some(vec!["acme.accept_terms".to_owned()]));
    assert_eq!(parse("[acme]\nenabled = true\naccept_terms = true").err(), Some(vec!["acme.names".to_owned()]));
    let too_many = format!("names = {:?}", (0..=MAX_NAMES).map(|n| format!("n{n}.example.org")).collect::<Vec<_>>());
    for (line, key) in [
        ("names = [\"192.0.2.1\"]", "acme.names"),
        ("names = [\"https://id.example.org\"]", "acme.names"),
        ("names = [\"*.example.org\"]", "acme.names"),
        (&too_many, "acme.names"),
        ("directory = \"http://ca.example.org/dir\"", "acme.directory"),
        ("profile = \"short lived\"", "acme.profile"),
        ("contact = \"admin\"", "acme.contact"),
        ("http_listen = \"80\"", "acme.http_listen"),
        ("dns_hook = [\"\"]", "acme.dns_hook"),
        ("eab_key_id = \"key-1\"", "acme.eab_key_id"),
        ("[http]\nplain = true", "acme.enabled"),
    ] {
        let problems = parse(&format!("{ACME_ENABLED_CONFIG}accept_terms = true\n{line}")).err();
        assert_eq!(problems, Some(vec![key.to_owned()]), "{line}");
    }
}

#[test]
fn only_dns_names_under_a_public_domain_count_as_public() {
    assert!(is_public_name(NAME) && is_public_name("xn--bcher-kva.ch"));
    for host in ["", "localhost", "nas", "nas.LAN", "id.home.arpa", "a.local", "192.0.2.1", "[::1]", "a..org"] {
        assert!(!is_public_name(host), "{host}");
    }
}

#[tokio::test]
async fn public_names_get_the_acme_certificate_unless_the_client_trusts_the_cluster_ca() {
    let (dir, url) = (init_node_dir(), format!("https://{}/dir", free_address()));
    let environment = environment(&url);
    let generated = rcgen::generate_simple_self_signed([NAME, "localhost", "old.example.org"].map(String::from));
    let generated = generated.expect("a certificate");
    let path = settings(dir.path(), &environment).acme_certificate_file();
    std::fs::write(&path, generated.signing_key.serialize_pem() + &generated.cert.pem()).expect("our directory");
    let acme = AcmeCertificate::read(&path).expect("it is valid").expect("it exists").leaf().clone();
    let world = TestNode::start_in(dir, &environment).await;
    let mut reloader = world.node.reloader(world.settings.clone());

    let (ca, anybody) = (world.ca_path(), tls::peer_client_config(None).expect("a client"));
    let peer = tls::peer_client_config(Some(&ca)).expect("a client");
    let command = tls::pinned_client(&world.settings.tls_cert, Some(&ca)).expect("a client");
    for _ in 0..2 {
        for (client, name, is_acme) in [
            (&anybody, NAME, true),
            (&anybody, "localhost", true),
            (&anybody, "127.0.0.1", false),
            (&anybody, "old.example.org", false),
            (&peer, "localhost", false),
            (&command, "localhost", false),
        ] {
            // Each handshake needs its own session cache, or it would resume the previous one.
            let mut client = ClientConfig::clone(client);
            client.resumption = rustls::client::Resumption::disabled();
            let seen = presented_certificate(&world, Arc::new(client), name).await.expect("a handshake");
            assert_eq!(seen == acme, is_acme, "{name}");
        }
        reloader.reload(&world.settings).await.expect("a reload");
    }
    let both = world.dir.path().join("both.pem");
    std::fs::write(&both, std::fs::read_to_string(&ca).expect("the CA") + &generated.cert.pem())
        .expect("our directory");
    let client = tls::node_client_config(Some(&both)).expect("a client");
    assert_eq!(presented_certificate(&world, client, NAME).await, Some(acme), "tls.cert does not cover the name");
    let mut validator = ClientConfig::clone(&anybody);
    validator.alpn_protocols = vec![ACME_TLS_ALPN.to_vec()];
    assert_eq!(presented_certificate(&world, Arc::new(validator), NAME).await, None, "no challenge is open");

    // LDAP apps may therefore see either certificate.
    world.login("alice", "alice123").await.expect(200);
    let app = json!({ "client_id": "mail", "client_name": "Mail", "ldap": true });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    let page = world.json("GET", "/ui/apps/mail/settings?as=ldapsearch", None).await.expect(200);
    let page = String::from_utf8_lossy(&page.body);
    assert!(page.contains("BEGIN CERTIFICATE") && page.contains("ca-certificates.crt"), "{page}");

    let files = node_files(&world.settings.file, &world.settings);
    for private in [path, world.settings.acme_account_file()] {
        assert!(files.iter().any(|file| file.path == private && file.is_private), "{}", private.display());
    }
    world.stop().await;
}

#[tokio::test]
async fn retry_after_outlasts_a_reload_and_a_restart_while_the_cluster_certificate_is_served() {
    let (dir, listener) = (init_node_dir(), TcpListener::bind("127.0.0.1:0").await.expect("a port"));
    let url = format!("https://{}/dir", listener.local_addr().expect("it is bound"));
    let (own, requests) = (settings(dir.path(), &[]), Arc::new(AtomicUsize::new(0)));
    let acceptor = TlsAcceptor::from(tls::load_server_tls(&own.tls_cert, &own.tls_key).expect("TLS").config.clone());
    let counter = requests.clone();
    let ca = tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            counter.fetch_add(1, Ordering::SeqCst);
            let mut stream = acceptor.accept(stream).await.expect("a handshake");
            assert_ne!(stream.read(&mut [0; 4096]).await.expect("a request"), 0);
            let response = b"HTTP/1.1 429 Too Many Requests\r\nretry-after: 7200\r\ncontent-length: 0\r\n\r\n";
            stream.write_all(response).await.expect("a response");
            stream.shutdown().await.ok();
        }
    });
    let environment = [environment(&url), vec![("SYMBOLON_ACME__CA", "tls/ca.pem")]].concat();
    let mut dir = dir;
    for _ in 0..2 {
        let world = TestNode::start_in(dir, &environment).await;
        wait_for_alarm(&world, "acme_failed").await;
        world.node.reloader(world.settings.clone()).reload(&world.settings).await.expect("a reload");
        assert!(
            presented_certificate(&world, tls::peer_client_config(None).expect("a client"), NAME).await.is_some()
        );
        let metrics = String::from_utf8(world.metrics().await.body.to_vec()).expect("text");
        let next = metrics.lines().find_map(|line| line.strip_prefix("symbolon_acme_next_order_timestamp_seconds "));
        let wait_s =
            next.expect("the metric").parse::<f64>().expect("a number") - world.node.members.now().seconds() as f64;
        assert!((7000.0..=7200.0).contains(&wait_s), "{wait_s}");
        dir = world.stop().await;
    }
    assert_eq!(requests.load(Ordering::SeqCst), 1);
    ca.abort();
}

#[test]
fn init_writes_the_section_and_like_inherits_it_without_the_hook_and_the_own_host() {
    let dir = tempfile::tempdir().expect("a directory");
    let init = |name: &str, flags: &str| {
        let home = path_in(dir.path(), name);
        let flags = flags.replace("DIR", &dir.path().display().to_string());
        let output = symbolon(&[vec!["init", &home], flags.split(' ').collect()].concat());
        output
            .status
            .success()
            .then(|| config::read(&Path::new(&home).join("symbolon.toml"), []).expect("valid").acme)
    };
    let base = "--issuer https://id.example.org --acme-directory https://127.0.0.1:1/dir";
    for flags in ["", " --acme", " --acme --acme-accept-terms --acme-challenge dns-01"] {
        assert!(init("refused", &format!("{base}{flags}")).is_none(), "{flags}");
        assert!(!dir.path().join("refused").exists());
    }
    assert!(symbolon(&["certificate", "authority", &path_in(dir.path(), "ca")]).status.success());
    let flags = format!(
        "{base} --acme --acme-accept-terms --acme-challenge dns-01 --acme-dns-hook DIR/hook --acme-ca DIR/ca/ca.pem \
         --address https://n1.example.org --acme-name id.example.org --acme-name n1.example.org"
    );
    let first = init("n1", &flags).expect("init succeeds");
    let second = init("n2", "--like DIR/n1").expect("init succeeds");
    assert!(
        second.enabled && second.accepts_terms && second.dns_hook.is_empty() && second.blocking_problem().is_some()
    );
    assert_eq!((second.directory, second.challenge), (first.directory, ChallengeKind::Dns));
    assert_eq!(second.names, [NAME]);
    assert!(tls::node_client_config(Some(&second.ca.expect("the CA file is copied"))).is_ok());
    assert_eq!(init("n3", "--like DIR/n1 --acme-dns-hook hook").expect("init succeeds").dns_hook, ["hook"]);
}

#[test]
fn a_joining_node_keeps_its_own_options_and_never_adopts_a_command_or_a_path() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.toml");
    let adopt = |own: &str, challenge: &str| {
        std::fs::write(&path, format!("[cluster]\nissuer = \"https://{NAME}\"\n{own}")).expect("our directory");
        let options = json!({
            "enabled": true, "accept_terms": true, "challenge": challenge, "dns_wait_s": 5,
            "dns_hook": ["other"], "ca": "other.pem", "eab_key_id": "a", "eab_secret_file": "identity.key",
        });
        let section: AcmeSection = serde_json::from_value(json!({ "options": options })).expect("a section");
        let outcome = section.merge_into_config(&config::read(&path, []).expect("it is valid")).ok();
        (outcome, config::read(&path, []).expect("it is still valid").acme)
    };
    let (outcome, acme) = adopt("", "dns-01");
    assert_eq!((outcome, acme.enabled, acme.dns_wait.as_secs()), (Some(true), true, 5));
    assert!(acme.dns_hook.is_empty() && acme.ca.is_none() && acme.eab_secret_file.is_none());
    let (outcome, acme) = adopt("[acme]\ndns_hook = [\"own\"]\ndns_wait_s = 9\n[log]\n", "dns-01");
    assert_eq!((outcome, acme.enabled, acme.dns_wait.as_secs()), (Some(true), true, 9));
    assert_eq!(acme.dns_hook, ["own"]);
    for (own, challenge, expected) in [("[acme]\nenabled = false\n", "dns-01", Some(false)), ("", "unknown", None)] {
        let (outcome, acme) = adopt(own, challenge);
        assert_eq!((outcome, acme.enabled), (expected, false));
    }
}
