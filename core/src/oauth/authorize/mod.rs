//! The authorization endpoint (RFC 6749, section 4.1; OpenID Connect Core, section 3.1.2).
//!
//! It stores no requests. The URL carries the request and its encrypted progress, and the authorization code is also
//! a self-contained encrypted value.

mod consent;
mod params;
mod progress;
mod pushed;
mod reauthentication;
mod redirect;
mod refusal;
mod request_object;
mod saml_handover;
mod site;
mod unverified;

pub use consent::{ConsentPrompt, GrantConsent, McpConsent, RevokeConsent};
pub use progress::ConfirmSignIn;
pub use pushed::{ParResponse, PushRequest};
pub use reauthentication::NeedsFreshSignIn;
pub use redirect::App;
pub use refusal::AuthorizeWithReason;
pub(crate) use saml_handover::SamlHandover;
pub(crate) use site::SiteAttempt;

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use self::params::AuthorizationParams;
use self::progress::RequestProgress;
use self::pushed::RawParams;
use self::redirect::Redirect;
use super::grants::{CodePayload, SignIn};
use super::{Form, sealed};
use super::{backchannel_logout, pairwise};
use crate::fault::Message;
use crate::login::{OpenSession, Session, SessionFault};
use crate::request::{ArbiterReply, ArbiterRequest, Change, Context, EarlyExit, Outcome, Question, Work};
use crate::state::{Activity, Client, DenialReason, EntryId, McpClientKind};
use crate::time::Wall;

pub(super) use self::params::{
    MAX_SCOPE_BYTES, UNKNOWN_SCOPES_MESSAGE, dropped_scopes, granted_scopes, granted_with_defaults,
};
pub(super) use self::reauthentication::Reauthentication;
pub(super) use self::redirect::redirect_matches;

/// An authorization code is valid for this long.
const CODE_TTL_MS: u64 = 50_000;
/// The use of a pushed request is remembered for this long.
const USED_REQUEST_TTL_MS: u64 = 3600 * 1000;

/// The `error_description` for an app that the user may not use.
const USER_NOT_ALLOWED: &str = "the user is not allowed to use this client";

/// An authorization request that a browser sends.
pub struct Authorize {
    /// The query, without the trailing `progress` parameter.
    query: String,
    progress: Option<String>,
    /// The session of the browser, if it has one.
    cookie: Option<Zeroizing<String>>,
}

/// What the browser does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Authorization {
    /// Redirect the browser to this URL of the app, which carries a code or an error.
    Back(String),
    /// The browser posts a form to the app (OAuth 2.0 Form Post Response Mode).
    Post {
        /// The app's name.
        app: String,
        /// The app's URL to which the form is posted.
        address: String,
        /// The fields of the form.
        fields: Vec<(&'static str, String)>,
    },
    /// The user must sign in first.
    SignIn {
        /// The app.
        app: App,
        /// The query with which the request continues after the sign-in.
        request: String,
        /// The login name that the app expects.
        hint: Option<String>,
    },
    /// Show the consent page.
    Consent(Box<ConsentPrompt>),
    /// The user may not use the app. Show a page that explains why.
    Barred(Box<AccessDenied>),
    /// The client or its redirect URI is unknown or invalid, so the browser is not redirected (RFC 6749, section 4.1.2.1).
    Broken {
        /// The app's name, if it is known.
        app: Option<String>,
        /// What is wrong.
        problem: &'static str,
        /// What was received.
        received: String,
        /// The message for operators, if it is more detailed than `problem`.
        reason: Option<Box<Message>>,
    },
    /// This node is temporarily unable to handle the request.
    NotNow(&'static str),
}

/// The content of the page for a signed-in user who may not use an app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessDenied {
    /// The app.
    pub app: App,
    /// The user's login name.
    pub user: String,
    /// The reason for the denial.
    pub why: DenialReason,
    /// The query that restarts the request.
    pub request: String,
    /// The query with which the browser goes back to the app, without a code.
    pub back: String,
}

/// Everything that a decision reads from an authorization request.
struct AuthorizationRequest<'a> {
    on: &'a Context<'a>,
    /// The query without its progress.
    query: &'a str,
    raw: &'a RawParams,
    redirect: Redirect<'a>,
    params: AuthorizationParams<'a>,
    progress: Option<RequestProgress>,
}

