//! Certificate problems that would affect clients are reported to operators in `/readyz`, `status`, `config check`,
//! `check sign-in` and the metrics.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls_pki_types::CertificateDer;
use serde_json::Value;
use symbolon_core::time::Wall;
use symbolon_server::net::client::{Client, ServerTrust};
use symbolon_server::pki::authority::{CertificateAuthority, Validity};
use symbolon_server::pki::tls::{CertificateReport, ExpectedCertificate};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock as _;

use crate::common::{self, TestNode, WriteGate, init_node_dir, path_in, settings, symbolon};

const DAY: Duration = Duration::from_secs(24 * 3600);

fn now() -> Wall {
    SystemClock::default().now().wall
}

/// Issues a certificate from the cluster CA to the node in this directory.
fn issue_certificate(dir: &Path, hosts: &[&str], validity: Validity) {
    let home = dir.join("node");
    let ca = CertificateAuthority::read(&home.join("tls")).expect("init made it");
    let key = KeyPair::from_pem(&fs::read_to_string(home.join("tls/server.key")).expect("a key")).expect("a key");
    let hosts = hosts.iter().map(|host| (*host).to_owned()).collect();
    fs::write(home.join("tls/server.pem"), ca.issue("node", hosts, &key, validity).expect("hosts")).expect("a file");
}

fn names(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(|one| one["name"].as_str()).collect()
}

#[tokio::test]
async fn every_operator_tool_reports_certificate_problems() {
    let dir = init_node_dir();
    let listen = common::free_address().to_string();
    let path = path_in(&dir.path().join("node"), "symbolon.toml");
    let text = fs::read_to_string(&path).expect("init wrote it").replace("127.0.0.1:0", &listen);
    fs::write(&path, text).expect("our directory");
    let ended = now().before(DAY * 35);
    issue_certificate(dir.path(), &["localhost"], Validity::Between(ended.before(DAY * 365), ended));

    let checked = symbolon(&["config", "check", "--config", &path]);
    let output_text = String::from_utf8_lossy(&checked.stdout).into_owned();
    assert!(checked.status.success(), "the node starts: {checked:?}");
    assert!(
        output_text.contains("the certificate expired on ") && !output_text.contains("no problems"),
        "{output_text}"
    );
    assert!(output_text.contains("is not valid for 127.0.0.1 (this node's address)"), "{output_text}");

    let world = TestNode::spawn(dir, &[("SYMBOLON_HTTP__DIRECT", "true")], WriteGate::default()).await;
    let origin = format!("https://{listen}");
    // Usual callers refuse the certificate.
    let anybody = Client::with_trust(ServerTrust::Anybody, None).expect("no file is read");
    let get = async |path: &str| {
        let request = hyper::Request::get(path).body(Default::default()).expect("a path");
        let answer = anybody.exchange(&origin, request).await.expect("it listens");
        String::from_utf8(answer.into_body().to_vec()).expect("text")
    };
    let alarms = async || {
        let ready: Value = serde_json::from_str(&get("/readyz").await).expect("JSON");
        names(&ready["alarms"]).join(" ")
    };
    assert_eq!(alarms().await, "certificate_expired certificate_name");
    let metrics = get("/metrics").await;
    let line = format!("symbolon_certificate_expiry_timestamp_seconds {}", ended.seconds());
    assert!(metrics.lines().any(|found| found == line), "{metrics}");

    let ask = async |arguments: Vec<&'static str>| {
        let arguments =
            [vec!["--config".to_owned(), path.clone()], arguments.into_iter().map(str::to_owned).collect()];
        let run = move || symbolon(&arguments.concat().iter().map(String::as_str).collect::<Vec<_>>());
        tokio::task::spawn_blocking(run).await.expect("it ends")
    };
    let status = ask(vec!["status"]).await;
    let table = String::from_utf8_lossy(&status.stdout).into_owned();
    assert!(table.contains("ALARM: certificate_expired, certificate_name"), "{table}");
    let checked = ask(vec!["check", "sign-in"]).await;
    assert_eq!(checked.status.code(), Some(1), "{checked:?}");
    let output_text = String::from_utf8_lossy(&checked.stderr).into_owned();
    assert!(
        output_text.contains("presents a valid certificate") && output_text.contains("expired on "),
        "{output_text}"
    );

    // A valid certificate clears the warnings.
    issue_certificate(world.dir.path(), &["127.0.0.1"], Validity::Between(now().before(DAY), now().after(DAY * 90)));
    let mut reloader = world.node.reloader(world.settings.clone());
    reloader.reload(&world.settings).await.expect("good files");
    assert_eq!(alarms().await, "");
    world.wait_until_ready().await;
    let checked = ask(vec!["check", "sign-in"]).await;
    assert!(checked.status.success(), "{checked:?}");
}

