//! Client certificates (RFC 8705): a client authenticates with the certificate of its TLS connection, and its tokens can be bound to that
//! certificate.

use core::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use const_oid::ObjectIdentifier;
use der::asn1::{OctetString, UintRef};
use der::{Decode, Encode, Reader, SliceReader};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use spki::SubjectPublicKeyInfoRef;
use x509_cert::Certificate;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use super::OAuthError;
use super::client_keys::has_matching_key;
use super::jose::thumbprint;
use crate::request::{Context, EarlyExit};
use crate::state::{Client, ClientAuthMethod};
use crate::time::Wall;

const EC_PUBLIC_KEY_OID: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");
const RSA_OID: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");
const ED25519_OID: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");
/// Elliptic curves, with their names in a JWK.
const CURVES: [(ObjectIdentifier, &str); 3] = [
    (ObjectIdentifier::new_unwrap("1.2.840.10045.3.1.7"), "P-256"),
    (ObjectIdentifier::new_unwrap("1.3.132.0.34"), "P-384"),
    (ObjectIdentifier::new_unwrap("1.3.132.0.35"), "P-521"),
];

/// The client certificate of a TLS connection. In the handshake the client proved that it has the private key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCertificate {
    /// SHA-256 of the whole certificate, in base64url.
    thumbprint: String,
    /// The JWK thumbprint of the certificate's public key (RFC 7638).
    key_thumbprint: Option<String>,
    /// The certificate's subject, as RFC 4514 writes it.
    subject: String,
    subject_alt_names: Vec<GeneralName>,
    not_before: Wall,
    not_after: Wall,
    is_trusted: bool,
}

impl ClientCertificate {
    /// Parses a client certificate. `is_trusted` states whether a trusted CA signed it.
    pub fn read(der: &[u8], is_trusted: bool) -> Option<ClientCertificate> {
        let certificate = Certificate::from_der(der).ok()?;
        let tbs = certificate.tbs_certificate();
        let names = tbs.get_extension::<SubjectAltName>().ok()?.map(|(_, SubjectAltName(names))| names);
        let seconds = |time: x509_cert::time::Time| Wall::from_seconds(time.to_unix_duration().as_secs());
        Some(ClientCertificate {
            thumbprint: URL_SAFE_NO_PAD.encode(Sha256::digest(der)),
            key_thumbprint: tbs
                .subject_public_key_info()
                .to_der()
                .ok()
                .and_then(|key| thumbprint(&spki_to_jwk(&key)?)),
            subject: tbs.subject().to_string(),
            subject_alt_names: names.unwrap_or_default(),
            not_before: seconds(tbs.validity().not_before),
            not_after: seconds(tbs.validity().not_after),
            is_trusted,
        })
    }

    /// The thumbprint by which tokens are bound to the certificate (section 3.1).
    pub fn thumbprint(&self) -> &str {
        &self.thumbprint
    }

    /// Whether the certificate belongs to this client: by the name in the client's profile, or by a key of its key set (section 2).
    pub(super) fn belongs_to_client(&self, on: &Context<'_>, client: &Client) -> Result<bool, EarlyExit<OAuthError>> {
        match client.auth_method {
            ClientAuthMethod::TlsClient => {
                let is_current = self.not_before <= on.now.wall && on.now.wall < self.not_after;
                Ok(self.is_trusted && is_current && self.matches_registered_name(client))
            }
            ClientAuthMethod::SelfSignedTls => {
                // A self-signed certificate has no chain to validate: the registered key is the trust anchor (section
                // 2.2).
                let is_same_key =
                    |key: &Value| self.key_thumbprint.is_some() && thumbprint(key) == self.key_thumbprint;
                has_matching_key(on, client.into(), is_same_key)
            }
            _ => Ok(false),
        }
    }

    /// Whether the certificate has the name that the client's profile gives. A profile has exactly one.
    fn matches_registered_name(&self, client: &Client) -> bool {
        let Some((field, wanted)) = client.certificate_name() else { return false };
        let is_wanted = |name: &GeneralName| match (field, name) {
            ("tls_client_auth_san_dns", GeneralName::DnsName(name)) => name.as_str().eq_ignore_ascii_case(wanted),
            ("tls_client_auth_san_uri", GeneralName::UniformResourceIdentifier(name)) => name.as_str() == wanted,
            ("tls_client_auth_san_email", GeneralName::Rfc822Name(name)) => name.as_str() == wanted,
            ("tls_client_auth_san_ip", GeneralName::IpAddress(name)) => {
                ip_address(name).is_some_and(|address| wanted.parse() == Ok(address))
            }
            _ => false,
        };
        match field {
            "tls_client_auth_subject_dn" => self.subject == normalize_dn(wanted),
            _ => self.subject_alt_names.iter().any(is_wanted),
        }
    }
}

/// Normalizes a distinguished name for comparison, so that escaping and spaces after commas do not matter.
fn normalize_dn(name: &str) -> String {
    let mut compact = String::with_capacity(name.len());
    for char in name.trim().chars() {
        let is_space_after_comma = char == ' ' && compact.ends_with(',') && !compact.ends_with("\\,");
        if !is_space_after_comma {
            compact.push(char);
        }
    }
    compact.parse::<x509_cert::name::Name>().map_or(compact, |name| name.to_string())
}

fn ip_address(bytes: &OctetString) -> Option<IpAddr> {
    let bytes = bytes.as_bytes();
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// The key of a certificate as JSON (RFC 7517).
fn spki_to_jwk(der: &[u8]) -> Option<Value> {
    let key = SubjectPublicKeyInfoRef::from_der(der).ok()?;
    let bytes = key.subject_public_key.as_bytes()?;
    let base64url = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    match key.algorithm.oid {
        EC_PUBLIC_KEY_OID => {
            let curve = key.algorithm.parameters_oid().ok()?;
            let (_, curve) = CURVES.iter().find(|(known, _)| *known == curve)?;
            // The prefix 4 marks an uncompressed point (SEC 1), the only form that contains both coordinates.
            let point = bytes.strip_prefix(&[4])?;
            let (x, y) = point.split_at(point.len() / 2);
            Some(json!({ "kty": "EC", "crv": curve, "x": base64url(x), "y": base64url(y) }))
        }
        RSA_OID => {
            let mut reader = SliceReader::new(bytes).ok()?;
            let numbers =
                reader.sequence(|inner| Ok::<_, der::Error>((UintRef::decode(inner)?, UintRef::decode(inner)?)));
            let (modulus, exponent) = numbers.ok()?;
            Some(json!({ "kty": "RSA", "n": base64url(modulus.as_bytes()), "e": base64url(exponent.as_bytes()) }))
        }
        ED25519_OID => Some(json!({ "kty": "OKP", "crv": "Ed25519", "x": base64url(bytes) })),
        _ => None,
    }
}
