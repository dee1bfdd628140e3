//! Checks a node's server certificate as clients would: validity period, host names and chain. It opens no
//! connection.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustls::client::verify_server_name;
use rustls::server::ParsedCertificate;
use rustls_pki_types::{CertificateDer, ServerName};
use symbolon_core::config::host_of;
use symbolon_core::time::Wall;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{AuthorityInfoAccessSyntax, AuthorityKeyIdentifier, SubjectAltName};

use crate::config::Settings;
use crate::config::acme::name_matches;
use crate::formats::date::iso_date;
use crate::formats::urls::without_brackets;
use crate::pki::{authority, pem};

/// Operators are warned this long before a certificate expires.
const WARNING_PERIOD: Duration = Duration::from_secs(30 * 24 * 3600);
/// The warning about a certificate that lives for less than four months comes in the last quarter of its life. Such certificates are renewed when a
/// third is left, so operators are warned only if a renewal failed.
const WARNING_LIFETIME_DIVISOR: u32 = 4;

/// Certificates of the cluster CA with a longer lifetime are replaced, because Apple devices reject them. The extra day
/// allows for backdating.
const MAX_LIFETIME: Duration = Duration::from_secs(authority::MAX_LIFETIME.as_secs() + 24 * 3600);

/// How messages refer to the host in `http.address`.
const OWN_ADDRESS_LABEL: &str = "this node's address";
/// The alarm name for a certificate that does not cover a required host.
const NAME_MISMATCH_ALARM: &str = "certificate_name";
/// The alarm name for a certificate that is still valid but expires soon.
pub const EXPIRES_SOON_ALARM: &str = "certificate_ends_soon";
/// The alarm name for a cluster CA that expires soon.
pub const CA_EXPIRING_ALARM: &str = "certificate_ca_expiring";

