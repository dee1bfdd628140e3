//! Records the sessions that a user may have in an app, so that the app receives a logout token for each when the user
//! loses access. An app's session can outlast Symbolon's by months, and some apps reject a token without its `sid`.
//!
//! There is one expiring entry for each user and each app with a back-channel logout URI. It also records the delivery
//! of the *subject logout*, a token without a `sid` that ends the sessions which the entry does not list.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use minicbor::{Decode, Encode};

use crate::codec;
use crate::compact::CompactSort;
use crate::crdt::{ArrivalCursor, Cell, Incarnation, MAX_ARRIVALS, VersionVector};
use crate::state::{
    AppDenial, AppRule, Client, Collection, CollectionValue, EntryId, EntryKind, EntryValue, Group, KnownWrites,
    MAX_ENTRY_BYTES, Membership, RevocationMark, StatusMark, Sub, UpstreamIdentity, View, WriteVector, status,
};
use crate::time::Wall;

/// The maximum number of recorded sessions for one user and app. Confirmed logouts are dropped first, and then the
/// earliest sign-ins.
pub const MAX_APP_SESSIONS: usize = 32;
/// The maximum number of nodes in a record's basis, which keeps the record within the size limit of an entry.
const MAX_BASIS_WRITES: usize = 32;
/// The maximum size of a record's fields other than its sessions, which leaves room for those in any join.
const MAX_HEADER_BYTES: usize = MAX_ENTRY_BYTES / 2;

const DAY_MS: u64 = 24 * 3600 * 1000;
/// How long a record is kept after its latest sign-in. Peers refuse entries that last more than 400 days.
const RETENTION: Duration = Duration::from_millis(365 * DAY_MS);
/// Expiries are rounded up to this step, because peers exchange a digest for each epoch that has an entry.
const EXPIRY_STEP_MS: u64 = 7 * DAY_MS;
/// How long after a sign-in a node waits for the record's basis, which may have been lost with its author.
const BASIS_TIMEOUT: Duration = Duration::from_millis(DAY_MS);

/// The number of leading bytes of an entry's ID that identify the user.
const USER_HASH_BYTES: usize = 8;
/// Takes the place of a session's ID in the subject logout.
const NO_SID: [u8; 16] = [0; 16];

/// A user's sessions in one app.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct AppSessions {
    /// The time of the latest sign-in. It is the first field, so that the latest basis wins a merge.
    #[n(0)]
    pub(crate) updated: Wall,
    /// The writes that gave the user access at that time, as [`KnownWrites`]. Entries replicate ahead of other data,
    /// and a node that lacks these writes would mistake a new member of a group for a former one.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    basis: Vec<u8>,
    /// The login name.
    #[n(2)]
    pub(crate) user: String,
    #[n(3)]
    pub(crate) sub: Sub,
    /// The client ID.
    #[n(4)]
    pub(crate) app: String,
    /// The app's [instance](Client::instance).
    #[n(6)]
    #[cbor(with = "minicbor::bytes")]
    pub(crate) instance: Option<[u8; 16]>,
    /// The sessions, latest first.
    #[n(5)]
    pub sessions: Vec<AppSession>,
    /// The delivery of the subject logout. It no longer counts after a later sign-in.
    #[n(7)]
    subject_logout: Option<AppSession>,
}

/// One session in an app. Of two versions the greater wins, so a new sign-in replaces a delivered logout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct AppSession {
    #[n(0)]
    signed_in: Wall,
    /// The ID of the Symbolon session.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub sid: [u8; 16],
    /// Whether the app has confirmed a logout token.
    #[n(2)]
    pub(crate) is_confirmed: bool,
    /// When the app first failed to confirm a token for the latest revocation.
    #[n(3)]
    pub(in crate::state) failed: Option<Wall>,
    /// A digest of the revocation marks at the sign-in, or at that failure. A later revocation changes it.
    #[n(4)]
    pub(in crate::state) marks: u32,
    /// When the app first rejected a token for that revocation.
    #[n(5)]
    pub(super) rejected: Option<Wall>,
}

