//! The ACME state that a node's ports, handlers and renewal task share, and the choice of a certificate per handshake.

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use arc_swap::ArcSwapOption;
use rustls::client::verify_server_name;
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use symbolon_core::crdt::NodeId;
use symbolon_core::time::Wall;
use tokio::sync::Notify;
use x509_cert::Certificate;
use x509_cert::der::{Decode, Encode};
use zeroize::Zeroizing;

use super::challenges::{AnnounceOutcome, Challenge, Challenges};
use super::{CertificateProblem, CertificateReport, EXPIRES_SOON_ALARM, ExpectedCertificate, ServerTls, provider};
use crate::config::Settings;
use crate::config::acme::url_host;
use crate::formats::date::date_time;
use crate::pki::pem;

/// The ALPN protocol of TLS-ALPN-01 handshakes.
pub const ACME_TLS_ALPN: &[u8] = b"acme-tls/1";

/// A certificate from an ACME CA, with its key.
pub struct AcmeCertificate {
    pub judged: CertificateReport,
    key: Arc<CertifiedKey>,
}

impl AcmeCertificate {
    /// Parses a private key and its certificate chain from one PEM text.
    ///
    /// # Errors
    /// The key or the certificates are missing or damaged, or do not match.
    pub fn parse(text: &[u8]) -> Result<AcmeCertificate, String> {
        let private = PrivateKeyDer::from_pem_slice(text).map_err(|_| "contains no PEM private key")?;
        let chain = pem::order_chain(pem::parse_certificates(text)?, &private, &provider());
        let chain = chain.ok_or("contains no certificate for the private key")?;
        let report = CertificateReport::from_chain(&chain, &ExpectedCertificate::default());
        let report = report.ok_or("contains a malformed certificate")?;
        let key = CertifiedKey::from_der(chain, private, &provider()).map_err(|e| e.to_string())?;
        Ok(AcmeCertificate { judged: report, key: Arc::new(key) })
    }

    /// Reads the stored certificate; `None` if there is none.
    ///
    /// # Errors
    /// A message that names the file and its problem.
    pub fn read(path: &Path) -> Result<Option<AcmeCertificate>, String> {
        let parsed = match std::fs::read(path) {
            Ok(text) => AcmeCertificate::parse(&Zeroizing::new(text)),
            Err(problem) if problem.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(problem) => Err(problem.to_string()),
        };
        parsed.map(Some).map_err(|problem| format!("{}: {problem}", path.display()))
    }

    /// The certificate without its chain.
    pub fn leaf(&self) -> &CertificateDer<'static> {
        &self.key.cert[0]
    }

    /// Whether the certificate lists each of these names.
    pub fn has_names(&self, names: &[String]) -> bool {
        names.iter().all(|name| self.judged.hosts().iter().any(|listed| listed.eq_ignore_ascii_case(name)))
    }
}

/// The progress of the renewal task.
#[derive(Clone, Debug, Default)]
pub struct AcmeStatus {
    /// When the next order is planned.
    pub next_order: Option<Wall>,
    /// Why the latest order failed, while a certificate is still due.
    pub failure: Option<String>,
    /// Successful orders since the start.
    pub issued: u64,
    /// Failed orders since the start.
    pub failed: u64,
    /// The name of a ready peer with a trusted certificate, while this node has none.
    pub substitute: Option<String>,
}

/// The ACME state of a node on which ACME is enabled.
pub struct AcmeState {
    /// The settings with which the node started.
    pub settings: Settings,
    pub certificate: ArcSwapOption<AcmeCertificate>,
    pub challenges: Challenges,
    /// Makes the renewal task contact the CA without waiting for its next planned time.
    pub wake: Notify,
    status: Mutex<AcmeStatus>,
}

impl AcmeState {
    pub fn new(settings: &Settings, certificate: Option<AcmeCertificate>) -> AcmeState {
        AcmeState {
            settings: settings.clone(),
            certificate: ArcSwapOption::from_pointee(certificate),
            challenges: Challenges::default(),
            wake: Notify::new(),
            status: Mutex::default(),
        }
    }

    pub fn status(&self) -> MutexGuard<'_, AcmeStatus> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts answering a member's challenges for this node's own names and the issuer's host.
    ///
    /// # Errors
    /// The errors of [`Challenges::replace`].
    pub fn accept_challenges(&self, member: NodeId, challenges: Vec<Challenge>) -> Result<AnnounceOutcome, String> {
        let (names, issuer) = (&self.settings.acme.names, url_host(&self.settings.issuer));
        self.challenges.replace(member, challenges, |name| name == issuer || names.iter().any(|own| own == name))
    }

