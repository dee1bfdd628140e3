//! Client certificates over real connections: client authentication, and certificate-bound tokens.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::body::Bytes;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper_util::rt::TokioIo;
use rcgen::{
    CertificateParams, CertificateRevocationListParams, DnType, IsCa, Issuer, KeyIdMethod, KeyPair,
    RevokedCertParams, SerialNumber, date_time_ymd,
};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use serde_json::{Value, json};
use symbolon_server::pki::tls;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::common::{FORM_CONTENT_TYPE, TEST_TIMEOUT, TestNode, TestResponse, free_address, init_node_dir, path_in};

/// A certificate with its key.
type ClientIdentity = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

fn params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "Example, Inc.");
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

/// Creates a CA for client certificates.
fn client_ca() -> (String, Issuer<'static, KeyPair>) {
    let (mut params, key) =
        (params("An authority"), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key"));
    params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let pem = params.self_signed(&key).expect("a certificate").pem();
    (pem, Issuer::new(params, key))
}

fn issue_identity(name: &str, authority: &Issuer<'_, KeyPair>) -> ClientIdentity {
    issue_with_serial(None, name, authority)
}

/// Issues a client certificate with this serial number.
fn issue_with_serial(serial: Option<u64>, name: &str, authority: &Issuer<'_, KeyPair>) -> ClientIdentity {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let mut params = params(name);
    params.serial_number = serial.map(SerialNumber::from);
    let certificate = params.signed_by(&key, authority).expect("a certificate");
    (vec![certificate.der().clone()], PrivateKeyDer::try_from(key.serialize_der()).expect("a key"))
}

/// Sends a form to the mutual TLS port.
async fn post_form(world: &TestNode, identity: Option<&ClientIdentity>, path: &str, form: &str) -> TestResponse {
    try_post(world, identity, path, form).await.expect("an answer")
}

/// Sends a form to the mutual TLS port; `None` if the node closes the connection.
async fn try_post(
    world: &TestNode,
    identity: Option<&ClientIdentity>,
    path: &str,
    form: &str,
) -> Option<TestResponse> {
    post_on_connection(&mut connect(world, identity).await, path, form).await
}

async fn connect(world: &TestNode, identity: Option<&ClientIdentity>) -> SendRequest<Full<Bytes>> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(world.ca_path()).expect("it is one")).expect("it can be trusted");
    let config = ClientConfig::builder_with_provider(tls::provider()).with_safe_default_protocol_versions();
    let config = config.expect("TLS 1.3").with_root_certificates(roots);
    let config = match identity {
        Some((certificate, key)) => config.with_client_auth_cert(certificate.clone(), key.clone_key()),
        None => Ok(config.with_no_client_auth()),
    };
    let address = world.settings.mtls_listen.expect("it is set");
    let stream = TcpStream::connect(address).await.expect("it listens");
    let connector = TlsConnector::from(Arc::new(config.expect("they belong together")));
    let name = ServerName::try_from("127.0.0.1").expect("an address");
    let stream = connector.connect(name, stream).await.expect("a handshake");
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.expect("HTTP");
    tokio::spawn(connection);
    sender
}

/// Sends a form over a connection that stays open.
async fn post_on_connection(sender: &mut SendRequest<Full<Bytes>>, path: &str, form: &str) -> Option<TestResponse> {
    let request = Request::post(path).header(HOST, "127.0.0.1").header(CONTENT_TYPE, FORM_CONTENT_TYPE);
    let request = request.body(Full::<Bytes>::from(form.to_owned())).expect("a request");
    let (head, body) = sender.send_request(request).await.ok()?.into_parts();
    let body = body.collect().await.expect("a body").to_bytes();
    Some(TestResponse { status: head.status.as_u16(), headers: head.headers, body })
}

async fn register(world: &TestNode, profile: Value) -> String {
    let mut whole = json!({ "client_name": "bank", "tls_client_certificate_bound_access_tokens": true });
    whole.as_object_mut().expect("an object").extend(profile.as_object().expect("an object").clone());
    let created = world.json("POST", "/api/admin/clients", Some(whole)).await.expect(201).json();
    assert_eq!(created["client_secret"], Value::Null, "it has no use for one");
    created["client_id"].as_str().expect("an id").to_owned()
}

