//! Decides whether a reverse proxy may forward a request to a protected site. The check is read-only, so a node
//! serves it from its published view.

use std::sync::Arc;

use super::cookie_cache::{CookieCacheKey, ValidCookieCache};
use super::cookies::{self, SiteCookie};
use super::endpoint::CheckScope;
use super::identity::RemoteUser;
use super::own_origins::is_refused_write;
use super::public::{Exemption, exemption};
use super::request::{Headers, ProxyRequest, SitePath};
use crate::login::{AppPasswordDenial, SiteBinding, SiteSession, SiteSessionFault, audit_user_name};
use crate::request::{Context, EarlyExit, Outcome, Question};
use crate::state::{
    Activity, AppProtocol, BypassAddress, Client, DataKey, HostLookupError, SiteLookupError, SiteOrigin,
};

/// The inputs of a check besides its headers.
#[derive(Clone, Copy, Debug)]
pub struct CheckOptions<'a> {
    /// The app that the proxy's URL names. With `None`, the forwarded host selects the app.
    pub app: Option<&'a str>,
    /// The decisions that the proxy leaves to the node.
    pub scope: CheckScope,
    /// The client's address, if trusted proxies have reported it.
    pub address: Option<BypassAddress>,
}

/// [`check_request`] as a request to the replica, for the rare case that needs data from peers.
#[derive(Debug)]
pub struct ProxyCheck {
    /// See [`CheckOptions::app`].
    pub app: Option<String>,
    /// See [`CheckOptions::scope`].
    pub scope: CheckScope,
    /// See [`CheckOptions::address`].
    pub address: Option<BypassAddress>,
    /// The headers that the proxy sent, with the original request in `X-Forwarded-*`.
    pub headers: Headers,
}

/// The result of [`check_request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedRequest {
    /// The ID of the app whose rules were applied. `None` if the request was refused before that.
    pub app: Option<String>,
    /// What happens to the request.
    pub decision: ProxyDecision,
}

impl CheckedRequest {
    /// A refusal that does not depend on an app's rules.
    pub fn refused(result: CheckResult) -> CheckedRequest {
        CheckedRequest { app: None, decision: ProxyDecision::Verdict(ProxyVerdict::Refused(result)) }
    }
}

/// What happens to a checked request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProxyDecision {
    /// The app receives the request without an identity.
    Exempt(Exemption),
    /// The node serves the request instead of the app.
    SitePath(SitePath),
    /// The request requires a credential, or is refused.
    Verdict(ProxyVerdict),
}

/// [`check`] as a request to the replica.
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
    /// At a shared endpoint, no app has the forwarded host name.
    UnknownHost,
    /// At a shared endpoint, several apps have the forwarded host name.
    HostConflict,
    /// At a shared endpoint, the host has lost its app, and no administrator has released it.
    RetiredHost,
}

impl CheckResult {
    /// The number of variants.
    pub const COUNT: usize = CheckResult::RetiredHost as usize + 1;

