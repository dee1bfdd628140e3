//! The WebAuthn relying party: parses and verifies registration and authentication responses.
//!
//! ES256, Ed25519 and RS256 are supported, because some authenticators lack ES256; Windows Hello, for example, uses
//! RSA. Attestation is not verified (conveyance preference "none").

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::Decoder;
use minicbor::data::Type;
use serde::{Deserialize, Deserializer};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use crate::crypto::{Crypto, JwsAlgorithm, JwsPublicKey, signature_from_der};
use crate::uri;

/// The WebAuthn relying party. It is derived from the issuer URL, not from the address that a request used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelyingParty {
    /// The relying party id: the host's name.
    pub id: String,
    /// The origin of our pages.
    pub origin: String,
}

/// A browser's WebAuthn response, as serialized by `PublicKeyCredential.toJSON()` (Web Authentication Level 3,
/// section 5.1).
#[derive(Clone, Deserialize)]
pub struct PublicKeyCredential {
    /// The credential id.
    #[serde(rename = "rawId", deserialize_with = "bytes")]
    pub id: Vec<u8>,
    /// The authenticator's response.
    pub response: AuthenticatorResponse,
}

/// An authenticator's response: to the creation of a credential, or to a sign-in with an existing one.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "each field is the member of its name")]
pub struct AuthenticatorResponse {
    #[serde(rename = "clientDataJSON", deserialize_with = "bytes")]
    pub client_data: Vec<u8>,
    #[serde(default, deserialize_with = "bytes")]
    pub attestation_object: Vec<u8>,
    #[serde(default, deserialize_with = "bytes")]
    pub authenticator_data: Vec<u8>,
    #[serde(default, deserialize_with = "bytes")]
    pub signature: Vec<u8>,
    /// The subject identifier of the owner, if the authenticator keeps it.
    #[serde(default, deserialize_with = "bytes")]
    pub user_handle: Vec<u8>,
    /// How the browser can reach the authenticator, such as `usb`. Only a registration response has them.
    pub transports: Option<Vec<String>>,
}

/// The client data collected by the browser (section 5.8.1).
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ClientData {
    r#type: String,
    challenge: String,
    origin: String,
    #[serde(default)]
    cross_origin: bool,
}

/// The credential from a verified registration response.
pub(super) struct RegisteredCredential {
    pub key: JwsPublicKey,
    pub is_synced: bool,
    /// Whether the authenticator verified its owner.
    pub is_user_verified: bool,
}

/// The authenticator data of a signed WebAuthn response.
pub(super) struct AuthenticatorData {
    /// Whether the authenticator verified its owner: by a PIN, a fingerprint or a face.
    pub is_user_verified: bool,
}

/// The reason why a response is rejected.
pub(super) type WebAuthnError = &'static str;

// Flags of authenticator data (section 6.1).
const USER_PRESENT: u8 = 0x01;
const USER_VERIFIED: u8 = 0x04;
const BACKUP_ELIGIBLE: u8 = 0x08;
const BACKED_UP: u8 = 0x10;
const ATTESTED_DATA: u8 = 0x40;

/// The supported COSE algorithm identifiers (RFC 9053, section 2; RFC 8812, section 2), in order of preference.
pub(super) const ALGORITHMS: [i64; 3] = [ES256, EDDSA, RS256];
const ES256: i64 = -7;
const EDDSA: i64 = -8;
const RS256: i64 = -257;
/// The exponent of every RSA key that an authenticator makes: 65537.
const RSA_EXPONENT: [u8; 3] = [1, 0, 1];

/// Authenticator data before the credential: hash of the relying party id, flags, signature count.
const AUTH_DATA_HEADER_BYTES: usize = 37;
/// The offset of the credential ID, which follows the header, the AAGUID and the ID's length.
const CREDENTIAL_OFFSET: usize = AUTH_DATA_HEADER_BYTES + 16 + 2;

impl RelyingParty {
    /// The relying party of an issuer. `None` if its host is an IP address, for which browsers make no passkeys.
    pub fn for_issuer(issuer: &str) -> Option<RelyingParty> {
        uri::domain_and_origin(issuer).map(|(id, origin)| RelyingParty { id, origin })
    }

    /// Verifies a registration response. The caller checks the challenge.
    pub(super) fn verify_registration(
        &self,
        credential: &PublicKeyCredential,
    ) -> Result<RegisteredCredential, WebAuthnError> {
        self.check_client_data(credential, "webauthn.create")?;
        let malformed = "the attestation object is malformed";
        let data = authenticator_data(&credential.response.attestation_object).ok_or(malformed)?;
        let flags = self.verified_flags(data)?;
        if flags & ATTESTED_DATA == 0 {
            return Err("the attestation object contains no credential");
        }
        let length = data.get(CREDENTIAL_OFFSET - 2..CREDENTIAL_OFFSET).ok_or(malformed)?;
        let end = CREDENTIAL_OFFSET + usize::from(u16::from_be_bytes([length[0], length[1]]));
        if data.get(CREDENTIAL_OFFSET..end) != Some(credential.id.as_slice()) {
            return Err("the credential ID does not match the attestation object");
        }
        let key = data
            .get(end..)
            .and_then(parse_cose_key)
            .ok_or("its key must use ES256, EdDSA (Ed25519) or RS256 (2048 to 4096 bits)")?;
        Ok(RegisteredCredential {
            key,
            is_synced: flags & BACKUP_ELIGIBLE != 0,
            is_user_verified: flags & USER_VERIFIED != 0,
        })
    }