impl Authorize {
    /// The request in this query, from a browser with this session cookie.
    pub fn new(query: &str, cookie: Option<Zeroizing<String>>) -> Authorize {
        let (query, progress) = progress::split_progress(query);
        Authorize { query: query.to_owned(), progress: progress.map(str::to_owned), cookie }
    }

    /// Builds the query with which the user denies a request, at any stage.
    pub fn denial_query(query: &str) -> String {
        let form = Form::parse_with_duplicates(query.as_bytes()).unwrap_or_default();
        // For an MCP client, the progress stays as proof that the user saw the consent page.
        let keeps_progress = form.get("client_id").is_some_and(|id| McpClientKind::from_client_id(id).is_some());
        progress::refusal_query(if keeps_progress { query } else { progress::split_progress(query).0 })
    }
}

impl Question for Authorize {
    type Answer = Authorization;

    const NAME: &'static str = "authorize";

    fn subject(&self) -> String {
        self.client_label()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Authorization> {
        self.read(on, &mut None).unwrap_or_else(|stop| stop.into_outcome(|answer| *answer))
    }
}

impl Authorize {
    /// Parses and evaluates the request. The response in an [`EarlyExit`] never redirects the browser to an app.
    /// A parameter's error is also stored in `reason`, because a redirect cannot carry its message ID.
    fn read(
        &self,
        on: &Context<'_>,
        reason: &mut Option<Message>,
    ) -> Result<Outcome<Authorization>, EarlyExit<Box<Authorization>>> {
        if site::is_site_request(&self.query) {
            return site::authorize(on, &self.query, self.cookie.clone());
        }
        let progress =
            self.progress.as_deref().and_then(|encrypted| RequestProgress::decrypt(on, &self.query, encrypted));
        let raw = RawParams::read(on, &self.query, progress.is_some())?;
        if let Some(answer) = self.hand_over_to_saml(on.state, &raw.form) {
            return Ok(Outcome::answer(answer));
        }
        if let Some(outcome) = self.sign_in_before_fetch(on, &raw.form) {
            return Ok(outcome);
        }
        // Validate the client and its redirect URI first, because later errors are sent to that URI (RFC 6749,
        // section 4.1.2.1).
        let mut redirect = Redirect::from_request(on, &raw.form)?;
        if let Some(reason) = self.progress.as_deref().and_then(progress::denial_description) {
            redirect.may_redirect_errors = redirect.may_redirect_errors || self.is_refused_by_user(on);
            return Ok(Outcome::answer(redirect.respond_with_error(on, "access_denied", reason)));
        }
        let params = match AuthorizationParams::read(on, &raw, &redirect) {
            Ok(params) => params,
            Err(fault) => {
                *reason = Some(fault.message());
                return Ok(Outcome::answer(redirect.respond_with_error(on, fault.error, &fault.description)));
            }
        };
        // The progress is bound to the exact query, so `ui_locales` can be added only before there is any progress.
        let query =
            if progress.is_none() { raw.query_with_ui_locales(&self.query) } else { self.query.as_str().into() };
        let request = AuthorizationRequest { on, query: &query, raw: &raw, redirect, params, progress };
        let Some(cookie) = self.cookie.clone() else { return Ok(request.decide_response(None)) };
        Ok(match (OpenSession { cookie }).decide(on) {
            Outcome::Done { answer: Ok(session), .. } => request.decide_response(Some(&session)),
            Outcome::Done { answer: Err(SessionFault::Void(_)), .. } => request.decide_response(None),
            Outcome::Done { answer: Err(SessionFault::NotYet), .. } => {
                Outcome::answer(Authorization::NotNow("this node is waiting for data from its peers"))
            }
            // Peers may have the data that validates the cookie. If they do not, the user is treated as signed out.
            Outcome::Missing(lookup, _) => match request.decide_response(None) {
                Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => Outcome::Missing(lookup, answer),
                Outcome::Work(work) => Outcome::Work(work),
            },
            Outcome::Work(work) => Outcome::Work(work),
        })
    }
}

impl AuthorizationRequest<'_> {
    fn decide_response(&self, session: Option<&Session>) -> Outcome<Authorization> {
        let refuse =
            |error, description| Outcome::answer(self.redirect.respond_with_error(self.on, error, description));
        let is_expected = |session: &Session| {
            let sub =
                pairwise::subject(self.on.state, self.redirect.id, &self.redirect.client, &session.user, session.sub)
                    .ok();
            self.params.expected_sub.as_ref().is_none_or(|expected| expected.is_some() && *expected == sub)
        };
        match session.filter(|session| self.is_sign_in_fresh(session)) {
            Some(session) if is_expected(session) => match self.denied_app(session) {
                None => self.code_or_consent_page(session),
                Some((app, reason)) => Outcome::Missing(
                    self.on.state.app_access_lookup(&session.user, &app.id),
                    self.deny_access(session, app, reason),
                ),
            },
            // The user has already signed in for this request, so another sign-in page could loop indefinitely.
            Some(session) if self.signed_in_for_request(session) => {
                refuse("login_required", "the signed-in user does not match id_token_hint")
            }
            _ if self.params.prompt_none => refuse("login_required", "the user must sign in"),
            _ => Outcome::answer(self.require_sign_in()),
        }
    }

