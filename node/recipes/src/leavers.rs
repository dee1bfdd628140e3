//! How long a user who has lost access in Symbolon, a *leaver*, can still use an app.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use serde::Deserialize;
use symbolon_core::oauth::token_ttl_s;
use symbolon_core::state::{AppSessionEnd, Client, View};

use super::{Recipe, built_in_recipe, protocols};

const MINUTE_S: u64 = 60;
const HOUR_S: u64 = 60 * MINUTE_S;
const DAY_S: u64 = 24 * HOUR_S;

/// A recipe's statement about leavers, given its settings. The default promises nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeaverAccess {
    /// When the sessions that began with a sign-in through Symbolon end.
    pub sessions: SessionLimit,
    /// What still works after those sessions have ended.
    #[serde(default)]
    pub outlasts: BTreeSet<Remnant>,
}

/// When a leaver's sessions in an app end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SessionLimit {
    /// When the app receives the back-channel logout.
    Logout,
    /// The proxy denies the next request.
    NextRequest,
    /// When Symbolon's token expires, because the app checks or refreshes it.
    Token,
    /// After a time that activity does not extend.
    Minutes(NonZeroU32),
    /// Likewise, in hours.
    Hours(NonZeroU32),
    /// Likewise, in days.
    Days(NonZeroU32),
    /// The user can renew the session without Symbolon, until an administrator removes them in the app.
    Manual,
    /// The app's behavior is not known, so it counts as [`SessionLimit::Manual`].
    #[default]
    Unverified,
}

/// A way to use an app that does not depend on a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Remnant {
    /// API keys, app passwords, device tokens and SSH keys that the user has created in the app.
    Keys,
    /// A password that the app checks itself.
    Password,
    /// Connections that the app authenticated only when they were opened.
    Connections,
}

impl Remnant {
    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            Remnant::Keys => "keys",
            Remnant::Password => "password",
            Remnant::Connections => "connections",
        }
    }

    fn note(self) -> &'static str {
        match self {
            Remnant::Keys => "A leaver's API keys and device tokens work until you remove them in the app.",
            Remnant::Password => "If a leaver has a password in the app, it works until you disable them there.",
            Remnant::Connections => "A leaver's open connections, such as WebSockets, may continue until they close.",
        }
    }
}

impl SessionLimit {
    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            SessionLimit::Logout => "logout",
            SessionLimit::NextRequest => "next_request",
            SessionLimit::Token => "token",
            SessionLimit::Minutes(_) | SessionLimit::Hours(_) | SessionLimit::Days(_) => "lifetime",
            SessionLimit::Manual => "manual",
            SessionLimit::Unverified => "unverified",
        }
    }

    /// Whether the sessions end without an administrator's help.
    pub fn is_bounded(self) -> bool {
        !matches!(self, SessionLimit::Manual | SessionLimit::Unverified)
    }

    /// How long a leaver keeps access, as a phrase. `token_s` is the lifetime of the app's tokens, if it is known.
    pub fn describe(self, token_s: Option<u64>) -> String {
        match (self, token_s.map(|seconds| seconds.div_ceil(MINUTE_S))) {
            (SessionLimit::Logout, _) => "until the app accepts the logout".to_owned(),
            (SessionLimit::NextRequest, _) => "until the next request".to_owned(),
            (SessionLimit::Token, None) => "until the token expires".to_owned(),
            (SessionLimit::Token, Some(count)) => format!("until the token expires, about {count} min"),
            (SessionLimit::Minutes(count), _) => format!("up to {count} min"),
            (SessionLimit::Hours(count), _) => format!("up to {count} h"),
            (SessionLimit::Days(count), _) => format!("up to {count} days"),
            (SessionLimit::Manual, _) => "until removed in the app".to_owned(),
            (SessionLimit::Unverified, _) => "unknown, so remove the user in the app".to_owned(),
        }
    }
}

