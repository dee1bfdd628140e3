//! Fuzz targets for input from browsers and apps: forms, query strings, cookies, passkeys and certificates.

#[path = "../../../../core/tests/software_key/mod.rs"]
mod software_key;

use std::sync::{Arc, LazyLock};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256};
use software_key::SoftwareKey;
use symbolon_core::admin::Register;
use symbolon_core::config::{Config, Registration};
use symbolon_core::crdt::{Hlc, ReplicaId};
use symbolon_core::crypto::SigningKey;
use symbolon_core::login::webauthn::{AuthenticatorResponse, PublicKeyCredential};
use symbolon_core::login::{
    AddPasskey, BeginPasskeyLogin, BeginPasskeyRegistration, LogInWithPasskey, OpenSession, Session, operator,
};
use symbolon_core::oauth::{
    Authorization, Authorize, ClientCertificate, ClientRequest, Form, MAX_PARAMETERS, SignatureCache, verify,
};
use symbolon_core::request::{Change, Outcome};
use symbolon_core::state::{Client, CollectionValue, View};
use symbolon_server::net::callers;

use super::provider::oauth_fixture::flow::{APP_REDIRECT_URI, VERIFIER};
use super::provider::oauth_fixture::{ISSUER, NOW, SECRET, basic, config, soft_crypto};
use super::provider::{PROVIDER, Provider, client_request, immediate_response, split_first_line};

/// A parsed form matches what the usual library parses, and has each parameter once.
pub fn fuzz_form(data: &[u8]) -> bool {
    let Ok(form) = Form::parse(data) else { return false };
    let pairs: Vec<(String, String)> = serde_urlencoded::from_bytes(data).expect("what is accepted is a form");
    assert!(pairs.len() <= MAX_PARAMETERS);
    for (name, value) in pairs.iter().filter(|(_, value)| !value.is_empty()) {
        assert!(form.all(name).any(|known| known == value));
        assert_eq!(form.get(name), form.all(name).next());
    }
    true
}

pub fn form_seeds() -> Vec<Vec<u8>> {
    [&b"a=1&b=x+y%2bz%C3%a9&&empty=&flag&=v&d=a=b"[..], b"resource=1&resource=2&audience=3&audience=3"]
        .map(<[u8]>::to_vec)
        .into()
}

/// Whether an app registered this address.
pub fn is_registered_uri(address: &str) -> bool {
    let of_phone = address.strip_prefix("http://127.0.0.1");
    // A program on a device may listen on any port.
    let of_phone = of_phone.map(|rest| rest.trim_start_matches(|c: char| c == ':' || c.is_ascii_digit()));
    let end = address.strip_prefix(APP_REDIRECT_URI).or_else(|| of_phone?.strip_prefix("/back"));
    end.is_some_and(|end| end.is_empty() || end.starts_with(['?', '#']))
}

/// For any authorization request, the browser is redirected only to an address that an app registered.
pub fn fuzz_authorize(data: &[u8]) -> bool {
    let Ok(query) = str::from_utf8(data) else { return false };
    let mut goes_back = false;
    for cookie in [None, Some(PROVIDER.flow.cookie.clone().into())] {
        let next = immediate_response(PROVIDER.decide(&Authorize::new(query, cookie)));
        if let Some(Authorization::Back(address) | Authorization::Post { address, .. }) = next {
            assert!(is_registered_uri(&address), "{address}");
            goes_back = true;
        }
    }
    goes_back
}

pub fn authorize_seeds() -> Vec<Vec<u8>> {
    let flow = &PROVIDER.flow;
    let more = [
        "",
        "&prompt=none&max_age=5&login_hint=eva&ui_locales=en&acr_values=mfa",
        "&response_mode=form_post&claims=%7B%22userinfo%22%3A%7B%22phone_number%22%3Anull%7D%7D",
        "&authorization_details=%5B%7B%22type%22%3A%22pay%22%7D%5D&resource=https%3A%2F%2Fapi.example",
    ];
    more.map(|more| flow.query(more).into_bytes()).into()
}

