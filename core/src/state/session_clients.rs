//! The clients that were used in a session, which get a logout token when it ends (OpenID Connect Back-Channel Logout).
//! There is one entry for each session, and it records which clients have been notified.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use super::entry::{EntryId, EntryKind, EntryValue};
use super::{CredentialKind, CutoffSubject, KnownCutoffs, Requirements, Revocable, Sub, Validity, View};
use crate::codec;

/// The maximum number of a session's clients that receive a logout token. At any further client, the user is signed
/// out when its tokens expire.
pub const MAX_SESSION_CLIENTS: usize = 64;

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
    /// The cutoffs that were known when the session began.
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

    /// The clients in a value.
    pub fn read(value: &EntryValue) -> Option<SessionClients> {
        codec::from_cbor(value.bytes()).ok()
    }

    /// The value of the entry.
    pub fn write(&self) -> EntryValue {
        EntryValue::new(&codec::to_cbor(self))
    }
}

/// Joins two values. A client counts as notified if it is marked so in either value. Beyond the limit, the lowest IDs
/// are kept, so the order of joins does not matter.
pub(super) fn merge_entries(one: &EntryValue, other: &EntryValue) -> EntryValue {
    let (Some(mut joined), Some(more)) = (SessionClients::read(one), SessionClients::read(other)) else {
        return if one.bytes() >= other.bytes() { one } else { other }.clone();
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
    const KIND: CredentialKind = CredentialKind::Session;

    fn dependencies(&self, require: &mut Requirements<'_>) -> Validity {
        let (sid, SessionClients { user, sub, known, .. }) = *self;
        require.not_revoked(EntryId::session(sid))?;
        require.no_new_cutoffs(&CutoffSubject::of_user(user), &KnownCutoffs::from_text(known))?;
        require.enabled_user(user, Sub(*sub))
    }
}

impl View {
    /// The apps of a session.
    pub fn session_clients(&self, sid: [u8; 16]) -> Option<SessionClients> {
        SessionClients::read(self.entries.get(&SessionClients::entry_id(sid))?)
    }

    /// Sessions that have ended, and for which some app has not received its logout token yet.
    pub fn pending_logouts(&self) -> Vec<[u8; 16]> {
        let all = SessionClients::entry_id([0; 16])..=SessionClients::entry_id([0xff; 16]);
        let sids = self.entries.range(all).map(|(entry, _)| entry.id);
        sids.filter(|sid| self.session_clients(*sid).is_some_and(|clients| self.has_pending_logout(*sid, &clients)))
            .collect()
    }

    /// Whether a session has ended, and some app has not received its logout token yet.
    pub fn has_pending_logout(&self, sid: [u8; 16], clients: &SessionClients) -> bool {
        let has_ended = || self.recorded_validity(&(sid, clients), self.read.wall).is_err();
        clients.apps.values().any(|is_notified| !is_notified) && has_ended()
    }
}
