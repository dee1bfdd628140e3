//! The sign-in page. It works without JavaScript. Only forms from this server's own pages change
//! state; a form from an app only delivers its request.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, Request};
use axum::response::Response;
use hyper::header::{HeaderMap, HeaderValue, REFERRER_POLICY};
use symbolon_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_core::config::Upstream;
use symbolon_core::login::{LoginFault, Session};
use symbolon_core::oauth::{self, Authorization, Authorize, ConfirmSignIn};
use symbolon_core::request::Actor;
use zeroize::Zeroizing;

use super::session::MAX_USERNAME_BYTES;
use super::sign_in::{Cookies, SignInContext, SignInStep};
use super::{access_denied, after_setup, kerberos, link, pending, second_factor};
use crate::i18n::sentence::SafeHtml;
use crate::login::enrolment;
use crate::middleware::error::ApiError;
use crate::middleware::origin::{SameOrigin, drops_secure_cookies};
use crate::middleware::read;
use crate::middleware::routing::{Routes, get};
use crate::pages::problem::{https_required_page, invalid_request_page, try_later_page, unavailable_page};
use crate::pages::response::{reject_form, render, render_with_form_action, render_with_logos, see_other};
use crate::pages::{PageContext, Site};
use crate::repeated_form::RepeatedStep;
use crate::session::{self, AMPERSAND_ESCAPE, is_safe_url_char, read_session_cookie};

/// The maximum size in bytes of a request from an app.
pub const MAX_APP_REQUEST_BYTES: usize = 16 << 10;

pub fn routes() -> Routes {
    Routes::new()
        .route("/authorize", get(authorize).post(authorize_by_form))
        .route("/ui/sign-in", get(kerberos::sign_in_page).post(sign_in))
        .merge(super::sign_out::routes())
        .merge(super::consent::routes())
        .merge(after_setup::routes())
}

/// The page that sends the answer to an app as a form (OAuth 2.0 Form Post Response Mode).
#[derive(Template)]
#[template(path = "form-post.html")]
struct FormPostPage<'a> {
    site: Site,
    app: &'a str,
    address: &'a str,
    fields: &'a [(&'static str, String)],
}

#[derive(Template)]
#[template(path = "sign-in.html")]
struct SignInPage<'a> {
    site: Site,
    logo: Option<String>,
    /// The app to which the user continues; `None` for one of this server's pages.
    app: Option<&'a oauth::App>,
    request: &'a str,
    username: &'a str,
    refuse: String,
    problem: Option<SafeHtml<'a>>,
    /// Other providers at which users may sign in.
    upstreams: Vec<&'a Upstream>,
    /// False if the user who signs in again has no password.
    asks_password: bool,
    /// Whether the page has a button for passkeys.
    offers_passkey: bool,
    offers_kerberos: bool,
    /// Whether users who forgot their password get a mail.
    has_mail: bool,
    /// Whether the box to stay signed in is ticked; `None` if the page has none.
    stays: Option<bool>,
    /// The whole days for which users stay signed in.
    stay_days: usize,
}

/// The page after a form, which continues automatically. An HTTP redirect would not work: browsers apply
/// `form-action` to each redirect after a form, and this server does not know an app's final redirect target.
#[derive(Template)]
#[template(path = "signed-in.html")]
struct SignedInPage<'a> {
    site: Site,
    headline: SafeHtml<'a>,
    next: String,
}

/// Responds to a form with a page that continues to `next` automatically.
pub(crate) fn redirect_page(app: &PageContext, headline: SafeHtml<'_>, next: String) -> Response {
    render(&SignedInPage { site: app.site(), headline, next })
}

/// The authorization endpoint (RFC 6749, section 3.1).
async fn authorize(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let query = query.unwrap_or_default();
    let question = Authorize::new(&query, read_session_cookie(&app, &headers));
    match app.authorize(peer.ip(), question).await {
        Ok((Authorization::SignIn { request, .. }, _)) => pending::redirect_to_sign_in(&app, &request),
        Ok((Authorization::Consent(prompt), _)) => {
            see_other(&format!("{}/ui/consent?{}", app.site().root, prompt.request))
        }
        Ok((Authorization::NotNow(reason), _)) => retry_page(&app, reason),
        Ok((other, _)) => pending::clear_request(&app, &headers, return_to_app(&app, &other)),
        Err(unavailable) => retry_page(&app, &unavailable.to_string()),
    }
}

