//! The requests under a site's `/.symbolon/` path, which start and complete a sign-in and sign the user out.

use std::fmt;

use zeroize::Zeroizing;

use super::check::{CheckResult, ProxyVerdict, check_cookie, redirect_to_issuer, site_if_up_to_date, site_of_app};
use super::cookie_cache::ValidCookieCache;
use super::cookies::{self, NewSignIn, ReturnAddress, SiteCookie};
use super::request::{Headers, ProxyRequest};
use crate::login::{Session, SiteBinding, SiteSession};
use crate::oauth::{Form, SiteAttempt};
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit, Outcome, Question};
use crate::state::{AppListing, RevocationStamp, SiteOrigin, list_entry_expiry, list_entry_id};
use crate::uri;

/// The issuer's page that asks a user to open a link again, because it was too long to keep during the sign-in.
pub const REOPEN_PAGE_PATH: &str = "/ui/sign-in/reopen";

/// Exchanges a code for the site's cookie.
pub struct Callback {
    /// The request's query.
    pub query: Zeroizing<String>,
    /// The headers that the proxy sent.
    pub headers: Headers,
}

/// Where the browser goes after a [`Callback`].
#[derive(Debug)]
pub enum CallbackResult {
    /// The browser continues at a URL of the site, or at [`REOPEN_PAGE_PATH`].
    Continue {
        /// The URL.
        location: String,
        /// The cookies to set and delete.
        cookies: Vec<SiteCookie>,
        /// Records the sign-in. `None` if the browser was already signed in.
        listing: Option<Box<RecordSiteSignIn>>,
    },
    /// The code is invalid, or the browser lacks its cookie, as after a bookmarked sign-in page. A new sign-in starts.
    Restart {
        /// The URL at the issuer.
        location: String,
        /// The cookie of the new sign-in.
        cookie: SiteCookie,
    },
    /// The restarted sign-in failed too. Starting again would loop in a browser that blocks cookies, so the user gets
    /// a page with a link to this site.
    Failed(SiteOrigin),
}

/// Adds an app to the user's list of sessions. Changes to that list are not audited.
#[derive(Debug)]
pub struct RecordSiteSignIn {
    app: String,
    site_session: SiteSession,
}

/// Finds the session that a request to a site's sign-out path ends.
#[derive(Debug)]
pub struct SignOutAtSite {
    /// The headers that the proxy sent.
    pub headers: Headers,
}

/// The answer to [`SignOutAtSite`].
#[derive(Debug)]
pub enum SiteSignOut {
    /// This session ends, and the response deletes the site's cookie.
    End(Box<Session>, SiteCookie),
    /// The issuer asks the user, because another site may have sent the request, or it has no valid cookie.
    Confirm,
}

/// Starts a sign-in for a proxy that can only redirect to a fixed URL. The query's `rd` is the path to return to.
///
/// # Errors
/// The request is malformed or is not a navigation, no app has the site, or this node may be stale.
pub fn start_sign_in(on: &Context<'_>, query: &str, headers: &Headers) -> Result<ProxyVerdict, CheckResult> {
    let form = Form::parse(query.as_bytes()).map_err(|_| CheckResult::BadRequest)?;
    let path = form.get("rd").unwrap_or("/");
    let request = ProxyRequest::read(headers.iter()).filter(|_| path.starts_with('/'));
    let mut request = request.ok_or(CheckResult::BadRequest)?;
    let site = site_if_up_to_date(on, &request)?;
    let app = on.state.app_at_site(&site)?;
    if !request.is_navigation() {
        return Err(CheckResult::Unauthenticated);
    }
    request.method = Some(b"GET");
    request.uri = Some(path.as_bytes());
    Ok(redirect_to_issuer(on, app, &site, &request))
}

impl Decision for Callback {
    type Value = CallbackResult;
    type Fault = CheckResult;

