//! OpenID Connect Back-Channel Logout: notifies apps that a session has ended. The node that ended the session does so
//! at once, and all nodes look for apps that have not been notified yet.

use std::sync::Arc;

use symbolon_core::oauth::{LogoutSchedule, SendLogoutTokens};
use symbolon_core::request::Actor;
use symbolon_server_base::runtime::task;
use tokio::task::JoinSet;

use crate::app::App;

impl App {
    /// Sends logout tokens to the apps of a session that was ended at this node.
    pub fn notify_logout(self: &Arc<App>, sid: [u8; 16]) {
        if self.handle.view().session_clients(sid).is_some() {
            let app = self.clone();
            task::spawn(async move {
                app.send_logout_tokens(sid).await;
            });
        }
    }

    /// Sends logout tokens to the apps of all sessions of a user, which were ended at this node.
    pub fn notify_user_logout(self: &Arc<App>, user: &str) {
        let view = self.handle.view();
        let mut pending = view.pending_logouts();
        pending.retain(|sid| view.session_clients(*sid).is_some_and(|clients| clients.user == user));
        pending.into_iter().for_each(|sid| self.notify_logout(sid));
    }

    async fn send_logout_tokens(&self, sid: [u8; 16]) -> bool {
        matches!(self.execute(Actor::Operator, SendLogoutTokens { sid }, None).await, Ok((true, _)))
    }
}

/// Looks for apps that still need a logout token, for as long as the node runs.
pub async fn keep_notifying_apps(app: Arc<App>) {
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
