//! Derives which logout tokens are due from a [record of sessions](AppSessions), and how their delivery went.

use std::time::Duration;

use crate::state::{AppSession, AppSessions, Client, DeletedApp, Sub, View, status};
use crate::time::Wall;

/// How long a token is retried while its outcome is unknown.
const RETRY_PERIOD: Duration = Duration::from_secs(7 * 24 * 3600);
/// How long a rejected token is retried. Some apps always reject one for a session that they no longer have.
const REJECTED_RETRY_PERIOD: Duration = Duration::from_secs(3600);
/// How long an app may fail to respond before that is reported.
const FAILURE_GRACE: Duration = Duration::from_secs(300);
/// How long a failure is reported if the user lost access only through the app's deletion. Its server may be gone.
const DELETION_ALARM_PERIOD: Duration = Duration::from_secs(24 * 3600);

/// The state of a back-channel logout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogoutState {
    /// The user still has access.
    Open,
    /// A logout token is due.
    Pending,
    /// The outcome of the token is unknown, so it is sent again.
    Retrying,
    /// The app confirmed no token within the retry period.
    Failed,
    /// The app has rejected the token, which is sent again for a short time.
    RetryingRejected,
    /// The app has rejected the token, which is no longer sent.
    Rejected,
    /// The app has confirmed the token.
    Confirmed,
}

impl LogoutState {
    /// Whether nodes still try to deliver a token.
    pub(crate) fn is_due(self) -> bool {
        matches!(self, LogoutState::Pending | LogoutState::Retrying | LogoutState::RetryingRejected)
    }

    /// The state as users see it, which does not distinguish the first attempt from retries.
    pub fn name(self) -> &'static str {
        match self {
            LogoutState::Open => "open",
            LogoutState::Pending | LogoutState::Retrying => "pending",
            LogoutState::Failed => "failed",
            LogoutState::RetryingRejected | LogoutState::Rejected => "rejected",
            LogoutState::Confirmed => "confirmed",
        }
    }

    /// Whether the app has rejected the token.
    pub fn is_rejected(self) -> bool {
        matches!(self, LogoutState::RetryingRejected | LogoutState::Rejected)
    }
}

/// The logouts of one user in one app.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogoutStatus {
    /// The state of each recorded session, latest first.
    pub sessions: Vec<LogoutState>,
    /// The state of the token that ends all the user's sessions. `None` if the app receives none.
    pub all_sessions: Option<LogoutState>,
}

