//! The LDAP client, which verifies passwords and reads user attributes in an organization's directory, and Kerberos
//! authentication. This module only fetches data; the core evaluates each response.

mod account_scan;
mod account_status;
mod bind_result;
mod group_cache;
mod groups;
mod hbac;
mod hosts;
pub mod kerberos;
mod name_lookup;
mod probe;
mod server;
mod users;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use symbolon_core::request::{DirectoryQuery, DirectoryResponse};
use tokio::sync::Semaphore;

use crate::config;
use crate::crypto::secret_text;
use crate::pki::tls::TlsError;
use crate::ports::{self, BoxFuture, Clock};
use crate::runtime::clock::SystemClock;

pub use hosts::{load_saved, poll};
use server::LdapServers;

/// The number of queries that may wait for each connection to the directory.
const QUEUED_PER_CONNECTION: usize = 8;
/// At least this many queries may be pending, so that a whole office can sign in at once.
const MIN_PENDING: usize = 256;

/// Why the directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// The CA certificates cannot be loaded.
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

/// An LDAP directory client. Each query uses its own connection.
pub struct Ldap {
    servers: Arc<LdapServers>,
    settings: Arc<config::DirectorySettings>,
    permits: Arc<Semaphore>,
    in_flight: Arc<AtomicUsize>,
}

impl Ldap {
    /// The directory of the configuration, if there is one. No request is sent yet, so a node also starts while the
    /// directory is unreachable.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn from_settings(
        settings: &config::DirectorySettings,
    ) -> Result<Option<Arc<dyn ports::Directory>>, DirectoryError> {
        if settings.urls.is_empty() {
            return Ok(None);
        }
        let password = match (&settings.password.0, &settings.password_file) {
            (given, Some(path)) if given.is_empty() => {
                let invalid = |problem| DirectoryError::Password { path: path.clone(), problem };
                secret_text::read_password(path).map_err(invalid)?
            }
            (given, _) => given.clone(),
        };
        let (permits, in_flight) = (Arc::new(Semaphore::new(settings.connections)), Arc::default());
        let servers = Arc::new(LdapServers::new(settings, password)?);
        Ok(Some(Arc::new(Ldap { servers, settings: Arc::new(settings.clone()), permits, in_flight })))
    }
}

impl ports::Directory for Ldap {
    fn attest(&self, query: DirectoryQuery) -> BoxFuture<Option<DirectoryResponse>> {
        let before = self.in_flight.fetch_add(1, Ordering::Relaxed);
        let in_flight = QueryGuard(self.in_flight.clone());
        if before >= self.settings.connections.saturating_mul(1 + QUEUED_PER_CONNECTION).max(MIN_PENDING) {
            // Shed load, so that a slow directory cannot make the queue of sign-ins grow without bound.
            return Box::pin(std::future::ready(None));
        }
        let (servers, settings, permits) = (self.servers.clone(), self.settings.clone(), self.permits.clone());
        Box::pin(async move {
            let _in_flight = in_flight;
            // The wait has its own limit, or a long queue would cancel binds that the directory has already counted.
            let _permit = tokio::time::timeout(settings.timeout, permits.acquire_owned()).await.ok()?.ok()?;
            let lookup = async {
                let now = SystemClock::default().now().wall;
                servers.with_failover(|session| users::look_up(session, &settings, &query, now)).await
            };
            let response = with_timeout(settings.timeout, lookup).await.unwrap_or_else(|problem| {
                tracing::warn!(problem, "LDAP user lookup failed");
                DirectoryResponse::Silent
            });
            Some(response)
        })
    }

    fn look_up_names(&self, names: Vec<String>) -> BoxFuture<Result<Vec<DirectoryResponse>, String>> {
        Box::pin(name_lookup::run(self.servers.clone(), self.settings.clone(), names))
    }

    fn hosts(&self) -> BoxFuture<Result<BTreeSet<String>, String>> {
        let (servers, settings) = (self.servers.clone(), self.settings.clone());
        Box::pin(async move {
            with_timeout(
                settings.timeout,
                servers.with_failover(|session| hosts::read_host_names(session, &settings)),
            )
            .await
        })
    }

    fn probe(&self, user: Option<String>) -> Option<BoxFuture<ports::ProbeReport>> {
        Some(Box::pin(probe::run(self.servers.clone(), self.settings.clone(), user)))
    }

    fn recheck_interval(&self) -> Option<Duration> {
        Some(self.settings.recheck_interval)
            .filter(|interval| !interval.is_zero() && !self.settings.people.is_empty())
    }

    fn survey(&self) -> Option<Box<dyn ports::DirectoryScan>> {
        Some(Box::new(account_scan::LdapAccountScan::new(self.servers.clone(), self.settings.clone())))
    }
}

async fn with_timeout<T>(timeout: Duration, lookup: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let outcome = tokio::time::timeout(timeout, lookup).await;
    outcome.unwrap_or_else(|_| Err("no response within directory.timeout_ms".to_owned()))
}

/// Counts a directory query from its arrival until it was answered or given up.
struct QueryGuard(Arc<AtomicUsize>);

impl Drop for QueryGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
