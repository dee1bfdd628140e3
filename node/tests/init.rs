//! `symbolon init` creates the node name, the cluster's issuer URL, certificates, and an identity that is never
//! overwritten.

use std::fs;
use std::path::Path;

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use symbolon_server::config::{self, Settings};
use symbolon_server::crypto::{identity, provider as crypto};

use crate::common::process::{stderr_text, symbolon_ok};
use crate::common::{path_in, symbolon};

fn settings(home: &str) -> Settings {
    config::read(&Path::new(home).join("symbolon.toml"), []).expect("init writes what serve reads")
}

#[track_caller]
fn init(arguments: &[&str]) -> String {
    symbolon_ok(&[&["init"], arguments].concat())
}

/// Whether the certificate of this node names a host. Host names stand in it as plain bytes.
fn certificate_covers(home: &str, host: &[u8]) -> bool {
    let certificate = CertificateDer::from_pem_file(format!("{home}/tls/server.pem")).expect("init made it");
    certificate.windows(host.len()).any(|part| part == host)
}

#[test]
fn nodes_share_one_issuer_that_all_certificates_cover() {
    let dir = tempfile::tempdir().expect("a directory");
    let (first, second) = (path_in(dir.path(), "n1"), path_in(dir.path(), "n2"));
    let stdout = init(&[&first, "--listen", "10.0.0.1:8443", "--issuer", "https://id.example.org"]);
    assert!(!stdout.contains("the address of one node"), "{stdout}");
    let stdout = init(&[&second, "--name", "n2", "--listen", "10.0.0.2:8443", "--like", &first]);
    assert!(!stdout.contains("the address of one node"), "{stdout}");
    for (home, ip) in [(&first, [10, 0, 0, 1]), (&second, [10, 0, 0, 2])] {
        assert_eq!(settings(home).issuer, "https://id.example.org");
        assert!(certificate_covers(home, b"id.example.org") && certificate_covers(home, &ip), "{home}");
    }
}

#[test]
fn issuer_that_names_a_single_node_is_reported() {
    let dir = tempfile::tempdir().expect("a directory");
    let (first, second) = (path_in(dir.path(), "n1"), path_in(dir.path(), "n2"));
    init(&[&first, "--listen", "0.0.0.0:8443", "--address", "https://n1.example.org:8443"]);
    assert_eq!(settings(&first).issuer, "https://n1.example.org:8443", "a lone node is its own issuer");
    let stdout = init(&[&second, "--name", "n2", "--listen", "10.0.0.2:8443", "--like", &first]);
    assert!(stdout.contains("issuer URL https://n1.example.org:8443 is the address of one node"), "{stdout}");
    assert!(stdout.contains("cluster.issuer"), "it says how to change that: {stdout}");
}

#[test]
fn an_issuer_that_serve_would_refuse_is_refused_at_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let home = path_in(dir.path(), "n1");
    let refused = symbolon(&["init", &home, "--issuer", "id.example.org"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(
        stderr_text(&refused).contains("cluster.issuer: \"id.example.org\" is not a valid origin"),
        "{}",
        stderr_text(&refused)
    );
    assert!(!Path::new(&home).exists(), "nothing was made");
}

#[test]
fn node_gets_a_unique_name_from_its_directory() {
    let dir = tempfile::tempdir().expect("a directory");
    let (first, second, third) = (path_in(dir.path(), "n1"), path_in(dir.path(), "n2"), path_in(dir.path(), "n3"));
    init(&[&first]);
    assert_eq!(settings(&first).node_name, "n1");
    init(&[&second, "--like", &first]);
    assert_eq!(settings(&second).node_name, "n2");

    let refused = symbolon(&["init", &third, "--like", &first, "--name", "n1"]);
    assert_eq!(refused.status.code(), Some(2));
    let error = stderr_text(&refused);
    assert!(error.contains("is already named n1") && error.contains("--name"), "{error}");
    assert!(!Path::new(&third).exists(), "nothing was made");
}

#[test]
fn leftovers_of_a_crash_are_replaced() {
    let dir = tempfile::tempdir().expect("a directory");
    let home = path_in(dir.path(), "n1");
    fs::create_dir_all(format!("{home}/tls")).expect("our directory");
    // Every fresh ext4 volume has this directory.
    fs::create_dir_all(format!("{home}/lost+found")).expect("our directory");
    for left in ["identity.key.new", "tls/server.key.new"] {
        fs::write(format!("{home}/{left}"), "half of it").expect("our directory");
    }
    init(&[&home]);
    identity::load(Path::new(&format!("{home}/identity.key")), None, &crypto::production()).expect("it is whole");
    assert!(!Path::new(&format!("{home}/identity.key.new")).exists());
}

#[test]
fn an_identity_is_never_replaced() {
    let dir = tempfile::tempdir().expect("a directory");
    let home = path_in(dir.path(), "n1");
    init(&[&home]);
    let path = Path::new(&home).join("identity.key");
    let before = fs::read(&path).expect("init made it");
    // A crash right after the file got its name leaves both names for one file.
    fs::hard_link(&path, path.with_file_name("identity.key.new")).expect("our directory");

    let crypto = crypto::production();
    let another = symbolon_core::replica::IdentityKeys::generate(&crypto);
    identity::create(&path, &another).expect_err("there is one");
    assert_eq!(fs::read(&path).expect("it is there"), before);

    for file in ["symbolon.toml", "users.toml"] {
        fs::remove_file(Path::new(&home).join(file)).expect("init made it");
    }
    fs::remove_dir_all(Path::new(&home).join("tls")).expect("init made it");
    let refused = symbolon(&["init", &home]);
    assert_eq!(refused.status.code(), Some(2), "{}", stderr_text(&refused));
    assert_eq!(fs::read(&path).expect("it is there"), before);
}
