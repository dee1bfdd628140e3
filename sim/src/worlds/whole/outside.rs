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

use crate::errands::{DirectoryState, ticket_owner};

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
}

impl Outside {
    /// Removes and returns the mails that arrived since the last call.
    pub fn take_mails(&self) -> Vec<Arc<Message>> {
        std::mem::take(&mut self.mails.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The host and the password of each mail server that the node has prepared to use since it started.
    pub fn mail_accounts(&self) -> Vec<(String, String)> {
        self.mail_accounts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The connector for a node that starts.
    pub(super) fn connector(self: Arc<Self>) -> Arc<dyn Connector> {
        self.mail_accounts.lock().unwrap_or_else(PoisonError::into_inner).clear();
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
        Box::pin(ready(Some(self.directory().attest(&inquiry))))
    }

    fn hosts(&self) -> Pending<Result<BTreeSet<String>, String>> {
        Box::pin(ready(Ok(BTreeSet::new())))
    }

    fn recheck_interval(&self) -> Option<Duration> {
        Some(RECHECK_INTERVAL)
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
