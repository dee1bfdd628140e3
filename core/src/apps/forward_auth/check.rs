//! Decides whether a reverse proxy may forward a request to a protected site. The check is read-only, so a node
//! serves it from its published view.

use std::sync::Arc;

use super::cookie_cache::{CookieCacheKey, ValidCookieCache};
use super::cookies::{self, SiteCookie};
use super::identity::RemoteUser;
use super::request::{Headers, ProxyRequest};
use crate::login::{AppPasswordDenial, SiteBinding, SiteSession, SiteSessionFault, audit_user_name};
use crate::mutants::{self, Mutant, mutate, trigger};
use crate::request::{Context, EarlyExit, Outcome, Question};
use crate::state::{Activity, AppProtocol, Client, DataKey, SiteLookupError, SiteOrigin};

/// [`check`] as a request to the replica, for the rare case that needs data from peers.
#[derive(Debug)]
pub struct ForwardAuthCheck {
    /// The app that the proxy's URL names.
    pub app: String,
    /// The headers that the proxy sent.
    pub headers: Headers,
}

/// The response to a proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProxyVerdict {
    /// The site's cookie admits the request.
    Session(RemoteUser),
    /// An app password of the user with this key admits the request. The app must not receive the password.
    AppPassword(RemoteUser, Arc<str>),
    /// The browser gets this cookie, and is redirected to this URL of the issuer.
    SignIn(SiteCookie, String),
    /// The request has no valid credential, and cannot be redirected.
    Unauthenticated {
        /// Whether the response offers Basic authentication. A browser would prompt for it.
        has_challenge: bool,
    },
    /// An app password was rejected.
    WrongPassword {
        /// The user as the audit log may name them.
        user: String,
        /// The reason, for the audit log.
        denial: AppPasswordDenial,
    },
    /// The request is refused for this reason.
    Refused(CheckResult),
}

/// The outcomes that `Symbolon-Result` and the metrics name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckResult {
    /// See [`ProxyVerdict::Session`].
    Session,
    /// See [`ProxyVerdict::AppPassword`].
    AppPassword,
    /// See [`ProxyVerdict::SignIn`].
    SignIn,
    /// See [`ProxyVerdict::Unauthenticated`].
    Unauthenticated,
    /// See [`ProxyVerdict::WrongPassword`].
    WrongPassword,
    /// The user may not use the app.
    Denied,
    /// A page of another origin writes, or opens a WebSocket.
    CrossOrigin,
    /// The request already has an identity header.
    ForgedHeader,
    /// No forward auth app has the ID.
    UnknownApp,
    /// The forwarded origin does not belong to the app.
    WrongSite,
    /// Several apps have the forwarded origin.
    OriginConflict,
    /// A header is missing, repeated or malformed.
    BadRequest,
    /// This node may be stale.
    Unavailable,
}

impl CheckResult {
    /// The stable names, in the order of the variants.
    pub const NAMES: [&str; 13] = [
        "session",
        "app_password",
        "sign_in",
        "unauthenticated",
        "wrong_password",
        "denied",
        "cross_origin",
        "forged_header",
        "unknown_app",
        "wrong_site",
        "origin_conflict",
        "bad_request",
        "unavailable",
    ];

    /// The stable name.
    pub fn name(self) -> &'static str {
        CheckResult::NAMES[self as usize]
    }
}

impl From<SiteLookupError> for CheckResult {
    fn from(fault: SiteLookupError) -> CheckResult {
        match fault {
            SiteLookupError::Unregistered => CheckResult::WrongSite,
            SiteLookupError::Contested => CheckResult::OriginConflict,
        }
    }
}

impl ProxyVerdict {
    /// The outcome without its details.
    pub fn result(&self) -> CheckResult {
        match self {
            ProxyVerdict::Session(_) => CheckResult::Session,
            ProxyVerdict::AppPassword(..) => CheckResult::AppPassword,
            ProxyVerdict::SignIn(..) => CheckResult::SignIn,
            ProxyVerdict::Unauthenticated { .. } => CheckResult::Unauthenticated,
            ProxyVerdict::WrongPassword { .. } => CheckResult::WrongPassword,
            ProxyVerdict::Refused(result) => *result,
        }
    }
}

impl Question for ForwardAuthCheck {
    type Answer = ProxyVerdict;

    const NAME: &'static str = "forward_auth_check";

    fn subject(&self) -> String {
        self.app.clone()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<ProxyVerdict> {
        check(on, &ValidCookieCache::default(), &self.app, self.headers.iter())
    }
}

/// Decides whether the proxy may forward a request to an app. The names of the headers are lowercase, and
/// `cookie_cache` belongs to the view in `on`.
pub fn check<'a>(
    on: &Context<'_>,
    cookie_cache: &ValidCookieCache,
    app: &str,
    headers: impl Iterator<Item = (&'a str, &'a [u8])>,
) -> Outcome<ProxyVerdict> {
    let skips_availability = mutate!(SiteCheckWhileStale, false, { true });
    mutants::beside(Mutant::AnswersBehind, skips_availability, || decide_access(on, cookie_cache, app, headers))
}

