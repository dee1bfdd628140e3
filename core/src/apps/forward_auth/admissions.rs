//! Remembers whom one view admits. A page causes dozens of checks, and evaluating the access rule and collecting the
//! groups costs more than the rest of a check.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

use super::identity::RemoteUser;
use crate::login::Session;
use crate::state::Sub;

/// The most users who are remembered. Checks for further users evaluate the rule each time.
const MAX_USERS: usize = 1024;

/// Results that depend only on a view, the app, the user and whether the sign-in had two factors. The owner must use
/// each instance with one view only. Sessions are never remembered: every check decrypts and validates its cookie.
#[derive(Debug, Default)]
pub struct Admissions(RwLock<BTreeMap<(Sub, bool), ByApp>>);

type ByApp = BTreeMap<String, RemoteUser>;

impl Admissions {
    pub(super) fn get(&self, app: &str, session: &Session) -> Option<RemoteUser> {
        let users = self.0.read().unwrap_or_else(PoisonError::into_inner);
        users.get(&(session.sub, session.is_mfa()))?.get(app).cloned()
    }

    pub(super) fn insert(&self, app: &str, session: &Session, user: &RemoteUser) {
        let mut users = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if users.len() < MAX_USERS {
            users.entry((session.sub, session.is_mfa())).or_default().insert(app.to_owned(), user.clone());
        }
    }
}
