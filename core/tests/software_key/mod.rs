//! A software passkey that emulates both the authenticator and the browser.
#![allow(dead_code, reason = "each test uses a part of it")]

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::Encoder;
use p256::ecdsa::signature::Signer;
use p256::ecdsa::{Signature, SigningKey};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use symbolon_core::crypto::{JwsAlgorithm, JwsSigning};
use symbolon_core::login::webauthn::PublicKeyCredential;

/// An authenticator with one credential.
pub struct SoftwareKey {
    key: Key,
    /// The public key that the authenticator reports; `None` for its real key.
    cose: Option<Vec<u8>>,
    pub credential: Vec<u8>,
    /// The site on which the browser is.
    pub origin: String,
    /// The site for which the authenticator answers.
    pub site: String,
    /// Whether the authenticator verifies its user, by PIN or fingerprint.
    pub verifies: bool,
    /// The user handle that the authenticator stores.
    pub handle: Option<String>,
    /// Further flags of the authenticator data.
    pub flags: u8,
}

enum Key {
    Es256(Box<SigningKey>),
    OtherAlgorithm(Arc<dyn JwsSigning>),
}

const PRESENT: u8 = 0x01;
const VERIFIED: u8 = 0x04;
const ATTESTED: u8 = 0x40;

impl SoftwareKey {
    pub fn new(fill: u8, site: &str) -> SoftwareKey {
        SoftwareKey {
            key: Key::Es256(Box::new(SigningKey::from_slice(&[fill; 32]).expect("a scalar"))),
            cose: None,
            credential: vec![fill; 40],
            origin: format!("https://{site}"),
            site: site.to_owned(),
            verifies: true,
            handle: None,
            flags: 0,
        }
    }

    /// A passkey with an Ed25519 or RSA key.
    pub fn with_key(fill: u8, site: &str, key: Arc<dyn JwsSigning>) -> SoftwareKey {
        SoftwareKey { key: Key::OtherAlgorithm(key), ..SoftwareKey::new(fill, site) }
    }

    /// A passkey that reports `cose` as its public key.
    pub fn with_cose_key(fill: u8, site: &str, cose: Vec<u8>) -> SoftwareKey {
        SoftwareKey { cose: Some(cose), ..SoftwareKey::new(fill, site) }
    }

    /// The public key, as a COSE key.
    pub fn public(&self) -> Vec<u8> {
        let key = match &self.key {
            Key::Es256(key) => {
                let point = key.verifying_key().to_sec1_point(false);
                return cose(2, -7, Some(1), &[(-2, &point.as_bytes()[1..33]), (-3, &point.as_bytes()[33..])]);
            }
            Key::OtherAlgorithm(key) => key.public(),
        };
        match key.algorithm() {
            JwsAlgorithm::EdDsa => cose(1, -8, Some(6), &[(-2, key.bytes())]),
            JwsAlgorithm::Rs256 => cose(3, -257, None, &[(-1, key.bytes()), (-2, &[1, 0, 1])]),
            other => panic!("no authenticator has keys for {other:?}"),
        }
    }

    fn client_data(&self, kind: &str, options: &Value) -> Vec<u8> {
        json!({ "type": kind, "challenge": options["challenge"], "origin": self.origin, "crossOrigin": false })
            .to_string()
            .into_bytes()
    }

    fn authenticator_data(&self, flags: u8) -> Vec<u8> {
        let verified = if self.verifies { VERIFIED } else { 0 };
        [&Sha256::digest(&self.site)[..], &[PRESENT | verified | flags | self.flags], &[0; 4]].concat()
    }

    /// The browser's response when it creates a passkey.
    pub fn create(&mut self, options: &Value) -> PublicKeyCredential {
        parse_credential(self.create_json(options))
    }

    /// The browser's response when it signs in with a passkey.
    pub fn get(&self, options: &Value) -> PublicKeyCredential {
        parse_credential(self.get_json(options))
    }

    /// `navigator.credentials.create()`.
    pub fn create_json(&mut self, options: &Value) -> Value {
        self.handle = options["user"]["id"].as_str().map(str::to_owned);
        let cose = self.cose.clone().unwrap_or_else(|| self.public());
        let length = u16::try_from(self.credential.len()).expect("short").to_be_bytes();
        let data = [&self.authenticator_data(ATTESTED)[..], &[0; 16], &length, &self.credential, &cose].concat();
        let mut object = Vec::new();
        let mut e = Encoder::new(&mut object);
        e.map(3).and_then(|e| e.str("fmt")?.str("none")?.str("attStmt")?.map(0)).expect("memory");
        e.str("authData").and_then(|e| e.bytes(&data)).expect("memory");
        self.credential_json(json!({
            "clientDataJSON": base64url(&self.client_data("webauthn.create", options)),
            "attestationObject": base64url(&object),
            "transports": ["internal"],
        }))
    }

    /// Signs a message. An ES256 signature is in DER and has a high S, like half of those from real authenticators.
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        let key = match &self.key {
            Key::Es256(key) => key,
            Key::OtherAlgorithm(key) => return key.sign(message),
        };
        let signature: Signature = key.sign(message);
        let low = signature.normalize_s();
        let high = Signature::from_scalars(low.r().to_bytes(), (-*low.s()).to_bytes()).expect("in range");
        high.to_der().as_bytes().to_vec()
    }

    /// `navigator.credentials.get()`.
    pub fn get_json(&self, options: &Value) -> Value {
        let (client, data) = (self.client_data("webauthn.get", options), self.authenticator_data(0));
        self.credential_json(json!({
            "clientDataJSON": base64url(&client),
            "authenticatorData": base64url(&data),
            "signature": base64url(&self.sign(&[&data[..], &Sha256::digest(&client)].concat())),
            "userHandle": self.handle,
        }))
    }

    fn credential_json(&self, response: Value) -> Value {
        let id = base64url(&self.credential);
        json!({ "id": id, "rawId": id, "type": "public-key", "response": response, "clientExtensionResults": {} })
    }
}

/// A COSE key: its type, its algorithm, perhaps its curve, and its numbers.
pub fn cose(kind: u8, algorithm: i16, curve: Option<u8>, numbers: &[(i8, &[u8])]) -> Vec<u8> {
    let mut cose = Vec::new();
    let mut e = Encoder::new(&mut cose);
    let members = 2 + u64::from(curve.is_some()) + numbers.len() as u64;
    e.map(members).and_then(|e| e.u8(1)?.u8(kind)?.u8(3)?.i16(algorithm)).expect("memory");
    if let Some(curve) = curve {
        e.i8(-1).and_then(|e| e.u8(curve)).expect("memory");
    }
    for (label, number) in numbers {
        e.i8(*label).and_then(|e| e.bytes(number)).expect("memory");
    }
    cose
}

fn parse_credential(answer: Value) -> PublicKeyCredential {
    serde_json::from_value(answer).expect("what browsers write")
}

fn base64url(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}
