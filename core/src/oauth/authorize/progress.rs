//! The progress of an authorization request, sealed behind its query: that it began, that the person signed in for it, that they gave their consent.
//! So any node continues where another one stopped, and no clocks of two nodes are compared to tell whether a sign-in was for this request.

use minicbor::{Decode, Encode};

use super::{MAY_NOT_USE, hash};
use crate::ask::{Context, Outcome, Question};
use crate::login::Session;
use crate::oauth::sealed::{self, SealedKind};
use crate::time::Wall;

/// A sealed progress expires after this time.
const UNDER_WAY_MS: u64 = 3600 * 1000;
/// The query parameter with the sealed progress. It is always the last one.
pub(super) const MARK: &str = "&progress=";
const REFUSED: &str = "refused";
const BARRED: &str = "barred";

/// What happened for a request.
#[derive(Clone, Debug, Encode, Decode)]
pub(super) struct Progress {
    /// The hash of the query that this progress belongs to.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    query: [u8; 32],
    #[n(1)]
    expires: Wall,
    /// The session that the fields below are about.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    sid: [u8; 16],
    /// Whether the session `sid` was opened for this request.
    #[n(3)]
    signed_in: bool,
    /// Whether the person saw the page that asks for their consent.
    #[n(4)]
    asked: bool,
    /// Whether the person allowed what the consent page showed.
    #[n(5)]
    allowed: bool,
    /// When the user authenticated for this request. A continued session keeps its id, so this distinguishes its
    /// cookies. Older builds omit it.
    #[n(6)]
    authenticated: Option<Wall>,
}

/// Adds to a request the proof that a person signed in for it.
pub struct ConfirmSignIn {
    /// The query of the request.
    pub query: String,
    /// The session that was opened.
    pub session: Session,
}

/// Splits a query into that of the request, and the sealed progress behind it. Nothing is verified.
pub(super) fn split(query: &str) -> (&str, Option<&str>) {
    query.rsplit_once(MARK).map_or((query, None), |(query, mark)| (query, Some(mark)))
}

/// The query with which a person refuses a request.
pub(super) fn refused(query: &str) -> String {
    format!("{query}{MARK}{REFUSED}")
}

/// The query with which a browser returns to an app that the person may not use.
pub(super) fn barred(query: &str) -> String {
    format!("{query}{MARK}{BARRED}")
}

/// Why the app gets no code, if the `progress` parameter states that the person refused, or may not use the app.
pub(super) fn refusal(mark: &str) -> Option<&'static str> {
    match mark {
        REFUSED => Some("the user denied the request"),
        BARRED => Some(MAY_NOT_USE),
        _ => None,
    }
}

impl Progress {
    /// The progress of a request that has only begun.
    pub fn begun(on: &Context<'_>, query: &str) -> Progress {
        let expires = Wall(on.now.wall.0.saturating_add(UNDER_WAY_MS));
        Progress {
            query: hash(query),
            expires,
            sid: [0; 16],
            signed_in: false,
            asked: false,
            allowed: false,
            authenticated: None,
        }
    }

    /// Opens a sealed progress. `None` if it is not genuine, belongs to another query, or has expired.
    pub fn open(on: &Context<'_>, query: &str, mark: &str) -> Option<Progress> {
        let progress: Progress = sealed::open(on, SealedKind::Progress, mark).ok()?;
        let is_good = progress.query == hash(query) && !on.state.has_expired(progress.expires, on.now.wall);
        is_good.then_some(progress)
    }

    /// The query with this progress sealed behind it; `None` while this node cannot sign.
    pub fn mark(&self, on: &Context<'_>, query: &str) -> Option<String> {
        let signer = on.state.signer.as_ref()?;
        Some(format!("{query}{MARK}{}", sealed::seal(on, SealedKind::Progress, signer, self)?))
    }

    /// This progress, after the consent page was shown to the person of this session.
    pub fn shown_to(self, session: &Session) -> Progress {
        let signed_in = self.is_sign_in_of(session);
        Progress { sid: session.sid, signed_in, asked: true, allowed: false, ..self }
    }

    /// This progress, after the person allowed what the consent page showed.
    pub fn allowed(self) -> Progress {
        Progress { allowed: true, ..self }
    }

    /// Whether this cookie of the session was issued for the request.
    pub fn is_sign_in_of(&self, session: &Session) -> bool {
        self.signed_in && self.sid == session.sid && self.authenticated.is_none_or(|at| at == session.authenticated)
    }

    /// Whether the person of this session saw the page that asks for their consent.
    pub fn was_shown_to(&self, session: &Session) -> bool {
        self.asked && self.sid == session.sid
    }

    /// Whether the person of this session allowed what the consent page showed.
    pub fn is_allowed_by(&self, session: &Session) -> bool {
        self.allowed && self.sid == session.sid
    }
}

impl Question for ConfirmSignIn {
    /// The query with the proof of the sign-in; `None` while this node cannot sign.
    type Answer = Option<String>;

    const NAME: &'static str = "confirm_sign_in";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let query = split(&self.query).0;
        let (sid, authenticated) = (self.session.sid, Some(self.session.authenticated));
        let progress = Progress { sid, signed_in: true, authenticated, ..Progress::begun(on, query) };
        Outcome::answer(progress.mark(on, query))
    }
}