fn decide_access<'a>(
    on: &Context<'_>,
    cookie_cache: &ValidCookieCache,
    app: &str,
    headers: impl Iterator<Item = (&'a str, &'a [u8])>,
) -> Outcome<ProxyVerdict> {
    let request = ProxyRequest::read(headers).filter(|request| request.method.is_some() && request.uri.is_some());
    let Some(request) = &request else { return Outcome::answer(ProxyVerdict::Refused(CheckResult::BadRequest)) };
    let (site, client) = match site_of_app(on, app, request) {
        Ok(found) => found,
        Err(exit) => return exit.into_outcome(ProxyVerdict::Refused),
    };
    // If the proxy passed such a header on, the app would trust an identity that the client chose.
    if trigger(Mutant::ForgedHeaderAdmitted, request.has_identity_header) {
        return Outcome::answer(ProxyVerdict::Refused(CheckResult::ForgedHeader));
    }
    // A page gains nothing from an app password, because browsers add cached Basic credentials to its requests.
    let app_password = request.app_password();
    let is_exempt = app_password.is_some() && request.is_from_extension();
    if trigger(Mutant::CrossOriginWriteAdmitted, request.is_cross_origin_write(&site) && !is_exempt) {
        return Outcome::answer(ProxyVerdict::Refused(CheckResult::CrossOrigin));
    }
    if let Some((user, password)) = app_password {
        return Outcome::answer(check_app_password(on, app, client, &user, &password));
    }
    match check_cookie(on, cookie_cache, (app, client), &site, request) {
        Ok(user) => Outcome::answer(ProxyVerdict::Session(user)),
        Err(exit) => exit.into_outcome(|fault| match fault {
            SiteSessionFault::Unavailable => ProxyVerdict::Refused(CheckResult::Unavailable),
            // The issuer explains a denial, and records it.
            _ if request.is_navigation() => redirect_to_issuer(on, app, &site, request),
            SiteSessionFault::Denied => ProxyVerdict::Refused(CheckResult::Denied),
            SiteSessionFault::Invalid => ProxyVerdict::Unauthenticated { has_challenge: !request.is_from_browser() },
        }),
    }
}

/// Starts a sign-in that returns to the requested page.
pub(super) fn redirect_to_issuer(
    on: &Context<'_>,
    app: &str,
    site: &SiteOrigin,
    request: &ProxyRequest<'_>,
) -> ProxyVerdict {
    // The browser returns with GET, which the target of a form may not accept.
    let path =
        cookies::return_path(if request.is_safe_method() { request.uri } else { request.referring_path(site) });
    let (cookie, location) = cookies::NewSignIn { app, site, path: &path, is_retry: false }.begin(on, request);
    ProxyVerdict::SignIn(cookie, location)
}

/// The forwarded origin, if this node is up to date and the origin belongs to the app.
pub(super) fn site_of_app<'a>(
    on: &Context<'a>,
    app: &str,
    request: &ProxyRequest<'_>,
) -> Result<(SiteOrigin, &'a Client), EarlyExit<CheckResult>> {
    let (view, site) = (on.state, site_if_up_to_date(on, request)?);
    let missing = |result| EarlyExit::Missing(view.newer_lookup(DataKey::Client(app.to_owned())), result);
    let client = view.app_using(AppProtocol::ForwardAuth, app).ok_or_else(|| missing(CheckResult::UnknownApp))?;
    match view.app_at_site(&site) {
        Ok(owner) if owner == app => Ok((site, client)),
        // A client chooses the host, so this refusal asks no peers.
        Ok(_) => Err(CheckResult::WrongSite.into()),
        Err(fault) => Err(CheckResult::from(fault).into()),
    }
}

/// The forwarded origin, if this node is up to date.
pub(super) fn site_if_up_to_date(on: &Context<'_>, request: &ProxyRequest<'_>) -> Result<SiteOrigin, CheckResult> {
    if !on.state.may(Activity::Validate) {
        return Err(CheckResult::Unavailable);
    }
    request.site().ok_or(CheckResult::BadRequest)
}

/// The user in the site's cookie, if they may use the app.
pub(super) fn check_cookie(
    on: &Context<'_>,
    cookie_cache: &ValidCookieCache,
    (app, client): (&str, &Client),
    site: &SiteOrigin,
    request: &ProxyRequest<'_>,
) -> Result<RemoteUser, EarlyExit<SiteSessionFault>> {
    let cookie = cookies::read_session(request, site).ok_or(SiteSessionFault::Invalid)?;
    let key = CookieCacheKey::new(app, site, cookie);
    if let Some(user) = cookie_cache.get(on, &key) {
        return Ok(user);
    }
    let site_session = SiteSession::validate_access(on, SiteBinding { app, site, state: None }, cookie)?;
    let user =
        RemoteUser::for_user(on.state, app, client, &site_session.session.user).ok_or(SiteSessionFault::Invalid)?;
    // An offboarding becomes due without a new view.
    let (expires, offboarding) =
        (site_session.session.expires, on.state.offboarding_schedule(&site_session.session.user));
    cookie_cache.insert(key, &user, offboarding.map_or(expires, |pending| pending.at.min(expires)));
    Ok(user)
}

fn check_app_password(on: &Context<'_>, app: &str, client: &Client, typed: &str, password: &str) -> ProxyVerdict {
    let admitted = on.state.check_app_password(app, typed, password, on.now.wall).and_then(|key| {
        Ok(ProxyVerdict::AppPassword(
            RemoteUser::for_user(on.state, app, client, &key).ok_or(AppPasswordDenial::Wrong)?,
            key,
        ))
    });
    admitted.unwrap_or_else(|denial| match denial {
        AppPasswordDenial::NotReady => ProxyVerdict::Refused(CheckResult::Unavailable),
        denial => ProxyVerdict::WrongPassword { user: audit_user_name(on.state, typed), denial },
    })
}
