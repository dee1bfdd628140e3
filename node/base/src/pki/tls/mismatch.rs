//! Finds the cause when no certificate in a file can be served with a private key.

use std::path::Path;

use rustls::server::ParsedCertificate;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use x509_cert::der::{Decode, Encode};
use x509_cert::ext::pkix::BasicConstraints;
use x509_cert::{Certificate, Version};

use super::{TlsError, as_webpki_error, file_error, provider};
use crate::pki::key_type;

/// The error for the certificates in the file `cert` and the private key in the file `key`.
pub(super) fn explain_mismatch(
    (cert, certificates): (&Path, &[CertificateDer<'static>]),
    (key, private): (&Path, &PrivateKeyDer<'static>),
) -> TlsError {
    if let Some(problem) = key_type::describe_unsupported(private) {
        return file_error("tls.key", key, problem);
    }
    let Ok(signer) = provider().key_provider.load_private_key(private.clone_key()) else {
        return file_error("tls.key", key, "contains a damaged private key: copy the file again");
    };
    let public = signer.public_key();
    let has_key = |certificate: &Certificate| {
        let certified = certificate.tbs_certificate().subject_public_key_info().to_der();
        certified.is_ok_and(|certified| public.as_deref() == Some(&certified[..]))
    };
    let parsed: Vec<_> = certificates.iter().map(|der| (der, Certificate::from_der(der).ok())).collect();
    let own = parsed.iter().find_map(|(der, certificate)| Some((*der, certificate.as_ref().filter(|c| has_key(c))?)));
    if let Some((der, certificate)) = own {
        return file_error("tls.cert", cert, rejection_reason(der, certificate));
    }
    if parsed.iter().any(|(der, certificate)| certificate.is_none() && ParsedCertificate::try_from(*der).is_err()) {
        return file_error("tls.cert", cert, "contains a damaged certificate: copy the file again");
    }
    if parsed.iter().all(|(_, certificate)| certificate.as_ref().is_some_and(is_intermediate_or_root)) {
        let problem = format!(
            "contains only CA certificates, and none matches the key {}: add the server certificate at the start",
            key.display()
        );
        return file_error("tls.cert", cert, problem);
    }
    TlsError::Strangers { cert: cert.to_owned(), key: key.to_owned() }
}

/// Why the TLS library rejects a certificate that has the right key.
fn rejection_reason(der: &CertificateDer<'_>, certificate: &Certificate) -> String {
    if certificate.tbs_certificate().version() != Version::V3 {
        return "contains an X.509 version 1 certificate, which cannot have a subjectAltName: reissue it as version 3, \
                for example by passing -extfile with a subjectAltName to `openssl x509 -req`"
            .to_owned();
    }
    let problem = ParsedCertificate::try_from(der).err();
    let reason = problem.as_ref().map(ToString::to_string).unwrap_or_default();
    match matches!(problem.as_ref().and_then(as_webpki_error), Some(webpki::Error::UnsupportedCriticalExtension)) {
        true => "contains a certificate with an unknown critical extension: reissue it without that extension".into(),
        false => format!("contains a certificate that matches the key, but is invalid ({reason}): reissue it"),
    }
}

/// A self-signed server certificate is often marked as a CA too, but it names hosts.
fn is_intermediate_or_root(certificate: &Certificate) -> bool {
    let constraints = certificate.tbs_certificate().get_extension::<BasicConstraints>();
    matches!(constraints, Ok(Some((_, constraints))) if constraints.ca)
        && super::inspection::certificate_hosts(certificate).is_empty()
}
