//! Issued certificates meet the requirements of browsers: unique serial numbers, a limited lifetime, and the extended key
//! usage for servers. A node replaces an existing certificate that does not.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use symbolon_server::pki::authority::{CertificateAuthority, Validity, read_key};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock as _;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::ExtendedKeyUsage;

use crate::common::{TEST_TIMEOUT, TestNode, init_node_dir, path_in, symbolon};

const DAY: Duration = Duration::from_secs(24 * 3600);
const SERVER_AUTH: &str = "1.3.6.1.5.5.7.3.1";

fn read(path: &Path) -> Certificate {
    Certificate::from_der(&CertificateDer::from_pem_file(path).expect("PEM")).expect("a certificate")
}

fn lifetime(certificate: &Certificate) -> Duration {
    let validity = certificate.tbs_certificate().validity();
    validity.not_after.to_unix_duration() - validity.not_before.to_unix_duration()
}

#[test]
fn certificates_for_one_key_have_unique_serials_and_a_lifetime_that_apple_accepts() {
    let dir = init_node_dir();
    let (tls, config) = (dir.path().join("node/tls"), path_in(dir.path(), "node/symbolon.toml"));
    let mut leaves = vec![read(&tls.join("server.pem"))];
    assert!((DAY * 365..DAY * 366).contains(&lifetime(&leaves[0])));
    for days in ["825", "825", "1"] {
        let issued =
            symbolon(&["certificate", "issue", "--config", &config, "--ca", &path_in(&tls, ""), "--days", days]);
        assert!(issued.status.success(), "{issued:?}");
        leaves.push(read(&tls.join("server.pem")));
    }
    for leaf in &leaves {
        let (_, usage) = leaf.tbs_certificate().get_extension::<ExtendedKeyUsage>().expect("DER").expect("a usage");
        assert!(usage.0.iter().any(|purpose| purpose.to_string() == SERVER_AUTH));
        assert!(lifetime(leaf) < DAY * 825, "{:?}", lifetime(leaf));
    }
    leaves.push(read(&tls.join("ca.pem")));
    let serials: BTreeSet<&[u8]> =
        leaves.iter().map(|one| one.tbs_certificate().serial_number().as_bytes()).collect();
    assert_eq!(serials.len(), leaves.len());
    assert!(serials.iter().all(|serial| serial.len() == 16), "{serials:?}");
}

#[tokio::test]
async fn a_node_replaces_a_certificate_that_is_valid_for_too_long_or_not_yet() {
    let world = TestNode::start().await;
    let (cert, now) = (&world.settings.tls_cert, SystemClock::default().now().wall);
    let ca = CertificateAuthority::read(&world.dir.path().join("node/tls")).expect("init made it");
    let key = read_key(&world.settings.tls_key).expect("init made it");
    let hosts = || ["localhost", "127.0.0.1", "extra.example.org"].map(str::to_owned).to_vec();
    for (validity, is_replaced) in [
        (Validity::Long, true),
        (Validity::Between(now.after(DAY * 30), now.after(DAY * 395)), true),
        (Validity::Between(now.before(Duration::from_secs(3600)), now.after(DAY * 825)), false),
    ] {
        let before = ca.issue("node", hosts(), &key, validity).expect("valid hosts");
        fs::write(cert, &before).expect("our file");
        let mut reloader = world.node.reloader(world.settings.clone());
        let limit = if is_replaced { TEST_TIMEOUT } else { Duration::from_millis(200) };
        let renewed = tokio::time::timeout(limit, reloader.reload_on_renewal(Duration::from_millis(20))).await;
        assert_eq!(matches!(renewed, Ok(Ok(()))), is_replaced, "{validity:?}");
        assert_eq!(fs::read_to_string(cert).expect("our file") != before, is_replaced, "{validity:?}");
        if is_replaced {
            assert!(lifetime(&read(cert)) < DAY * 366);
            let der = CertificateDer::from_pem_file(cert).expect("PEM");
            assert!(der.windows(17).any(|name| name == b"extra.example.org"), "it keeps its names");
            // The test's client trusts only the CA.
            world.get("/readyz").await.expect(200);
        }
    }
}