    /// Verifies an authentication response. The caller checks the challenge.
    ///
    /// The signature counter is ignored. Synced passkeys have none, and a node may receive counts out of order, so a
    /// cloned authenticator could not be distinguished from a delay.
    pub(super) fn verify_assertion(
        &self,
        crypto: &Crypto,
        credential: &PublicKeyCredential,
        key: &JwsPublicKey,
    ) -> Result<AuthenticatorData, WebAuthnError> {
        self.check_client_data(credential, "webauthn.get")?;
        let AuthenticatorResponse { client_data, authenticator_data, signature, .. } = &credential.response;
        let flags = self.verified_flags(authenticator_data)?;
        let signed = [&authenticator_data[..], &Sha256::digest(client_data)].concat();
        // Only signatures of ECDSA are wrapped in DER (section 6.5.5).
        let signature = match key.algorithm() {
            JwsAlgorithm::Es256 => signature_from_der(signature).map(|signature| signature.to_vec()),
            JwsAlgorithm::EdDsa | JwsAlgorithm::Rs256 | JwsAlgorithm::MlDsa44 => Some(signature.clone()),
        };
        let key = crypto.jws_verifier(key);
        let is_valid = key.zip(signature).is_some_and(|(key, signature)| key.verify(&signed, &signature));
        if is_valid {
            Ok(AuthenticatorData { is_user_verified: flags & USER_VERIFIED != 0 })
        } else {
            Err("its signature is invalid")
        }
    }

    /// Checks the kind and the origin of an answer. The caller checks the challenge.
    fn check_client_data(&self, credential: &PublicKeyCredential, kind: &str) -> Result<(), WebAuthnError> {
        let data = credential.client_data().ok_or("the browser's client data is malformed")?;
        if data.r#type != kind {
            return Err("the response is for a different WebAuthn operation");
        }
        // The browser sets the origin, so this rejects a response that was obtained on a phishing site or in another
        // site's frame.
        match data.origin == self.origin && !data.cross_origin {
            true => Ok(()),
            false => Err("the page's origin does not match the issuer URL"),
        }
    }

    fn verified_flags(&self, data: &[u8]) -> Result<u8, WebAuthnError> {
        let malformed = "the authenticator data is malformed";
        let head = data.get(..AUTH_DATA_HEADER_BYTES).ok_or(malformed)?;
        if !bool::from(head[..32].ct_eq(&Sha256::digest(&self.id)[..])) {
            return Err("it is registered for a different site (relying party ID)");
        }
        // A credential that cannot be backed up must not claim to be (sections 7.1 and 7.2).
        if head[32] & (BACKUP_ELIGIBLE | BACKED_UP) == BACKED_UP {
            return Err(malformed);
        }
        if head[32] & USER_PRESENT != 0 {
            Ok(head[32])
        } else {
            Err("the authenticator did not confirm user presence")
        }
    }
}

impl PublicKeyCredential {
    /// The challenge that was answered, as it was sent.
    pub(super) fn challenge(&self) -> Option<String> {
        self.client_data().map(|data| data.challenge)
    }

    fn client_data(&self) -> Option<ClientData> {
        serde_json::from_slice(&self.response.client_data).ok()
    }
}

fn authenticator_data(object: &[u8]) -> Option<&[u8]> {
    let mut d = Decoder::new(object);
    for _ in 0..d.map().ok()?? {
        if d.str().ok()? == "authData" {
            return d.bytes().ok();
        }
        d.skip().ok()?;
    }
    None
}

/// Parses a COSE key (RFC 9052, section 7). Its key type, curve and algorithm must be consistent.
pub(super) fn parse_cose_key(cose: &[u8]) -> Option<JwsPublicKey> {
    let mut d = Decoder::new(cose);
    let (mut kind, mut algorithm, mut curve, mut parts) = (0, 0, 0, [&[][..]; 3]);
    for _ in 0..d.map().ok()?? {
        // Label 1 is `kty` and label 3 is `alg`. The negative labels are `crv`, `x` and `y` for curves, and `n` and
        // `e` for RSA.
        match (d.i64().ok()?, d.datatype().ok()?) {
            (1, _) => kind = d.i64().ok()?,
            (3, _) => algorithm = d.i64().ok()?,
            (-1, Type::U8) => curve = d.i64().ok()?,
            (-1, Type::Bytes) => parts[0] = d.bytes().ok()?,
            (-2, Type::Bytes) => parts[1] = d.bytes().ok()?,
            (-3, Type::Bytes) => parts[2] = d.bytes().ok()?,
            _ => d.skip().ok()?,
        }
    }
    // Key types: 1 is OKP, 2 is EC2 and 3 is RSA. Curves: 1 is P-256 and 6 is Ed25519.
    match (kind, algorithm, curve, parts) {
        (2, ES256, 1, [_, x, y]) if x.len() == y.len() => {
            // The leading 4 marks an uncompressed point (SEC 1).
            JwsPublicKey::from_bytes(JwsAlgorithm::Es256, &[&[4], x, y].concat())
        }
        (1, EDDSA, 6, [_, point, _]) => JwsPublicKey::from_bytes(JwsAlgorithm::EdDsa, point),
        (3, RS256, _, [modulus, exponent, _]) if exponent == RSA_EXPONENT => {
            JwsPublicKey::from_bytes(JwsAlgorithm::Rs256, modulus)
        }
        _ => None,
    }
}

fn bytes<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?.unwrap_or_default();
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).map_err(serde::de::Error::custom)
}

impl std::fmt::Debug for PublicKeyCredential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("PublicKeyCredential")
    }
}
