//! Handles a sign-in from a browser that already has a session. If the user is the same, the session continues, so
//! that one sign-out reaches all its apps. Any other sign-in ends it.
//!
//! A continued session keeps its id and gets a new cookie. Earlier cookies stay valid until they expire, but gain
//! nothing: each has its own `authenticated`, `amr` and `expires`. So neither a stolen nor a planted cookie profits
//! from a later sign-in.

use zeroize::Zeroizing;

use super::password::{IssuedSession, LoginFault};
use super::session::{self, Session};
use crate::config::{MAX_EARLIER_SIGN_INS, MAX_SESSION_AGE};
use crate::request::{Change, Context, Decision, DecisionResult};
use crate::state::{Client, RevocationMark, SessionClients, View};

/// Decides whether a sign-in that just succeeded continues the caller's former session. It does not validate the new
/// session, so it is for this purpose only.
pub struct RenewSession {
    /// The session that the sign-in opened, with its final lifetime.
    pub session: Session,
    /// The session cookie that came with the request. It need not be valid.
    pub former: Zeroizing<String>,
}

/// The result of [`RenewSession`].
#[derive(Debug)]
pub struct RenewedSession {
    /// The session and cookie that the caller gets.
    pub logged_in: IssuedSession,
    /// The former session, if it was not continued. It must be ended before its cookie is overwritten.
    pub replaced: Option<Session>,
}

impl Decision for RenewSession {
    type Value = RenewedSession;
    type Fault = LoginFault;

    const NAME: &'static str = "renew_session";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<RenewedSession, LoginFault> {
        let previous = session::revocable_session(on, &self.former);
        let (session, replaced, change) =
            match previous.as_ref().and_then(|previous| self.continue_session(on, previous)) {
                Some(session) => {
                    let change = extend_session_clients(on.state, &session);
                    (session, None, change)
                }
                None => (self.session.clone(), previous, None),
            };
        let cookie = session::encrypt_cookie(on, &session).ok_or(LoginFault::NotReady)?;
        Ok((RenewedSession { logged_in: IssuedSession { cookie, session }, replaced }, change.into_iter().collect()))
    }
}

impl RenewSession {
    /// The former session after this sign-in, or `None` if it cannot be continued.
    ///
    /// The stamp is that of the new sign-in alone. A revocation that only the former cookie lists may stand for a new
    /// password, and this node has then just accepted the old one.
    fn continue_session(&self, on: &Context<'_>, previous: &Session) -> Option<Session> {
        let (view, fresh) = (on.state, &self.session);
        let is_same_user = previous.sub == fresh.sub;
        if !is_same_user || session::has_ended(view, previous, on.now.wall) {
            return None;
        }
        let expires = fresh.expires;
        // A sign-out is remembered only for the maximum age of a session, so no cookie may outlive that.
        if expires > previous.began.after(MAX_SESSION_AGE) {
            return None;
        }
        let mut earlier_sign_ins = [&previous.earlier_sign_ins[..], &[previous.authenticated]].concat();
        earlier_sign_ins.drain(..earlier_sign_ins.len().saturating_sub(MAX_EARLIER_SIGN_INS));
        Some(Session { sid: previous.sid, began: previous.began, expires, earlier_sign_ins, ..fresh.clone() })
    }
}

/// Keeps the record of a session's clients until its new cookie expires. The record is written even if this node has
/// none, because a peer may have one, and the later expiry wins the merge.
fn extend_session_clients(view: &View, session: &Session) -> Option<Change> {
    let entry = SessionClients::entry_id(session.sid);
    let is_kept = view.entries.expiry(&entry).is_some_and(|expiry| expiry >= session.expires);
    if is_kept {
        return None;
    }
    let clients = view.session_clients(session.sid).or_else(|| {
        // The record is needed only if some client expects back-channel logout.
        let is_needed = view.all::<Client>("").any(|(_, client)| client.backchannel_logout_uri.is_some());
        let (user, sub, known) = (session.user.clone(), session.sub.0, session.known.to_text());
        is_needed.then(|| SessionClients { user, sub, known, ..SessionClients::default() })
    })?;
    let owner = Some(RevocationMark::User(&session.user).cell());
    Some(Change::InsertEntry { entry, value: clients.write(), expiry: session.expires, owner })
}
