//! A certificate authority for the nodes of one cluster: two files in a directory that its operator keeps. It signs the
//! nodes' server certificates, and nothing else.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, SerialNumber, SignatureAlgorithm, date_time_ymd,
};
use symbolon_core::crypto::PublicPoint;
use symbolon_core::time::Wall;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectKeyIdentifier;
use zeroize::Zeroizing;

use crate::config::Settings;
use crate::formats::{date, urls};
use crate::pki::{key_type, pem};

/// The file name of a CA's certificate in the CA's directory.
pub const CA_CERT_FILE: &str = "ca.pem";
pub const CA_KEY_FILE: &str = "ca.key";

/// The subject name of every CA that Symbolon creates, and so the issuer name in the certificates that it signs.
/// It must not change: existing CAs have this name, and only their certificates are renewed.
pub(crate) const CA_SUBJECT: &str = "CN=Symbolon development CA";

/// Certificates are valid from an hour before they are made, for callers whose clocks are slow.
const BACKDATE_BY: Duration = Duration::from_secs(3600);

/// The lifetime of the certificates that nodes issue and renew automatically.
pub const LIFETIME: Duration = Duration::from_secs(365 * 24 * 3600);
/// The longest lifetime of a server certificate that Apple devices accept, even from a private CA.
pub(crate) const MAX_LIFETIME: Duration = Duration::from_secs(825 * 24 * 3600);
/// The longest length for [`validity_from_now`] that stays within [`MAX_LIFETIME`], which includes the backdating and the last
/// second.
pub const MAX_REQUESTED_LIFETIME: Duration = Duration::from_secs(MAX_LIFETIME.as_secs() - BACKDATE_BY.as_secs() - 1);
const CA_LIFETIME: Duration = Duration::from_secs(20 * LIFETIME.as_secs());
/// Operators are warned this long before a CA expires, because every client needs its new certificate.
pub const CA_WARNING_PERIOD: Duration = Duration::from_secs(180 * 24 * 3600);

/// A CA certificate and its private key.
pub struct CertificateAuthority {
    /// Its certificate, PEM.
    pub certificate: String,
    pair: KeyPair,
}

/// The validity period of a certificate.
#[derive(Clone, Copy, Debug)]
pub enum Validity {
    /// The certificate is valid from 2025 to 2045, regardless of the clock. This is too long for a server
    /// certificate.
    Long,
    /// The certificate is valid between these two times.
    Between(Wall, Wall),
}

impl CertificateAuthority {
    /// Creates a CA that is valid until 2045.
    ///
    /// # Errors
    /// An error of `rcgen`.
    pub fn generate() -> Result<CertificateAuthority, rcgen::Error> {
        CertificateAuthority::generate_at(Wall(0))
    }

    /// Creates a CA that is valid for twenty years from `now`, and at least until 2045.
    ///
    /// # Errors
    /// An error of `rcgen`.
    pub fn generate_at(now: Wall) -> Result<CertificateAuthority, rcgen::Error> {
        CertificateAuthority::self_signed(new_key()?, now)
    }

    /// The same CA with a new expiry date. It keeps its key and name, so the certificates that it signed stay valid.
    ///
    /// # Errors
    /// Its file contains anything but one certificate that `symbolon` created.
    pub fn renewed(self, now: Wall) -> Result<CertificateAuthority, String> {
        let is_single = pem::parse_certificates(self.certificate.as_bytes())?.len() == 1;
        if !is_single || self.expiry().is_none() {
            return Err("must contain only the certificate of a CA that Symbolon created".to_owned());
        }
        CertificateAuthority::self_signed(self.pair, now).map_err(|problem| format!("cannot be renewed: {problem}"))
    }

    fn self_signed(pair: KeyPair, now: Wall) -> Result<CertificateAuthority, rcgen::Error> {
        let mut params = ca_params()?;
        params.serial_number = Some(random_serial()?);
        // A host without a real-time clock may start in 1970.
        params.not_after = params.not_after.max(date::to_utc(now.after(CA_LIFETIME)));
        Ok(CertificateAuthority { certificate: params.self_signed(&pair)?.pem(), pair })
    }

