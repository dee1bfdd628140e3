//! Lets clients of nodes name the CAs that they trust (RFC 8446, section 4.2.4). A node that also has an ACME
//! certificate for the requested name then presents the certificate from `tls.cert`.
//!
//! A single node's address usually has the issuer's host, so SNI cannot distinguish a peer from a browser.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use x509_cert::der::Decode;
use x509_cert::name::Name;

use crate::pki::authority;

/// Of a larger bundle, only cluster CAs are named. A system trust store would add many kilobytes to each handshake.
const MAX_HINTS: usize = 8;

/// A verifier that also sends the `certificate_authorities` extension.
#[derive(Debug)]
pub(super) struct CaHintVerifier {
    verifier: Arc<dyn ServerCertVerifier>,
    subjects: Vec<DistinguishedName>,
}

impl CaHintVerifier {
    pub(super) fn new(verifier: Arc<dyn ServerCertVerifier>, roots: &RootCertStore) -> CaHintVerifier {
        let mut subjects = roots.subjects();
        if subjects.len() > MAX_HINTS {
            let is_cluster_ca = |name: Name| name.to_string() == authority::CA_SUBJECT;
            subjects.retain(|subject| Name::from_der(subject.as_ref()).is_ok_and(is_cluster_ca));
            // All cluster CAs have the same subject.
            subjects.truncate(1);
        }
        CaHintVerifier { verifier, subjects }
    }
}

impl ServerCertVerifier for CaHintVerifier {
    fn root_hint_subjects(&self) -> Option<&[DistinguishedName]> {
        (!self.subjects.is_empty()).then_some(&self.subjects)
    }

    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verifier.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}
