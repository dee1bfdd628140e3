//! Shares the core's [`DependencyHealth`] between a node's tasks, and records the result of every email in it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use symbolon_base::formats::mail_message::Message;
use symbolon_base::mail::redact;
use symbolon_base::ports::{BoxFuture, Clock, DeliveryError, Mail, Relay};
use symbolon_base::runtime::handle::Handle;
use symbolon_core::delivery::{Dependency, DependencyHealth, FailureKind, HealthRecord};

/// This node's health records.
pub(crate) struct SharedHealth {
    handle: Handle,
    clock: Arc<dyn Clock>,
    records: Mutex<DependencyHealth>,
}

impl SharedHealth {
    pub(super) fn new(handle: Handle, clock: Arc<dyn Clock>) -> SharedHealth {
        SharedHealth { handle, clock, records: Mutex::default() }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, DependencyHealth> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn record_failure(&self, dependency: Dependency, kind: FailureKind, problem: &str) {
        self.lock().record_failure(&self.handle.view(), dependency, kind, problem, self.clock.now().tick);
    }

    /// The current records. The view is read under the lock, because an older one would discard newer records.
    pub(crate) fn failing(&self) -> BTreeMap<Dependency, HealthRecord> {
        self.lock().failing(&self.handle.view()).clone()
    }
}

/// The mail port, with a health record.
pub(super) struct MonitoredMail {
    pub server: Arc<dyn Mail>,
    pub health: Arc<SharedHealth>,
}

impl Mail for MonitoredMail {
    fn is_configured(&self) -> bool {
        self.server.is_configured()
    }

    fn send(&self, message: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>> {
        let sending = self.server.send(message);
        let health = self.health.clone();
        Box::pin(async move {
            let result = sending.await;
            match &result {
                Ok(_) => health.lock().record_success(&Dependency::MailServer),
                Err(error) if error.is_mail_specific => {}
                Err(error) => {
                    let is_rejected = error.is_final && !error.is_unconfirmed;
                    let kind = if is_rejected { FailureKind::Lasting } else { FailureKind::Transient };
                    health.record_failure(Dependency::MailServer, kind, &redact(&error.problem));
                }
            }
            result
        })
    }

    fn change(&self, server: Option<Arc<dyn Relay>>) {
        self.server.change(server);
    }
}