/// An error page that the browser reloads after two seconds, for when this node is temporarily unable to respond.
pub(crate) fn retry_page(app: &PageContext, reason: &str) -> Response {
    let mut response = unavailable_page(app, reason);
    response.headers_mut().insert("refresh", HeaderValue::from_static("2"));
    response
}

/// The authorization endpoint for POST. It redirects to the same request as a GET, because browsers omit the `Lax`
/// session cookie from a cross-site POST.
async fn authorize_by_form(app: PageContext, request: Request) -> Response {
    let is_form = read::has_content_type(request.headers(), "application/x-www-form-urlencoded");
    let form = read::body(request.into_body(), MAX_APP_REQUEST_BYTES).await.ok().filter(|_| is_form);
    match form.and_then(|form| String::from_utf8(form.to_vec()).ok()) {
        Some(query) if query.bytes().all(|byte| byte.is_ascii_graphic()) => {
            see_other(&format!("{}/authorize?{query}", app.site().root))
        }
        _ => invalid_request_page(
            &app,
            &Authorization::Broken {
                app: None,
                problem: "the request body is not a valid form",
                received: String::new(),
                reason: None,
            },
        ),
    }
}

/// The page on which a user signs in to an app.
pub(super) async fn show_sign_in(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let query = query.unwrap_or_default();
    let query = query_or_default(&query);
    let (visitor, is_own_page) =
        (SignInContext::in_browser(&app, peer.ip(), &headers), local_return_path(query).is_some());
    if let Some(response) = after_setup::resume(&app, visitor, query).await {
        return response;
    }
    if is_own_page && let Some(redirect) = enrolment::enrol_from_session(&app, visitor, query).await {
        return redirect;
    }
    // Users with a session were sent here to sign in once more. For one of our pages their name is filled in. For an
    // app, the session only spares users without a password the password field.
    let session = session::from_cookie(&app, &headers, peer.ip().to_string()).await.ok();
    let session = session.filter(|session| is_own_page || app.handle.view().is_passkey_only(&session.user));
    let input = session.as_ref().map_or_else(SignInInput::default, |session| SignInInput {
        username: &session.user,
        stays: session.stays,
        is_signed_in: true,
    });
    prefilled_sign_in_page(&app, peer, query, input, None).await
}

/// The address at which the sign-in for this request begins: the sign-in page, or the page of an invitation or reset link, which stands for the
/// password.
pub(crate) fn first_step_url(app: &PageContext, query: &str) -> String {
    match local_return_path(query) {
        Some(link::PAGE_PATH) => app.site().url_for(link::PAGE_PATH),
        _ => format!("{}/ui/sign-in?{query}", app.site().root),
    }
}

/// Shows the first step again after a later step has timed out.
pub(crate) async fn restart_sign_in(app: &PageContext, peer: ConnectInfo<SocketAddr>, query: &str) -> Response {
    if local_return_path(query) == Some(link::PAGE_PATH) {
        return see_other(&first_step_url(app, query));
    }
    render_sign_in(app, peer, query, "", Some(app.text.sign_in.too_late())).await
}

pub(crate) async fn render_sign_in(
    app: &PageContext,
    peer: ConnectInfo<SocketAddr>,
    query: &str,
    username: &str,
    problem: Option<SafeHtml<'_>>,
) -> Response {
    prefilled_sign_in_page(app, peer, query, SignInInput { username, ..SignInInput::default() }, problem).await
}

/// The entries of the sign-in form that the page shows again.
#[derive(Clone, Copy, Default)]
struct SignInInput<'a> {
    username: &'a str,
    stays: bool,
    /// Whether the name comes from the browser's session. Only then may the page reveal the user's sign-in methods.
    is_signed_in: bool,
}

