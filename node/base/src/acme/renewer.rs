//! The task that orders the first certificate and each renewal. Whatever fails, the node keeps its current certificate.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use instant_acme::{CertificateIdentifier, Error};
use sha2::{Digest, Sha256};
use symbolon_core::time::Wall;
use tokio::sync::watch;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::AuthorityKeyIdentifier;
use zeroize::Zeroizing;

use super::account_file::AccountFile;
use super::ca::{AcmeCa, RequestPurpose, describe_error, other_error, problem_type};
use super::order::{CompletedOrder, OrderAttempt, remove_records};
use super::schedule;
use crate::cluster::members::PeerQueryClient;
use crate::crypto::identity::write_atomically;
use crate::formats::date::date_time;
use crate::pki::tls::{AcmeCertificate, AcmeState};
use crate::runtime::shutdown::wait_for_stop;

/// The longest sleep, so that the task notices when the wall clock jumps.
const MAX_SLEEP: Duration = Duration::from_secs(60);
/// The bounds for the interval at which renewal information is fetched (RFC 9773, section 4.3.2).
const MIN_INFO_INTERVAL: Duration = Duration::from_secs(60);
const MAX_INFO_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// The interval after renewal information could not be fetched.
const RENEWAL_INFO_RETRY: Duration = Duration::from_secs(3600);
/// An order replaces an unreadable account file no earlier than this after the start.
const ACCOUNT_READ_GRACE: Duration = Duration::from_secs(60);

/// Keeps the ACME certificate of a node current.
pub struct Renewer {
    state: Arc<AcmeState>,
    members: Arc<PeerQueryClient>,
    ca: AcmeCa,
    file: AccountFile,
    /// The renewal window that the CA suggested for the current certificate.
    renewal_window: Option<Range<Wall>>,
    /// When to fetch the window again.
    next_info: Wall,
    /// The end of the current stagger or backoff.
    paused_until: Wall,
    /// Consecutive failed orders.
    failures: usize,
    /// The served key and certificate, until they have been written to their file.
    unsaved_pem: Option<Zeroizing<String>>,
}

impl Renewer {
    pub fn new(state: Arc<AcmeState>, members: Arc<PeerQueryClient>, ca: AcmeCa) -> Renewer {
        let file = Renewer::read_file(&state);
        let own = members.view().identity.node;
        // Members that start together stagger their first orders by node ID.
        let rank = members.other_members().into_iter().filter(|member| *member < own).count();
        let grace = if file.is_unread { ACCOUNT_READ_GRACE } else { Duration::ZERO };
        let paused_until = members.now().after(schedule::first_order_delay(rank).max(grace));
        Renewer {
            state,
            members,
            ca,
            file,
            renewal_window: None,
            next_info: Wall(0),
            paused_until,
            failures: 0,
            unsaved_pem: None,
        }
    }

    fn read_file(state: &AcmeState) -> AccountFile {
        let mut file = AccountFile::read(&state.settings.acme_account_file(), &state.settings.acme.directory);
        file.set_names(&state.settings.acme.names);
        // The node may have stopped after it stored the certificate, but before it recorded the end of the order.
        let stored = Zeroizing::new(std::fs::read(state.settings.acme_certificate_file()).unwrap_or_default());
        if let Some(order) = file.pending.take_if(|order| stored.starts_with(order.key.as_bytes())) {
            (file.issued_by, file.issued_profile) = (Some(file.directory.clone()), order.profile);
        }
        file.pending.take_if(|order| order.profile != state.settings.acme.profile);
        file
    }

    /// Loads the files that could not be read at startup.
    fn retry_reads(&mut self) {
        if self.file.is_unread {
            self.file = Renewer::read_file(&self.state);
        }
        if self.state.certificate.load().is_none()
            && let Ok(Some(stored)) = AcmeCertificate::read(&self.state.settings.acme_certificate_file())
        {
            self.state.certificate.store(Some(Arc::new(stored)));
        }
    }

    /// Runs until the node stops.
    pub async fn run(mut self, mut stop: watch::Receiver<bool>) {
        let work = async {
            remove_records(&self.state.settings, &mut self.file).await;
            loop {
                self.order_or_sleep().await;
            }
        };
        tokio::select! {
            biased;
            () = wait_for_stop(&mut stop) => {}
            () = work => {}
        }
    }

