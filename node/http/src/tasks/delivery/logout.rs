//! OpenID Connect Back-Channel Logout: notifies apps that a session has ended. The node that ended the session does so
//! at once, and all nodes look for apps that have not been notified yet.

use std::sync::Arc;

use arc_swap::ArcSwap;
use symbolon_base::runtime::task;
use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::oauth::{AppLogoutSchedule, LogoutFailure, LogoutSchedule, SendAppLogout, SendLogoutTokens};
use symbolon_core::request::Actor;
use symbolon_core::state::{EntryId, View};
use tokio::task::JoinSet;

use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;

/// The maximum number of records that the periodic scan delivers at once. Each occupies one of the replica's slots for
/// slow work, which sign-ins also need.
const MAX_CONCURRENT_RECORDS: usize = 128;

const LOGOUT_FAILING: Alarm = Alarm::cluster_wide("logout_failing", || {
    Message::new("logout_failing", "an app does not confirm a back-channel logout: see `symbolon status`", &[])
});

/// The failures that the latest scan found.
#[derive(Default)]
struct LogoutFailures(ArcSwap<Vec<LogoutFailure>>);

impl Component for LogoutFailures {
    fn new(_: BucketHashKey) -> LogoutFailures {
        LogoutFailures::default()
    }
}

pub(crate) fn causes(app: &App, _: &View) -> Vec<AlarmCause> {
    app.component::<LogoutFailures>().0.load().iter().map(|failure| LOGOUT_FAILING.cause(describe(failure))).collect()
}

fn describe(LogoutFailure { app, user, is_rejected, is_app_deleted, .. }: &LogoutFailure) -> Message {
    if *is_app_deleted {
        Message::new(
            "logout_failing_deleted_app",
            "the deleted app {app:?} has not confirmed the logout of {user:?}: if it still runs, end the user's \
             sessions there",
            &[app, user],
        )
    } else if *is_rejected {
        Message::new(
            "logout_rejected_user",
            "the app {app:?} rejected the logout of {user:?}: end the user's sessions there, and check its log for a \
             wrong issuer, client ID or signing algorithm",
            &[app, user],
        )
    } else {
        Message::new(
            "logout_failing_user",
            "the app {app:?} does not confirm the logout of {user:?}: check its back-channel logout URI and its log",
            &[app, user],
        )
    }
}

impl App {
    /// Sends logout tokens to the apps of a session that was ended at this node.
    pub fn notify_logout(self: &Arc<App>, sid: [u8; 16]) {
        self.spawn_logout_delivery(sid);
    }

    /// [`App::notify_logout`] for a caller that only borrows the app.
    pub(crate) fn spawn_logout_delivery(&self, sid: [u8; 16]) {
        if self.handle.view().session_clients(sid).is_some() {
            // The periodic scan retries after a failure.
            self.execute_in_background(Box::new(SendLogoutTokens { sid }));
        }
    }

    /// Sends logout tokens to the apps of all sessions of a user, which were ended at this node.
    pub fn notify_user_logout(self: &Arc<App>, user: &str) {
        let view = self.handle.view();
        let mut pending = view.pending_logouts();
        pending.retain(|sid| view.session_clients(*sid).is_some_and(|clients| clients.user == user));
        pending.into_iter().for_each(|sid| self.notify_logout(sid));

        for record in view.app_session_records(user) {
            task::spawn(self.clone().end_app_sessions(record));
        }
    }

    /// Sends the tokens that are due for one user in one app.
    async fn end_app_sessions(self: Arc<App>, record: EntryId) {
        let requests = SendAppLogout::all_due(&self.handle.view(), record, self.clock.now().wall);
        for request in requests {
            // The periodic scan retries the remaining sessions.
            if self.execute(Actor::Operator, request, None).await.is_err() {
                return;
            }
        }
    }

    async fn send_logout_tokens(&self, sid: [u8; 16]) -> bool {
        matches!(self.execute(Actor::Operator, SendLogoutTokens { sid }, None).await, Ok((true, _)))
    }
}

/// Looks for apps that still need a logout token, for as long as the node runs.
pub async fn keep_notifying_apps(app: Arc<App>) {
    tokio::join!(notify_of_ended_sessions(&app), notify_of_lost_access(&app));
}

async fn notify_of_lost_access(app: &Arc<App>) {
    let mut schedule = AppLogoutSchedule::default();
    let mut tasks = JoinSet::new();
    loop {
        tokio::time::sleep(LogoutSchedule::SCAN_INTERVAL).await;
        let view = Arc::clone(&app.handle.view());
        let now = app.clock.now();

        schedule.begin_scan(&view);
        while schedule.scan_batch(&view, now) {
            tokio::task::yield_now().await;
        }
        app.component::<LogoutFailures>().0.store(Arc::new(schedule.failures()));

        // Earlier deliveries are not awaited, so that a slow app does not delay the next scan.
        while tasks.try_join_next().is_some() {}
        for record in schedule.finish_scan(&view, now, MAX_CONCURRENT_RECORDS - tasks.len()) {
            tasks.spawn(app.clone().end_app_sessions(record));
        }
    }
}

async fn notify_of_ended_sessions(app: &Arc<App>) {
    let mut schedule = LogoutSchedule::default();
    loop {
        tokio::time::sleep(LogoutSchedule::SCAN_INTERVAL).await;
        let now = app.clock.now().tick;
        let due = schedule.scan(&app.handle.view(), now);
        let mut tasks = JoinSet::new();
        for sid in due {
            let app = app.clone();
            tasks.spawn(async move { (sid, app.send_logout_tokens(sid).await) });
        }
        while let Some(Ok((sid, is_notified))) = tasks.join_next().await {
            if !is_notified {
                schedule.record_failure(sid, now);
            }
        }
    }
}
