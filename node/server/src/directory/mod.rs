//! The directory of an organisation, asked over LDAP: it verifies passwords, and gives the attributes of people. Beside it, Kerberos proves which
//! host is speaking. This module decides nothing; the core judges each answer.

mod account_status;
mod group_cache;
mod groups;
mod hbac;
mod hosts;
pub mod kerberos;
mod people;
mod probe;
mod server;
mod survey;
mod verdict;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use symbolon_core::ask::{Attested, Inquiry};
use tokio::sync::Semaphore;

use crate::config;
use crate::crypto::secret_text;
use crate::pki::tls::TlsError;
use crate::runtime::clock::SystemClock;
use crate::runtime::ports::{self, Clock, Pending};

pub use hosts::{begin, keep_asking};
use server::Servers;

/// The number of people who may wait for each connection to the directory.
const WAITING_PER_PLACE: usize = 8;

/// Why the directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// The CAs.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The CA certificates of the replicated settings.
    #[error("directory.ca: {0}")]
    Ca(String),
    /// The file with the password cannot be read.
    #[error("directory.password_file: {path}: {problem}", path = path.display())]
    Password { path: PathBuf, problem: String },
    /// A keytab is configured in a build that cannot use it.
    #[error(
        "kerberos.keytab: this binary has no Kerberos support: build one with `cargo build --release --features \
         symbolon-node/kerberos` or `make packages FEATURES=kerberos`, or remove the option"
    )]
    NoKerberos,
}

/// A directory that is asked over LDAP. Each query has a connection of its own.
pub struct Ldap {
    servers: Arc<Servers>,
    settings: Arc<config::DirectorySettings>,
    places: Arc<Semaphore>,
    inside: Arc<AtomicUsize>,
}

impl Ldap {
    /// The directory of the configuration, if there is one. No request is sent yet, so a node also starts while the
    /// directory is unreachable.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn of(settings: &config::DirectorySettings) -> Result<Option<Arc<dyn ports::Directory>>, DirectoryError> {
        if settings.urls.is_empty() {
            return Ok(None);
        }
        let password = match (&settings.password.0, &settings.password_file) {
            (given, Some(path)) if given.is_empty() => {
                let wrong = |problem| DirectoryError::Password { path: path.clone(), problem };
                secret_text::password(path).map_err(wrong)?
            }
            (given, _) => given.clone(),
        };
        let (places, inside) = (Arc::new(Semaphore::new(settings.connections)), Arc::default());
        let servers = Arc::new(Servers::new(settings, password)?);
        Ok(Some(Arc::new(Ldap { servers, settings: Arc::new(settings.clone()), places, inside })))
    }
}

impl ports::Directory for Ldap {
    fn attest(&self, inquiry: Inquiry) -> Pending<Option<Attested>> {
        let before = self.inside.fetch_add(1, Ordering::Relaxed);
        let inside = InquiryGuard(self.inside.clone());
        if before >= self.settings.connections.saturating_mul(1 + WAITING_PER_PLACE) {
            return Box::pin(std::future::ready(None));
        }
        let (servers, settings, places) = (self.servers.clone(), self.settings.clone(), self.places.clone());
        Box::pin(async move {
            let _inside = inside;
            let asked = async {
                let _place = places.acquire_owned().await.expect("the semaphore is never closed");
                let now = SystemClock::default().now().wall;
                servers.ask(|session| people::attest(session, &settings, &inquiry, now)).await
            };
            let attested = within(settings.timeout, asked).await.unwrap_or_else(|problem| {
                tracing::warn!(problem, "LDAP user lookup failed");
                Attested::Silent
            });
            Some(attested)
        })
    }

    fn hosts(&self) -> Pending<Result<BTreeSet<String>, String>> {
        let (servers, settings) = (self.servers.clone(), self.settings.clone());
        Box::pin(
            async move { within(settings.timeout, servers.ask(|session| hosts::read(session, &settings))).await },
        )
    }

    fn probe(&self, user: Option<String>) -> Option<Pending<ports::ProbeReport>> {
        Some(Box::pin(probe::run(self.servers.clone(), self.settings.clone(), user)))
    }

    fn recheck_interval(&self) -> Option<Duration> {
        Some(self.settings.recheck_interval)
            .filter(|interval| !interval.is_zero() && !self.settings.people.is_empty())
    }

    fn survey(&self) -> Option<Box<dyn ports::Survey>> {
        Some(Box::new(survey::LdapSurvey::new(self.servers.clone(), self.settings.clone())))
    }
}

/// The time limit includes the wait for a connection, so that all callers get an error after the same time when the directory is down.
async fn within<T>(timeout: Duration, asked: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let in_time = tokio::time::timeout(timeout, asked).await;
    in_time.unwrap_or_else(|_| Err("no response within directory.timeout_ms".to_owned()))
}

/// Counts a directory query from its arrival until it was answered or given up.
struct InquiryGuard(Arc<AtomicUsize>);

impl Drop for InquiryGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
