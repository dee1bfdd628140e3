//! OpenID Connect Back-Channel Logout: notifies apps that a session has ended. The node that ended the session does so
//! at once, and all nodes look for apps that have not been notified yet.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::ask::Actor;
use symbolon_core::oauth::NotifyApps;
use symbolon_core::time::Tick;
use tokio::task::JoinSet;

use super::{App, Responder};
use crate::task;

/// How often a node looks for apps that still need a logout token.
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// A node waits this long for each other node with a lower id, so that they do not all notify the same apps.
const PRECEDENCE_MS: u64 = 30_000;
/// The delay before a failed logout notification is retried. It doubles with each further failure.
const FIRST_PAUSE_MS: u64 = 30_000;
const MAX_DOUBLINGS: u32 = 7;
/// The most sessions whose apps are notified in one pass.
const MAX_SESSIONS: usize = 256;

/// Ended sessions whose apps have not all been notified.
#[derive(Default)]
struct Agenda(BTreeMap<[u8; 16], LogoutRetry>);

/// The next attempt to notify the apps of one session.
struct LogoutRetry {
    /// When it is tried next.
    due: Tick,
    failures: u32,
}

impl Agenda {
    /// Sets the sessions whose apps still need a logout token. New sessions are tried from `first` on.
    fn update(&mut self, untold: &[[u8; 16]], first: Tick) {
        self.0.retain(|sid, _| untold.contains(sid));
        for sid in untold {
            self.0.entry(*sid).or_insert(LogoutRetry { due: first, failures: 0 });
        }
    }

    /// The sessions that are due for an attempt. Those that have waited longest come first, so an app that is down for
    /// days holds up no other one.
    fn due(&self, now: Tick) -> Vec<[u8; 16]> {
        let mut due: Vec<_> = self.0.iter().map(|(sid, session)| (session.due, *sid)).collect();
        due.retain(|(due, _)| *due <= now);
        due.sort_unstable();
        due.into_iter().map(|(_, sid)| sid).take(MAX_SESSIONS).collect()
    }

    fn note_failure(&mut self, sid: [u8; 16], now: Tick) {
        if let Some(session) = self.0.get_mut(&sid) {
            let pause_ms = FIRST_PAUSE_MS << session.failures.min(MAX_DOUBLINGS);
            *session = LogoutRetry { due: Tick(now.0 + pause_ms), failures: session.failures + 1 };
        }
    }
}

impl App {
    /// Sends logout tokens to the apps of a session that was ended at this node.
    pub(super) fn tell_apps(self: &Arc<App>, sid: [u8; 16]) {
        if self.handle.view().session_clients(sid).is_some() {
            let app = self.clone();
            task::spawn(async move {
                app.tell(sid).await;
            });
        }
    }

    /// Sends logout tokens to the apps of all sessions of a user, which were ended at this node.
    pub(super) fn tell_all_apps(self: &Arc<App>, user: &str) {
        let view = self.handle.view();
        let mut over = view.untold();
        over.retain(|sid| view.session_clients(*sid).is_some_and(|clients| clients.user == user));
        over.into_iter().for_each(|sid| self.tell_apps(sid));
    }

    async fn tell(&self, sid: [u8; 16]) -> bool {
        matches!(self.ask(Actor::Operator, NotifyApps { sid }, None).await, Ok((true, _)))
    }

    /// The number of nodes that take precedence over this node in sending logout tokens.
    fn rank(&self) -> u64 {
        let view = self.handle.view();
        view.pinned.keys().filter(|peer| **peer < view.identity.node).count() as u64
    }
}

impl Responder {
    /// Looks for apps that still need a logout token, for as long as the node runs.
    pub async fn keep_notifying_apps(self) {
        let app = self.app;
        let mut agenda = Agenda::default();
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let (now, untold) = (app.clock.now().tick, app.handle.view().untold());
            agenda.update(&untold, Tick(now.0 + PRECEDENCE_MS * app.rank()));
            let mut telling = JoinSet::new();
            for sid in agenda.due(now) {
                let app = app.clone();
                telling.spawn(async move { (sid, app.tell(sid).await) });
            }
            while let Some(Ok((sid, is_told))) = telling.join_next().await {
                if !is_told {
                    agenda.note_failure(sid, now);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apps_that_never_answer_hold_up_no_other_one() {
        let sid = |number: usize| (number as u128).to_be_bytes();
        let untold: Vec<_> = (0..2 * MAX_SESSIONS + 1).map(sid).collect();
        let (mut agenda, mut tried) = (Agenda::default(), BTreeMap::<_, usize>::new());
        for now in [Tick(0), Tick(10_000), Tick(20_000)] {
            agenda.update(&untold, now);
            for sid in agenda.due(now) {
                agenda.note_failure(sid, now);
                *tried.entry(sid).or_default() += 1;
            }
        }
        assert!(tried.len() == untold.len() && tried.values().all(|times| *times == 1), "each had one turn");
    }
}
