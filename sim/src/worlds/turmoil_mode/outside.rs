//! The servers that a node contacts during errands: the mail server, the directory, and the apps' logout endpoints.

use std::collections::BTreeSet;
use std::future::ready;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use symbolon_core::ask::{Attested, Inquiry};
use symbolon_server::config::MailSettings;
use symbolon_server::mail::message::Message;
use symbolon_server::runtime::ports::{
    AcceptError, Acceptor, Connector, Directory, Mail, Pending, PendingBatch, Relay, Survey, Unsent, VerifiedTicket,
};

use crate::plan::Plan;
use crate::scripts::{DirectoryState, ticket_owner};

/// Short, so that an operation can wait for several rechecks.
const RECHECK_INTERVAL: Duration = Duration::from_millis(300);

/// Accepts and stores everything that one node sends to other servers.
#[derive(Default)]
pub struct Outside {
    mails: Mutex<Vec<Arc<Message>>>,
    mail_accounts: Mutex<Vec<(String, String)>>,
    logout_tokens: Mutex<Vec<String>>,
    directory: Mutex<DirectoryState>,
    surveys: AtomicU64,
    has_keytab: AtomicBool,
    has_mail_outage: AtomicBool,
    /// The messages whose latest attempt was deferred, each with the number of that attempt.
    deferred: Mutex<Vec<(u64, Arc<Message>)>>,
    mail_attempts: AtomicU64,
    /// Whether rechecks run only on request, and the directory's faults affect only them.
    has_manual_rechecks: bool,
}

/// Restores the directory when it is dropped.
pub(crate) struct DirectoryFault<'a>(&'a Outside);

impl Drop for DirectoryFault<'_> {
    fn drop(&mut self) {
        self.0.set_directory(DirectoryState::Normal);
    }
}

impl Outside {
    pub(super) fn new(plan: &Plan) -> Outside {
        Outside { has_manual_rechecks: plan.has_workload(), ..Outside::default() }
    }

    /// `None` if the directory has another fault.
    pub(crate) fn fail_rechecks(&self, state: DirectoryState) -> Option<DirectoryFault<'_>> {
        (self.directory() == DirectoryState::Normal).then(|| self.set_directory(state)).map(|()| DirectoryFault(self))
    }

    /// Makes the mail server defer messages, or accept them again. Returns the previous setting.
    pub(crate) fn set_mail_outage(&self, is_failing: bool) -> bool {
        self.has_mail_outage.swap(is_failing, Ordering::Relaxed)
    }

    /// The deferred attempts that the node has not repeated.
    pub(crate) fn deferred_mails(&self) -> Vec<u64> {
        self.deferred.lock().unwrap_or_else(PoisonError::into_inner).iter().map(|(attempt, _)| *attempt).collect()
    }

    /// Removes and returns the mails that arrived since the last call.
    pub fn take_mails(&self) -> Vec<Arc<Message>> {
        self.take_mails_to("")
    }

    pub(crate) fn take_mails_to(&self, prefix: &str) -> Vec<Arc<Message>> {
        self.mails
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .extract_if(.., |mail| mail.to.starts_with(prefix))
            .collect()
    }

    /// The host and the password of each mail server that the node has prepared to use since it started.
    pub fn mail_accounts(&self) -> Vec<(String, String)> {
        self.mail_accounts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The connector for a node that starts.
    pub(super) fn connector(self: Arc<Self>) -> Arc<dyn Connector> {
        self.mail_accounts.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.deferred.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.set_mail_outage(false);
        self
    }

    pub fn logout_tokens(&self) -> Vec<String> {
        self.logout_tokens.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn set_directory(&self, state: DirectoryState) {
        *self.directory.lock().unwrap_or_else(PoisonError::into_inner) = state;
    }

    /// Installs or removes the node's keytab. Without one, the sign-in page requests no Kerberos ticket.
    pub fn set_keytab(&self, is_installed: bool) {
        self.has_keytab.store(is_installed, Ordering::Relaxed);
    }

    /// The number of directory surveys that the node has begun.
    pub fn surveys(&self) -> u64 {
        self.surveys.load(Ordering::Relaxed)
    }

    fn directory(&self) -> DirectoryState {
        *self.directory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn receive_logout_token(&self, token: &str) {
        self.logout_tokens.lock().unwrap_or_else(PoisonError::into_inner).push(token.to_owned());
    }
}

impl Mail for Outside {
    fn is_there(&self) -> bool {
        true
    }

    fn send(&self, message: Arc<Message>) -> Pending<Result<String, Unsent>> {
        let mut deferred = self.deferred.lock().unwrap_or_else(PoisonError::into_inner);
        deferred.retain(|(_, earlier)| !Arc::ptr_eq(earlier, &message));
        if self.has_mail_outage.load(Ordering::Relaxed) {
            deferred.push((self.mail_attempts.fetch_add(1, Ordering::Relaxed), message));
            return Box::pin(ready(Err(Unsent { is_final: false, problem: "451 try again later".into() })));
        }
        self.mails.lock().unwrap_or_else(PoisonError::into_inner).push(message);
        Box::pin(ready(Ok("250 OK".into())))
    }
}

/// Only observes: the node keeps using its own ports.
impl Connector for Outside {
    fn relay(&self, mail: &MailSettings) -> Result<Option<Arc<dyn Relay>>, String> {
        let account = mail.server.as_ref().map(|server| (server.host.clone(), mail.password.0.to_string()));
        self.mail_accounts.lock().unwrap_or_else(PoisonError::into_inner).extend(account);
        Ok(None)
    }
}

/// Like the production acceptor, it has no replay cache.
impl Acceptor for Outside {
    fn has_keys(&self) -> bool {
        self.has_keytab.load(Ordering::Relaxed)
    }

    fn verify(&self, token: Vec<u8>) -> Pending<Result<VerifiedTicket, AcceptError>> {
        let verified = ticket_owner(&token).map(|principal| VerifiedTicket { principal, output: Vec::new() });
        Box::pin(ready(verified.ok_or_else(|| AcceptError::Rejected("the ticket is forged".to_owned()))))
    }
}

impl Directory for Outside {
    fn attest(&self, inquiry: Inquiry) -> Pending<Option<Attested>> {
        let is_unaffected = self.has_manual_rechecks && !matches!(inquiry, Inquiry::Person { .. });
        let state = if is_unaffected { DirectoryState::Normal } else { self.directory() };
        Box::pin(ready(Some(state.attest(&inquiry))))
    }

    fn hosts(&self) -> Pending<Result<BTreeSet<String>, String>> {
        Box::pin(ready(Ok(BTreeSet::new())))
    }

    fn recheck_interval(&self) -> Option<Duration> {
        (!self.has_manual_rechecks).then_some(RECHECK_INTERVAL)
    }

    fn survey(&self) -> Option<Box<dyn Survey>> {
        self.surveys.fetch_add(1, Ordering::Relaxed);
        Some(Box::new(self.directory()))
    }
}

impl Survey for DirectoryState {
    fn look_up<'a>(&'a mut self, subjects: &'a [String]) -> PendingBatch<'a> {
        Box::pin(ready(self.answer_survey(subjects).ok_or_else(|| "the directory is unreachable".to_owned())))
    }

    fn finish(self: Box<Self>) -> Pending<Result<Vec<String>, String>> {
        Box::pin(ready(Ok(Vec::new())))
    }
}