/// A reason why clients reject a certificate, or soon will: a stable alarm name and a message.
pub type CertificateProblem = (&'static str, String);

/// The requirements that clients have for a certificate.
#[derive(Clone, Debug, Default)]
pub struct ExpectedCertificate<'a> {
    /// The hosts that the certificate has to cover, each with a description for messages.
    pub hosts: Vec<(String, &'static str)>,
    /// The node's own host, if peers do not verify it. Only a certificate of the cluster CA has to cover it, because a
    /// public CA cannot sign an internal name.
    pub unverified_host: Option<String>,
    /// The file with the CA certificates with which nodes verify each other (`gossip.ca`).
    pub ca: Option<&'a Path>,
    /// The key identifier of the CA that clients already trust, for a certificate that replaces another one.
    pub authority: Option<&'a [u8]>,
    /// The file that may contain the cluster CA. With it, the CA's expiry is checked too.
    pub cluster_ca: Option<PathBuf>,
}

/// The result of validating a certificate as callers would.
#[derive(Clone, Debug)]
pub struct CertificateReport {
    not_before: Wall,
    not_after: Wall,
    /// The problems that do not depend on the current time.
    static_problems: Vec<CertificateProblem>,
    /// The name of the issuing CA, if it is in neither the certificate file nor the system trust store.
    unknown_issuer: Option<String>,
    issuer: String,
    /// The key identifier of the issuing CA, which distinguishes it from other CAs with the same name.
    authority_key_id: Option<Vec<u8>>,
    /// When the cluster CA expires, if it signed the certificate.
    ca_expiry: Option<Wall>,
    is_self_signed: bool,
    hosts: Vec<String>,
}

impl<'a> ExpectedCertificate<'a> {
    /// What clients expect of a node with these settings. The certificate need not cover the issuer's host if a proxy
    /// terminates TLS, or if the node has an ACME certificate for that host.
    pub fn from_settings(settings: &'a Settings) -> ExpectedCertificate<'a> {
        let (own, ca) = (bare_host(&settings.address), settings.gossip_ca.as_deref());
        let is_public = settings.callers.proxies.is_empty() && !settings.has_acme_issuer();
        let issuer = is_public.then(|| bare_host(&settings.issuer));
        let is_verified = ca.is_some() || issuer.as_ref() == Some(&own);
        let mut hosts = Vec::from_iter(is_verified.then(|| (own.clone(), OWN_ADDRESS_LABEL)));
        hosts.extend(issuer.filter(|issuer| *issuer != own).map(|issuer| (issuer, "the issuer's host")));
        let cluster_ca = Some(settings.tls_cert.with_file_name(authority::CA_CERT_FILE));
        ExpectedCertificate { hosts, unverified_host: (!is_verified).then_some(own), ca, authority: None, cluster_ca }
    }
}

impl CertificateReport {
    /// Inspects a chain that starts with the node's own certificate; `None` if that certificate cannot be parsed.
    pub fn from_chain(chain: &[CertificateDer<'_>], expected: &ExpectedCertificate<'_>) -> Option<CertificateReport> {
        let (own, intermediates) = chain.split_first()?;
        let parsed = Certificate::from_der(own).ok()?;
        let tbs = parsed.tbs_certificate();
        let seconds = |time: x509_cert::time::Time| Wall::from_seconds(time.to_unix_duration().as_secs());
        let (hosts, issuer) = (certificate_hosts(&parsed), tbs.issuer().to_string());
        let mut required = expected.hosts.clone();
        if issuer == authority::CA_SUBJECT {
            required.extend(expected.unverified_host.clone().map(|host| (host, OWN_ADDRESS_LABEL)));
        }
        let mut static_problems: Vec<CertificateProblem> =
            describe_name_mismatch(own, &hosts, &required).into_iter().collect();
        let status = chain_status(&parsed, intermediates, expected.ca);
        if let ChainStatus::Incomplete(name) = &status {
            let remedy = "append that CA's certificate to tls.cert";
            let problem = format!(
                "the certificate chain lacks the intermediate CA {name}, so many clients will reject it: {remedy}"
            );
            static_problems.push(("certificate_chain", problem));
        }
        let key = tbs.get_extension::<AuthorityKeyIdentifier>().ok().flatten();
        let key = key.and_then(|(_, identifier)| identifier.key_identifier).map(|key| key.as_bytes().to_vec());
        let ca_expiry = expected.cluster_ca.as_deref().zip(key.as_deref()).and_then(|(file, key_id)| {
            authority::ca_expiry_in_file(file, key_id).or_else(|| authority::ca_expiry_in_file(expected.ca?, key_id))
        });
        Some(CertificateReport {
            not_before: seconds(tbs.validity().not_before),
            not_after: seconds(tbs.validity().not_after),
            static_problems,
            unknown_issuer: if let ChainStatus::UnknownIssuer(name) = status { Some(name) } else { None },
            issuer,
            authority_key_id: key,
            ca_expiry,
            is_self_signed: tbs.issuer() == tbs.subject(),
            hosts,
        })
    }

    /// Inspects the certificate in `tls.cert`; `None` if it cannot be loaded.
    pub fn from_file(settings: &Settings) -> Option<CertificateReport> {
        let (chain, _) = super::load_chain(&settings.tls_cert, &settings.tls_key).ok()?;
        CertificateReport::from_chain(&chain, &ExpectedCertificate::from_settings(settings))
    }

    /// The time at which the certificate expires.
    pub fn expires_at(&self) -> Wall {
        self.not_after
    }

    /// The period in which the certificate is valid.
    pub fn validity(&self) -> std::ops::Range<Wall> {
        self.not_before..self.not_after
    }

    /// The name of the issuing CA, if it is in neither the certificate file nor the system trust store. That is
    /// normal for a private root CA, and a mistake for an intermediate CA.
    pub fn unknown_issuer(&self) -> Option<&str> {
        self.unknown_issuer.as_deref()
    }

    /// Whether the same CA signed both certificates.
    pub fn has_same_issuer(&self, other: &CertificateReport) -> bool {
        (&self.issuer, &self.authority_key_id) == (&other.issuer, &other.authority_key_id)
    }

    /// The key identifier of the issuing CA, if that is a cluster CA.
    pub fn ca_key_id(&self) -> Option<&[u8]> {
        self.authority_key_id.as_deref().filter(|_| self.issuer == authority::CA_SUBJECT)
    }

    /// Whether the certificate should be renewed: a third of its life is left, its lifetime is too long for some
    /// clients, or it was issued by a clock that was ahead.
    pub(crate) fn needs_renewal(&self, now: Wall) -> bool {
        let lifetime = self.not_after.distance(self.not_before);
        self.is_in_renewal_period(now) || lifetime > MAX_LIFETIME || now < self.not_before
    }

    /// Whether at most a third of the lifetime is left.
    pub(crate) fn is_in_renewal_period(&self, now: Wall) -> bool {
        now >= self.not_after.before(self.not_after.distance(self.not_before) / 3)
    }

    /// The names and addresses in the certificate.
    pub(crate) fn hosts(&self) -> &[String] {
        &self.hosts
    }

    pub(super) fn covers_host(&self, host: &str) -> bool {
        self.hosts.iter().any(|name| name_matches(name, host))
    }

    /// Whether a CA other than the cluster CA signed the certificate.
    pub(super) fn has_external_ca(&self) -> bool {
        !self.is_self_signed && self.issuer != authority::CA_SUBJECT
    }

    /// Returns true if callers expect a host that the certificate does not cover.
    pub(crate) fn lacks_host(&self) -> bool {
        self.static_problems.iter().any(|(name, _)| *name == NAME_MISMATCH_ALARM)
    }

    /// The certificate's problems at this time.
    pub fn problems(&self, now: Wall) -> Vec<CertificateProblem> {
        let warning_period = WARNING_PERIOD.min(self.not_after.distance(self.not_before) / WARNING_LIFETIME_DIVISOR);
        let (begins, ends) = (iso_date(self.not_before), iso_date(self.not_after));
        let time_problem = if now >= self.not_after {
            Some((
                "certificate_expired",
                format!("the certificate expired on {ends}, so clients will reject it: renew it"),
            ))
        } else if now < self.not_before {
            let remedy = "check the clock of the machine that issued it";
            Some((
                "certificate_not_valid_yet",
                format!("the certificate is not valid until {begins}, so clients will reject it: {remedy}"),
            ))
        } else if now >= self.not_after.before(warning_period) {
            let days = self.not_after.distance(now).as_secs() / (24 * 3600);
            Some((EXPIRES_SOON_ALARM, format!("the certificate expires on {ends}, in {days} days: renew it")))
        } else {
            None
        };
        let ca_problem = self.ca_expiry.and_then(|ends| ca_expiry_problem(ends, now));
        time_problem.into_iter().chain(self.static_problems.iter().cloned()).chain(ca_problem).collect()
    }
}

fn ca_expiry_problem(ends: Wall, now: Wall) -> Option<CertificateProblem> {
    let (name, verb) =
        if now >= ends { ("certificate_ca_expired", "expired") } else { (CA_EXPIRING_ALARM, "expires") };
    (now >= ends.before(authority::CA_WARNING_PERIOD)).then(|| {
        let remedy = "run `symbolon certificate authority --renew DIR` on the directory with ca.key, and copy the new \
                      ca.pem to all nodes and clients";
        (name, format!("the cluster CA {verb} on {}: {remedy}", iso_date(ends)))
    })
}

/// Whether clients can build a chain from a certificate to a CA that they trust.
enum ChainStatus {
    /// The CA's certificate is stored with the node's certificate, or callers may already trust the CA.
    Known,
    /// The chain lacks the certificate of an intermediate CA.
    Incomplete(String),
    /// There is no evidence of whether callers trust the CA.
    UnknownIssuer(String),
}

fn chain_status(own: &Certificate, intermediates: &[CertificateDer<'_>], ca: Option<&Path>) -> ChainStatus {
    let tbs = own.tbs_certificate();
    let (issuer, subject) = (tbs.issuer(), tbs.subject());
    let is_issuer = |der: &CertificateDer<'_>| {
        Certificate::from_der(der).is_ok_and(|one| one.tbs_certificate().subject() == issuer)
    };
    let contains_issuer = |path: &Path| pem::read_certificates(path).is_ok_and(|found| found.iter().any(is_issuer));
    if issuer == subject || intermediates.iter().any(is_issuer) || ca.is_some_and(contains_issuer) {
        return ChainStatus::Known;
    }
    // Public CAs include a URL for the intermediate certificate (RFC 5280, section 4.2.2.1). Members verify each
    // other only against `gossip.ca`.
    let has_aia = matches!(tbs.get_extension::<AuthorityInfoAccessSyntax>(), Ok(Some(_)));
    match () {
        () if issuer.to_string() == authority::CA_SUBJECT => ChainStatus::Known,
        () if rustls_native_certs::load_native_certs().certs.iter().any(is_issuer) => ChainStatus::Known,
        () if has_aia || ca.is_some() => ChainStatus::Incomplete(issuer.to_string()),
        () => ChainStatus::UnknownIssuer(issuer.to_string()),
    }
}

/// The names and addresses in a certificate.
pub(super) fn certificate_hosts(own: &Certificate) -> Vec<String> {
    let names = own.tbs_certificate().get_extension::<SubjectAltName>().ok().flatten();
    let names = names.map(|(_, SubjectAltName(names))| names).unwrap_or_default();
    let host = |name: GeneralName| match name {
        GeneralName::DnsName(name) => Some(name.to_string()),
        GeneralName::IpAddress(bytes) => match *bytes.as_bytes() {
            [a, b, c, d] => Some(IpAddr::from([a, b, c, d]).to_string()),
            ref bytes => <[u8; 16]>::try_from(bytes).ok().map(|bytes| IpAddr::from(bytes).to_string()),
        },
        _ => None,
    };
    names.into_iter().filter_map(host).collect()
}

/// The hosts that a certificate with these `names` does not cover, in one sentence.
fn describe_name_mismatch(
    own: &CertificateDer<'_>,
    names: &[String],
    hosts: &[(String, &'static str)],
) -> Option<CertificateProblem> {
    let parsed = ParsedCertificate::try_from(own).ok()?;
    let is_covered = |host: &str| {
        // A host that is not a valid TLS server name is not the certificate's fault.
        ServerName::try_from(host).map_or(true, |name| verify_server_name(&parsed, &name).is_ok())
    };
    let missing: BTreeSet<String> = hosts
        .iter()
        .filter(|(host, _)| !is_covered(host))
        .map(|(host, purpose)| format!("{host} ({purpose})"))
        .collect();
    let missing = Vec::from_iter(missing).join(" and ");
    let cause = match names.is_empty() {
        true => "it has no subjectAltName, and clients ignore the common name".to_owned(),
        false => format!("it covers only {}", names.join(", ")),
    };
    let problem =
        format!("the certificate is not valid for {missing}, so clients that connect there will reject it: {cause}");
    (!missing.is_empty()).then_some((NAME_MISMATCH_ALARM, problem))
}

/// The host of an origin as certificates name it.
pub fn bare_host(origin: &str) -> String {
    without_brackets(&host_of(origin)).to_owned()
}
