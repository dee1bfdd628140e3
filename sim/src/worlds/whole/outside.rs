//! The servers that a node contacts during errands: the mail server, the directory, and the apps' logout endpoints.

use std::collections::BTreeSet;
use std::future::ready;
use std::sync::{Arc, Mutex, PoisonError};

use symbolon_core::ask::{Attested, Inquiry};
use symbolon_server::mail::message::Message;
use symbolon_server::runtime::ports::{Directory, Mail, Pending, Unsent};

use crate::errands;

/// Accepts and stores everything that one node sends to other servers.
#[derive(Default)]
pub struct Outside {
    mails: Mutex<Vec<Arc<Message>>>,
    logout_tokens: Mutex<Vec<String>>,
}

impl Outside {
    /// Removes and returns the mails that arrived since the last call.
    pub fn take_mails(&self) -> Vec<Arc<Message>> {
        std::mem::take(&mut self.mails.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub fn logout_tokens(&self) -> Vec<String> {
        self.logout_tokens.lock().unwrap_or_else(PoisonError::into_inner).clone()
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

impl Directory for Outside {
    fn attest(&self, inquiry: Inquiry) -> Pending<Option<Attested>> {
        Box::pin(ready(Some(errands::directory(&inquiry))))
    }

    fn hosts(&self) -> Pending<Result<BTreeSet<String>, String>> {
        Box::pin(ready(Ok(BTreeSet::new())))
    }
}