/// A request for a token: its `Authorization` header, and the form. A token is issued only for a correct secret, and is
/// valid.
pub fn fuzz_token_request(data: &[u8]) -> bool {
    let Some((authorization, form)) = split_first_line(data) else { return false };
    let Ok(form) = Form::parse(form.as_bytes()) else { return false };
    let in_form = form.get("client_secret") == Some(SECRET);
    let in_header = authorization.split_once(' ').and_then(|(_, encoded)| STANDARD.decode(encoded.trim()).ok());
    let in_header = in_header.is_some_and(|text| text.len() >= SECRET.len());
    let shown = Some(authorization).filter(|header| !header.is_empty());
    let request = ClientRequest::new(shown, form);
    let Some(Ok(issued)) = PROVIDER.request_tokens(request) else { return false };
    assert!(in_form || in_header, "a token without a secret");
    let token = issued.sign().access_token;
    verify(&PROVIDER.flow.world.view, &token, NOW, &SignatureCache::default()).expect("a fresh token is good");
    true
}

pub fn token_request_seeds() -> Vec<Vec<u8>> {
    let Provider { flow, refresh_token, .. } = &*PROVIDER;
    let (web, code) = (basic("web", SECRET), flow.code());
    let requests = [
        format!("{}\ngrant_type=client_credentials&scope=read", basic("app", SECRET)),
        format!("\ngrant_type=client_credentials&client_id=post&client_secret={SECRET}"),
        format!(
            "{web}\ngrant_type=authorization_code&code={code}&redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}"
        ),
        format!("{web}\ngrant_type=refresh_token&refresh_token={refresh_token}&scope=read"),
    ];
    requests.map(String::into_bytes).into()
}

/// The input is a cookie as a browser sends it or, after a zero byte, the plaintext that a node encrypts into one. No
/// session can be forged, and every session expires.
pub fn fuzz_cookie(data: &[u8]) -> bool {
    let Provider { flow, .. } = &*PROVIDER;
    let cookie = match data.split_first() {
        Some((0, session)) => encrypt_cookie(session),
        _ => String::from_utf8_lossy(data).into_owned(),
    };
    let is_genuine = cookie == flow.cookie || data.first() == Some(&0);
    let opened = immediate_response(PROVIDER.decide(&OpenSession { cookie: cookie.into() }));
    let Some(Ok(session)) = opened else { return false };
    assert!(is_genuine && session.expires > flow.world.now && session.user == "eva");
    true
}

/// Encrypts arbitrary bytes as a session cookie, as a malicious node could.
fn encrypt_cookie(session: &[u8]) -> String {
    let world = &PROVIDER.flow.world;
    let key = world.view.wrapping.sealing().expect("there is a key");
    let head = [&[2], &key.id.0[..]].concat();
    let aad = [&head[..], world.view.config.cluster.as_bytes()].concat();
    let content = world.crypto.aead.seal(key.session(), &[0; 12], &aad, session);
    URL_SAFE_NO_PAD.encode([&head[..], &[0; 12], &content].concat())
}

pub fn cookie_seeds() -> Vec<Vec<u8>> {
    let Provider { flow, .. } = &*PROVIDER;
    let bytes = URL_SAFE_NO_PAD.decode(&flow.cookie).expect("a cookie");
    let world = &flow.world;
    let key = world.view.wrapping.sealing().expect("there is a key");
    let aad = [&bytes[..17], world.view.config.cluster.as_bytes()].concat();
    let nonce = bytes[17..29].try_into().expect("12 bytes");
    let session = world.crypto.aead.open(key.session(), nonce, &aad, &bytes[29..]).expect("it is genuine");
    vec![flow.cookie.clone().into_bytes(), [&[0], &session[..]].concat()]
}

/// Eva's browser, which was asked for a passkey: for a new one, and for one to sign in with.
struct Browser {
    session: Session,
    creation_options: Json,
    request_options: Json,
    /// The state after eva has added a passkey.
    view_with_passkey: View,
}

