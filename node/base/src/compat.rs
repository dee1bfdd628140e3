//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use symbolon_core::crypto::{Crypto, PublicPoint};

use crate::backup::{Backup, FileOwner};
use crate::certificate::{CertificateFiles, CertificateRequest, Renewal};
use crate::cluster::link::Link;
use crate::cluster::members::Members;
use crate::config::Settings;
use crate::mail::Mailer;
use crate::net::client::Client;
use crate::net::write_timeout::WriteTimeout;
use crate::pki::tls::JudgedCertificate;
use crate::ports::DiskSpace;
use crate::runtime::handle::Handle;
use crate::telemetry::Meters;

#[doc(hidden)]
impl Link {
    pub fn part(&self) {
        self.close_gracefully()
    }

    pub async fn heard(&self) {
        self.first_message().await
    }
}

#[doc(hidden)]
impl Mailer {
    pub fn pausing(self, pauses: &[Duration]) -> Mailer {
        self.with_retry_delays(pauses)
    }
}

#[doc(hidden)]
impl Client {
    pub fn of_anybody() -> Result<Client, String> {
        Self::insecure()
    }

    pub fn beside_a_balancer(self) -> Client {
        self.with_proxy_header()
    }
}

#[doc(hidden)]
impl CertificateFiles {
    pub fn of_authority(&self) -> Option<PathBuf> {
        self.ca_path()
    }

    pub fn wish(&self) -> Option<CertificateRequest> {
        self.join_request()
    }
}

#[doc(hidden)]
impl Renewal {
    pub async fn look(&mut self, settings: &Settings, members: &Members) {
        self.renew_if_due(settings, members).await
    }
}

#[doc(hidden)]
impl JudgedCertificate {
    pub fn stranger(&self) -> Option<&str> {
        self.unknown_issuer()
    }

    pub fn is_like(&self, other: &JudgedCertificate) -> bool {
        self.has_same_issuer(other)
    }
}

#[doc(hidden)]
impl Handle {
    pub async fn noted(&self) {
        self.flush_audit_log().await
    }

    pub fn patience(&self) -> Duration {
        self.frame_timeout()
    }
}

#[doc(hidden)]
impl Backup {
    pub fn is_by(&self, node: &PublicPoint, crypto: &Crypto) -> bool {
        self.is_signed_by(node, crypto)
    }
}

#[doc(hidden)]
impl FileOwner {
    pub fn give(&self, path: &Path) -> std::io::Result<bool> {
        self.apply_to(path)
    }
}

#[doc(hidden)]
impl Meters {
    pub fn room(&self, value1: DiskSpace) {
        self.disk_space(value1)
    }
}

#[doc(hidden)]
impl<S: Unpin> WriteTimeout<S> {
    pub fn telling(self, is_stalled: Arc<AtomicBool>) -> WriteTimeout<S> {
        self.with_stall_flag(is_stalled)
    }
}