impl AppSession {
    fn new(signed_in: Wall, sid: [u8; 16], marks: u32) -> AppSession {
        AppSession { signed_in, sid, is_confirmed: false, failed: None, marks, rejected: None }
    }

    /// The session that the logout token names; `None` for the subject logout.
    pub(crate) fn named_sid(&self) -> Option<[u8; 16]> {
        Some(self.sid).filter(|sid| *sid != NO_SID)
    }
}

impl AppSessions {
    /// The ID begins with a hash of the login name, so a user's records are adjacent, also after their deletion.
    pub(crate) fn entry_id(user: &str, sub: Sub, app: &str, instance: Option<[u8; 16]>) -> EntryId {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&sub.0).update(app.as_bytes()).update(instance.as_slice().as_flattened());
        user_entry_id(user, hasher.finalize().as_bytes())
    }

    pub(crate) fn id(&self) -> EntryId {
        AppSessions::entry_id(&self.user, self.sub, &self.app, self.instance)
    }

    /// The record in an entry's value.
    pub fn read(value: &EntryValue) -> Option<AppSessions> {
        let record: AppSessions = codec::from_cbor(value.bytes()).ok()?;
        (record.basis.len() + record.user.len() + record.app.len() <= MAX_HEADER_BYTES).then_some(record)
    }

    /// Whether the record lists this session.
    pub(crate) fn has_session(&self, sid: [u8; 16]) -> bool {
        self.sessions.iter().any(|session| session.sid == sid)
    }

    pub(crate) fn write(&self) -> EntryValue {
        EntryValue::new(&codec::to_cbor(self))
    }

    /// The expiry of a record after a sign-in at this time.
    pub(crate) fn expiry(now: Wall) -> Wall {
        Wall(now.after(RETENTION).0.div_ceil(EXPIRY_STEP_MS).saturating_mul(EXPIRY_STEP_MS))
    }

    /// A record without sessions, which yields to any sign-in. It suffices for a subject logout.
    pub(crate) fn empty(user: &str, sub: Sub, app: &str, client: &Client) -> AppSessions {
        AppSessions {
            updated: Wall::default(),
            basis: Vec::new(),
            user: user.to_owned(),
            sub,
            app: app.to_owned(),
            instance: client.instance(),
            sessions: Vec::new(),
            subject_logout: None,
        }
    }

    /// The update that adds a sign-in to this record.
    pub(crate) fn sign_in(&self, view: &View, sid: [u8; 16], now: Wall) -> AppSessions {
        let mut sessions = if self.has_session(sid) { Vec::new() } else { self.sessions_to_retain() };

        // The sign-in must win against the recorded ones, even if their node's clock was ahead.
        let latest = sessions.iter().map(|session| session.signed_in).fold(self.updated, Wall::max);
        let signed_in = now.max(latest.after(Duration::from_millis(1)));
        sessions.push(AppSession::new(signed_in, sid, view.app_marks_digest(&self.user, &self.app)));
        sessions.reverse();

        let basis = view.access_basis(&self.user, self.sub, &self.app).as_bytes().to_vec();
        AppSessions { updated: signed_in, basis, sessions, subject_logout: None, ..self.clone() }
    }

    /// New versions of a full record's oldest open sessions, which sort after its oldest confirmed one, so that the
    /// join drops that one instead. A join that itself preferred open sessions would not be associative.
    fn sessions_to_retain(&self) -> Vec<AppSession> {
        let oldest_first = self.sessions.iter().rev();
        let is_full = self.sessions.len() >= MAX_APP_SESSIONS;
        let Some(dropped) = oldest_first.clone().find(|session| is_full && session.is_confirmed) else {
            return Vec::new();
        };

        let open = oldest_first.take_while(|session| !session.is_confirmed).zip(1..);
        open.map(|(session, ms)| AppSession {
            signed_in: dropped.signed_in.after(Duration::from_millis(ms)),
            ..*session
        })
        .collect()
    }

    /// The delivery of the subject logout that follows the latest sign-in.
    pub(super) fn subject_logout(&self) -> AppSession {
        let current = self.subject_logout.filter(|logout| logout.signed_in >= self.updated);
        current.unwrap_or(AppSession::new(self.updated, NO_SID, 0))
    }

    /// The update that stores a new version of a session, or of the subject logout.
    pub(in crate::state) fn update(&self, session: AppSession) -> AppSessions {
        match session.named_sid() {
            Some(_) => AppSessions { sessions: vec![session], subject_logout: None, ..self.clone() },
            None => AppSessions { sessions: Vec::new(), subject_logout: Some(session), ..self.clone() },
        }
    }

    pub(crate) fn has_confirmation(&self) -> bool {
        self.sessions.iter().chain(&self.subject_logout).any(|session| session.is_confirmed)
    }

    /// Whether this node has the data on which the latest sign-in was based, or has waited long enough for it.
    pub(crate) fn has_basis(&self, view: &View, now: Wall) -> bool {
        let basis = WriteVector::from_bytes(&self.basis).unwrap_or_default();
        basis.0.iter().all(|(replica, seq)| view.cells.vector().knows(replica.dot(seq)))
            || now.distance(self.updated) > BASIS_TIMEOUT
    }
}