static BROWSER: LazyLock<Browser> = LazyLock::new(|| {
    let session = PROVIDER.flow.session();
    let new = immediate_response(PROVIDER.decide(&BeginPasskeyRegistration { session: session.clone() }));
    let old = immediate_response(PROVIDER.decide(&BeginPasskeyLogin { browser: "browser".to_owned().into() }));
    let (Some(Ok(new)), Some(Ok(old))) = (new, old) else { panic!("the server asks for passkeys") };
    let add = AddPasskey { session: session.clone(), name: String::new(), answer: authenticator().create(&new) };
    let Outcome::Done { answer: Ok(_), changes } = PROVIDER.decide(&add) else { panic!("it is right") };
    let mut after = PROVIDER.flow.world.view.clone();
    let writer = ReplicaId { node: after.identity.node, incarnation: after.identity.incarnation };
    for change in changes {
        if let Change::Put(cell, value) = change {
            after.cells.write(writer, cell, value, Hlc::at(NOW));
        }
    }
    Browser { session, creation_options: new, request_options: old, view_with_passkey: after }
});

fn authenticator() -> SoftwareKey {
    SoftwareKey::new(9, ISSUER.trim_start_matches("https://"))
}

/// An authenticator's response, after a byte that selects its kind: an attestation object, authenticator data (which is
/// then signed), or the whole answer as JSON. A passkey is added or accepted only for this site, and with the user
/// present.
pub fn fuzz_passkey(data: &[u8]) -> bool {
    let Some((kind, bytes)) = data.split_first() else { return false };
    let Browser { session, creation_options: new, request_options: old, view_with_passkey: after } = &*BROWSER;
    let add = |answer| AddPasskey { session: session.clone(), name: String::new(), answer };
    let site = Sha256::digest(&authenticator().site);
    match kind {
        0 => {
            let mut made = authenticator().create(new);
            made.response.attestation_object = bytes.to_vec();
            let is_added = matches!(immediate_response(PROVIDER.decide(&add(made))), Some(Ok(_)));
            assert!(!is_added || bytes.windows(32).any(|part| part == &site[..]));
            is_added
        }
        1 => {
            let mut shown = authenticator().get(old);
            let AuthenticatorResponse { client_data, authenticator_data, signature, .. } = &mut shown.response;
            *authenticator_data = bytes.to_vec();
            *signature = authenticator().sign(&[bytes, &Sha256::digest(client_data)].concat());
            let question = LogInWithPasskey { browser: "browser".to_owned().into(), answer: shown };
            let is_in = matches!(immediate_response(PROVIDER.decide_on(after, &question)), Some(Ok(_)));
            assert!(
                !is_in || bytes[..32] == site[..] && bytes[32] & 5 == 5,
                "somebody was there, and showed a finger"
            );
            is_in
        }
        _ => {
            let read = serde_json::from_slice::<PublicKeyCredential>(bytes);
            read.is_ok_and(|read| matches!(immediate_response(PROVIDER.decide(&add(read))), Some(Ok(_))))
        }
    }
}

pub fn passkey_seeds() -> Vec<Vec<u8>> {
    let Browser { creation_options: new, request_options: old, .. } = &*BROWSER;
    let (made, shown) = (authenticator().create(new), authenticator().get(old));
    let whole = authenticator().create_json(new).to_string();
    let inputs = [made.response.attestation_object, shown.response.authenticator_data, whole.into_bytes()];
    inputs.into_iter().zip(0_u8..).map(|(input, kind)| [&[kind], &input[..]].concat()).collect()
}

/// A client certificate. Its thumbprint is the hash of all its bytes, and it authenticates only names that it contains.
pub fn fuzz_certificate(data: &[u8]) -> bool {
    let mut is_proven = false;
    for is_vouched_for in [false, true] {
        let Some(read) = ClientCertificate::read(data, is_vouched_for) else { return false };
        assert_eq!(read.thumbprint(), URL_SAFE_NO_PAD.encode(Sha256::digest(data)));
        let request = client_request("grant_type=client_credentials&client_id=bank").expect("a small form");
        is_proven = matches!(PROVIDER.request_tokens(request.with_certificate(Some(Arc::new(read)))), Some(Ok(_)));
        assert!(!is_proven || is_vouched_for && data.windows(4).any(|part| part == b"bank"));
    }
    is_proven
}

pub fn certificate_seeds() -> Vec<Vec<u8>> {
    let made = |algorithm| {
        let mut params = rcgen::CertificateParams::new(["bank.example".to_owned(), "10.0.0.1".to_owned()]);
        let params = params.as_mut().expect("two names");
        params.distinguished_name = rcgen::DistinguishedName::new();
        params.distinguished_name.push(rcgen::DnType::CommonName, "bank");
        let key = rcgen::KeyPair::generate_for(algorithm).expect("a key");
        params.self_signed(&key).expect("a certificate").der().to_vec()
    };
    vec![made(&rcgen::PKCS_ECDSA_P256_SHA256), made(&rcgen::PKCS_ED25519)]
}

