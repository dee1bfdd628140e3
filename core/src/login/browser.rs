//! Browser sessions, including the option to stay signed in for weeks. Another person may gain access to a browser's
//! cookies, so granting privileges requires a recent sign-in.

use super::password::{IssuedSession, LoginFault};
use super::session::{self, Session};
use crate::request::{Context, Decision, DecisionResult};
use crate::state::View;
use crate::time::Wall;

/// How long after signing in an administrator may create secrets, links for other users, and administrators.
const PRIVILEGED_WINDOW_MS: u64 = 15 * 60 * 1000;

/// Marks a new session as a browser session and issues its cookie. It does not validate the session, so it must be
/// used only directly after a sign-in.
pub struct IssueBrowserSession {
    /// The new session.
    pub session: Session,
    /// Whether the user chose to stay signed in.
    pub stays: bool,
}

impl Decision for IssueBrowserSession {
    type Value = IssuedSession;
    type Fault = LoginFault;

    const NAME: &'static str = "keep_in_browser";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<IssuedSession, LoginFault> {
        let stays = self.stays && on.state.allows_stay_signed_in();
        let mut session = Session { in_browser: true, stays, ..self.session.clone() };
        if stays {
            session.expires = on.now.wall.after(on.state.stay_signed_in_ttl());
        }
        let cookie = session::encrypt_cookie(on, &session).ok_or(LoginFault::NotReady)?;
        Ok((IssuedSession { cookie, session }, Vec::new()))
    }
}

impl Session {
    /// Whether the sign-in is recent enough, and used all factors, to create secrets, links for other users, and
    /// administrators.
    pub fn may_grant_privileges(&self, state: &View, now: Wall) -> bool {
        self.can_be_fresh()
            && self.has_all_factors(state)
            && now.0 < self.authenticated.0.saturating_add(PRIVILEGED_WINDOW_MS)
    }
}

impl View {
    /// Whether users may stay signed in beyond the normal session lifetime.
    pub fn allows_stay_signed_in(&self) -> bool {
        self.stay_signed_in_ttl() > self.session_ttl()
    }
}