impl LeaverAccess {
    /// The statement as sentences, for a recipe's notes.
    pub fn notes(&self) -> Vec<String> {
        self.sentences(None, self.sessions.is_bounded())
    }

    fn sentences(&self, token_s: Option<u64>, assumes_settings: bool) -> Vec<String> {
        let what = self.sessions.describe(token_s);
        let first = if assumes_settings {
            format!("How long a leaver keeps access with the recommended settings: {what}.")
        } else {
            format!("How long a leaver keeps access: {what}.")
        };
        [first].into_iter().chain(self.outlasts.iter().map(|remnant| remnant.note().to_owned())).collect()
    }
}

/// How long a leaver keeps access to a registered app, as far as its registration and its recipe show.
#[derive(Clone, Debug)]
pub struct RegisteredAccess {
    /// The recipe's statement, reduced to what the registration supports.
    pub access: LeaverAccess,
    /// Whether the limit depends on settings in the app, which Symbolon cannot see.
    pub assumes_settings: bool,
    token_s: u64,
}

impl RegisteredAccess {
    /// Evaluates a client.
    pub fn for_client(view: &View, client: &Client) -> RegisteredAccess {
        let session_end = AppSessionEnd::for_client(client);
        let stated = recipe_of(client).and_then(|recipe| recipe.leaver.clone());
        let has_statement = stated.is_some();
        let mut access = stated.unwrap_or_else(|| without_recipe(session_end));

        if access.sessions == SessionLimit::Logout && session_end != AppSessionEnd::Notified {
            access = LeaverAccess { sessions: SessionLimit::Manual, ..LeaverAccess::default() };
        }
        // The proxy does not check these requests, so the app's own keys admit them.
        if session_end == AppSessionEnd::NextRequest && !(client.public_paths.is_empty() && client.bypass.is_empty())
        {
            access.outlasts.insert(Remnant::Keys);
        }
        let assumes_settings = has_statement && access.sessions.is_bounded();
        RegisteredAccess { access, assumes_settings, token_s: token_ttl_s(view, client) }
    }

    /// The longest time for which a session continues, if it ends after a time.
    pub fn limit_s(&self) -> Option<u64> {
        match self.access.sessions {
            SessionLimit::Token => Some(self.token_s),
            SessionLimit::Minutes(count) => Some(u64::from(count.get()) * MINUTE_S),
            SessionLimit::Hours(count) => Some(u64::from(count.get()) * HOUR_S),
            SessionLimit::Days(count) => Some(u64::from(count.get()) * DAY_S),
            _ => None,
        }
    }

    /// How long the leaver keeps access, as a phrase.
    pub fn summary(&self) -> String {
        self.access.sessions.describe(Some(self.token_s))
    }

    /// The statement as sentences.
    pub fn notes(&self) -> Vec<String> {
        self.access.sentences(Some(self.token_s), self.assumes_settings)
    }
}

fn recipe_of(client: &Client) -> Option<&'static Recipe> {
    let own = client.recipe.as_ref()?.get("recipe").and_then(|name| built_in_recipe(name));
    own.or_else(|| protocols::setup_for(client.protocol())?.recipe(protocols::recipe_of(client)?))
}

/// What the protocol alone ensures. Any app may have keys and passwords of its own.
fn without_recipe(session_end: AppSessionEnd) -> LeaverAccess {
    let (sessions, outlasts): (_, &[Remnant]) = match session_end {
        AppSessionEnd::Notified => (SessionLimit::Logout, &[Remnant::Keys, Remnant::Password]),
        AppSessionEnd::NextRequest => (SessionLimit::NextRequest, &[Remnant::Connections]),
        AppSessionEnd::TokenExpiry => (SessionLimit::Token, &[Remnant::Connections]),
        AppSessionEnd::NotNotified => (SessionLimit::Unverified, &[]),
    };
    LeaverAccess { sessions, outlasts: outlasts.iter().copied().collect() }
}
