//! The clients that were used in a session, which get a logout token when it ends (OpenID Connect Back-Channel Logout).
//! There is one entry for each session, and it records which clients have been notified.
//!
//! A full entry may lack clients. Each of those has its own [record](AppSessions) of the user's sessions, and the
//! delivery of its token is a separate entry, so no value grows with the number of clients.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use super::validity::CredentialRejection;
use crate::codec;
use crate::config::{MAX_ID_BYTES, MAX_SESSION_CLIENTS};
use crate::state::{
    AppSessions, EntryId, EntryKind, EntryValue, MAX_APP_SESSIONS, Requirements, Revocable, RevocationMark,
    RevocationStamp, Sub, Validity, View,
};

/// The maximum size of the stamp, which is three times that of the cookie from which it comes.
const MAX_KNOWN_BYTES: usize = 12 << 10;

/// The clients that a user signed in to during a session.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SessionClients {
    /// The login name.
    #[n(0)]
    pub user: String,
    /// The subject identifier.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub sub: [u8; 16],
    /// The session's stamp, as text.
    #[n(2)]
    pub known: String,
    /// The apps by id, and whether each was notified that the session is over.
    #[n(3)]
    pub apps: BTreeMap<String, bool>,
}

impl SessionClients {
    /// The entry of a session.
    pub const fn entry_id(sid: [u8; 16]) -> EntryId {
        EntryId::new(EntryKind::SESSION_CLIENTS, sid)
    }

    /// The entry that records the delivery of a logout token to an app that the session's entry does not list.
    pub(crate) fn delivery_id(sid: [u8; 16], app: &str) -> EntryId {
        let hash = blake3::Hasher::new().update(&sid).update(app.as_bytes()).finalize();
        EntryId::new(EntryKind::DELIVERED_LOGOUT, std::array::from_fn(|at| hash.as_bytes()[at]))
    }

    /// The clients in a value. The limits on its fields keep every join within the size of an entry.
    pub fn read(value: &EntryValue) -> Option<SessionClients> {
        let clients: SessionClients = codec::from_cbor(value.bytes()).ok()?;
        let are_names_valid = clients.apps.keys().chain([&clients.user]).all(|name| name.len() <= MAX_ID_BYTES);
        (are_names_valid && clients.known.len() <= MAX_KNOWN_BYTES).then_some(clients)
    }

    /// The value of the entry.
    pub fn write(&self) -> EntryValue {
        EntryValue::new(&codec::to_cbor(self))
    }
}

/// Joins two values. A client counts as notified if it is marked so in either value. Beyond the limit, the lowest IDs
/// are kept, so the order of joins does not matter.
pub(in crate::state) fn merge_entries(one: &EntryValue, other: &EntryValue) -> EntryValue {
    let (mut joined, more) = match (SessionClients::read(one), SessionClients::read(other)) {
        (Some(joined), Some(more)) => (joined, more),
        (Some(_), None) => return one.clone(),
        (None, Some(_)) => return other.clone(),
        (None, None) => return if one.bytes() >= other.bytes() { one } else { other }.clone(),
    };
    for (app, is_notified) in more.apps {
        *joined.apps.entry(app).or_default() |= is_notified;
    }
    while joined.apps.len() > MAX_SESSION_CLIENTS {
        joined.apps.pop_last();
    }
    let same = |clients: &SessionClients| (clients.user.clone(), clients.sub, clients.known.clone());
    let (ours, theirs) = (same(&joined), (more.user, more.sub, more.known));
    (joined.user, joined.sub, joined.known) = ours.max(theirs);
    joined.write()
}

/// A session's ID with its record. Apps are not notified of an expiry, so that is no dependency here.
impl Revocable for ([u8; 16], &SessionClients) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (sid, SessionClients { user, sub, known, .. }) = *self;
        require.not_revoked(EntryId::session(sid))?;
        require.unrevoked(&RevocationMark::of_user(user), &RevocationStamp::from_text(known))?;
        require.enabled_user(user, Sub(*sub))
    }
}

impl View {
    /// The apps of a session.
    pub fn session_clients(&self, sid: [u8; 16]) -> Option<SessionClients> {
        SessionClients::read(self.entries.get(&SessionClients::entry_id(sid))?)
    }

    /// Whether a session's entry has no room for further apps.
    pub(crate) fn is_session_entry_full(&self, clients: &SessionClients) -> bool {
        clients.apps.len() >= self.config.gossip.thresholds.session_apps
    }

    /// The apps that have not confirmed a logout token for a session, including those that its entry does not list.
    pub(crate) fn unnotified_apps(&self, sid: [u8; 16], clients: &SessionClients) -> Vec<String> {
        let listed = clients.apps.iter().filter(|(_, is_notified)| !**is_notified);
        let mut apps = Vec::from_iter(listed.map(|(app, _)| app.clone()));
        if self.is_session_entry_full(clients) {
            let records = self.app_session_records(&clients.user).into_iter().filter_map(|id| self.app_sessions(id));
            apps.extend(records.filter(|record| self.is_unlisted_visit(sid, clients, record)).map(|it| it.app));
        }
        apps
    }

    /// Whether an app that a session's full entry does not list may have been used in it, and needs a token.
    fn is_unlisted_visit(&self, sid: [u8; 16], clients: &SessionClients, record: &AppSessions) -> bool {
        // A full record may have dropped the session, and a needless token is better than a missing one.
        let may_have_session = record.has_session(sid) || record.sessions.len() >= MAX_APP_SESSIONS;
        record.sub == Sub(clients.sub)
            && may_have_session
            && record.existing_app(self).is_some()
            && !clients.apps.contains_key(&record.app)
            && !self.entries.contains(&SessionClients::delivery_id(sid, &record.app))
    }

    /// Sessions that have ended, and for which some app has not received its logout token yet.
    pub fn pending_logouts(&self) -> Vec<[u8; 16]> {
        let all = SessionClients::entry_id([0; 16])..=SessionClients::entry_id([0xff; 16]);
        let sids = self.entries.range(all).map(|(entry, _)| entry.id);
        sids.filter(|sid| self.session_clients(*sid).is_some_and(|clients| self.has_pending_logout(*sid, &clients)))
            .collect()
    }

    /// Whether a session has ended, and some app has not received its logout token yet.
    pub(crate) fn has_pending_logout(&self, sid: [u8; 16], clients: &SessionClients) -> bool {
        let may_be_due = clients.apps.values().any(|is_notified| !is_notified) || self.is_session_entry_full(clients);
        may_be_due && self.is_sign_in_over(sid, clients) && !self.unnotified_apps(sid, clients).is_empty()
    }

    fn is_sign_in_over(&self, sid: [u8; 16], clients: &SessionClients) -> bool {
        let now = self.read.wall;
        match self.recorded_validity(&(sid, clients), now) {
            Ok(()) => false,
            Err(CredentialRejection::Revoked) => true,
            // Entries replicate ahead of other data, so this node may lack the change that created or enabled the user.
            Err(_) => {
                let records = self.app_session_records(&clients.user).into_iter();
                records
                    .filter_map(|id| self.app_sessions(id))
                    .all(|it| !it.has_session(sid) || it.has_basis(self, now))
            }
        }
    }
}
