//! A simulated browser and authenticator for passkeys (Web Authentication Level 3).

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use symbolon_core::login::LogInWithPasskey;
use symbolon_core::login::webauthn::{AuthenticatorResponse, PublicKeyCredential};
use symbolon_core::testkit::ISSUER;

use super::jwt::{Key, base64url};

// Flags of authenticator data (section 6.1).
const USER_PRESENT: u8 = 0x01;
const USER_VERIFIED: u8 = 0x04;
const ATTESTED_DATA: u8 = 0x40;

/// The inputs from which a browser and an authenticator build their response to one WebAuthn challenge.
#[derive(Clone)]
pub(crate) struct Ceremony {
    credential: Vec<u8>,
    key: Key,
    challenge: Value,
    kind: &'static str,
    origin: &'static str,
    rp_id: &'static str,
    flags: u8,
    /// The cookie of the browser that sends the answer.
    browser: String,
}

impl Ceremony {
    pub fn new(key: Key, options: &Value, browser: &str) -> Ceremony {
        Ceremony {
            credential: key.public_point().to_vec(),
            key,
            challenge: options["challenge"].clone(),
            kind: "webauthn.get",
            origin: ISSUER,
            rp_id: ISSUER.trim_start_matches("https://"),
            flags: USER_PRESENT | USER_VERIFIED,
            browser: browser.to_owned(),
        }
    }

    pub(crate) fn for_registration(self) -> Ceremony {
        Ceremony { kind: "webauthn.create", flags: self.flags | ATTESTED_DATA, ..self }
    }

    pub fn response(&self) -> PublicKeyCredential {
        let client = json!({ "type": self.kind, "challenge": self.challenge, "origin": self.origin }).to_string();
        let data = [&Sha256::digest(self.rp_id)[..], &[self.flags], &[0; 4]].concat();
        let signature = self.key.sign(&[&data[..], &Sha256::digest(&client)].concat());
        let response = AuthenticatorResponse {
            client_data: client.into_bytes(),
            attestation_object: if self.flags & ATTESTED_DATA == 0 { Vec::new() } else { self.attestation(&data) },
            authenticator_data: data,
            // The signature is encoded in DER. In core mode, both of its integers are always 32 bytes long.
            signature: [&[0x30, 68, 2, 32], &signature[..32], &[2, 32], &signature[32..]].concat(),
            user_handle: Vec::new(),
            transports: None,
        };
        PublicKeyCredential { id: self.credential.clone(), response }
    }

    /// The attestation object of the format `none` in CBOR, with the public key as COSE writes it.
    fn attestation(&self, head: &[u8]) -> Vec<u8> {
        let key = self.key.to_cose();
        // The 17 zero bytes are the 16-byte AAGUID and the high byte of the credential ID's length.
        let data = [head, &[0; 17], &[self.credential.len() as u8], &self.credential, &key].concat();
        [&b"\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x58"[..], &[data.len() as u8], &data].concat()
    }

    pub(crate) fn login_request(&self) -> LogInWithPasskey {
        LogInWithPasskey { browser: self.browser.clone().into(), answer: self.response() }
    }
}

impl Key {
    /// The public key, as a COSE key.
    pub(crate) fn to_cose(self) -> Vec<u8> {
        let point = self.public_point();
        [b"\xa5\x01\x02\x03\x26\x20\x01\x21\x58\x20", &point[1..33], b"\x22\x58\x20", &point[33..]].concat()
    }
}

/// A WebAuthn response as the script of a page sends it.
pub(crate) fn credential_json(PublicKeyCredential { id, response }: &PublicKeyCredential) -> Value {
    json!({ "rawId": base64url(id), "response": {
        "clientDataJSON": base64url(&response.client_data),
        "attestationObject": base64url(&response.attestation_object),
        "authenticatorData": base64url(&response.authenticator_data),
        "signature": base64url(&response.signature),
        "userHandle": base64url(&response.user_handle),
    } })
}
