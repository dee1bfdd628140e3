//! A certificate or key that cannot be served is reported with the option at fault and the real cause.

use std::fs;
use std::path::{Path, PathBuf};

use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, CertificateSigningRequestDer};
use symbolon_server::net::client::{Client, ServerTrust};
use symbolon_server::pki::tls::{self, CertificateReport, TlsError};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock as _;

use crate::common::{TestNode, init_node_dir, path_in, settings, symbolon};

/// A file that `pki_samples/generate` wrote.
fn sample(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/pki_samples").join(name)
}

fn text(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).expect("a text file")
}

#[test]
fn supported_key_types_are_served() {
    for name in ["p256.pem", "p384.pem", "rsa2048.pem", "ed25519.pem"] {
        assert!(tls::load_server_tls(&sample(name), &sample(name)).is_ok(), "{name}");
    }
}

#[test]
fn each_unusable_pair_names_the_option_and_the_cause() {
    let dir = init_node_dir();
    let own = |name: &str| dir.path().join("node/tls").join(name);
    let written = |name: &str, bytes: &[u8]| {
        fs::write(dir.path().join(name), bytes).expect("our directory");
        dir.path().join(name)
    };
    let good = || sample("p256.pem");
    let request = CertificateSigningRequestDer::from_pem_file(sample("request.pem")).expect("a request");
    let certificate = CertificateDer::from_pem_file(good()).expect("a certificate");
    let truncated = |label: &str| format!("-----BEGIN {label}-----\nMIIBAAAA\n-----END {label}-----\n");
    let cases = [
        (sample("version1.pem"), good(), "tls.cert", "version 1"),
        (sample("critical.pem"), good(), "tls.cert", "critical extension"),
        (sample("trusted.pem"), good(), "tls.cert", "trust settings"),
        (sample("request.pem"), good(), "tls.cert", "signing request"),
        (written("request.der", &request), good(), "tls.cert", "signing request"),
        (written("certificate.der", &certificate), good(), "tls.cert", "DER-encoded certificate"),
        (written("cut.pem", truncated("CERTIFICATE").as_bytes()), good(), "tls.cert", "damaged"),
        (own("server.key"), own("server.pem"), "tls.cert", "swap"),
        (own("ca.pem"), own("server.key"), "tls.cert", "only CA certificates"),
        (good(), sample("encrypted.key"), "tls.key", "passphrase"),
        (good(), sample("encrypted-sec1.key"), "tls.key", "passphrase"),
        (good(), sample("public.pem"), "tls.key", "public key"),
        (good(), sample("request.pem"), "tls.key", "signing request"),
        (good(), written("cut.key", truncated("PRIVATE KEY").as_bytes()), "tls.key", "damaged"),
        (good(), written("ssh.key", truncated("OPENSSH PRIVATE KEY").as_bytes()), "tls.key", "OpenSSH"),
        (sample("rsa1024.pem"), sample("rsa1024.pem"), "tls.key", "1024 bits"),
        (sample("rsa1024.pem"), sample("rsa1024-pkcs1.key"), "tls.key", "1024 bits"),
        (sample("rsa-pss.pem"), sample("rsa-pss.pem"), "tls.key", "type RSA-PSS"),
        (sample("secp256k1.pem"), sample("secp256k1.pem"), "tls.key", "curve secp256k1"),
        (sample("secp256k1.pem"), sample("secp256k1-sec1.key"), "tls.key", "curve secp256k1"),
        (sample("explicit.pem"), sample("explicit.pem"), "tls.key", "explicit curve"),
        (sample("ed448.pem"), sample("ed448.pem"), "tls.key", "type Ed448"),
    ];
    for (cert, private, option, cause) in cases {
        let case = format!("{} and {}", cert.display(), private.display());
        match tls::load_server_tls(&cert, &private).err() {
            Some(TlsError::File { key, problem, .. }) => {
                assert!(key == option && problem.contains(cause), "{case}: {key}: {problem}");
            }
            other => panic!("{case}: {other:?}"),
        }
    }
    for other in ["p384.pem", "rsa2048.pem"] {
        assert!(matches!(tls::load_server_tls(&good(), &sample(other)), Err(TlsError::Strangers { .. })), "{other}");
    }
}

