//! Reads PEM certificates and private keys, including files saved by Windows tools. The error for any other format
//! names the command that converts it. Messages never contain key material.

use std::path::Path;

use rustls::crypto::CryptoProvider;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use x509_cert::Certificate;
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode, Tag, Tagged};
use zeroize::Zeroizing;

use crate::crypto::secret_text;
use crate::pki::key_type::{self, sequence_fields};

/// The maximum file size. A system CA bundle is about 250 KB.
const MAX_BYTES: u64 = 16 << 20;

/// The problem with a certificate signing request in place of a certificate.
const CSR_ERROR: &str = "contains a certificate signing request: use the certificate that the CA issued for it";

/// A format of certificates and keys that is not accepted here.
struct UnsupportedFormat {
    matches: fn(&[u8]) -> bool,
    name: &'static str,
    /// The command that converts a file in this format to PEM.
    convert_command: &'static str,
}

const UNSUPPORTED_FORMATS: &[UnsupportedFormat] = &[
    UnsupportedFormat {
        matches: is_pfx,
        name: "a PFX (PKCS#12) file",
        convert_command: "`openssl pkcs12 -nodes -in FILE -out both.pem`, and use the result as both certificate and key",
    },
    UnsupportedFormat {
        matches: is_der_certificate,
        name: "a DER-encoded certificate",
        convert_command: "`openssl x509 -inform der -in FILE -out server.pem`",
    },
    UnsupportedFormat {
        matches: is_der,
        name: "DER-encoded",
        convert_command: "`openssl pkey -inform der -in FILE -out server.key`",
    },
    UnsupportedFormat {
        matches: |text| contains(text, "BEGIN PKCS7"),
        name: "a PKCS#7 file",
        convert_command: "`openssl pkcs7 -print_certs -in FILE -out server.pem`",
    },
];

/// All certificates of a file, in its order.
pub(crate) fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    parse_certificates(&read(path)?)
}

pub(crate) fn parse_certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text).collect();
    match found {
        Ok(found) if !found.is_empty() => Ok(found),
        Ok(_) if contains(text, "CERTIFICATE REQUEST") => Err(CSR_ERROR.to_owned()),
        Ok(_) if contains(text, "BEGIN TRUSTED CERTIFICATE") => {
            Err("contains a certificate with OpenSSL trust settings: remove them with `openssl x509`".to_owned())
        }
        Ok(_) if contains(text, "PRIVATE KEY") => Err("contains a private key but no PEM certificate".to_owned()),
        Ok(_) => Err("contains no PEM certificate".to_owned()),
        Err(problem) => Err(format!("contains a damaged PEM certificate: {problem}")),
    }
}

/// All revocation lists of a file.
pub(crate) fn read_crls(path: &Path) -> Result<Vec<CertificateRevocationListDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(&read(path)?).collect();
    match found {
        Ok(lists) if lists.is_empty() => Err("contains no PEM certificate revocation list (X509 CRL)".to_owned()),
        Ok(lists) => Ok(lists),
        Err(problem) => Err(problem.to_string()),
    }
}

pub(crate) fn read_private_key(path: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let text = read(path)?;
    if contains(&text, "BEGIN ENCRYPTED PRIVATE KEY") || contains(&text, "Proc-Type: 4,ENCRYPTED") {
        let remedy = "decrypt it with `openssl pkey -in FILE -out server.key`";
        return Err(format!("is encrypted with a passphrase: {remedy}"));
    }
    PrivateKeyDer::from_pem_slice(&text).map_err(|_| explain_missing_key(&text))
}

/// Describes what a file contains instead of a usable private key.
fn explain_missing_key(text: &[u8]) -> String {
    let unsupported = |kind: &str| format!("contains {kind}, which is not supported: {}", key_type::REMEDY);
    match () {
        () if contains(text, "BEGIN OPENSSH PRIVATE KEY") => unsupported("an OpenSSH key"),
        () if contains(text, "BEGIN DSA PRIVATE KEY") => unsupported("a key of type DSA"),
        () if contains(text, "PRIVATE KEY") => "contains a damaged private key: copy the file again".to_owned(),
        () if contains(text, "CERTIFICATE REQUEST") => {
            "contains a certificate signing request: use the private key that the request was created with".to_owned()
        }
        () if contains(text, "BEGIN CERTIFICATE") => "contains a certificate but no private key".to_owned(),
        () if contains(text, "PUBLIC KEY") => "contains a public key: use the matching private key".to_owned(),
        () => "contains no PEM private key".to_owned(),
    }
}

