//! Sessions in browsers. A browser keeps its cookie where others may get at it, so only a recent sign-in makes anybody more
//! powerful. People can ask to stay signed in for weeks.

use super::password::{LoggedIn, LoginFault};
use super::session::{self, Session};
use crate::ask::{Context, Decided, Decision};
use crate::state::View;
use crate::time::Wall;

/// After a sign-in, administrators may make secrets, links for others and further administrators for this long.
const EMPOWERS_MS: u64 = 15 * 60 * 1000;

/// Seals a session that was opened just now as that of a browser. It does not validate the session, so it is for this
/// purpose only.
pub struct KeepInBrowser {
    /// The new session.
    pub session: Session,
    /// Whether the person asked to stay signed in.
    pub stays: bool,
}

impl Decision for KeepInBrowser {
    type Value = LoggedIn;
    type Fault = LoginFault;

    const NAME: &'static str = "keep_in_browser";

    fn judge(&self, on: &Context<'_>) -> Decided<LoggedIn, LoginFault> {
        let stays = self.stays && on.state.lets_people_stay();
        let mut session = Session { in_browser: true, stays, ..self.session.clone() };
        if stays {
            session.expires = on.now.wall.after(on.state.stay_ttl());
        }
        let cookie = session::cookie(on, &session).ok_or(LoginFault::NotReady)?;
        Ok((LoggedIn { cookie, session }, Vec::new()))
    }
}

impl Session {
    /// Whether the sign-in is recent and complete enough to make secrets, links for others and administrators.
    pub fn may_empower(&self, state: &View, now: Wall) -> bool {
        self.can_be_fresh() && self.has_all_factors(state) && now.0 < self.authenticated.0.saturating_add(EMPOWERS_MS)
    }
}

impl View {
    /// Whether people can stay signed in beyond the usual lifetime of sessions. An older build that ends a session by its
    /// id remembers that only for the usual lifetime, so nobody stays while one is a member.
    pub fn lets_people_stay(&self) -> bool {
        self.stay_ttl() > self.session_ttl() && self.older_members().is_empty()
    }
}