async fn prefilled_sign_in_page(
    app: &PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    query: &str,
    SignInInput { username, stays, is_signed_in }: SignInInput<'_>,
    problem: Option<SafeHtml<'_>>,
) -> Response {
    let stays = app.handle.view().allows_stay_signed_in().then_some(stays);
    let offers_kerberos = !is_signed_in && kerberos::is_kerberos_offered(app, peer, query).await;
    let form = |client: Option<&oauth::App>, request: &str, username: &str, is_signed_in: bool| {
        let site = app.site();
        let deny_url = format!("{}/authorize?{}", site.root, Authorize::denial_query(query));
        let view = app.handle.view();
        let accounts = if is_signed_in { view.upstream_identities(username) } else { Vec::new() };
        let is_linked =
            |upstream: &&Upstream| accounts.iter().any(|(_, account)| account.issuer == upstream.account_issuer());
        let linked: Vec<&Upstream> = view.upstreams().filter(is_linked).collect();
        let has_passkey = is_signed_in && !view.usable_passkeys(username).is_empty();
        let asks_password = view.credential(username).is_some() || (linked.is_empty() && !has_passkey);
        let upstreams = if asks_password { view.upstreams().collect() } else { linked };
        let offers_passkey = site.has_passkeys && (asks_password || has_passkey);
        let (problem, stay_days) = (problem.clone(), (view.stay_signed_in_ttl().as_secs() / 86_400) as usize);
        let has_mail = app.mailer.is_configured();
        let page = SignInPage {
            site,
            app: client,
            logo: client.and_then(|client| crate::pages::app_logos::authorization_logo_url(&view, client)),
            request,
            username: if is_signed_in { view.user_name(username) } else { username },
            refuse: deny_url,
            problem,
            upstreams,
            asks_password,
            offers_passkey,
            offers_kerberos,
            has_mail,
            stays,
            stay_days,
        };
        let response = if page.problem.is_some() { reject_form(&page) } else { render(&page) };
        render_with_logos(response, page.logo.as_deref())
    };
    if local_return_path(query).is_some() {
        return form(None, query, username, is_signed_in);
    }
    let question = Authorize::new(query, None);
    match app.execute(Actor::Anonymous(peer.ip().to_string()), question, None).await {
        Ok((Authorization::SignIn { app: client, request, hint }, _)) => {
            let hint = hint.as_deref().unwrap_or_default();
            // An app that names another user gets the full form.
            let is_other =
                is_signed_in && !hint.is_empty() && app.handle.view().find_user(hint).as_deref() != Some(username);
            let username = if username.is_empty() || is_other { hint } else { username };
            form(Some(&client), &request, username, is_signed_in && !is_other)
        }
        Ok((other, _)) => return_to_app(app, &other),
        Err(unavailable) => unavailable_page(app, &unavailable.to_string()),
    }
}

async fn sign_in(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, ApiError> {
    let is_repeat = request.extensions().get::<RepeatedStep>().is_some();
    let form = read::form(request.into_body()).await?;
    let field = |name: &str| form.get(name).unwrap_or_default();
    let (query, username) = (query_or_default(field("request")), field("username"));
    let password = Zeroizing::new(field("password").to_owned());
    let app = app.for_request(query);
    let text = &app.text.sign_in;
    if is_repeat {
        // A browser that is still signed in continues. Any other gets a new form.
        return Ok(redirect_page(&app, app.text.repeated_form.headline(), request_url(&app, query)));
    }
    if username.len() > MAX_USERNAME_BYTES || password.len() > MAX_PASSWORD_BYTES {
        return Ok(render_sign_in(&app, peer, query, "", Some(text.wrong())).await);
    }
    if drops_secure_cookies(&app, &headers) {
        return Ok(https_required_page(&app, query));
    }
    let stays = form.get("stay").is_some();
    let show_error = |problem| {
        prefilled_sign_in_page(&app, peer, query, SignInInput { username, stays, is_signed_in: false }, Some(problem))
    };
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers).with_stay_signed_in(stays);
    let step = match visitor.log_in(username, password).await {
        Ok(Ok(step)) => step,
        Ok(Err(LoginFault::BadCredentials)) => return Ok(show_error(text.wrong()).await),
        Ok(Err(LoginFault::MustChange)) => return Ok(show_error(app.text.upstreams.must_change()).await),
        Ok(Err(LoginFault::Ended)) => return Ok(show_error(app.text.upstreams.ended()).await),
        Ok(Err(LoginFault::ProviderSignInRequired)) => return Ok(show_error(app.text.upstreams.unconfirmed()).await),
        Ok(Err(fault @ LoginFault::DirectorySilent)) => {
            return Ok(try_later_page(&app, text.no_directory(), &fault.to_string()));
        }
        Ok(Err(fault)) => return Ok(unavailable_page(&app, &fault.to_string())),
        Err(error) if error.status == 429 => return Ok(show_error(text.too_many()).await),
        Err(error) => return Ok(unavailable_page(&app, &error.message)),
    };
    // This server's own pages control the account and the cluster, so they require the second factor even in a
    // trusted browser.
    let step = match step {
        SignInStep::NeedsSecondFactor(ticket) if local_return_path(query).is_none() => {
            visitor.try_trusted_browser(query, ticket.clone()).await?.unwrap_or(SignInStep::NeedsSecondFactor(ticket))
        }
        step => step,
    };
    Ok(match step {
        SignInStep::Complete(session, cookies) => signed_in_page(&app, query, session, cookies).await,
        SignInStep::NeedsSecondFactor(ticket) => second_factor::begin(&app, query, &ticket, stays),
    })
}

