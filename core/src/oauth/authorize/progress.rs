//! Tracks an authorization request's progress in an encrypted query parameter: whether it has started, whether the
//! user signed in for it, and whether they consented. Any node can therefore continue the request, and can match a
//! sign-in to it without comparing the clocks of two nodes.

use minicbor::{Decode, Encode};

use super::{USER_NOT_ALLOWED, hash};
use crate::login::Session;
use crate::oauth::sealed::{self, PayloadKind};
use crate::request::{Context, Outcome, Question};
use crate::time::Wall;

/// The lifetime of a progress value.
const PROGRESS_TTL_MS: u64 = 3600 * 1000;
/// The query parameter with the sealed progress. It is always the last one.
pub(super) const PROGRESS_PARAM: &str = "&progress=";
const USER_REFUSED: &str = "refused";
const ACCESS_DENIED: &str = "barred";

/// The steps of an authorization request that are complete.
#[derive(Clone, Debug, Encode, Decode)]
pub(super) struct RequestProgress {
    /// The hash of the query that this progress belongs to.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    query_hash: [u8; 32],
    #[n(1)]
    expires: Wall,
    /// The session that the fields below are about.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    sid: [u8; 16],
    /// Whether the session `sid` was opened for this request.
    #[n(3)]
    signed_in: bool,
    /// Whether the user saw the consent page.
    #[n(4)]
    consent_shown: bool,
    /// Whether the user consented.
    #[n(5)]
    consent_given: bool,
    /// When the user authenticated for this request. A continued session keeps its id, so this distinguishes its
    /// cookies. Older builds omit it.
    #[n(6)]
    authenticated: Option<Wall>,
}

/// Adds proof to a request's query that the user signed in for it.
pub struct ConfirmSignIn {
    /// The query of the request.
    pub query: String,
    /// The session that was opened.
    pub session: Session,
}

/// Splits a query into the request and its trailing progress value, without verifying either.
pub(super) fn split_progress(query: &str) -> (&str, Option<&str>) {
    query.rsplit_once(PROGRESS_PARAM).map_or((query, None), |(query, value)| (query, Some(value)))
}

/// Builds the query with which the user denies a request.
pub(super) fn refusal_query(query: &str) -> String {
    format!("{query}{PROGRESS_PARAM}{USER_REFUSED}")
}

/// Builds the query that returns the browser to an app that the user may not use.
pub(super) fn denial_query(query: &str) -> String {
    format!("{query}{PROGRESS_PARAM}{ACCESS_DENIED}")
}

/// Returns the error description if the `progress` parameter states that the user refused, or may not use the app.
pub(super) fn denial_description(value: &str) -> Option<&'static str> {
    match value {
        USER_REFUSED => Some("the user denied the request"),
        ACCESS_DENIED => Some(USER_NOT_ALLOWED),
        _ => None,
    }
}

impl RequestProgress {
    /// The progress of a request that has only begun.
    pub fn new(on: &Context<'_>, query: &str) -> RequestProgress {
        let expires = Wall(on.now.wall.0.saturating_add(PROGRESS_TTL_MS));
        RequestProgress {
            query_hash: hash(query),
            expires,
            sid: [0; 16],
            signed_in: false,
            consent_shown: false,
            consent_given: false,
            authenticated: None,
        }
    }

    /// Decrypts a progress value. Returns `None` if it is not authentic, belongs to another query, or has expired.
    pub fn decrypt(on: &Context<'_>, query: &str, value: &str) -> Option<RequestProgress> {
        let progress: RequestProgress = sealed::open(on, PayloadKind::Progress, value).ok()?;
        let is_valid = progress.query_hash == hash(query) && !on.state.has_expired(progress.expires, on.now.wall);
        is_valid.then_some(progress)
    }

    /// Encrypts this progress and appends it to the query. Returns `None` while this node cannot sign.
    pub fn append_to(&self, on: &Context<'_>, query: &str) -> Option<String> {
        let signer = on.state.signer.as_ref()?;
        Some(format!("{query}{PROGRESS_PARAM}{}", sealed::seal(on, PayloadKind::Progress, signer, self)?))
    }

    /// Records that the consent page was shown in this session.
    pub(crate) fn with_consent_shown(self, session: &Session) -> RequestProgress {
        let signed_in = self.is_sign_in_of(session);
        RequestProgress { sid: session.sid, signed_in, consent_shown: true, consent_given: false, ..self }
    }

    /// Records that the user consented.
    pub(crate) fn with_consent(self) -> RequestProgress {
        RequestProgress { consent_given: true, ..self }
    }

    /// Whether this cookie of the session was issued for the request.
    pub(crate) fn is_sign_in_of(&self, session: &Session) -> bool {
        self.signed_in && self.sid == session.sid && self.authenticated.is_none_or(|at| at == session.authenticated)
    }

    /// Whether the consent page was shown in this session.
    pub(crate) fn was_consent_shown(&self, session: &Session) -> bool {
        self.consent_shown && self.sid == session.sid
    }

    /// Whether the user consented in this session.
    pub(crate) fn has_consent_from(&self, session: &Session) -> bool {
        self.consent_given && self.sid == session.sid
    }
}

impl Question for ConfirmSignIn {
    /// The query with the proof of the sign-in; `None` while this node cannot sign.
    type Answer = Option<String>;

    const NAME: &'static str = "confirm_sign_in";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let query = split_progress(&self.query).0;
        let (sid, authenticated) = (self.session.sid, Some(self.session.authenticated));
        let progress = RequestProgress { sid, signed_in: true, authenticated, ..RequestProgress::new(on, query) };
        Outcome::answer(progress.append_to(on, query))
    }
}