impl AppSessions {
    /// The app in which the sessions began, even if it was deleted. A later app with its ID is never the recipient.
    pub(crate) fn recipient<'a>(&self, view: &'a View) -> Option<&'a Client> {
        let deleted = || view.get::<DeletedApp>(&DeletedApp::id(&self.app, self.instance)).map(|it| &it.client);
        self.existing_app(view).or_else(deleted).filter(|client| client.backchannel_logout_uri.is_some())
    }

    /// The app in which the sessions began, unless it was deleted.
    pub(crate) fn existing_app<'a>(&self, view: &'a View) -> Option<&'a Client> {
        view.get::<Client>(&self.app).filter(|client| client.instance() == self.instance)
    }

    /// Each session with the state of its logout, followed by the subject logout if the app accepts one. That comes
    /// last, so that the app still has the sessions that the other tokens name.
    pub(crate) fn states(&self, view: &View, now: Wall) -> Vec<(AppSession, LogoutState)> {
        let marks = view.app_marks_digest(&self.user, &self.app);
        let is_admitted = view.admits_to_app(&self.user, self.sub, &self.app);
        let has_access = is_admitted && self.existing_app(view).is_some();

        let state = |session: &AppSession| match (session.failed, session.rejected) {
            _ if session.is_confirmed => LogoutState::Confirmed,
            _ if session.marks != marks => LogoutState::Pending,
            (_, Some(since)) if now < since.after(REJECTED_RETRY_PERIOD) => LogoutState::RetryingRejected,
            (_, Some(_)) => LogoutState::Rejected,
            (Some(since), None) if now < since.after(RETRY_PERIOD) => LogoutState::Retrying,
            (Some(_), None) => LogoutState::Failed,
            (None, None) if has_access => LogoutState::Open,
            (None, None) => LogoutState::Pending,
        };

        // No token may end a session that began after the loss of access. The app at the URI may be this one, or may
        // have been registered again after its deletion, in which case a `sid` stays the same.
        let recipient = self.recipient(view);
        let is_same_server =
            |app: &&Client| recipient.is_some_and(|it| it.backchannel_logout_uri == app.backchannel_logout_uri);
        let app_at_uri = view.get::<Client>(&self.app).filter(is_same_server);
        let successor = app_at_uri.filter(|app| app.instance() != self.instance);
        let continued = successor.and_then(|app| view.sessions_in_app(&self.user, self.sub, &self.app, app));

        let mut states = Vec::from_iter(self.sessions.iter().map(|session| {
            let is_continued = continued.as_ref().is_some_and(|record| record.has_session(session.sid));
            (*session, if is_continued { LogoutState::Open } else { state(session) })
        }));
        if recipient.is_some_and(Client::accepts_subject_logout) {
            let logout = self.subject_logout();
            let may_sign_in = is_admitted && app_at_uri.is_some();
            states.push((logout, if may_sign_in { LogoutState::Open } else { state(&logout) }));
        }
        states
    }

    /// The update that records the app's confirmation of a logout token.
    pub(crate) fn confirmation(&self, mut session: AppSession) -> AppSessions {
        session.is_confirmed = true;
        self.update(session)
    }

    /// The update that starts a retry period, unless it has begun.
    pub(crate) fn failure(&self, view: &View, mut session: AppSession, now: Wall) -> Option<AppSessions> {
        self.start_retries(view, &mut session, now).then(|| self.update(session))
    }

    /// The update that records the app's first rejection of a token.
    pub(crate) fn rejection(&self, view: &View, mut session: AppSession, now: Wall) -> Option<AppSessions> {
        self.start_retries(view, &mut session, now);
        if session.rejected.is_some() {
            return None;
        }
        session.rejected = Some(now);
        Some(self.update(session))
    }

    /// Returns false if a token has already failed since the latest revocation.
    fn start_retries(&self, view: &View, session: &mut AppSession, now: Wall) -> bool {
        let marks = view.app_marks_digest(&self.user, &self.app);
        if session.failed.is_some() && session.marks == marks {
            return false;
        }

        // The new version must win, even if the clock of the earlier failure was ahead.
        session.failed = session.failed.map(|earlier| earlier.after(Duration::from_millis(1))).max(Some(now));
        session.marks = marks;
        session.rejected = None;
        true
    }

    /// The time from which the latest failure is reported, if the user has no access and it is not too old.
    pub(crate) fn alarm_time(&self, view: &View, states: &[(AppSession, LogoutState)], now: Wall) -> Option<Wall> {
        let unconfirmed =
            states.iter().filter(|(_, state)| !matches!(state, LogoutState::Open | LogoutState::Confirmed));
        let since = unconfirmed.clone().filter_map(|(session, _)| session.failed).max()?;
        let period = match (view.admits_to_app(&self.user, self.sub, &self.app), self.existing_app(view)) {
            (false, _) => RETRY_PERIOD,
            (true, None) => DELETION_ALARM_PERIOD,
            (true, Some(_)) => return None,
        };

        let is_rejected = unconfirmed.clone().any(|(_, state)| state.is_rejected());
        (now < since.after(period)).then(|| if is_rejected { since } else { since.after(FAILURE_GRACE) })
    }
}

impl View {
    /// Whether a user is active, and is admitted by the access rule under this client ID.
    pub(crate) fn admits_to_app(&self, user: &str, sub: Sub, app: &str) -> bool {
        // A logout cannot be undone, so a rule that only a newer build can read is left to that build.
        let mut rules = self.app_rules(app);
        rules.retain(Option::is_some);

        self.get::<Sub>(user) == Some(&sub)
            && !self.is_denied(status::USERS, user)
            && !self.is_contested(user, sub)
            && !self.has_lost_external_account(user)
            && self.is_assigned(user, sub, app, &rules)
    }

    /// The logouts of a user in the app with this ID and profile, which may be that of a deleted app.
    pub fn logout_status(&self, user: &str, app: &str, client: &Client, now: Wall) -> LogoutStatus {
        let record = self.get::<Sub>(user).and_then(|sub| self.sessions_in_app(user, *sub, app, client));
        let mut status = LogoutStatus::default();
        for (session, state) in record.iter().flat_map(|record| record.states(self, now)) {
            match session.named_sid() {
                Some(_) => status.sessions.push(state),
                None => status.all_sessions = Some(state),
            }
        }
        status
    }
}