    /// When the CA expires, if `symbolon` created it.
    pub fn expiry(&self) -> Option<Wall> {
        ca_expiry(&parse_first_certificate(&self.certificate)?)
    }

    /// Reads the CA from a directory, and checks that its key matches its certificate.
    ///
    /// # Errors
    /// A message that names the file.
    pub fn read(directory: &Path) -> Result<CertificateAuthority, String> {
        CertificateAuthority::with_key(directory, read_key(&directory.join(CA_KEY_FILE))?)
    }

    /// Reads the CA in `tls.ca_dir`.
    ///
    /// # Errors
    /// A message that names the option and the file.
    pub fn read_configured(directory: &Path) -> Result<CertificateAuthority, String> {
        let ca = CertificateAuthority::read(directory).map_err(|problem| format!("tls.ca_dir: {problem}"))?;
        match ca.expiry() {
            Some(_) => Ok(ca),
            None => Err(format!(
                "tls.ca_dir: {} is not a Symbolon CA: create one with `symbolon certificate authority DIR`",
                directory.join(CA_CERT_FILE).display()
            )),
        }
    }

    /// The CA whose certificate is in this directory, if the key matches it.
    pub(crate) fn with_key(directory: &Path, pair: KeyPair) -> Result<CertificateAuthority, String> {
        let path = directory.join(CA_CERT_FILE);
        let certificate = fs::read_to_string(&path).map_err(|e| format!("{}: {e}", path.display()))?;
        let parsed = parse_first_certificate(&certificate);
        let public_key = parsed.as_ref().map(|parsed| parsed.tbs_certificate().subject_public_key_info());
        match public_key.is_none_or(|key| key.subject_public_key.as_bytes() == Some(pair.public_key_raw())) {
            true => Ok(CertificateAuthority { certificate, pair }),
            false => Err(format!(
                "{}: the key does not match {CA_CERT_FILE} in the same directory",
                directory.join(CA_KEY_FILE).display()
            )),
        }
    }

    /// The subject key identifier of the authority. The certificates that it signed repeat it as their authority key identifier.
    pub fn key_id(&self) -> Option<Vec<u8>> {
        key_id(&parse_first_certificate(&self.certificate)?)
    }

    /// Its private key, PEM.
    pub fn key(&self) -> Zeroizing<String> {
        Zeroizing::new(self.pair.serialize_pem())
    }

    /// Signs a certificate for the node of this name that covers these hosts, and returns it in PEM.
    ///
    /// # Errors
    /// A host is neither a DNS name nor an IP address.
    pub fn issue(
        &self,
        name: &str,
        hosts: Vec<String>,
        key: &impl PublicKeyData,
        validity: Validity,
    ) -> Result<String, rcgen::Error> {
        let mut leaf = CertificateParams::new(hosts)?;
        leaf.distinguished_name = common_name(name);
        leaf.serial_number = Some(random_serial()?);
        set_validity(&mut leaf, validity);
        leaf.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        leaf.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        leaf.use_authority_key_identifier_extension = true;
        Ok(leaf.signed_by(key, &Issuer::new(ca_params()?, &self.pair))?.pem())
    }
}

/// When the CA with this key identifier expires, if `symbolon` created it and the file contains it.
pub(crate) fn ca_expiry_in_file(file: &Path, id: &[u8]) -> Option<Wall> {
    let all = pem::read_certificates(file).ok()?.into_iter().filter_map(|der| Certificate::from_der(&der).ok());
    all.filter(|ca| key_id(ca).as_deref() == Some(id)).filter_map(|ca| ca_expiry(&ca)).max()
}

fn ca_expiry(ca: &Certificate) -> Option<Wall> {
    let not_after = Wall::from_seconds(ca.tbs_certificate().validity().not_after.to_unix_duration().as_secs());
    (ca.tbs_certificate().subject().to_string() == CA_SUBJECT).then_some(not_after)
}

fn key_id(ca: &Certificate) -> Option<Vec<u8>> {
    let found = ca.tbs_certificate().get_extension::<SubjectKeyIdentifier>().ok()?;
    found.map(|(_, identifier)| identifier.0.as_bytes().to_vec())
}

