//! Issues the certificates of one run: a P-256 certificate authority, and one server certificate for 127.0.0.1 that all
//! nodes share. Both are valid for one day.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
};
use rustls::ServerConfig;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use time::OffsetDateTime;
use tokio_rustls::TlsAcceptor;

/// Certificates are valid from this long ago, in case the clock of this machine is set back a little.
const BACKDATE_MARGIN: Duration = Duration::from_secs(60);
const VALIDITY: Duration = Duration::from_secs(24 * 3600);

/// The certificate files, and the CA certificate that clients trust.
pub(super) struct Certificates {
    /// The PEM file with the authority's certificate, for `curl --cacert`.
    pub ca_file: PathBuf,
    pub cert_file: PathBuf,
    pub key_file: PathBuf,
    pub ca: CertificateDer<'static>,
}

impl Certificates {
    /// Accepts TLS connections with the server certificate of the nodes.
    pub(super) fn acceptor(&self) -> Result<TlsAcceptor> {
        let chain = CertificateDer::pem_file_iter(&self.cert_file)?.collect::<Result<Vec<_>, _>>()?;
        let key = PrivateKeyDer::from_pem_file(&self.key_file)?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, key)?;
        Ok(TlsAcceptor::from(Arc::new(config)))
    }
}

/// Creates the CA and the server certificate, and writes them to `dir`.
pub(super) fn issue(dir: &Path) -> Result<Certificates> {
    let ca_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).context("cannot generate a P-256 key")?;
    let mut authority = certificate_params("Symbolon demo CA");
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
    let ca = authority.self_signed(&ca_key)?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).context("cannot generate a P-256 key")?;
    let mut server = certificate_params("Symbolon demo node");
    server.subject_alt_names = CertificateParams::new(vec!["127.0.0.1".to_owned()])?.subject_alt_names;
    server.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    server.use_authority_key_identifier_extension = true;
    let cert = server.signed_by(&key, &Issuer::from_params(&authority, &ca_key))?;
    let files = Certificates {
        ca_file: dir.join("ca.pem"),
        cert_file: dir.join("node.pem"),
        key_file: dir.join("node.key"),
        ca: ca.der().clone(),
    };
    std::fs::write(&files.ca_file, ca.pem())?;
    std::fs::write(&files.cert_file, cert.pem())?;
    super::config::write_private(&files.key_file, &key.serialize_pem())?;
    Ok(files)
}

fn certificate_params(common_name: &str) -> CertificateParams {
    let now = OffsetDateTime::now_utc();
    let mut params = CertificateParams::default();
    params.not_before = now - BACKDATE_MARGIN;
    params.not_after = now + VALIDITY;
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params
}
