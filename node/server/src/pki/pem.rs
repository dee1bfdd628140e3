//! Certificates and private keys in PEM, as people, Windows and other programs save them. A file in another format is refused with the command that
//! converts it. Messages never show a key.

use std::path::Path;

use rustls::crypto::CryptoProvider;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use zeroize::Zeroizing;

use crate::crypto::secret_text;

/// The longest file that is read, in bytes: the authorities of a system take a quarter of a megabyte.
const MAX_BYTES: u64 = 16 << 20;

/// A format of certificates and keys that is not accepted here.
struct OtherForm {
    is_it: fn(&[u8]) -> bool,
    name: &'static str,
    /// The command that converts a file in this format to PEM.
    mend: &'static str,
}

const OTHER_FORMS: &[OtherForm] = &[
    OtherForm {
        is_it: is_pfx,
        name: "a PFX (PKCS#12) file",
        mend: "`openssl pkcs12 -nodes -in FILE -out both.pem`, and use the result as both certificate and key",
    },
    OtherForm {
        is_it: is_der_certificate,
        name: "a DER-encoded certificate",
        mend: "`openssl x509 -inform der -in FILE -out server.pem`",
    },
    OtherForm { is_it: is_der, name: "DER-encoded", mend: "`openssl pkey -inform der -in FILE -out server.key`" },
    OtherForm {
        is_it: |text| has(text, "BEGIN PKCS7"),
        name: "a PKCS#7 file",
        mend: "`openssl pkcs7 -print_certs -in FILE -out server.pem`",
    },
];

/// All certificates of a file, in its order.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    certificates_in(&read(path)?)
}

pub(crate) fn certificates_in(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text).collect();
    match found {
        Ok(found) if !found.is_empty() => Ok(found),
        Ok(_) if has(text, "BEGIN CERTIFICATE REQUEST") => {
            Err("contains a certificate signing request: use the certificate that the CA issued for it".to_owned())
        }
        Ok(_) if has(text, "PRIVATE KEY") => Err("contains a private key but no PEM certificate".to_owned()),
        Ok(_) => Err("contains no PEM certificate".to_owned()),
        Err(problem) => Err(format!("contains a damaged PEM certificate: {problem}")),
    }
}

/// All revocation lists of a file.
pub(crate) fn revocations(path: &Path) -> Result<Vec<CertificateRevocationListDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(&read(path)?).collect();
    match found {
        Ok(lists) if lists.is_empty() => Err("contains no PEM certificate revocation list (X509 CRL)".to_owned()),
        Ok(lists) => Ok(lists),
        Err(problem) => Err(problem.to_string()),
    }
}

pub(crate) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let text = read(path)?;
    if has(&text, "BEGIN ENCRYPTED PRIVATE KEY") || has(&text, "Proc-Type: 4,ENCRYPTED") {
        let right = "decrypt it with `openssl pkey -in FILE -out server.key`";
        return Err(format!("is encrypted with a passphrase: {right}"));
    }
    PrivateKeyDer::from_pem_slice(&text).map_err(|_| match has(&text, "BEGIN CERTIFICATE") {
        true => "contains a certificate but no private key".to_owned(),
        false => "contains no PEM private key".to_owned(),
    })
}

/// The chain as callers need it, with the certificate of this key in front; `None` if none of them belongs to the key.
pub(crate) fn chain(
    mut found: Vec<CertificateDer<'static>>,
    key: &PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Option<Vec<CertificateDer<'static>>> {
    let signer = provider.key_provider.load_private_key(key.clone_key()).ok()?;
    let is_own = |certificate: &CertificateDer<'static>| {
        CertifiedKey::new(vec![certificate.clone()], signer.clone()).keys_match().is_ok()
    };
    let own = found.iter().position(is_own)?;
    // Some authorities and tools write the chain in the other order, with its root first.
    if own > 0 && own + 1 == found.len() {
        found.reverse();
    } else {
        found[..=own].rotate_right(1);
    }
    Some(found)
}

/// Reads a text file, dropping a byte order mark and decoding UTF-16 if an editor saved it that way.
fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, String> {
    let length = std::fs::metadata(path).map_err(|e| e.to_string())?.len();
    if length > MAX_BYTES {
        return Err(format!("is larger than {MAX_BYTES} bytes"));
    }
    let bytes = Zeroizing::new(std::fs::read(path).map_err(|e| e.to_string())?);
    if let Some(form) = OTHER_FORMS.iter().find(|form| (form.is_it)(&bytes)) {
        let mend = form.mend.replace("FILE", &path.display().to_string());
        return Err(format!("is {}, but PEM is required: convert it with {mend}", form.name));
    }
    Ok(secret_text::meant(&bytes))
}

fn has(text: &[u8], words: &str) -> bool {
    text.windows(words.len()).any(|window| window == words.as_bytes())
}

/// The content of an ASN.1 sequence whose length takes one or two bytes.
fn content(bytes: &[u8]) -> Option<&[u8]> {
    match bytes {
        [0x30, 0x82, _, _, rest @ ..] | [0x30, 0x81, _, rest @ ..] => Some(rest),
        [0x30, length, rest @ ..] if *length < 0x80 => Some(rest),
        _ => None,
    }
}

fn is_der(bytes: &[u8]) -> bool {
    content(bytes).is_some_and(|inner| matches!(inner, [0x30 | 0x02, ..]))
}

fn is_der_certificate(bytes: &[u8]) -> bool {
    content(bytes).is_some_and(|inner| inner.starts_with(&[0x30]))
}

fn is_pfx(bytes: &[u8]) -> bool {
    content(bytes).is_some_and(|inner| inner.starts_with(&[0x02, 0x01, 0x03]))
}