#[tokio::test]
async fn certificate_authenticates_its_client() {
    let (dir, listen) = (init_node_dir(), free_address().to_string());
    let ((ca, authority), (_, stranger)) = (client_ca(), client_ca());
    let ca_file = path_in(dir.path(), "clients.pem");
    std::fs::write(&ca_file, ca).expect("our directory");
    let world = TestNode::start_in(dir, &[("SYMBOLON_MTLS__LISTEN", &listen), ("SYMBOLON_MTLS__CA", &ca_file)]).await;
    world.login("alice", "alice123").await.expect(200);

    let metadata = world.get("/.well-known/openid-configuration").await.expect(200).json();
    let port = world.settings.mtls_listen.expect("it is set").port();
    assert_eq!(metadata["mtls_endpoint_aliases"]["token_endpoint"], format!("https://127.0.0.1:{port}/token"));
    assert_eq!(metadata["mtls_endpoint_aliases"]["authorization_endpoint"], Value::Null, "browsers go there");

    let by_name = json!({
        "token_endpoint_auth_method": "tls_client_auth", "tls_client_auth_subject_dn": "CN=bank, O=Example\\, Inc.",
    });
    let id = register(&world, by_name).await;
    let wish = format!("grant_type=client_credentials&client_id={id}");
    let bank = issue_identity("bank", &authority);
    let token = post_form(&world, Some(&bank), "/token", &wish).await.expect(200).json();
    assert_eq!(token["token_type"], "Bearer");
    let token = format!("client_id={id}&token={}", token["access_token"].as_str().expect("a token"));
    let info = post_form(&world, Some(&bank), "/introspect", &token).await.expect(200).json();
    assert!(info["cnf"]["x5t#S256"].is_string(), "{info}");

    for wrong in [Some(&issue_identity("bank", &stranger)), Some(&issue_identity("Bank", &authority)), None] {
        post_form(&world, wrong, "/token", &wish).await.expect_error(401, "invalid_client");
    }
    world.post_form("/token", None, &wish).await.expect_error(401, "invalid_client");

    // Each intermediate certificate makes the search for a path longer.
    let (mut chain, key) = (bank.0.clone(), bank.1.clone_key());
    chain.extend(std::iter::repeat_n(bank.0[0].clone(), 5));
    assert!(try_post(&world, Some(&(chain, key)), "/token", &wish).await.is_none(), "nobody needs so many");
    for (name, value) in [("tls_client_auth_subject_dn", ""), ("tls_client_auth_san_ip", "10.0.0.1/32")] {
        let wrong = json!({ "client_name": "x", "token_endpoint_auth_method": "tls_client_auth", name: value });
        let refused = world.json("POST", "/api/admin/clients", Some(wrong)).await;
        let message = refused.expect_error(400, "invalid").json()["message"].to_string();
        assert!(message.contains(name), "{message}");
    }

    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let own = params("anything").self_signed(&key).expect("a certificate");
    let own = (vec![own.der().clone()], PrivateKeyDer::try_from(key.serialize_der()).expect("a key"));
    let keys = json!({ "keys": [jwk(&key)] });
    let by_key = json!({ "token_endpoint_auth_method": "self_signed_tls_client_auth", "jwks": keys });
    let wish = format!("grant_type=client_credentials&client_id={}", register(&world, by_key).await);
    post_form(&world, Some(&own), "/token", &wish).await.expect(200);
    post_form(&world, Some(&bank), "/token", &wish).await.expect_error(401, "invalid_client");
    world.stop().await;
}

/// An authority's revocation list with these serial numbers.
fn revocation_list(authority: &Issuer<'_, KeyPair>, serials: &[u64]) -> String {
    let revoked = |serial: &u64| RevokedCertParams {
        serial_number: SerialNumber::from(*serial),
        revocation_time: date_time_ymd(2026, 1, 1),
        reason_code: None,
        invalidity_date: None,
    };
    let list = CertificateRevocationListParams {
        this_update: date_time_ymd(2026, 1, 1),
        next_update: date_time_ymd(2026, 2, 1),
        crl_number: SerialNumber::from(1),
        issuing_distribution_point: None,
        revoked_certs: serials.iter().map(revoked).collect(),
        key_identifier_method: KeyIdMethod::Sha256,
    };
    list.signed_by(authority).expect("a list").pem().expect("in PEM")
}

#[tokio::test]
async fn revoked_certificate_is_rejected() {
    let (dir, listen) = (init_node_dir(), free_address().to_string());
    let (ca, authority) = client_ca();
    let [ca_file, list] = ["clients.pem", "revoked.pem"].map(|name| path_in(dir.path(), name));
    std::fs::write(&ca_file, ca).expect("our directory");
    std::fs::write(&list, revocation_list(&authority, &[])).expect("our directory");
    let settings =
        [("SYMBOLON_MTLS__LISTEN", &*listen), ("SYMBOLON_MTLS__CA", &*ca_file), ("SYMBOLON_MTLS__REVOKED", &*list)];
    let world = TestNode::start_in(dir, &settings).await;
    world.login("alice", "alice123").await.expect(200);
    let by_name = json!({
        "token_endpoint_auth_method": "tls_client_auth", "tls_client_auth_subject_dn": "CN=bank, O=Example\\, Inc.",
    });
    let wish = format!("grant_type=client_credentials&client_id={}", register(&world, by_name).await);
    let [stolen, good] = [7, 8].map(|serial| issue_with_serial(Some(serial), "bank", &authority));
    let mut open = connect(&world, Some(&stolen)).await;
    post_on_connection(&mut open, "/token", &wish).await.expect("an answer").expect(200);

    let mut reloader = world.node.reloader(world.settings.clone());
    let often = Duration::from_millis(10);
    std::fs::write(&list, revocation_list(&authority, &[7])).expect("our directory");
    tokio::time::timeout(TEST_TIMEOUT, reloader.reload_on_renewal(often))
        .await
        .expect("in time")
        .expect("it can be read");
    post_on_connection(&mut open, "/token", &wish).await.expect("an answer").expect_error(401, "invalid_client");
    post_form(&world, Some(&stolen), "/token", &wish).await.expect_error(401, "invalid_client");
    post_form(&world, Some(&good), "/token", &wish).await.expect(200);

    // A file that cannot be read changes nothing.
    std::fs::write(&list, "no list").expect("our directory");
    let problem =
        tokio::time::timeout(TEST_TIMEOUT, reloader.reload_on_renewal(often)).await.expect("in time").unwrap_err();
    assert!(problem.to_string().starts_with("mtls.revoked: "), "{problem}");
    post_form(&world, Some(&stolen), "/token", &wish).await.expect_error(401, "invalid_client");
    world.stop().await;
}

fn jwk(key: &KeyPair) -> Value {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    let (x, y) = key.public_key_raw()[1..].split_at(32);
    json!({ "kty": "EC", "crv": "P-256", "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y) })
}