#[test]
fn cluster_ca_is_reported_before_it_expires_and_can_be_renewed() {
    let dir = init_node_dir();
    let (home, settings) = (dir.path().join("node"), settings(dir.path(), &[]));
    let (ca, file) = (CertificateAuthority::read(&home.join("tls")).expect("the CA"), home.join("tls/ca.pem"));
    assert!(ca.expiry() > Some(now().after(DAY * 7299)));
    let key = KeyPair::from_pem(&ca.key()).expect("a key");
    let shorten = |name: &str, days: i64| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after =
            time::OffsetDateTime::from_unix_timestamp(now().seconds() as i64 + days * 86_400).expect("a date");
        fs::write(&file, params.self_signed(&key).expect("a certificate").pem()).expect("our directory");
    };
    let problem = || {
        CertificateReport::from_file(&settings).expect("a certificate").problems(now()).pop().map(|problem| problem.0)
    };
    let renew = || symbolon(&["certificate", "authority", "--renew", &path_in(&home, "tls")]).status.code();
    shorten("Another CA", 1);
    assert_eq!((problem(), renew()), (None, Some(2)));
    for (days, expected) in
        [(181, None), (179, Some("certificate_ca_expiring")), (-1, Some("certificate_ca_expired"))]
    {
        shorten("Symbolon development CA", days);
        assert_eq!(problem(), expected);
    }
    let checked = symbolon(&["config", "check", "--config", &path_in(&home, "symbolon.toml")]);
    assert!(checked.status.success() && String::from_utf8_lossy(&checked.stdout).contains("--renew"), "{checked:?}");
    assert_eq!((renew(), problem()), (Some(0), None));
    assert!(symbolon_server::pki::tls::is_signed_by(&settings.tls_cert, &file));
}

#[test]
fn expiry_warning_period_depends_on_certificate_lifetime() {
    let dir = init_node_dir();
    let flaws = |life: u32, left: u32| {
        let ends = now().after(DAY * left + DAY / 2);
        issue_certificate(dir.path(), &["127.0.0.1"], Validity::Between(ends.before(DAY * life), ends));
        let judged = CertificateReport::from_file(&settings(dir.path(), &[])).expect("a certificate");
        judged.problems(now()).into_iter().map(|(name, _)| name).collect::<Vec<_>>()
    };
    let soon = vec!["certificate_ends_soon"];
    assert_eq!((flaws(365, 31), flaws(365, 29)), (vec![], soon.clone()));
    assert_eq!((flaws(64, 17), flaws(64, 14)), (vec![], soon), "it is renewed when a third is left");
    assert_eq!(flaws(30, 40), ["certificate_not_valid_yet"]);
}

/// A generated certificate for a root CA, an intermediate CA or a server.
struct TestCertificate {
    pem: CertificateDer<'static>,
    params: CertificateParams,
    key: KeyPair,
}

fn generate(name: &str, is_authority: bool, by: Option<&TestCertificate>) -> TestCertificate {
    let mut params = CertificateParams::new(vec!["id.example.org".to_owned()]).expect("a host");
    params.distinguished_name.push(DnType::CommonName, name);
    if is_authority {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }
    let key = KeyPair::generate().expect("a key");
    let certificate = match by {
        Some(by) => params.signed_by(&key, &Issuer::from_params(&by.params, &by.key)),
        None => params.self_signed(&key),
    };
    TestCertificate { pem: certificate.expect("a certificate").der().clone(), params, key }
}

#[test]
fn chain_must_include_the_intermediate_ca() {
    let dir = tempfile::tempdir().expect("a directory");
    let root = generate("Example root", true, None);
    let middle = generate("Example issuer", true, Some(&root));
    let own = generate("id.example.org", false, Some(&middle));
    let file = dir.path().join("ca.pem");
    let pem = |made: &TestCertificate| {
        use base64::Engine;
        let text = base64::engine::general_purpose::STANDARD.encode(&made.pem);
        format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n")
    };
    fs::write(&file, pem(&root)).expect("our directory");
    let knowing = ExpectedCertificate { ca: Some(&file), ..ExpectedCertificate::default() };
    let judged = |chain: &[&TestCertificate], expected: &ExpectedCertificate<'_>| {
        let chain: Vec<_> = chain.iter().map(|made| made.pem.clone()).collect();
        let judged = CertificateReport::from_chain(&chain, expected).expect("it can be read");
        let flaws: Vec<_> = judged.problems(now()).into_iter().map(|(name, _)| name).collect();
        (flaws, judged.unknown_issuer().map(str::to_owned))
    };
    assert_eq!(judged(&[&own], &knowing), (vec!["certificate_chain"], None));
    assert_eq!(judged(&[&own, &middle], &knowing), (vec![], None));
    assert_eq!(judged(&[&middle], &knowing), (vec![], None), "the authority itself signed it");
    // If the authorities that callers trust are not configured, an unknown issuer may be a private CA.
    assert_eq!(judged(&[&own], &ExpectedCertificate::default()), (vec![], Some("CN=Example issuer".to_owned())));
    assert_eq!(judged(&[&root], &ExpectedCertificate::default()), (vec![], None), "it signed itself");
}