    /// Orders a certificate if one is due, and otherwise sleeps.
    async fn order_or_sleep(&mut self) {
        self.persist_certificate();
        self.retry_reads();
        let current = self.current_certificate();
        // Fetching the window would register a new account, and overwrite the unread one.
        if let Some(certificate) = current.as_ref().filter(|_| !self.file.is_unread) {
            self.refresh_renewal_window(certificate).await;
        }
        let now = self.members.now();
        let due = current.as_deref().map_or(now, |certificate| {
            // The certificate's hash picks a point in the renewal window that differs between nodes and survives
            // restarts.
            let position = Sha256::digest(certificate.leaf())[0];
            schedule::renewal_time(&certificate.judged.validity(), self.renewal_window.as_ref(), position)
        });
        let next = due.max(self.paused_until).max(self.file.earliest_order(now));
        self.state.status().next_order = Some(next);
        if due > now {
            self.state.status().failure = None;
        } else if self.file.earliest_order(now) > now {
            self.state.status().failure.get_or_insert_with(|| "waiting for the CA's rate limit".to_owned());
        }
        if next <= now {
            return self.attempt_order(current.as_deref()).await;
        }
        if tokio::time::timeout(next.distance(now).min(MAX_SLEEP), self.state.wake.notified()).await.is_ok() {
            (self.paused_until, self.next_info, self.failures) = (Wall(0), Wall(0), 0);
        }
    }

    /// The served certificate, unless the configuration now asks for other names, another CA or another profile.
    fn current_certificate(&self) -> Option<Arc<AcmeCertificate>> {
        let acme = &self.state.settings.acme;
        let is_same_kind = self
            .file
            .issued_by
            .as_ref()
            .is_none_or(|directory| *directory == acme.directory && self.file.issued_profile == acme.profile);
        self.state.certificate.load_full().filter(|certificate| is_same_kind && certificate.has_names(&acme.names))
    }

    /// Fetches the CA's renewal information (ARI) when it is time to.
    async fn refresh_renewal_window(&mut self, certificate: &AcmeCertificate) {
        let now = self.members.now();
        if now < self.next_info.max(self.ca.retry_after(RequestPurpose::RenewalInfo))
            || now >= certificate.judged.expires_at()
        {
            return;
        }
        let fetched = async {
            let id = ari_identifier(certificate).ok_or(Error::Unsupported("certificate identifiers"))?;
            self.ca
                .open_account(RequestPurpose::RenewalInfo, &self.state.settings, &mut self.file)
                .await?
                .renewal_info(&id)
                .await
        };
        let interval = match fetched.await {
            Ok((info, interval)) => {
                let wall = |at: time::OffsetDateTime| Wall::from_seconds(at.unix_timestamp().try_into().unwrap_or(0));
                let window = wall(info.suggested_window.start)..wall(info.suggested_window.end);
                if self.renewal_window.as_ref() != Some(&window) {
                    let (from, to) = (date_time(window.start), date_time(window.end));
                    tracing::info!(from, to, explanation = info.explanation_url, "the CA suggested a renewal window");
                }
                self.renewal_window = Some(window);
                interval.clamp(MIN_INFO_INTERVAL, MAX_INFO_INTERVAL)
            }
            Err(Error::Unsupported(_)) => MAX_INFO_INTERVAL,
            Err(error) => {
                tracing::info!(problem = describe_error(&error), "cannot fetch ACME renewal information; will retry");
                RENEWAL_INFO_RETRY
            }
        };
        self.next_info = now.after(interval);
    }