    /// The alarms about the ACME certificate and its orders.
    pub fn alarms(&self, now: Wall) -> Vec<CertificateProblem> {
        let AcmeStatus { next_order, failure, .. } = self.status().clone();
        let certificate = self.certificate.load_full();
        let mut alarms = certificate.as_ref().map_or_else(Vec::new, |certificate| certificate.judged.problems(now));
        // The CA may schedule the renewal after the time at which the warning normally starts.
        alarms.retain(|(name, _)| *name != EXPIRES_SOON_ALARM || failure.is_some());
        alarms.iter_mut().for_each(|(_, detail)| detail.insert_str(0, "ACME: "));
        let names = self.settings.acme.names.join(", ");
        if let Some(problem) = failure {
            let next = next_order.map(|at| format!(" (next attempt: {})", date_time(at))).unwrap_or_default();
            alarms.push(("acme_failed", format!("cannot obtain a certificate for {names}: {problem}{next}")));
        } else if certificate.is_none() {
            let detail = format!("the first certificate for {names} has not been issued yet, so tls.cert is served");
            alarms.push(("acme_pending", detail));
        }
        alarms
    }

    fn certificate_for(&self, host: &str) -> Option<Arc<AcmeCertificate>> {
        let certificate = self.certificate.load_full().filter(|_| self.settings.acme.covers_host(host))?;
        certificate.judged.covers_host(host).then_some(certificate)
    }
}

impl ServerTls {
    /// Whether ACME is enabled, and clients get a valid certificate for the issuer's host from an external CA. A node
    /// without ACME cannot stand in for a peer, because it would not answer that peer's challenges.
    pub fn has_trusted_certificate(&self, now: Wall) -> bool {
        let Some(state) = &self.acme else { return false };
        let issuer = url_host(&state.settings.issuer);
        match (state.certificate_for(&issuer), &self.certificate) {
            (Some(acme), _) => acme.judged.validity().contains(&now),
            (None, Some(own)) => own.has_external_ca() && own.covers_host(&issuer) && own.validity().contains(&now),
            (None, None) => false,
        }
    }

    /// The reason for which `/readyz` directs clients to a peer. It restricts nothing else.
    pub fn unready_reason(&self, now: Wall) -> Option<CertificateProblem> {
        let state = self.acme.as_ref().filter(|_| !self.has_trusted_certificate(now))?;
        let (peer, issuer) = (state.status().substitute.clone()?, url_host(&state.settings.issuer));
        let detail = format!(
            "this node has no trusted certificate for {issuer}, but {peer} has one: wait for the ACME order, or fix \
             the cause that the alarm acme_failed names"
        );
        Some(("no_trusted_certificate", detail))
    }

    /// This configuration, extended by the ACME certificate and challenges if there is an ACME state.
    pub fn with_acme(self: Arc<Self>, state: Option<Arc<AcmeState>>) -> Arc<ServerTls> {
        let Some(state) = state else { return self };
        let mut config = (*self.config).clone();
        config.alpn_protocols.push(ACME_TLS_ALPN.to_vec());
        config.cert_resolver = Arc::new(CertificateSelector { state: state.clone(), fallback: config.cert_resolver });
        let (certificate, verifier) = (self.certificate.clone(), self.client_verifier.clone());
        Arc::new(ServerTls { config: Arc::new(config), certificate, client_verifier: verifier, acme: Some(state) })
    }
}

/// Chooses between a challenge certificate, the ACME certificate and `tls.cert`.
struct CertificateSelector {
    state: Arc<AcmeState>,
    /// Resolves to `tls.cert`.
    fallback: Arc<dyn ResolvesServerCert>,
}

impl std::fmt::Debug for CertificateSelector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Selector").finish_non_exhaustive()
    }
}

impl ResolvesServerCert for CertificateSelector {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        // A validating CA offers this protocol and no other (RFC 8737, section 3).
        if hello.alpn().is_some_and(|protocols| protocols.eq([ACME_TLS_ALPN])) {
            return self.state.challenges.certificate(hello.server_name()?);
        }
        let Some(acme) = hello.server_name().and_then(|host| self.state.certificate_for(host)) else {
            return self.fallback.resolve(hello);
        };
        let acme = acme.key.clone();
        // A node's own address may have the issuer's host, so the name alone does not identify peers and commands.
        let Some(trusted) = hello.certificate_authorities().map(<[_]>::to_vec) else { return Some(acme) };
        let is_trusted = |der: &CertificateDer<'_>| {
            let issuer = Certificate::from_der(der).and_then(|parsed| parsed.tbs_certificate().issuer().to_der());
            issuer.is_ok_and(|issuer| trusted.iter().any(|subject| subject.as_ref() == issuer))
        };
        let name = ServerName::try_from(hello.server_name()?.to_owned()).ok()?;
        let has_name =
            |der| ParsedCertificate::try_from(der).is_ok_and(|own| verify_server_name(&own, &name).is_ok());
        let own = self.fallback.resolve(hello)?;
        let is_usable = own.cert.iter().any(is_trusted) && own.cert.first().is_some_and(has_name);
        Some(if is_usable { own.clone() } else { acme })
    }
}
