//! Client certificates: how they authenticate clients, and how tokens are bound to them.

use std::sync::Arc;

use rcgen::{CertificateParams, DnType, KeyPair, SanType, date_time_ymd};
use serde_json::Value as Json;
use symbolon_core::oauth::{BearerError, ClientCertificate, Introspect, IntrospectSigned, IssueToken, UserInfo};
use symbolon_core::request::Outcome;
use symbolon_core::state::{Client, ClientAuthMethod};

use crate::oauth_fixture::flow::{Flow, VERIFIER, client_request};
use crate::oauth_fixture::*;

/// A certificate that is valid in these years and has every kind of subject name.
fn certificate(begins: i32, ends: i32, is_trusted: bool) -> Arc<ClientCertificate> {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, "bank");
    params.subject_alt_names = vec![
        SanType::DnsName("bank.example".try_into().expect("a name")),
        SanType::URI("https://bank.example/app".try_into().expect("an address")),
        SanType::IpAddress([10, 0, 0, 1].into()),
        SanType::Rfc822Name("app@bank.example".try_into().expect("an address")),
    ];
    (params.not_before, params.not_after) = (date_time_ymd(begins, 1, 1), date_time_ymd(ends, 1, 1));
    let generated = params.self_signed(&KeyPair::generate().expect("a key")).expect("a certificate");
    Arc::new(ClientCertificate::read(generated.der(), is_trusted).expect("it can be read"))
}

fn tls_client(change: impl FnOnce(&mut Client)) -> Client {
    let mut client = client(ClientAuthMethod::TlsClient, &["read"]);
    change(&mut client);
    client
}

#[test]
fn client_certificate_must_match_registered_name() {
    let mut world = World::new();
    let is_proven = |world: &mut World, client: Client, certificate: &Arc<ClientCertificate>| {
        world.register("bank", client);
        let presented = client_request("", "grant_type=client_credentials&client_id=bank");
        let question = IssueToken(presented.with_certificate(Some(certificate.clone())));
        matches!(world.decide(&question), Outcome::Done { answer: Ok(_), .. })
    };
    // The clock of the tests is set to January 2027.
    let good = certificate(2026, 2028, true);
    let text = |text: &str| Some(text.to_owned());
    let right = [
        tls_client(|client| client.tls_client_auth_subject_dn = text("CN=bank")),
        tls_client(|client| client.tls_client_auth_san_dns = text("Bank.example")),
        tls_client(|client| client.tls_client_auth_san_uri = text("https://bank.example/app")),
        tls_client(|client| client.tls_client_auth_san_ip = text("10.0.0.1")),
        tls_client(|client| client.tls_client_auth_san_email = text("app@bank.example")),
    ];
    for client in right {
        assert!(is_proven(&mut world, client.clone(), &good), "{client:?}");
        for bad in [certificate(2026, 2028, false), certificate(2025, 2027, true), certificate(2028, 2029, true)] {
            assert!(!is_proven(&mut world, client.clone(), &bad), "{client:?} {bad:?}");
        }
    }
    let wrong = [
        tls_client(|_| ()),
        tls_client(|client| client.tls_client_auth_subject_dn = text("CN=other")),
        tls_client(|client| client.tls_client_auth_san_dns = text("example")),
        tls_client(|client| client.tls_client_auth_san_uri = text("https://bank.example/")),
        tls_client(|client| client.tls_client_auth_san_ip = text("10.0.0.2")),
        tls_client(|client| client.tls_client_auth_san_email = text("bank.example")),
        tls_client(|client| {
            client.tls_client_auth_subject_dn = text("CN=bank");
            client.tls_client_auth_san_dns = text("bank.example");
        }),
    ];
    for client in wrong {
        assert!(!is_proven(&mut world, client.clone(), &good), "{client:?}");
    }
}

#[test]
fn token_is_bound_to_client_certificate() {
    let mut flow = Flow::new();
    let app = Client {
        tls_client_certificate_bound_access_tokens: Some(true),
        ..flow.world.view.get::<Client>("phone").expect("it is registered").clone()
    };
    flow.world.register("phone", app);
    let (own, other) = (certificate(2026, 2028, false), certificate(2026, 2028, false));
    let query = flow.query("").replace("client_id=web", "client_id=phone");
    let query = query.replace("https%3A%2F%2Fapp.example%2Fback", "http%3A%2F%2F127.0.0.1%2Fback");
    let code = flow.consented_code(&query);
    let form = format!(
        "grant_type=authorization_code&client_id=phone&code={}&redirect_uri=http://127.0.0.1/back&code_verifier={VERIFIER}",
        code
    );
    assert_eq!(flow.request_token_mtls(None, &form).map(drop), Err("invalid_request"), "it has to show one");
    let tokens = flow.request_token_mtls(Some(&own), &form).expect("it shows one");
    assert_eq!(tokens.token_type, "Bearer");
    let token = tokens.access_token.clone();
    let response = |presented: Option<&Arc<ClientCertificate>>| {
        let question = UserInfo::new(token.clone()).with_certificate(presented.cloned());
        flow.world.answer(&question).map(drop)
    };
    assert_eq!(response(Some(&own)), Ok(()));
    assert_eq!(response(Some(&other)), Err(BearerError::Unproven));
    assert_eq!(response(None), Err(BearerError::Unproven));

    let refresh = tokens.refresh_token.expect("the app may have one");
    let form = format!("grant_type=refresh_token&client_id=phone&refresh_token={refresh}");
    assert_eq!(flow.request_token_mtls(Some(&other), &form).map(drop), Err("invalid_grant"));
    for _ in 0..2 {
        assert!(flow.request_token_mtls(Some(&own), &form).is_ok(), "a bound one can be used again");
    }
}

#[test]
fn introspection_response_can_be_signed() {
    let mut flow = Flow::new();
    let code = flow.code();
    let token = flow.redeem(&code, "").expect("the code is good").access_token;
    for (presented, is_active) in [(token.as_str(), true), ("made-up", false)] {
        let question =
            IntrospectSigned(Introspect::new(client_request(&basic("web", SECRET), &format!("token={presented}"))));
        let Outcome::Done { answer: Ok(answer), .. } = flow.world.decide(&question) else { panic!("it is told") };
        let answer = answer.sign();
        assert_eq!(jwt_part(&answer, 0)["typ"], "token-introspection+jwt");
        let claims = claims(&answer);
        assert_eq!((&claims["iss"], &claims["aud"]), (&Json::from(ISSUER), &Json::from("web")));
        assert_eq!(claims["token_introspection"]["active"], is_active);
        assert!(flow.world.view.verify_jws("token-introspection+jwt", &answer, flow.world.now).is_ok());
    }
}
