//! Ending sessions: one by its id, one of a user's list, or all that a user has.

use crate::ask::{Change, Context, Decided, Decision, Refusal, Stop};
use crate::config::CUTOFF_TTL;
use crate::mutants::{self, Mutant};
use crate::state::text::check_name;
use crate::state::{DataKey, EntryId, Profile, Subject};
use crate::time::Wall;

/// Ends one session.
#[derive(Debug)]
pub struct EndSession {
    /// Its id.
    pub sid: [u8; 16],
    /// When the session expires. If that is unknown, the maximum session lifetime from now on is assumed.
    pub expires: Option<Wall>,
}

/// Ends one of the sessions that are listed for a user. All others go on.
#[derive(Debug)]
pub struct EndListedSession {
    /// The login name.
    pub user: String,
    /// The id of the session.
    pub sid: [u8; 16],
}

/// Ends all sessions of a user, also those that were opened on nodes that have not received this change yet.
#[derive(Debug)]
pub struct EndSessions {
    /// The login name.
    pub user: String,
}

/// Ends all sessions and tokens of everybody, and replaces the keys under which they were sealed. Returns the
/// administrators, because their passwords have to change, too.
#[derive(Debug)]
pub struct EndEverything;

impl Decision for EndSession {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "end_session";

    fn judge(&self, on: &Context<'_>) -> Decided {
        let entry = EntryId::session(self.sid);
        // The session may be from another node or an earlier day, with other settings than those here.
        let longest =
            if mutants::on(Mutant::EndedSessionReturns) { on.state.config.tokens.session_ttl } else { CUTOFF_TTL };
        let expiry = self.expires.unwrap_or_else(|| on.now.wall.after(longest));
        let changes = match on.state.entries.contains(&entry) {
            true => Vec::new(),
            false => vec![Change::Void { entry, expiry, owner: None }],
        };
        Ok(((), changes))
    }
}

impl Decision for EndListedSession {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = EndSession::NAME;

    fn subject(&self) -> String {
        self.user.clone()
    }

    /// If the session is not listed here, a peer is asked: it may have listed the session a moment ago.
    fn judge(&self, on: &Context<'_>) -> Decided {
        let entry = EntryId::session(self.sid);
        let sessions = on.state.sessions_of(&self.user, on.now.wall);
        match sessions.iter().find(|session| session.sid == self.sid) {
            Some(session) => {
                let end = Change::Void { entry, expiry: session.expires, owner: None };
                Ok(((), vec![end]))
            }
            None if on.state.entries.contains(&entry) => Ok(((), Vec::new())),
            None => {
                let id = format!("{:032x}", u128::from_be_bytes(self.sid));
                Err(Stop::Missing(on.state.newer(DataKey::Entry(entry)), Refusal::not_found("session", id)))
            }
        }
    }
}

impl Decision for EndSessions {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "end_sessions";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        check_name("user", &self.user)?;
        Ok(((), Change::end_all_of(&self.user, on.state)))
    }
}

impl Decision for EndEverything {
    type Value = Vec<String>;
    type Fault = Refusal;

    const NAME: &'static str = "end_everything";

    fn judge(&self, on: &Context<'_>) -> Decided<Vec<String>> {
        let names = on.state.all::<Profile>("").map(|(name, _)| name);
        let administrators = names.filter(|name| on.state.is_admin(name)).map(|name| name.to_string()).collect();
        let changes = vec![Change::ReplaceWrappingKeys, Change::cut_off(Subject::Everybody)];
        Ok((administrators, changes))
    }
}
