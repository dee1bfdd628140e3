//! Sends back-channel logout tokens when a user loses access to an app, even if the Symbolon session has expired or
//! continues. The loss is derived from the replicated state, so its cause does not matter, and any node can send.

use std::collections::BTreeSet;
use std::time::Duration;

use super::backchannel_logout::logout_work;
use super::logout_schedule::takeover_delay;
use crate::delivery::{Backoff, DeliverySchedule, Pending};
use crate::login::Session;
use crate::request::{Change, Context, Outcome, Question};
use crate::state::{
    Activity, AppSessions, AppSessionsCursor, Client, EntryId, EntryKind, LogoutState, SessionClients, Sub, View,
};
use crate::time::{Now, Wall};

/// The number of records that a scan evaluates before it lets other tasks run.
const SCAN_BATCH: usize = 256;
/// How long an app may reject a token before that is reported.
const FAILURE_GRACE: Duration = Duration::from_secs(300);
/// The maximum number of reported failures. They are the latest, so that each new one is notified.
const MAX_REPORTED_FAILURES: usize = 10;

/// Sends the logout token for one recorded session in one app, if it is due.
#[derive(Debug)]
pub struct SendAppLogout {
    record: EntryId,
    sid: [u8; 16],
}

impl SendAppLogout {
    /// The requests for a record's sessions whose token is due, latest first.
    pub fn all_due(view: &View, record: EntryId, now: Wall) -> Vec<SendAppLogout> {
        let Some(stored) = view.app_sessions(record) else { return Vec::new() };
        let due = ended_sessions(view, &stored, now).into_iter().filter(|sid| may_send(view, &stored, *sid, now));
        due.map(|sid| SendAppLogout { record, sid }).collect()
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
        let Some((session, state)) = found.filter(|(_, state)| state.is_due() && record.has_basis(view, now)) else {
            return Outcome::answer(());
        };

        let update = match on.known.logout_confirmed(&record.app) {
            Some(true) => record.confirmation(session),
            Some(false) if state == LogoutState::Pending => record.failure(view, session, now),
            Some(false) => return Outcome::answer(()),
            None => {
                let work = logout_work(on, self.sid, &record.app, &record.user, record.sub);
                return work.map_or(Outcome::answer(()), Outcome::Work);
            }
        };
        Outcome::Done { answer: (), changes: vec![store(&update, view.entries.expiry(&self.record).unwrap_or(now))] }
    }
}

/// The sessions whose logout is due, according to this node's data.
fn ended_sessions(view: &View, record: &AppSessions, now: Wall) -> Vec<[u8; 16]> {
    if view.get::<Client>(&record.app).is_none_or(|client| client.backchannel_logout_uri.is_none()) {
        return Vec::new();
    }
    record.states(view, now).into_iter().filter(|(_, state)| state.is_due()).map(|(it, _)| it.sid).collect()
}

/// Whether this node's data is current, and the end of the Symbolon session does not already send the token.
fn may_send(view: &View, record: &AppSessions, sid: [u8; 16], now: Wall) -> bool {
    let is_duplicate = view.session_clients(sid).is_some_and(|clients| {
        view.has_pending_logout(sid, &clients) && view.unnotified_apps(sid, &clients).contains(&record.app)
    });
    view.may(Activity::Validate) && record.has_basis(view, now) && !is_duplicate
}

fn store(update: &AppSessions, expiry: Wall) -> Change {
    // No quota is needed, because a user has at most one entry for each app.
    let entry = AppSessions::entry_id(&update.user, update.sub, &update.app);
    Change::Enter { entry, value: update.write(), expiry, owner: None }
}

/// Records a sign-in to an app. A session that is already recorded is written again, because another node may have
/// delivered its logout meanwhile.
pub(super) fn record_sign_in(on: &Context<'_>, session: &Session, app: &str) -> Option<Change> {
    on.state.records_app_sessions().then(|| {
        let update = AppSessions::sign_in(on.state, &session.user, session.sub, app, session.sid, on.now.wall);
        store(&update, AppSessions::expiry(on.now.wall))
    })
}

/// Records an app's response to the token for the end of a Symbolon session.
pub(super) fn record_logout(on: &Context<'_>, sid: [u8; 16], clients: &SessionClients, app: &str) -> Option<Change> {
    let is_confirmed = on.known.logout_confirmed(app)?;
    let id = AppSessions::entry_id(&clients.user, Sub(clients.sub), app);
    let record = on.state.app_sessions(id)?;
    let expiry = on.state.entries.expiry(&id)?;
    let (session, state) = record.states(on.state, on.now.wall).into_iter().find(|(it, _)| it.sid == sid)?;

    if !is_confirmed {
        let is_first_failure = state == LogoutState::Pending && record.has_basis(on.state, on.now.wall);
        return is_first_failure.then(|| store(&record.failure(on.state, session, on.now.wall), expiry));
    }

    // A user who changes their password keeps the session's ID, and may already have signed in to the app again.
    let has_ended = state != LogoutState::Open || on.state.was_signed_out(sid);
    has_ended.then(|| store(&record.confirmation(session), expiry))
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
    /// The records with an ended session, which the next scan reads again.
    ended: Vec<EntryId>,
    pending: Vec<Pending<AttemptKey>>,
    schedule: DeliverySchedule<AttemptKey>,
    failures: BTreeSet<LogoutFailure>,
}

/// An app that keeps rejecting the logout of a user who has no access to it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogoutFailure {
    since: Wall,
    /// The client ID.
    pub app: String,
    /// The login name.
    pub user: String,
}

/// Includes the latest due session, so that a new logout does not inherit the backoff of an older one.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct AttemptKey {
    record: [u8; 16],
    sid: [u8; 16],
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
            let ended = ended_sessions(view, &record, now.wall);
            if !ended.is_empty() {
                self.ended.push(*id);
                self.note_failure(view, &record, now.wall);
            }
            if let Some(sid) = ended.into_iter().find(|sid| may_send(view, &record, *sid, now.wall)) {
                self.pending.push(Pending { key: AttemptKey { record: id.id, sid }, author: None, progress: 0 });
            }
        }
        !batch.is_empty()
    }

    fn note_failure(&mut self, view: &View, record: &AppSessions, now: Wall) {
        if let Some(since) = record.failing_since(view, now).filter(|since| now.since(*since) >= FAILURE_GRACE) {
            self.failures.insert(LogoutFailure { since, app: record.app.clone(), user: record.user.clone() });
        }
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
        let delay = takeover_delay(view);
        self.schedule.update(std::mem::take(&mut self.pending), &|_| delay, now.tick);

        // The retry is scheduled in advance. After a success, the next scan no longer finds the record pending.
        let mut due = self.schedule.due(now.tick);
        due.truncate(limit);
        for key in &due {
            self.schedule.record_failure(key, Backoff::LOGOUT, now.tick);
        }
        due.into_iter().map(|key| EntryId::new(EntryKind::APP_SESSIONS, key.record)).collect()
    }
}