/// The page that continues automatically after a sign-in.
pub(crate) async fn signed_in_page(app: &PageContext, query: &str, session: Session, cookies: Cookies) -> Response {
    let mut response = redirect_page(app, app.text.sign_in.done(), next_url(app, query, session).await);
    cookies.append_to(response.headers_mut());
    response
}

/// The URL at which users continue after signing in: the request of the app that sent them, or one of this server's
/// pages.
pub(crate) async fn next_url(app: &PageContext, query: &str, session: Session) -> String {
    if local_return_path(query_or_default(query)).is_some() {
        return request_url(app, query);
    }
    let actor = Actor::User(session.user.clone());
    let confirm = ConfirmSignIn { query: query.to_owned(), session };
    let confirmed = app.execute(actor, confirm, None).await.ok().and_then(|(confirmed, _)| confirmed);
    request_url(app, confirmed.as_deref().unwrap_or(query))
}

/// Like [`next_url`], without the proof of a new sign-in.
pub(crate) fn request_url(app: &PageContext, query: &str) -> String {
    match local_return_path(query_or_default(query)) {
        Some(page) => app.site().url_for(&page.replace(AMPERSAND_ESCAPE, "&")),
        None => app.site().url_for(&format!("/authorize?{query}")),
    }
}

/// The query, or one that leads to the account page if there is none: users may open the sign-in page from a
/// bookmark.
pub(crate) fn query_or_default(query: &str) -> &str {
    if query.is_empty() { "to=/ui/account" } else { query }
}

/// The local page that a query such as `to=/ui/account` names, still with [`AMPERSAND_ESCAPE`]. Only paths under
/// `/ui/` are accepted, which prevents an open redirect.
pub(crate) fn local_return_path(query: &str) -> Option<&str> {
    let is_page_char = |letter| is_safe_url_char(letter) || letter == AMPERSAND_ESCAPE;
    query.strip_prefix("to=").filter(|page| page.starts_with("/ui/") && page.chars().all(is_page_char))
}

/// Sends the browser back to the app, if the redirect URI can be trusted.
pub(crate) fn return_to_app(app: &PageContext, answer: &Authorization) -> Response {
    match answer {
        Authorization::Back(address) => see_other(address),
        Authorization::Post { app: name, address, fields } => {
            // The form goes to the app, whose address was checked.
            let mut response =
                render_with_form_action(&FormPostPage { site: app.site(), app: name, address, fields }, "*");
            // Many apps check the `Origin` of a form. Under `same-origin` browsers would send `null`.
            response.headers_mut().insert(REFERRER_POLICY, HeaderValue::from_static("strict-origin"));
            response
        }
        Authorization::Barred(denial) => access_denied::page(app, denial),
        other => invalid_request_page(app, other),
    }
}