/// The metadata of a dynamic registration. The app gets only what every self-registered app may have.
pub fn fuzz_registration(data: &[u8]) -> bool {
    let Ok(document) = serde_json::from_slice::<Json>(data) else { return false };
    let world = &PROVIDER.flow.world;
    let config = Arc::new(Config { registration: Registration::Open, ..config() });
    let state = View { config, ..world.view.clone() };
    let Outcome::Done { answer: Ok(told), changes } = PROVIDER.decide_on(&state, &Register::new(document, None))
    else {
        return false;
    };
    assert!(told["client_id"].is_string());
    let puts = changes.iter().filter_map(|change| match change {
        Change::Put(cell, value) if cell.collection == Client::COLLECTION => value.read::<Client>(),
        _ => None,
    });
    for client in puts {
        let is_usual = |grant: &String| ["authorization_code", "refresh_token"].contains(&grant.as_str());
        assert!(client.grants.iter().all(is_usual) && !client.introspects_all);
    }
    true
}

pub fn registration_seeds() -> Vec<Vec<u8>> {
    let usual = json!({ "client_name": "An app", "redirect_uris": ["https://new.example/back"], "contacts": ["a@b.example"] });
    let keys: Json = serde_json::from_str(&PROVIDER.key.jwks()).expect("JSON");
    let signing = json!({
        "redirect_uris": ["https://new.example/back"], "token_endpoint_auth_method": "private_key_jwt", "jwks": keys,
        "application_type": "web", "subject_type": "pairwise", "id_token_signed_response_alg": "ES256",
        "default_max_age": 60, "backchannel_logout_uri": "https://new.example/out", "dpop_bound_access_tokens": true,
    });
    [usual, signing].map(|document| document.to_string().into_bytes()).into()
}

/// An operator proof is valid only if it was signed with the node's identity.
pub fn fuzz_operator_proof(data: &[u8]) -> bool {
    let Ok(header) = str::from_utf8(data) else { return false };
    let world = &PROVIDER.flow.world;
    let (good, key) = proof();
    let verifier = world.crypto.ecdsa.verifying_key(&key.public()).expect("a key");
    let judged = operator::verify(header, &REQUEST, &*verifier, world.now);
    assert_eq!(judged.is_ok(), header == good);
    judged.is_ok()
}

const REQUEST: operator::Request<'_> =
    operator::Request { node: [1; 16], method: "POST", target: "/api/admin/users", body: b"{}" };

fn proof() -> (String, Arc<dyn SigningKey>) {
    let (_, key) = soft_crypto(5).generate_signing_key();
    (operator::sign(&REQUEST, &*key, NOW, [2; 16]), key)
}

pub fn operator_proof_seeds() -> Vec<Vec<u8>> {
    vec![proof().0.into_bytes()]
}

/// A PROXY protocol header: a complete one yields the caller's address, and a truncated one yields none.
pub fn fuzz_proxy_header(bytes: &[u8]) -> bool {
    let Ok(named) = callers::parse_proxy_header(bytes) else { return false };
    if let Some((_, less)) = bytes.split_last() {
        assert!(callers::parse_proxy_header(less).is_err(), "a header has one end");
    }
    named.is_some()
}

/// PROXY protocol headers of both versions and both address families.
pub fn proxy_header_seeds() -> Vec<Vec<u8>> {
    let binary = |family: u8, addresses: &[u8]| {
        [&b"\r\n\r\n\0\r\nQUIT\n\x21"[..], &[family, 0, addresses.len() as u8], addresses].concat()
    };
    vec![
        b"PROXY TCP4 192.0.2.1 198.51.100.1 56324 443\r\n".to_vec(),
        b"PROXY TCP6 2001:db8::1 2001:db8::2 56324 443\r\n".to_vec(),
        binary(0x11, &[192, 0, 2, 1, 198, 51, 100, 1, 220, 4, 1, 187]),
        binary(0x21, &[7; 36]),
        binary(0x11, &[7; 20]),
    ]
}