    /// Makes one attempt, and plans the next.
    async fn attempt_order(&mut self, current: Option<&AcmeCertificate>) {
        let state = self.state.clone();
        let (names, directory) = (state.settings.acme.names.join(", "), &state.settings.acme.directory);
        tracing::info!(names, directory, "ordering an ACME certificate");
        // A new account is better than an expired certificate.
        self.file.is_unread = false;
        let attempt = OrderAttempt { state: &state, members: &self.members, ca: &self.ca, file: &mut self.file };
        let outcome =
            attempt.run(current.and_then(ari_identifier)).await.and_then(|issued| self.install_certificate(issued));
        let now = self.members.now();
        let lifetime = |validity: Range<Wall>| validity.end.distance(validity.start);
        match outcome {
            Ok(validity) => {
                tracing::info!(names, expires = date_time(validity.end), "obtained an ACME certificate");
                (self.failures, self.renewal_window, self.next_info) = (0, None, Wall(0));
                self.paused_until = now.after(schedule::delay_after_success(lifetime(validity)));
                let mut status = state.status();
                (status.failure, status.issued) = (None, status.issued + 1);
            }
            Err(error) => {
                if problem_type(&error) == Some("accountDoesNotExist") {
                    // Without a stored account, the next attempt registers a new one.
                    self.file.account = None;
                }
                self.failures += 1;
                let lifetime = current.map(|certificate| lifetime(certificate.judged.validity()));
                self.paused_until = now.after(schedule::backoff(self.failures, lifetime));
                self.file.retry_after_ms = self.retry_after(&error, now).0;
                let (problem, next) = (describe_error(&error), self.paused_until.max(self.file.earliest_order(now)));
                tracing::warn!(
                    names,
                    problem,
                    next_attempt = date_time(next),
                    "cannot obtain an ACME certificate; keeping the current certificate"
                );
                let mut status = state.status();
                (status.failure, status.failed, status.next_order) = (Some(problem), status.failed + 1, Some(next));
            }
        }
        if let Err(problem) = self.file.write(&state.settings.acme_account_file()) {
            tracing::error!(problem, "cannot store the ACME state");
        }
    }

    /// The time until which the CA asked this node to wait, in an error response or while an order was polled.
    fn retry_after(&self, error: &Error, now: Wall) -> Wall {
        let wait = match error {
            Error::Timeout(Some(at)) => at.saturating_duration_since(tokio::time::Instant::now().into_std()),
            // Without a header, an hour outlasts the short rate limits.
            _ if problem_type(error) == Some("rateLimited") && self.ca.retry_after(RequestPurpose::Order) <= now => {
                RENEWAL_INFO_RETRY
            }
            _ => return self.ca.retry_after(RequestPurpose::Order),
        };
        now.after(wait)
    }

    /// Checks, stores and serves a new key and certificate. Returns the certificate's validity period.
    fn install_certificate(
        &mut self,
        CompletedOrder { certificate, pem }: CompletedOrder,
    ) -> Result<Range<Wall>, Error> {
        let settings = &self.state.settings;
        let validity = certificate.judged.validity();
        if !certificate.has_names(&settings.acme.names) {
            return Err(other_error("the CA issued a certificate that lacks some of the requested names"));
        }
        if validity.end <= self.members.now() {
            return Err(other_error("the CA issued a certificate that has already expired: check this node's clock"));
        }
        self.file.issued_by = Some(settings.acme.directory.clone());
        self.file.issued_profile.clone_from(&settings.acme.profile);
        self.unsaved_pem = Some(pem);
        self.persist_certificate();
        self.state.certificate.store(Some(Arc::new(certificate)));
        Ok(validity)
    }

    /// Writes the served certificate to its file, if that has not succeeded yet.
    fn persist_certificate(&mut self) {
        let Some(pem) = &self.unsaved_pem else { return };
        let path = self.state.settings.acme_certificate_file();
        match write_atomically(&path, pem.as_bytes(), 0o600) {
            Ok(()) => self.unsaved_pem = None,
            Err(problem) => tracing::error!(
                path = %path.display(),
                %problem,
                "cannot store the ACME certificate; serving it from memory, and will retry"
            ),
        }
    }
}

/// The identifier by which ARI refers to a certificate (RFC 9773, section 4.1).
fn ari_identifier(certificate: &AcmeCertificate) -> Option<CertificateIdentifier<'static>> {
    let parsed = Certificate::from_der(certificate.leaf()).ok()?;
    let (_, authority) = parsed.tbs_certificate().get_extension::<AuthorityKeyIdentifier>().ok()??;
    let serial = x509_cert::der::Encode::to_der(parsed.tbs_certificate().serial_number()).ok()?;
    // The serial number is sent without its tag and length, but with any leading zero byte.
    Some(
        CertificateIdentifier::new(authority.key_identifier?.as_bytes().into(), serial.get(2..)?.into()).into_owned(),
    )
}
