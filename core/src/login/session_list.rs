//! Adds a session that was just opened to the list of its owner's sessions.

use core::net::IpAddr;

use super::Session;
use crate::request::{Change, Context, Outcome, Question};
use crate::state::{ListedSession, list_entry_expiry, list_entry_id};

/// Adds a session to its owner's session list. The session is valid even if this fails, so the sign-in does not wait
/// for it.
#[derive(Debug)]
pub struct AddToSessionList {
    /// The session.
    pub session: Session,
    /// The session's browser, as a numeric code that nodes assign; 0 if the browser is unknown.
    pub browser: u8,
    /// The network address from which the session was opened, if this node knows the addresses of callers.
    pub address: Option<IpAddr>,
}

impl Question for AddToSessionList {
    type Answer = ();

    const NAME: &'static str = "list_session";

    fn decide(&self, on: &Context<'_>) -> Outcome<()> {
        let AddToSessionList { session, browser, address } = self;
        // An earlier cookie of the session may expire later than this one.
        let listed = on.state.listed_session(&session.user, session.sid, on.now.wall);
        let (sid, expires) =
            (session.sid, listed.map_or(session.expires, |listed| listed.expires.max(session.expires)));
        let record =
            ListedSession { sid, since: session.authenticated, expires, browser: *browser, address: *address };
        let (entry, value) = (list_entry_id(session.sub), record.write(&session.known));
        let entries = [(entry, value, list_entry_expiry(expires))]
            .into_iter()
            .chain(on.state.sign_in_records(session.sub, on.now.wall));
        let changes = entries.map(|(entry, value, expiry)| Change::InsertEntry { entry, value, expiry, owner: None });
        Outcome::Done { answer: (), changes: changes.collect() }
    }
}