/// A fresh key for a certificate.
///
/// # Errors
/// An error of `rcgen`.
pub fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

/// Reads the private key of a CA or a node.
///
/// # Errors
/// A message that names the file and the cause.
pub fn read_key(path: &Path) -> Result<KeyPair, String> {
    let read = || {
        let key = Zeroizing::new(pem::read_private_key(path)?);
        KeyPair::try_from(&*key).map_err(|_| {
            key_type::describe_unsupported(&key)
                .unwrap_or_else(|| "contains a damaged private key: copy the file again".into())
        })
    };
    read().map_err(|problem: String| format!("{}: {problem}", path.display()))
}

/// A serial number that is unique for its CA (RFC 5280, section 4.1.2.2). By default, `rcgen` derives it from the public
/// key, which a renewal keeps, and Firefox rejects a second certificate with the same issuer and serial number.
fn random_serial() -> Result<SerialNumber, rcgen::Error> {
    let mut bytes = [0_u8; 16];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| rcgen::Error::RingUnspecified)?;
    // The number is positive and has no leading zero.
    bytes[0] = (bytes[0] & 0x7f) | 0x40;
    Ok(SerialNumber::from_slice(&bytes))
}

/// A public key of another node: a point of P-256.
pub struct P256PublicKey(pub PublicPoint);

impl PublicKeyData for P256PublicKey {
    fn der_bytes(&self) -> &[u8] {
        &self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

/// The validity of a certificate that is made now. It begins an hour earlier, for callers whose clocks are slow.
pub fn validity_from_now(now: Wall, length: Duration) -> Validity {
    Validity::Between(now.before(BACKDATE_BY), now.after(length))
}

/// The host names under which clients reach a node with these settings: loopback, its own address and the issuer.
pub fn node_hosts(settings: &Settings) -> Vec<String> {
    let ip = Some(settings.listen.ip()).filter(|ip| !ip.is_unspecified()).map(|ip| ip.to_string());
    with_loopback_hosts(ip.into_iter().chain(origin_host(&settings.address)).chain(origin_host(&settings.issuer)))
}

/// The hosts of these origins, and the names of this machine.
pub fn hosts_for_origins<'a>(origins: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    with_loopback_hosts(origins.into_iter().filter_map(origin_host))
}

fn with_loopback_hosts(named: impl Iterator<Item = String>) -> Vec<String> {
    let mut hosts = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
    for host in named {
        if !hosts.contains(&host) {
            hosts.push(host);
        }
    }
    hosts
}

/// Whether the first certificate in this PEM belongs to the key.
pub(crate) fn is_certificate_of(certificate: &str, key: &KeyPair) -> bool {
    parse_first_certificate(certificate).is_some_and(|parsed| {
        parsed.tbs_certificate().subject_public_key_info().subject_public_key.as_bytes() == Some(key.public_key_raw())
    })
}

/// The first certificate in this PEM.
fn parse_first_certificate(text: &str) -> Option<Certificate> {
    Certificate::from_der(pem::parse_certificates(text.as_bytes()).ok()?.first()?).ok()
}

fn origin_host(origin: &str) -> Option<String> {
    Some(urls::without_brackets(&urls::parsed_host(origin)?).to_owned())
}

/// The parameters of an authority's own certificate. Only the key differs between authorities, so an authority can be restored from its key alone.
fn ca_params() -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name = common_name(CA_SUBJECT.trim_start_matches("CN="));
    set_validity(&mut params, Validity::Long);
    // A path length of zero prevents this CA from signing intermediate CAs.
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn common_name(name: &str) -> DistinguishedName {
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, name);
    subject
}

fn set_validity(params: &mut CertificateParams, validity: Validity) {
    (params.not_before, params.not_after) = match validity {
        Validity::Long => (date_time_ymd(2025, 1, 1), date_time_ymd(2045, 1, 1)),
        Validity::Between(not_before, not_after) => (date::to_utc(not_before), date::to_utc(not_after)),
    };
}
