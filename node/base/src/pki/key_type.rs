//! Explains why the type or size of a private key is not supported. Messages never contain key material.

use rustls_pki_types::PrivateKeyDer;
use x509_cert::der::asn1::{AnyRef, ObjectIdentifier};
use x509_cert::der::{Decode, Tag, Tagged};

const RSA_OID: &str = "1.2.840.113549.1.1.1";
const EC_OID: &str = "1.2.840.10045.2.1";
const ED25519: &str = "1.3.101.112";
/// P-256, P-384 and P-521.
const SUPPORTED_CURVES: [&str; 3] = ["1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];
const SUPPORTED_RSA_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;
/// The names of common algorithms and curves that are not supported.
const UNSUPPORTED_NAMES: [(&str, &str); 12] = [
    ("1.2.840.113549.1.1.10", "RSA-PSS"),
    ("1.2.840.10040.4.1", "DSA"),
    ("1.3.101.110", "X25519"),
    ("1.3.101.111", "X448"),
    ("1.3.101.113", "Ed448"),
    ("1.2.840.10045.3.1.1", "P-192"),
    ("1.3.132.0.33", "P-224"),
    ("1.3.132.0.10", "secp256k1"),
    ("1.3.36.3.3.2.8.1.1.7", "brainpoolP256r1"),
    ("1.3.36.3.3.2.8.1.1.11", "brainpoolP384r1"),
    ("1.3.36.3.3.2.8.1.1.13", "brainpoolP512r1"),
    ("1.2.156.10197.1.301", "SM2"),
];

/// The remedy for an unsupported key.
pub(crate) const REMEDY: &str = "get a certificate for a new key: ECDSA with the named curve P-256, P-384 or P-521, \
                                 or RSA with 2048 to 8192 bits";

/// Describes the key if its type or size is not supported; `None` if it is supported or cannot be parsed.
pub(crate) fn describe_unsupported(key: &PrivateKeyDer<'_>) -> Option<String> {
    let kind = match key {
        PrivateKeyDer::Pkcs1(_) => unsupported_rsa(key.secret_der()),
        // The curve is in the third field, inside an explicit tag (RFC 5915, section 3).
        PrivateKeyDer::Sec1(_) => {
            unsupported_curve(AnyRef::from_der(sequence_fields(key.secret_der())?.get(2)?.value()).ok()?)
        }
        _ => unsupported_pkcs8(key.secret_der()),
    };
    Some(format!("contains {}, which is not supported: {REMEDY}", kind?))
}

/// The fields of a DER-encoded sequence.
pub(crate) fn sequence_fields(der: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    Vec::from_der(der).ok()
}

/// The structure is that of RFC 5958, section 2.
fn unsupported_pkcs8(der: &[u8]) -> Option<String> {
    let fields = sequence_fields(der)?;
    let algorithm: Vec<AnyRef<'_>> = fields.get(1)?.decode_as().ok()?;
    match decode_oid(*algorithm.first()?)?.as_str() {
        RSA_OID => unsupported_rsa(fields.get(2)?.value()),
        EC_OID => unsupported_curve(*algorithm.get(1)?),
        ED25519 => None,
        other => Some(format!("a key of type {}", oid_display_name(other))),
    }
}

/// The modulus is the second field (RFC 8017, appendix A.1.2).
fn unsupported_rsa(der: &[u8]) -> Option<String> {
    let modulus = sequence_fields(der)?.get(1)?.value();
    // DER adds a zero byte before a positive integer whose high bit is set.
    let modulus = modulus.strip_prefix(&[0]).unwrap_or(modulus);
    let bits = modulus.len() * 8 - modulus.first()?.leading_zeros() as usize;
    (!SUPPORTED_RSA_BITS.contains(&bits)).then(|| format!("an RSA key of {bits} bits"))
}

fn unsupported_curve(parameters: AnyRef<'_>) -> Option<String> {
    if parameters.tag() == Tag::Sequence {
        return Some("an EC key with explicit curve parameters".to_owned());
    }
    let curve = decode_oid(parameters)?;
    (!SUPPORTED_CURVES.contains(&curve.as_str()))
        .then(|| format!("an EC key on the curve {}", oid_display_name(&curve)))
}

fn decode_oid(field: AnyRef<'_>) -> Option<String> {
    Some(field.decode_as::<ObjectIdentifier>().ok()?.to_string())
}

fn oid_display_name(identifier: &str) -> &str {
    UNSUPPORTED_NAMES.iter().find(|(known, _)| *known == identifier).map_or(identifier, |(_, name)| name)
}