#[test]
fn certificate_issue_names_the_cause_for_the_keys_of_the_ca_and_the_node() {
    let dir = init_node_dir();
    let (ca, config) = (path_in(dir.path(), "ca"), path_in(dir.path(), "node/symbolon.toml"));
    assert!(symbolon(&["certificate", "authority", &ca]).status.success());
    for file in ["node/tls/server.key", "ca/ca.key"] {
        for (name, cause) in [("encrypted.key", "passphrase"), ("rsa1024.pem", "1024 bits")] {
            fs::write(dir.path().join(file), text(sample(name))).expect("our file");
            let issued = symbolon(&["certificate", "issue", "--ca", &ca, "--config", &config]);
            let error = String::from_utf8_lossy(&issued.stderr);
            assert!(issued.status.code() == Some(2) && error.contains(file) && error.contains(cause), "{error}");
        }
    }
}

#[tokio::test]
async fn commands_recognize_a_node_whose_chain_is_in_reverse_order() {
    let dir = init_node_dir();
    let (ca, cert) = (dir.path().join("node/tls/ca.pem"), dir.path().join("node/tls/server.pem"));
    fs::write(&cert, text(ca) + &text(&cert)).expect("our file");
    let world = TestNode::start_in(dir, &[]).await;
    let client = Client::with_trust(ServerTrust::Certificate(&cert), None).expect("a certificate");
    let ready = client.send_request(&format!("https://{}", world.node.address), ("GET", "/readyz"), None, None).await;
    assert_eq!(ready.map(|response| response.status), Ok(200));
}

#[test]
fn the_own_address_is_required_only_if_it_is_verified_or_the_cluster_ca_signed() {
    let dir = init_node_dir();
    let (public, no_names) = (sample("p256.pem").display().to_string(), sample("no-names.pem").display().to_string());
    let flaws = |certificate: Option<&str>, more: &[(&str, &str)]| {
        let mut environment = vec![("SYMBOLON_HTTP__ADDRESS", "https://id-0.id-nodes.auth.svc:8443")];
        if let Some(certificate) = certificate {
            environment.extend([("SYMBOLON_TLS__CERT", certificate), ("SYMBOLON_TLS__KEY", public.as_str())]);
        }
        environment.extend(more);
        let judged = CertificateReport::from_file(&settings(dir.path(), &environment)).expect("a certificate");
        // The samples are valid from the day on which they were generated.
        let flaws = judged.problems(SystemClock::default().now().wall).into_iter();
        flaws.filter(|(name, _)| *name == "certificate_name").map(|(_, detail)| detail).collect::<String>()
    };
    let (issuer, other) = ("SYMBOLON_CLUSTER__ISSUER", "https://id.example.org");
    let covered = (issuer, "https://localhost");
    type Variables<'a> = &'a [(&'a str, &'a str)];
    let cases: [(Option<&str>, Variables<'_>, Option<&str>); 7] = [
        (Some(&public), &[covered], None),
        (Some(&public), &[(issuer, other), ("SYMBOLON_HTTP__PROXIES", "10.0.0.9")], None),
        (Some(&public), &[(issuer, other)], Some("id.example.org")),
        (Some(&public), &[(issuer, "https://id-0.id-nodes.auth.svc:8443")], Some("auth.svc")),
        (Some(&public), &[covered, ("SYMBOLON_GOSSIP__CA", "tls/ca.pem")], Some("auth.svc")),
        (None, &[covered], Some("auth.svc")),
        (Some(&no_names), &[covered], Some("subjectAltName")),
    ];
    for (certificate, environment, expected) in cases {
        let found = flaws(certificate, environment);
        assert!(expected.map_or(found.is_empty(), |part| found.contains(part)), "{environment:?}: {found:?}");
    }
}
