//! Verifies third-party servers, by a CA or by a pinned certificate, and explains failed handshakes to the operator.

use std::io;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::server::ParsedCertificate;
use rustls::{
    AlertDescription, CertificateError, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use symbolon_core::time::Wall;

use crate::formats::date::iso_date;

/// Accepts a certificate that one of the roots signed, or that is identical to one in the CA file.
///
/// A pinned certificate may be marked as a CA and may name no host. It must still be within its validity period, and
/// cover the host if it names any. Pinning grants nothing new: the key of a certificate in the CA file can already sign
/// for every host.
#[derive(Debug)]
pub(super) struct PinningVerifier {
    /// The option that names the CA file.
    pub key: &'static str,
    pub roots: RootCertStore,
    pub pinned: Vec<CertificateDer<'static>>,
    pub algorithms: WebPkiSupportedAlgorithms,
}

/// Why a certificate was rejected, with the remedy.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct CertificateRejection(String);

impl PinningVerifier {
    fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        use CertificateError::{Expired, ExpiredContext, NotValidForNameContext, NotValidYet, NotValidYetContext};
        let parsed = ParsedCertificate::try_from(certificate)?;
        let is_pinned = self.pinned.iter().any(|pinned| pinned == certificate);
        let intermediates = if is_pinned { &[] } else { intermediates };
        // The validity period is checked before the constraints and the issuer, so no other error hides it.
        match verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, self.algorithms.all)
        {
            Err(Error::InvalidCertificate(
                error @ (Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }),
            )) => return Err(error.into()),
            Err(error) if !is_pinned => return Err(error),
            Ok(()) | Err(_) => {}
        }
        match verify_server_name(&parsed, name) {
            Err(Error::InvalidCertificate(NotValidForNameContext { presented, .. }))
                if is_pinned && !presented.iter().any(|name| parse_san_host(name).is_some()) =>
            {
                Ok(())
            }
            outcome => outcome,
        }
    }

    fn explain_error(&self, error: &CertificateError) -> String {
        let key = self.key;
        let date = |time: &UnixTime| iso_date(Wall::from_seconds(time.as_secs()));
        // rustls has no variants for some errors of its certificate library, and exposes only their names.
        let name = match error {
            CertificateError::Other(OtherError(inner)) => inner.to_string(),
            other => other.to_string(),
        };
        let problem = match error {
            CertificateError::UnknownIssuer | CertificateError::BadSignature => format!(
                "has an unknown issuer: set {key} to a file with the issuing CA's certificate, or with the server's \
                 own certificate"
            ),
            CertificateError::ExpiredContext { not_after, .. } => {
                format!("expired on {}: renew it, and update {key} if it contains a copy", date(not_after))
            }
            CertificateError::NotValidYetContext { not_before, .. } => {
                format!("is not valid until {}: check the clocks of this node and the server", date(not_before))
            }
            CertificateError::NotValidForNameContext { expected, presented } => {
                match presented.iter().filter_map(|name| parse_san_host(name)).take(5).collect::<Vec<_>>().join(", ")
                {
                    hosts if hosts.is_empty() => format!(
                        "names no host in subjectAltName: reissue it, or set {key} to the server's own certificate"
                    ),
                    hosts => format!(
                        "is valid for {hosts}, but not for {}: use one of those names in the URL, or reissue the \
                         certificate",
                        expected.to_str()
                    ),
                }
            }
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
                format!("is not issued for TLS servers: reissue it, or set {key} to the server's own certificate")
            }
            _ if name == "CaUsedAsEndEntity" => format!(
                "is self-signed or marked as a CA, and is not trusted: set {key} to a file with exactly this \
                 certificate"
            ),
            _ if name == "UnsupportedCertVersion" => "is X.509 version 1: reissue it as version 3".to_owned(),
            _ if name.starts_with("UnsupportedSignatureAlgorithm") => {
                "uses an unsupported signature algorithm, such as SHA-1: reissue it with SHA-256".to_owned()
            }
            _ => format!("is malformed or violates a constraint of its CA ({name}): reissue it"),
        };
        format!("the server's certificate {problem}")
    }
}

/// The host in an entry of `subjectAltName`, which rustls reports as `DnsName("…")` or `IpAddress(…)`.
fn parse_san_host(name: &str) -> Option<&str> {
    let host = name.strip_prefix("DnsName(").or_else(|| name.strip_prefix("IpAddress("))?;
    Some(host.trim_end_matches(')').trim_matches('"'))
}

impl ServerCertVerifier for PinningVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.verify(end_entity, intermediates, server_name, now) {
            Ok(()) => Ok(ServerCertVerified::assertion()),
            Err(Error::InvalidCertificate(error)) => {
                Err(Error::Other(OtherError(Arc::new(CertificateRejection(self.explain_error(&error))))))
            }
            Err(error) => Err(error),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The cause of a failed handshake with a third-party server, and the remedy. `if_not_tls` is the remedy for a port
/// that does not use TLS.
pub(crate) fn explain_handshake(error: &io::Error, if_not_tls: &str) -> String {
    use io::ErrorKind::{ConnectionReset, UnexpectedEof};
    match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(Error::Other(explained)) => explained.to_string(),
        Some(Error::InvalidMessage(_)) => format!("the server does not use TLS on this port: {if_not_tls}"),
        Some(
            Error::PeerIncompatible(_)
            | Error::AlertReceived(AlertDescription::ProtocolVersion | AlertDescription::HandshakeFailure),
        ) => "the server supports none of this node's TLS versions or ciphers, or requires a client certificate: \
              enable TLS 1.2 or later with ECDHE on the server"
            .to_owned(),
        Some(Error::InvalidCertificate(_)) => {
            "the server's signature does not match its certificate, or its key is too weak: give the server an \
             ECDSA key, or an RSA key of at least 2048 bits"
                .to_owned()
        }
        None if matches!(error.kind(), ConnectionReset | UnexpectedEof) => {
            format!("the server closed the connection, and may not use TLS on this port: {if_not_tls}")
        }
        Some(_) | None => error.to_string(),
    }
}