    const NAME: &'static str = "forward_auth_callback";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<CallbackResult, CheckResult> {
        let request = ProxyRequest::read(self.headers.iter()).ok_or(CheckResult::BadRequest)?;
        let form = Form::parse(self.query.as_bytes()).map_err(|_| CheckResult::BadRequest)?;
        let field = |name| form.get(name).ok_or(CheckResult::BadRequest);
        let (app, code) = (field("client_id")?, field("code")?);
        let SiteAttempt { state, page, is_retry } = SiteAttempt::parse(&form).ok_or(CheckResult::BadRequest)?;
        let (site, client) = site_of_app(on, app, &request)?;
        let pending = cookies::pending_sign_in(&request, &site, state);
        let address = match &pending {
            Some(pending) => pending.address.clone(),
            None => ReturnAddress::decode(page.unwrap_or_default()),
        };
        let location = match &address {
            ReturnAddress::Path(path) => format!("{site}{path}"),
            ReturnAddress::TooLong => {
                let issuer = on.state.config.issuer.trim_end_matches('/');
                format!("{issuer}{REOPEN_PAGE_PATH}?site={}", uri::encode(site.as_str()))
            }
        };
        let mut cookies: Vec<SiteCookie> = pending.map(|pending| pending.deletion).into_iter().collect();

        let binding = SiteBinding { app, site: &site, state: Some(state) };
        // Only the browser that started the sign-in has the pending cookie. This prevents login CSRF.
        let redeemed = (!cookies.is_empty()).then(|| SiteSession::validate_access(on, binding, code.as_bytes()));
        let admitted = match redeemed {
            Some(Ok(admitted)) => admitted,
            Some(Err(EarlyExit::Missing(wanted, _))) if !on.known.is_not_found(&wanted) => {
                return Err(EarlyExit::Missing(wanted, CheckResult::Unavailable));
            }
            // Another tab has signed in, or the user went back in the browser's history.
            _ if check_cookie(on, &ValidCookieCache::default(), (app, client), &site, &request).is_ok() => {
                return Ok((CallbackResult::Continue { location, cookies, listing: None }, Vec::new()));
            }
            _ if is_retry => return Ok((CallbackResult::Failed(site), Vec::new())),
            _ => {
                let (cookie, location) = NewSignIn { app, site: &site, address, is_retry: true }.begin(on, &request);
                return Ok((CallbackResult::Restart { location, cookie }, Vec::new()));
            }
        };
        let value = admitted.encrypt(on, SiteBinding { state: None, ..binding }).ok_or(CheckResult::Unavailable)?;
        let remaining_s = admitted.session.expires.seconds().saturating_sub(on.now.wall.seconds());
        cookies.insert(0, SiteCookie::for_session(&site, value, admitted.session.stays.then_some(remaining_s)));
        let listing = Some(Box::new(RecordSiteSignIn { app: app.to_owned(), site_session: admitted }));
        Ok((CallbackResult::Continue { location, cookies, listing }, Vec::new()))
    }
}

impl fmt::Debug for Callback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Callback")
    }
}

impl RecordSiteSignIn {
    /// The key of the user who signed in.
    pub fn user(&self) -> &str {
        &self.site_session.session.user
    }

    /// The ID of the user's session.
    pub fn sid(&self) -> [u8; 16] {
        self.site_session.session.sid
    }
}

impl Question for RecordSiteSignIn {
    type Answer = ();

    const NAME: &'static str = "forward_auth";

    fn subject(&self) -> String {
        self.app.clone()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<()> {
        let SiteSession { session, app_stamp, .. } = &self.site_session;
        let record = AppListing { client: &self.app, sid: session.sid, ..AppListing::default() };
        let known = RevocationStamp([&session.known.0[..], &app_stamp.0].concat());
        let (entry, value) = (list_entry_id(session.sub), record.write(on.now.wall, session.expires, &known));
        let change = Change::InsertEntry { entry, value, expiry: list_entry_expiry(session.expires), owner: None };
        Outcome::Done { answer: (), changes: vec![change] }
    }
}

impl Decision for SignOutAtSite {
    type Value = SiteSignOut;
    type Fault = CheckResult;

    const NAME: &'static str = "sign_out";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<SiteSignOut, CheckResult> {
        let request = ProxyRequest::read(self.headers.iter()).ok_or(CheckResult::BadRequest)?;
        let site = site_if_up_to_date(on, &request)?;
        let cookie = cookies::read_session(&request, &site).filter(|_| request.is_user_initiated(&site));
        let site_session = cookie.zip(on.state.app_at_site(&site).ok()).and_then(|(cookie, app)| {
            SiteSession::for_sign_out(on, SiteBinding { app, site: &site, state: None }, cookie)
        });
        let deletion = SiteCookie::for_session(&site, String::new(), Some(0));
        Ok((
            site_session.map_or(SiteSignOut::Confirm, |session| SiteSignOut::End(Box::new(session), deletion)),
            Vec::new(),
        ))
    }
}
