//! Ending sessions: one by its id, one of a user's list, or all that a user has.

use crate::ask::{Change, Context, Decided, Decision, Refusal, Stop};
use crate::config::{CUTOFF_TTL, MAX_SESSION_AGE};
use crate::mutants::{self, Mutant};
use crate::state::text::check_name;
use crate::state::{Capability, DataKey, EntryId, Profile, Subject};
use crate::time::Wall;

const DAY_MS: u64 = 24 * 3600 * 1000;

/// Ends one session.
#[derive(Debug)]
pub struct EndSession {
    /// Its id.
    pub sid: [u8; 16],
    /// When the cookie that was presented expires, if there was one. Other cookies of the session may expire later.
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

/// When a sign-out may be forgotten: after every cookie of the session has expired, including those that a node has yet
/// to issue because the sign-out has not reached it. `known` is the expiry of one cookie.
fn sign_out_expiry(on: &Context<'_>, known: Option<Wall>) -> Wall {
    let (config, now) = (&on.state.config, on.now.wall);
    if mutants::on(Mutant::EndedSessionReturns) && known.is_none() {
        return now.after(config.tokens.session_ttl);
    }
    if !on.state.supports(Capability::SESSION_RENEWAL) || mutants::on(Mutant::SignOutExpiresWithCookie) {
        return known.unwrap_or(now.after(CUTOFF_TTL));
    }
    // The session may have begun just now, on a node whose clock is ahead.
    let latest = now.after(config.gossip.max_clock_drift * 2).after(MAX_SESSION_AGE).max(known.unwrap_or_default());
    // Peers compare one digest for each epoch of expiries. Whole days keep the number of epochs small.
    Wall(latest.0.div_ceil(DAY_MS).saturating_mul(DAY_MS))
}

impl Decision for EndSession {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "end_session";

    fn judge(&self, on: &Context<'_>) -> Decided {
        let entry = EntryId::session(self.sid);
        let expiry = sign_out_expiry(on, self.expires);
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
        match on.state.listed_session(&self.user, self.sid, on.now.wall) {
            Some(session) => {
                let end = Change::Void { entry, expiry: sign_out_expiry(on, Some(session.expires)), owner: None };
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
        let mut changes = vec![Change::ReplaceWrappingKeys, Change::cut_off(Subject::Everybody)];
        changes.extend(Change::end_all_api_tokens(on.state));
        Ok((administrators, changes))
    }
}
