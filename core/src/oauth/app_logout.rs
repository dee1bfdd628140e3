//! Sends back-channel logout tokens when a user loses access to an app, even if the Symbolon session has expired or
//! continues. The loss is derived from the replicated state, so its cause does not matter, and any node can send.

use std::collections::BTreeSet;

use super::backchannel_logout::logout_work;
use super::logout_schedule::takeover_delay;
use crate::delivery::{Backoff, DeliverySchedule, Pending};
use crate::login::Session;
use crate::request::{Change, Context, LogoutOutcome, Outcome, Question};
use crate::state::{
    Activity, AppSession, AppSessions, AppSessionsCursor, Client, EntryId, EntryKind, LogoutState, SessionClients,
    Sub, View,
};
use crate::time::{Now, Wall};

/// The number of records that a scan evaluates before it lets other tasks run.
const SCAN_BATCH: usize = 256;
/// The maximum number of reported failures. They are the latest, so that each new one is notified.
const MAX_REPORTED_FAILURES: usize = 10;

/// Sends the logout token for one recorded session in one app, or for all sessions of its user, if it is due.
#[derive(Debug)]
pub struct SendAppLogout {
    record: EntryId,
    sid: [u8; 16],
}

impl SendAppLogout {
    /// The requests for a record's sessions whose token is due, latest first.
    pub fn all_due(view: &View, record: EntryId, now: Wall) -> Vec<SendAppLogout> {
        let Some(stored) = view.app_sessions(record) else { return Vec::new() };
        let states = deliverable_states(view, &stored, now);
        sendable_sessions(view, &stored, &states, now).map(|sid| SendAppLogout { record, sid }).collect()
    }
}

impl Question for SendAppLogout {
    type Answer = ();

    const NAME: &'static str = "tell_apps";

    fn decide(&self, on: &Context<'_>) -> Outcome<()> {
        let view = on.state;
        let now = on.now.wall;
        let Some(record) = view.app_sessions(self.record) else { return Outcome::answer(()) };

        // This is also checked after the app's response, because the user may have signed in again meanwhile.
        let found = record.states(view, now).into_iter().find(|(session, _)| session.sid == self.sid);
        let Some((session, _)) = found.filter(|(_, state)| state.is_due() && record.has_basis(view, now)) else {
            return Outcome::answer(());
        };

        let update = match on.known.logout_outcome(&record.app) {
            Some(LogoutOutcome::Confirmed) => Some(record.confirmation(session)),
            Some(LogoutOutcome::Rejected) => record.rejection(view, session, now),
            Some(LogoutOutcome::Unknown) => record.failure(view, session, now),
            None => {
                let work = record.recipient(view).and_then(|client| {
                    logout_work(on, session.named_sid(), &record.app, client, &record.user, record.sub)
                });
                return work.map_or(Outcome::answer(()), Outcome::Work);
            }
        };
        let expiry = view.entries.expiry(&self.record).unwrap_or(now);
        Outcome::Done { answer: (), changes: Vec::from_iter(update.map(|update| store(&update, expiry))) }
    }
}

/// The states of a record's logouts, if this node knows where to send them.
fn deliverable_states(view: &View, record: &AppSessions, now: Wall) -> Vec<(AppSession, LogoutState)> {
    record.recipient(view).map(|_| record.states(view, now)).unwrap_or_default()
}

/// The due logouts, if this node's data is current, except those that the end of a Symbolon session already sends.
fn sendable_sessions<'a>(
    view: &'a View,
    record: &'a AppSessions,
    states: &'a [(AppSession, LogoutState)],
    now: Wall,
) -> impl Iterator<Item = [u8; 16]> + 'a {
    let is_duplicate = move |sid: [u8; 16]| {
        record.existing_app(view).is_some()
            && view.session_clients(sid).is_some_and(|clients| {
                view.has_pending_logout(sid, &clients) && view.unnotified_apps(sid, &clients).contains(&record.app)
            })
    };
    let due = states.iter().filter(|(_, state)| state.is_due()).map(|(session, _)| session.sid);
    due.filter(move |sid| view.may(Activity::Validate) && record.has_basis(view, now) && !is_duplicate(*sid))
}

pub(super) fn store(update: &AppSessions, expiry: Wall) -> Change {
    // No quota is needed, because a user has at most one entry for each app.
    Change::InsertEntry { entry: update.id(), value: update.write(), expiry, owner: None }
}

/// Records a sign-in to an app. A session that is already recorded is written again, because another node may have
/// delivered its logout meanwhile.
pub(super) fn record_sign_in(on: &Context<'_>, session: &Session, app: &str, client: &Client) -> Option<Change> {
    on.state.records_app_sessions().then(|| {
        let stored = on.state.sessions_in_app(&session.user, session.sub, app, client);
        let record = stored.unwrap_or_else(|| AppSessions::empty(&session.user, session.sub, app, client));
        store(&record.sign_in(on.state, session.sid, on.now.wall), AppSessions::expiry(on.now.wall))
    })
}