/// Tracks which records a reader has evaluated, and against which data.
#[derive(Default)]
pub(crate) struct AppSessionsCursor {
    /// The node's incarnation and the version of its cells.
    version: Option<(Incarnation, VersionVector)>,
    arrivals: ArrivalCursor,
}

impl AppSessionsCursor {
    /// The records that have changed since the previous call, or all of them if any cell has.
    pub(crate) fn advance(&mut self, view: &View) -> Vec<EntryId> {
        let version = Some((view.identity.incarnation, view.cells.vector().clone()));
        let end = view.entries.arrivals_end();
        let has_missed_arrivals = end.0.saturating_sub(self.arrivals.0) > MAX_ARRIVALS as u64;

        if self.version != version || has_missed_arrivals {
            *self = AppSessionsCursor { version, arrivals: end };
            let [first, last] = [0, 0xff].map(|byte| EntryId::new(EntryKind::APP_SESSIONS, [byte; 16]));
            return view.entries.range(first..=last).map(|(id, _)| *id).collect();
        }

        let mut changed = Vec::new();
        while self.arrivals < end {
            let (arrived, next) = view.entries.arrivals_since(self.arrivals);
            changed.extend(arrived.into_iter().map(|(_, id, _)| id).filter(|id| id.kind == EntryKind::APP_SESSIONS));
            self.arrivals = next;
        }
        changed
    }
}

fn user_entry_id(user: &str, suffix: &[u8; 32]) -> EntryId {
    let prefix = blake3::hash(user.as_bytes());
    let byte = |at: usize| if at < USER_HASH_BYTES { prefix.as_bytes()[at] } else { suffix[at - USER_HASH_BYTES] };
    EntryId::new(EntryKind::APP_SESSIONS, std::array::from_fn(byte))
}

/// Joins two records. The greatest version of each session stays, and of those the latest.
pub(in crate::state) fn merge_entries(one: &EntryValue, other: &EntryValue) -> EntryValue {
    let (first, second) = match (AppSessions::read(one), AppSessions::read(other)) {
        (Some(first), Some(second)) => (first, second),
        (Some(_), None) => return one.clone(),
        (None, Some(_)) => return other.clone(),
        (None, None) => return if one.bytes() >= other.bytes() { one } else { other }.clone(),
    };

    let mut sessions = [&first.sessions[..], &second.sessions[..]].concat();
    sessions.compact_sort_by_key(|session| Reverse(*session));
    let mut seen = BTreeSet::new();
    sessions.retain(|session| seen.insert(session.sid));
    sessions.truncate(MAX_APP_SESSIONS);

    let subject_logout = first.subject_logout.max(second.subject_logout);
    AppSessions { sessions, subject_logout, ..first.max(second) }.write()
}

