//! OpenID Connect Back-Channel Logout: notifies apps that a session has ended. The node that ended the session does so
//! at once, and all nodes look for apps that have not been notified yet.

use std::sync::Arc;

use symbolon_core::ask::Actor;
use symbolon_core::oauth::{LogoutSchedule, NotifyApps};
use tokio::task::JoinSet;

use crate::http::{App, Responder};
use crate::runtime::task;

impl App {
    /// Sends logout tokens to the apps of a session that was ended at this node.
    pub(in crate::http) fn tell_apps(self: &Arc<App>, sid: [u8; 16]) {
        if self.handle.view().session_clients(sid).is_some() {
            let app = self.clone();
            task::spawn(async move {
                app.tell(sid).await;
            });
        }
    }

    /// Sends logout tokens to the apps of all sessions of a user, which were ended at this node.
    pub(in crate::http) fn tell_all_apps(self: &Arc<App>, user: &str) {
        let view = self.handle.view();
        let mut over = view.untold();
        over.retain(|sid| view.session_clients(*sid).is_some_and(|clients| clients.user == user));
        over.into_iter().for_each(|sid| self.tell_apps(sid));
    }

    async fn tell(&self, sid: [u8; 16]) -> bool {
        matches!(self.ask(Actor::Operator, NotifyApps { sid }, None).await, Ok((true, _)))
    }
}

impl Responder {
    /// Looks for apps that still need a logout token, for as long as the node runs.
    pub async fn keep_notifying_apps(self) {
        let app = self.app;
        let mut schedule = LogoutSchedule::default();
        loop {
            tokio::time::sleep(LogoutSchedule::SCAN_INTERVAL).await;
            let now = app.clock.now().tick;
            let due = schedule.scan(&app.handle.view(), now);
            let mut telling = JoinSet::new();
            for sid in due {
                let app = app.clone();
                telling.spawn(async move { (sid, app.tell(sid).await) });
            }
            while let Some(Ok((sid, is_told))) = telling.join_next().await {
                if !is_told {
                    schedule.note_failure(sid, now);
                }
            }
        }
    }
}