/// Whether the file for the certificate contains the key, and the other way around.
pub(crate) fn are_cert_and_key_swapped(cert: &Path, key: &Path) -> bool {
    read(cert).is_ok_and(|text| contains(&text, "PRIVATE KEY"))
        && read_certificates(key).is_ok()
        && read_private_key(key).is_err()
}

/// Orders a chain for TLS, with the certificate for this key first. Returns `None` if no certificate matches the key.
pub(crate) fn order_chain(
    mut found: Vec<CertificateDer<'static>>,
    key: &PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Option<Vec<CertificateDer<'static>>> {
    let signer = provider.key_provider.load_private_key(key.clone_key()).ok()?;
    let matches_key = |certificate: &CertificateDer<'static>| {
        CertifiedKey::new(vec![certificate.clone()], signer.clone()).keys_match().is_ok()
    };
    let leaf_index = found.iter().position(matches_key)?;
    // Some CAs and tools write the chain in reverse order, with the root first.
    if leaf_index > 0 && leaf_index + 1 == found.len() {
        found.reverse();
    } else {
        found[..=leaf_index].rotate_right(1);
    }
    Some(found)
}

/// The server's own certificate in a chain that is not empty, in any order: the first one that issued none of the others.
pub(crate) fn find_leaf(mut found: Vec<CertificateDer<'static>>) -> CertificateDer<'static> {
    let parsed: Vec<Option<Certificate>> = found.iter().map(|der| Certificate::from_der(der).ok()).collect();
    let is_issuer = |one: &Certificate| {
        let subject = one.tbs_certificate().subject();
        parsed.iter().flatten().any(|other| other != one && other.tbs_certificate().issuer() == subject)
    };
    let leaf_index = parsed.iter().position(|one| !one.as_ref().is_some_and(is_issuer));
    found.swap_remove(leaf_index.unwrap_or_default())
}

/// Reads a text file, and explains how to convert the binary formats of certificates and keys.
fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, String> {
    let bytes = secret_text::read_limited(path, MAX_BYTES).map_err(|e| e.to_string())?;
    let bytes = bytes.ok_or_else(|| format!("is larger than {MAX_BYTES} bytes"))?;
    // A signing request also passes `is_der_certificate`, so it is detected first.
    if is_der_request(&bytes) {
        return Err(CSR_ERROR.to_owned());
    }
    if let Some(unsupported) = UNSUPPORTED_FORMATS.iter().find(|unsupported| (unsupported.matches)(&bytes)) {
        let command = unsupported.convert_command.replace("FILE", &path.display().to_string());
        return Err(format!("is {}, but PEM is required: convert it with {command}", unsupported.name));
    }
    let text = secret_text::decode(&bytes).map_err(|error| format!("line {}: {error}", error.line))?;
    Ok(Zeroizing::new(text.as_bytes().to_vec()))
}

fn contains(text: &[u8], needle: &str) -> bool {
    text.windows(needle.len()).any(|window| window == needle.as_bytes())
}

/// The content of an ASN.1 sequence whose length takes one or two bytes.
fn sequence_content(bytes: &[u8]) -> Option<&[u8]> {
    match bytes {
        [0x30, 0x82, _, _, rest @ ..] | [0x30, 0x81, _, rest @ ..] => Some(rest),
        [0x30, length, rest @ ..] if *length < 0x80 => Some(rest),
        _ => None,
    }
}

fn is_der(bytes: &[u8]) -> bool {
    sequence_content(bytes).is_some_and(|inner| matches!(inner, [0x30 | 0x02, ..]))
}

fn is_der_certificate(bytes: &[u8]) -> bool {
    signed_fields(bytes).is_some()
}

/// A request has four fields, and a certificate at least six (RFC 2986, section 4.1; RFC 5280, section 4.1).
fn is_der_request(bytes: &[u8]) -> bool {
    signed_fields(bytes).is_some_and(|signed| signed.len() == 4 && signed[3].tag().is_context_specific())
}

/// The fields under the signature of a DER-encoded certificate or request.
fn signed_fields(bytes: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    match sequence_fields(bytes)?[..] {
        [signed, _, signature] if signature.tag() == Tag::BitString => signed.decode_as().ok(),
        _ => None,
    }
}

fn is_pfx(bytes: &[u8]) -> bool {
    // A PFX structure starts with its version, the integer 3 (RFC 7292, section 4).
    sequence_content(bytes).is_some_and(|inner| inner.starts_with(&[0x02, 0x01, 0x03]))
}