/// Records an app's response to the token for the end of a Symbolon session.
pub(super) fn record_logout(on: &Context<'_>, sid: [u8; 16], clients: &SessionClients, app: &str) -> Option<Change> {
    let view = on.state;
    let now = on.now.wall;
    let outcome = on.known.logout_outcome(app)?;
    let record = view.sessions_in_app(&clients.user, Sub(clients.sub), app, view.get(app)?)?;
    let (session, state) = record.states(view, now).into_iter().find(|(it, _)| it.sid == sid)?;

    // A user who changes their password keeps the session's ID, and may already have signed in to the app again.
    let has_ended = state != LogoutState::Open || view.was_signed_out(sid);
    let is_due = state.is_due() && record.has_basis(view, now);
    let update = match outcome {
        LogoutOutcome::Confirmed if has_ended => record.confirmation(session),
        LogoutOutcome::Rejected if is_due || view.was_signed_out(sid) => record.rejection(view, session, now)?,
        LogoutOutcome::Unknown if is_due => record.failure(view, session, now)?,
        _ => return None,
    };
    Some(store(&update, view.entries.expiry(&record.id())?))
}

/// Finds the records with due logouts, and decides when this node attempts them. Each node keeps its own in memory.
///
/// A scan calls [`begin_scan`](Self::begin_scan), [`scan_batch`](Self::scan_batch) until that returns false, and
/// [`finish_scan`](Self::finish_scan), all with the same view. An idle node reads no records.
#[derive(Default)]
pub struct AppLogoutSchedule {
    cursor: AppSessionsCursor,
    /// The records that the current scan has yet to read.
    unread: Vec<EntryId>,
    /// The records with a due or failed logout, which the next scan reads again.
    ended: Vec<EntryId>,
    /// The records with a due logout of a recorded session.
    sessions: AttemptQueue,
    /// The records with only a subject logout. One change to many users adds one for each user and app.
    subjects: AttemptQueue,
    failures: BTreeSet<LogoutFailure>,
}

/// An app that has not confirmed the logout of a user who has no access to it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogoutFailure {
    since: Wall,
    /// The client ID.
    pub app: String,
    /// The login name.
    pub user: String,
    /// Whether the app has rejected a token. Otherwise the outcome is unknown.
    pub is_rejected: bool,
    /// Whether the app was deleted.
    pub is_app_deleted: bool,
}

/// Includes the latest due session, so that a new logout does not inherit the backoff of an older one.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct AttemptKey {
    record: [u8; 16],
    sid: [u8; 16],
}

#[derive(Default)]
struct AttemptQueue {
    /// What the current scan has found.
    pending: Vec<Pending<AttemptKey>>,
    schedule: DeliverySchedule<AttemptKey>,
}

impl AttemptQueue {
    /// Replaces the scheduled attempts with those that the scan has found, and returns the due ones.
    fn update(&mut self, view: &View, now: Now) -> Vec<AttemptKey> {
        let delay = takeover_delay(view);
        self.schedule.update(std::mem::take(&mut self.pending), &|_| delay, now.tick);
        self.schedule.due(now.tick)
    }

    /// Schedules the retries in advance. After a success, the next scan no longer finds the record pending.
    fn begin_attempts(&mut self, keys: &[AttemptKey], now: Now) {
        for key in keys {
            self.schedule.record_failure(key, Backoff::LOGOUT, now.tick);
        }
    }
}

impl AppLogoutSchedule {
    /// Selects the records whose state may have changed since the previous scan.
    pub fn begin_scan(&mut self, view: &View) {
        self.unread = self.cursor.advance(view);
        self.unread.append(&mut self.ended);
        self.unread.sort_unstable();
        self.unread.dedup();
        self.failures.clear();
    }

    /// Reads some of the selected records. Returns false if none were left.
    pub fn scan_batch(&mut self, view: &View, now: Now) -> bool {
        let batch = self.unread.split_off(self.unread.len().saturating_sub(SCAN_BATCH));
        for id in &batch {
            let Some(record) = view.app_sessions(*id) else { continue };
            let states = deliverable_states(view, &record, now.wall);
            let alarm_time = record.alarm_time(view, &states, now.wall);
            if alarm_time.is_some() || states.iter().any(|(_, state)| state.is_due()) {
                self.ended.push(*id);
            }

            if let Some(since) = alarm_time.filter(|since| *since <= now.wall) {
                self.note_failure(LogoutFailure {
                    since,
                    app: record.app.clone(),
                    user: record.user.clone(),
                    is_rejected: states.iter().any(|(_, state)| state.is_rejected()),
                    is_app_deleted: record.existing_app(view).is_none(),
                });
            }
            if let Some(sid) = sendable_sessions(view, &record, &states, now.wall).next() {
                let queue = if record.has_session(sid) { &mut self.sessions } else { &mut self.subjects };
                queue.pending.push(Pending { key: AttemptKey { record: id.id, sid }, author: None, progress: 0 });
            }
        }
        !batch.is_empty()
    }

    fn note_failure(&mut self, failure: LogoutFailure) {
        self.failures.insert(failure);
        if self.failures.len() > MAX_REPORTED_FAILURES {
            self.failures.pop_first();
        }
    }

    /// The latest failures that the last scan found.
    pub fn failures(&self) -> Vec<LogoutFailure> {
        self.failures.iter().cloned().collect()
    }

    /// Returns at most `limit` records for which this node should now run [`SendAppLogout::all_due`].
    pub fn finish_scan(&mut self, view: &View, now: Now, limit: usize) -> Vec<EntryId> {
        let mut sessions = self.sessions.update(view, now);
        let mut subjects = self.subjects.update(view, now);

        // Each queue gets half of the attempts, and those that the other does not need.
        sessions.truncate(limit - subjects.len().min(limit / 2));
        subjects.truncate(limit - sessions.len());
        self.sessions.begin_attempts(&sessions, now);
        self.subjects.begin_attempts(&subjects, now);
        sessions.iter().chain(&subjects).map(|key| EntryId::new(EntryKind::APP_SESSIONS, key.record)).collect()
    }
}
