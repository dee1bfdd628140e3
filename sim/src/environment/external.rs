//! Simulates the external servers that a node contacts during the workload: the mail server, the directory and the apps'
//! logout endpoints.

use std::collections::BTreeSet;
use std::future::ready;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use symbolon_core::request::{DirectoryQuery, DirectoryResponse};
use symbolon_server::config::{MailSettings, Settings};
use symbolon_server::mail::message::Message;
use symbolon_server::runtime::ports::{
    AcceptError, Acceptor, BoxFuture, Connector, DeliveryError, Directory, DirectoryScan, Mail, PendingBatch, Relay,
    VerifiedTicket,
};

use super::config_file;
use super::directory::DirectoryState;
use super::kerberos::ticket_owner;
use super::smtp::{self, MailFault};
use crate::plan::Plan;

/// Accepts and stores everything that one node sends to other servers.
#[derive(Default)]
pub(crate) struct ExternalServices {
    mails: Arc<Mutex<Vec<Arc<Message>>>>,
    mail_accounts: Mutex<Vec<(String, String)>>,
    logout_tokens: Mutex<Vec<String>>,
    directory: Mutex<DirectoryState>,
    has_keytab: AtomicBool,
    /// Without these, messages arrive at once instead of over SMTP.
    smtp: Option<Arc<Settings>>,
    mail_fault: Mutex<Option<MailFault>>,
    mail_attempts: Mutex<Vec<Arc<Message>>>,
}

/// Restores the directory when it is dropped.
pub(crate) struct DirectoryFaultGuard<'a>(&'a ExternalServices);

impl Drop for DirectoryFaultGuard<'_> {
    fn drop(&mut self) {
        self.0.set_directory(DirectoryState::Normal);
    }
}

impl ExternalServices {
    pub(crate) fn new(plan: &Plan) -> ExternalServices {
        let smtp = plan.has_workload().then(|| Arc::new(config_file::parse_settings("node", &smtp::SMTP_ENV)));
        ExternalServices { smtp, ..ExternalServices::default() }
    }

    /// Injects a directory fault until the guard is dropped. Returns `None` if another fault is active.
    pub(crate) fn fail_rechecks(&self, state: DirectoryState) -> Option<DirectoryFaultGuard<'_>> {
        (self.directory() == DirectoryState::Normal)
            .then(|| self.set_directory(state))
            .map(|()| DirectoryFaultGuard(self))
    }

    pub(crate) fn mail_fault(&self) -> MutexGuard<'_, Option<MailFault>> {
        self.mail_fault.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn mail_attempts(&self) -> MutexGuard<'_, Vec<Arc<Message>>> {
        self.mail_attempts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn take_mails_to(&self, prefix: &str) -> Vec<Arc<Message>> {
        self.mails
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .extract_if(.., |mail| mail.to.starts_with(prefix))
            .collect()
    }

    /// The host and the password of each mail server that the node has prepared to use since it started.
    pub(crate) fn mail_accounts(&self) -> Vec<(String, String)> {
        self.mail_accounts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The connector for a node that starts.
    pub(crate) fn connector(self: Arc<Self>) -> Arc<dyn Connector> {
        self.mail_accounts.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.mail_attempts().clear();
        *self.mail_fault() = None;
        self
    }

    pub(crate) fn logout_tokens(&self) -> Vec<String> {
        self.logout_tokens.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_directory(&self, state: DirectoryState) {
        *self.directory.lock().unwrap_or_else(PoisonError::into_inner) = state;
    }

    /// Installs or removes the node's keytab. Without one, the sign-in page requests no Kerberos ticket.
    pub(crate) fn set_keytab(&self, is_installed: bool) {
        self.has_keytab.store(is_installed, Ordering::Relaxed);
    }

    fn directory(&self) -> DirectoryState {
        *self.directory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn receive_logout_token(&self, token: &str) {
        self.logout_tokens.lock().unwrap_or_else(PoisonError::into_inner).push(token.to_owned());
    }
}

impl Mail for ExternalServices {
    fn is_configured(&self) -> bool {
        true
    }

    fn send(&self, message: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>> {
        let (settings, mails, fault) = (self.smtp.clone(), self.mails.clone(), *self.mail_fault());
        self.mail_attempts().push(message.clone());
        Box::pin(async move {
            let (result, is_delivered) = match settings {
                Some(settings) => smtp::send(&settings, message.clone(), fault).await,
                None => (Ok("250 OK".into()), true),
            };
            mails.lock().unwrap_or_else(PoisonError::into_inner).extend(is_delivered.then_some(message));
            result
        })
    }
}

/// Only observes: the node keeps using its own ports.
impl Connector for ExternalServices {
    fn relay(&self, mail: &MailSettings) -> Result<Option<Arc<dyn Relay>>, String> {
        let account = mail.server.as_ref().map(|server| (server.host.clone(), mail.password.0.to_string()));
        self.mail_accounts.lock().unwrap_or_else(PoisonError::into_inner).extend(account);
        Ok(None)
    }
}

/// Like the production acceptor, it has no replay cache.
impl Acceptor for ExternalServices {
    fn has_keys(&self) -> bool {
        self.has_keytab.load(Ordering::Relaxed)
    }

    fn verify(&self, token: Vec<u8>) -> BoxFuture<Result<VerifiedTicket, AcceptError>> {
        let verified = ticket_owner(&token).map(|principal| VerifiedTicket { principal, output: Vec::new() });
        Box::pin(ready(verified.ok_or_else(|| AcceptError::Rejected("the ticket is forged".to_owned()))))
    }
}

impl Directory for ExternalServices {
    fn attest(&self, query: DirectoryQuery) -> BoxFuture<Option<DirectoryResponse>> {
        let is_unaffected = !matches!(query, DirectoryQuery::Person { .. });
        let state = if is_unaffected { DirectoryState::Normal } else { self.directory() };
        Box::pin(ready(Some(state.respond_to_query(&query))))
    }

    fn hosts(&self) -> BoxFuture<Result<BTreeSet<String>, String>> {
        Box::pin(ready(Ok(BTreeSet::new())))
    }

    fn recheck_interval(&self) -> Option<Duration> {
        // Operations request each recheck, so that the model knows of it.
        None
    }

    fn survey(&self) -> Option<Box<dyn DirectoryScan>> {
        Some(Box::new(self.directory()))
    }
}

impl DirectoryScan for DirectoryState {
    fn look_up<'a>(&'a mut self, subjects: &'a [String]) -> PendingBatch<'a> {
        Box::pin(ready(self.respond_to_scan(subjects).ok_or_else(|| "the directory is unreachable".to_owned())))
    }

    fn finish(self: Box<Self>) -> BoxFuture<Result<Vec<String>, String>> {
        Box::pin(ready(Ok(Vec::new())))
    }
}