    /// The app that the user may not use, and why: the client, or an MCP server among the requested resources.
    fn denied_app(&self, session: &Session) -> Option<(App, DenialReason)> {
        let view = self.on.state;
        let mut resources = self.params.resources.iter();
        if let Some((id, reason)) =
            resources.find_map(|url| view.denied_mcp_server(&session.user, url, session.is_mfa()))
        {
            let name = view.get::<Client>(id).map(|server| server.name.clone()).unwrap_or_default();
            let client = &self.redirect.client;
            let returns_to =
                if client.is_self_registered == Some(true) { self.redirect.display_host() } else { &client.name };
            let returns_to = Some(returns_to.to_owned());
            return Some((App { id: id.to_owned(), name, returns_to, ..App::default() }, reason));
        }
        session.may_use(view, &self.redirect.key).err().map(|reason| (self.redirect.app(), reason))
    }

    fn deny_access(&self, session: &Session, app: App, reason: DenialReason) -> Authorization {
        if self.params.prompt_none {
            let error = if reason == DenialReason::NoSecondFactor { "interaction_required" } else { "access_denied" };
            return self.redirect.respond_with_error(self.on, error, USER_NOT_ALLOWED);
        }
        // The way back to an untrusted redirect URI needs proof that the user saw this page.
        let shown =
            || RequestProgress::new(self.on, self.query).with_consent_shown(session).append_to(self.on, self.query);
        let shown = if self.redirect.may_redirect_errors { None } else { shown() };
        Authorization::Barred(Box::new(AccessDenied {
            app,
            user: session.user.clone(),
            why: reason,
            request: self.query.to_owned(),
            back: progress::denial_query(shown.as_deref().unwrap_or(self.query)),
        }))
    }

    /// Whether the user signed in recently enough for this request.
    fn is_sign_in_fresh(&self, session: &Session) -> bool {
        if !session.can_be_fresh() {
            return !self.params.prompt_login && self.params.max_age_s.is_none();
        }
        let age_s = self.on.now.wall.seconds().saturating_sub(session.authenticated.seconds());
        // `max_age=0` is equivalent to `prompt=login` (OpenID Connect Core, section 3.1.2.1).
        let needs_login =
            self.params.prompt_login || self.params.max_age_s.is_some_and(|max_s| max_s == 0 || age_s > max_s);
        // A sign-in made for this request always counts. Otherwise `prompt=login` could never be satisfied.
        !needs_login || self.signed_in_for_request(session)
    }

    fn signed_in_for_request(&self, session: &Session) -> bool {
        self.progress.as_ref().is_some_and(|progress| progress.is_sign_in_of(session))
    }