    /// The stable names of the results at one app's endpoints, in the order of the variants.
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
        match self {
            CheckResult::UnknownHost => "unknown_host",
            CheckResult::HostConflict => "host_conflict",
            CheckResult::RetiredHost => "retired_host",
            _ => CheckResult::NAMES[self as usize],
        }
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

impl From<HostLookupError> for CheckResult {
    fn from(error: HostLookupError) -> CheckResult {
        match error {
            HostLookupError::Unknown => CheckResult::UnknownHost,
            HostLookupError::WrongOrigin => CheckResult::WrongSite,
            HostLookupError::Shared => CheckResult::HostConflict,
            HostLookupError::Retired => CheckResult::RetiredHost,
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

impl Question for ProxyCheck {
    type Answer = CheckedRequest;

    const NAME: &'static str = "forward_auth_check";

    fn subject(&self) -> String {
        self.app.clone().unwrap_or_default()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<CheckedRequest> {
        let options = CheckOptions { app: self.app.as_deref(), scope: self.scope, address: self.address };
        check_request(on, &ValidCookieCache::default(), options, self.headers.iter())
    }
}

/// [`check_request`] for one app, with [`CheckScope::Credentials`].
pub fn check<'a>(
    on: &Context<'_>,
    cookie_cache: &ValidCookieCache,
    app: &str,
    headers: impl Iterator<Item = (&'a str, &'a [u8])>,
) -> Outcome<ProxyVerdict> {
    let options = CheckOptions { app: Some(app), scope: CheckScope::Credentials, address: None };
    check_request(on, cookie_cache, options, headers).map(|checked| match checked.decision {
        ProxyDecision::Verdict(verdict) => verdict,
        // Neither occurs in this scope.
        ProxyDecision::Exempt(_) | ProxyDecision::SitePath(_) => ProxyVerdict::Refused(CheckResult::BadRequest),
    })
}

/// Decides whether the proxy may forward a request. The names of the headers are lowercase, and `cookie_cache`
/// belongs to the view in `on`.
pub fn check_request<'a>(
    on: &Context<'_>,
    cookie_cache: &ValidCookieCache,
    options: CheckOptions<'_>,
    headers: impl Iterator<Item = (&'a str, &'a [u8])>,
) -> Outcome<CheckedRequest> {
    let request = ProxyRequest::read(headers).filter(|request| request.method.is_some() && request.uri.is_some());
    let Some(request) = &request else { return Outcome::answer(CheckedRequest::refused(CheckResult::BadRequest)) };

    decide_access(on, cookie_cache, options, request)
}

fn decide_access(
    on: &Context<'_>,
    cookie_cache: &ValidCookieCache,
    options: CheckOptions<'_>,
    request: &ProxyRequest<'_>,
) -> Outcome<CheckedRequest> {
    let selected = match options.app {
        Some(app) => site_of_app(on, app, request).map(|(site, client)| (site, app, client)),
        // A client chooses the host, so these refusals query no peers.
        None => select_by_host(on, request).map_err(EarlyExit::Refused),
    };
    let (site, app, client) = match selected {
        Ok(selected) => selected,
        Err(exit) => return exit.into_outcome(CheckedRequest::refused),
    };
    let decided = |decision| CheckedRequest { app: Some(app.to_owned()), decision };

    // This comes first, so that a bypass entry for the whole site cannot pass a sign-in code to the app.
    if options.scope == CheckScope::WholeSite
        && let Some(path) = request.site_path()
    {
        return Outcome::answer(decided(ProxyDecision::SitePath(path)));
    }

    if options.scope != CheckScope::Credentials
        && let Some(reason) = exemption(on, (app, client), &site, request, options.address)
    {
        return Outcome::answer(decided(ProxyDecision::Exempt(reason)));
    }

    check_credentials(on, cookie_cache, (app, client), &site, request).map(ProxyDecision::Verdict).map(decided)
}

/// The forwarded origin, with the ID and profile of the app that owns its host.
fn select_by_host<'a>(
    on: &Context<'a>,
    request: &ProxyRequest<'_>,
) -> Result<(SiteOrigin, &'a str, &'a Client), CheckResult> {
    let site = site_if_up_to_date(on, request)?;
    let (app, client) = on.state.app_at_host(&site)?;
    Ok((site, app, client))
}

fn check_credentials(
    on: &Context<'_>,
    cookie_cache: &ValidCookieCache,
    (app, client): (&str, &Client),
    site: &SiteOrigin,
    request: &ProxyRequest<'_>,
) -> Outcome<ProxyVerdict> {
    // If the proxy passed such a header on, the app would trust an identity that the client chose.
    if request.has_identity_header {
        return Outcome::answer(ProxyVerdict::Refused(CheckResult::ForgedHeader));
    }

    // A page gains nothing from an app password, because browsers add cached Basic credentials to its requests.
    let app_password = request.app_password();
    let is_exempt = app_password.is_some() && request.is_from_extension();
    if is_refused_write(on, (app, client), site, request) && !is_exempt {
        return Outcome::answer(ProxyVerdict::Refused(CheckResult::CrossOrigin));
    }

    if let Some((user, password)) = app_password {
        return Outcome::answer(check_app_password(on, app, client, &user, &password));
    }
    match check_cookie(on, cookie_cache, (app, client), site, request) {
        Ok(user) => Outcome::answer(ProxyVerdict::Session(user)),
        Err(exit) => exit.into_outcome(|fault| match fault {
            SiteSessionFault::Unavailable => ProxyVerdict::Refused(CheckResult::Unavailable),
            // The issuer explains a denial, and records it.
            _ if request.is_navigation() => redirect_to_issuer(on, app, site, request),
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
    let address = cookies::ReturnAddress::new(if request.is_safe_method() {
        request.uri
    } else {
        request.referring_path(site)
    });
    let (cookie, location) = cookies::NewSignIn { app, site, address, is_retry: false }.begin(on, request);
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