/// The marks that end a user's sessions in an app. The app's own mark is not among them, so registering an app again
/// does not sign out its users.
fn app_marks<'a>(user: &'a str, client: &'a str) -> [RevocationMark<'a>; 3] {
    [RevocationMark::Cluster, RevocationMark::User(user), RevocationMark::Access { user, client }]
}

/// The cells in which earlier releases recorded the same revocations.
fn former_app_marks<'a>(user: &'a str, client: &'a str) -> [StatusMark<'a>; 3] {
    [StatusMark::Cluster, StatusMark::User(user), StatusMark::Access { user, client }]
}

impl View {
    pub(crate) fn records_app_sessions(&self) -> bool {
        self.entry_kinds() & EntryKind::APP_SESSIONS.bit() != 0
    }

    pub(crate) fn app_sessions(&self, id: EntryId) -> Option<AppSessions> {
        AppSessions::read(self.entries.get(&id).filter(|_| self.records_app_sessions())?)
    }

    /// The IDs of the records under a login name.
    pub fn app_session_records(&self, user: &str) -> Vec<EntryId> {
        let all = user_entry_id(user, &[0; 32])..=user_entry_id(user, &[0xff; 32]);
        self.entries.range(all).map(|(id, _)| *id).collect()
    }

    /// The record of a user's sessions in this instance of an app.
    pub(crate) fn sessions_in_app(&self, user: &str, sub: Sub, app: &str, client: &Client) -> Option<AppSessions> {
        self.app_sessions(AppSessions::entry_id(user, sub, app, client.instance()))
    }

    /// A short digest of the writes of [`app_marks`]. It is 0, which has the shortest encoding, if there are none.
    pub(super) fn app_marks_digest(&self, user: &str, app: &str) -> u32 {
        let former = former_app_marks(user, app).map(|mark| self.status_writes(mark).as_bytes().to_vec());
        let current = app_marks(user, app).map(|mark| WriteVector(self.live_mark_writes(mark)).to_bytes());
        let writes = [former, current].as_flattened().concat();
        if writes.is_empty() {
            return 0;
        }

        let hash = blake3::hash(&writes);
        u32::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
    }

    /// The latest writes and removals of the cells that decide whether a user's sessions in an app continue.
    fn access_basis(&self, user: &str, sub: Sub, app: &str) -> KnownWrites {
        let mut ops = Vec::new();
        let mut add = |collection: Collection, id: &str| {
            ops.extend(self.cell(collection, id).into_iter().flat_map(Cell::ops).map(|op| (op.hlc, op.dot)));
        };

        add(Sub::COLLECTION, user);
        add(status::USERS, user);
        add(Client::COLLECTION, app);
        add(AppRule::COLLECTION, app);
        add(AppDenial::COLLECTION, &AppDenial::id(sub, app));
        add(crate::state::Exposure::COLLECTION, &crate::state::Exposure::id(user, sub));
        self.merge_ids(user).for_each(|id| add(crate::state::UserMerge::COLLECTION, id));
        for id in self.external_revocation_cells(user) {
            add(UpstreamIdentity::COLLECTION, &id);
        }
        for cell in app_marks(user, app).map(RevocationMark::cell) {
            add(cell.collection, &cell.id);
        }
        for (collection, id) in former_app_marks(user, app).map(StatusMark::cell) {
            add(collection, &id);
        }
        for group in self.app_rules(app).into_iter().flatten().flat_map(|rule| rule.groups.iter().flatten()) {
            add(Group::COLLECTION, group);
            add(Membership::COLLECTION, &Membership::id(user, group));
        }

        // A node's latest write implies its earlier ones.
        ops.compact_sort_by_key(|(hlc, _)| Reverse(*hlc));
        let mut authors = BTreeSet::new();
        let latest = ops.into_iter().map(|(_, dot)| dot).filter(|dot| authors.insert(dot.replica.node));
        KnownWrites::from_dots(latest.take(MAX_BASIS_WRITES))
    }
}