    fn require_sign_in(&self) -> Authorization {
        // Pushed and signed requests expire soon, and typing a password may take longer. The sealed progress lets them continue.
        let request = match self.raw.pushed_id.is_some() || self.raw.is_signed {
            true => RequestProgress::new(self.on, self.query).append_to(self.on, self.query),
            false => Some(self.query.to_owned()),
        };
        match request {
            Some(request) => Authorization::SignIn {
                app: self.redirect.app(),
                request,
                hint: self.params.login_hint.map(str::to_owned),
            },
            None => Authorization::NotNow("this node is not ready"),
        }
    }

    fn issue_code(&self, session: &Session) -> Outcome<Authorization> {
        let (on, view, redirect, params) = (self.on, self.on.state, &self.redirect, &self.params);
        let not_ready = || Outcome::answer(Authorization::NotNow("this node is not ready"));
        let Some(signer) = view.signer.as_ref().filter(|_| view.may(Activity::Issue(on.now))) else {
            return not_ready();
        };
        let (grant, arbiter) = match on.known.arbiter_reply() {
            // Without PKCE, only single use protects a stolen code, so the code needs an arbiter that enforces it
            // across nodes.
            None if params.challenge.is_none() && !view.config.tokens.strict_codes => {
                let (user, ttl) = (session.sub, Duration::from_millis(CODE_TTL_MS));
                return Outcome::Work(Work::Arbitrate(ArbiterRequest::Choose { user, ttl }));
            }
            Some(ArbiterReply::Issuer(grant)) => (grant.0, Some(view.identity.node.0)),
            _ => (*on.crypto.bytes(), None),
        };
        let code = CodePayload {
            grant,
            client: redirect.id.to_owned(),
            redirect_uri: redirect.has_explicit_uri.then(|| redirect.uri.to_owned()),
            challenge: params.challenge,
            nonce: params.nonce.map(str::to_owned),
            expires: Wall(on.now.wall.0.saturating_add(CODE_TTL_MS)),
            sign_in: SignIn {
                expires: if params.has_offline_access() {
                    on.now.wall.after(on.state.offline_ttl())
                } else {
                    session.expires
                },
                claims: params.claims.clone(),
                resources: params.resources.clone(),
                authorization_details: params.details_as_text(),
                dropped_scope: params.dropped_scope.clone(),
                ..SignIn::new(on, session, &redirect.key, params.scope.clone())
            }
            .for_mcp(view, params.mcp.as_ref().map(|mcp| &mcp.grant)),
            dpop_jkt: params.dpop_jkt.map(str::to_owned),
            arbiter,
        };
        match sealed::seal(on, code.kind(), signer, &code) {
            Some(code) => {
                let visit = backchannel_logout::track_for_logout(on, session, redirect.id, &redirect.client);
                let changes = self.consume_pushed_request().into_iter().chain(visit).collect();
                Outcome::Done { answer: redirect.respond(on, &[("code", &code)]), changes }
            }
            None => not_ready(),
        }
    }

    /// Marks a pushed request as used, because it may yield only one code.
    fn consume_pushed_request(&self) -> Vec<Change> {
        let expiry = Wall(self.on.now.wall.0.saturating_add(USED_REQUEST_TTL_MS));
        let mark_used = |id| Change::Invalidate { entry: EntryId::pushed(id), expiry, owner: None };
        self.raw.pushed_id.map(mark_used).into_iter().collect()
    }
}

fn error_page(app: Option<&str>, problem: &'static str, received: &str) -> Box<Authorization> {
    error_page_with_reason(app, problem, received, |_| None)
}

/// Like [`error_page`]. `explain` creates the message for operators from the truncated value.
fn error_page_with_reason(
    app: Option<&str>,
    problem: &'static str,
    received: &str,
    explain: impl FnOnce(&str) -> Option<Message>,
) -> Box<Authorization> {
    let received: String = received.chars().take(300).collect();
    let reason = explain(&received).map(Box::new);
    Box::new(Authorization::Broken { app: app.map(str::to_owned), problem, received, reason })
}

pub(super) fn hash(text: &str) -> [u8; 32] {
    Sha256::digest(text).into()
}

/// The `code_challenge` of a verifier (RFC 7636, section 4.2), for clients in tests and examples.
pub fn pkce_challenge(verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(hash(verifier))
}

impl std::fmt::Debug for Authorize {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Authorize")
    }
}
