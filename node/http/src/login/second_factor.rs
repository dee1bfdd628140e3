//! The sign-in pages for the second factor: a TOTP code, a recovery code or a passkey. A passkey can also be the
//! first and only factor.

use std::net::SocketAddr;
use std::sync::Arc;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, Request, State};
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, HeaderMap, HeaderValue, SET_COOKIE};
use serde::Deserialize;
use serde_json::json;
use symbolon_core::login::webauthn::PublicKeyCredential;
use symbolon_core::login::{BeginPasskeyLogin, LoginFault, SecondFactorOptions};
use symbolon_core::state::{Client, TotpKey};
use zeroize::Zeroizing;

use super::pending::client_id_from_query;
use super::shown_user;
use super::sign_in::{PASSKEY_COOKIE, SignInContext, SignInStep, TICKET_COOKIE, TICKET_MAX_AGE_S};
use super::sign_in_pages::{first_step_url, next_url, redirect_page, request_url, restart_sign_in, signed_in_page};
use crate::app::App;
use crate::i18n::sentence::SafeHtml;
use crate::login::enrolment;
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::{self, FormFields, Json};
use crate::middleware::routing::{Routes, get, post};
use crate::pages::problem::unavailable_page;
use crate::pages::response::{reject_form, render, render_with_logos, see_other};
use crate::pages::{PageContext, Site, app_logos};
use crate::session::from_cookie;

pub fn routes() -> Routes {
    Routes::new()
        .route("/ui/sign-in/second", get(show_code_form).post(submit_code))
        .route("/ui/sign-in/recovery", get(show_recovery_code_form))
        .route("/ui/sign-in/passkey", post(passkey_options))
        .route("/ui/sign-in/passkey/answer", post(submit_passkey))
}

#[derive(Template)]
#[template(path = "second-factor.html")]
struct SecondFactorPage<'a> {
    site: Site,
    /// The name and the logo of the app that sent the user.
    app: Option<(String, Option<String>)>,
    awaited: SecondFactorOptions,
    request: &'a str,
    /// Whether a recovery code is asked for.
    recovers: bool,
    /// Whether recovery codes are all that the user has left, because their passkeys are for another host name.
    has_only_codes: bool,
    /// Whether the user has unused recovery codes. Imported users begin with none.
    has_codes: bool,
    /// The number of digits in a code of the user's authenticator app.
    digits: usize,
    /// How often that code changes, in seconds.
    period_s: usize,
    problem: Option<SafeHtml<'a>>,
}

/// Redirects to the second factor page, with the ticket from the first factor.
pub(crate) fn begin(app: &PageContext, query: &str, ticket: &str, stay_signed_in: bool) -> Response {
    let mut response = see_other(&format!("{}/ui/sign-in/second?{query}", app.site().root));
    store_ticket(app, &mut response, ticket, stay_signed_in);
    response
}

/// Gives the browser the ticket with which it can open the second factor page.
pub(crate) fn store_ticket(app: &App, response: &mut Response, ticket: &str, stay_signed_in: bool) {
    let cookie = app.set_cookie(&app.cookie_name(TICKET_COOKIE), ticket, "Strict", TICKET_MAX_AGE_S);
    response.headers_mut().append(SET_COOKIE, cookie);
    if stay_signed_in {
        response.headers_mut().append(SET_COOKIE, app.stay_signed_in_cookie(ticket));
    }
}

/// The user for whom another tab has completed the sign-in, which deleted the ticket.
async fn user_signed_in_elsewhere(visitor: SignInContext<'_>) -> Option<String> {
    if visitor.read_cookie(TICKET_COOKIE).is_some() {
        return None;
    }
    let session = from_cookie(visitor.app, visitor.headers, visitor.address.to_string()).await.ok()?;
    session.is_mfa().then_some(session.user)
}

async fn show_code_form(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    render_page(&app, visitor, &query.unwrap_or_default(), false, None).await
}

async fn show_recovery_code_form(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    render_page(&app, visitor, &query.unwrap_or_default(), true, None).await
}

/// The second factor page. Without a valid ticket, users are redirected to the sign-in page.
async fn render_page(
    app: &PageContext,
    visitor: SignInContext<'_>,
    query: &str,
    is_recovery: bool,
    problem: Option<SafeHtml<'_>>,
) -> Response {
    let ticket = visitor.read_cookie(TICKET_COOKIE).unwrap_or_default();
    match visitor.read_ticket(ticket).await {
        Ok(Ok(factors)) => {
            let has_only_codes = !factors.has_app && !factors.has_passkey;
            let (site, is_recovery) = (app.site(), is_recovery || has_only_codes);
            let view = app.handle.view();
            let has_codes = view.recovery_codes(&factors.user).is_some_and(|codes| !codes.is_empty());
            let key = view.totp_key(&factors.user).unwrap_or_else(|| TotpKey::native(&[]));
            let (digits, period_s) = (usize::from(key.digits), key.period_s as usize);
            let page = SecondFactorPage {
                site,
                app: requesting_app(app, query),
                awaited: factors,
                request: query,
                recovers: is_recovery,
                has_only_codes,
                has_codes,
                digits,
                period_s,
                problem,
            };
            let response = if page.problem.is_some() { reject_form(&page) } else { render(&page) };
            render_with_logos(response, page.app.as_ref().and_then(|(_, logo)| logo.as_deref()))
        }
        Ok(Err(LoginFault::NotReady)) => unavailable_page(app, &LoginFault::NotReady.to_string()),
        Ok(Err(_)) if user_signed_in_elsewhere(visitor).await.is_some() => see_other(&request_url(app, query)),
        Ok(Err(_)) => {
            // The ticket may be for enrolling a second factor instead of presenting one.
            let enrolment = enrolment::enrol_after_first_factor(app, visitor, query).await;
            enrolment.unwrap_or_else(|| see_other(&first_step_url(app, query)))
        }
        Err(error) => unavailable_page(app, &error.message),
    }
}

/// The name and the logo of the app that requested the sign-in.
fn requesting_app(app: &PageContext, query: &str) -> Option<(String, Option<String>)> {
    let (view, id) = (app.handle.view(), client_id_from_query(query)?);
    Some((view.get::<Client>(&id)?.name.clone(), app_logos::user_facing_logo_url(&view, &id)))
}

/// The user whose first factor this browser presented last. `None` without a valid ticket.
async fn ticket_user(visitor: SignInContext<'_>) -> Option<String> {
    Some(visitor.read_ticket(visitor.read_cookie(TICKET_COOKIE)?).await.ok()?.ok()?.user)
}

async fn submit_code(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let field = |name: &str| form.get(name).unwrap_or_default();
    let (query, is_recovery) = (field("request"), form.get("recovers").is_some());
    let app = app.for_request(query);
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    if let Some(user) = ticket_user(visitor).await
        && let Some(refusal) = shown_user::mismatch_page(&app, form.get(shown_user::SHOWN_USER_FIELD), &user)
    {
        return Ok(refusal);
    }
    if let Some(user) = user_signed_in_elsewhere(visitor).await
        && form.get(shown_user::SHOWN_USER_FIELD) == Some(&user)
    {
        // This proves no new sign-in, so a request that needs one asks for it again.
        return Ok(redirect_page(&app, app.text.sign_in.done(), request_url(&app, query)));
    }

    let ticket = visitor.read_cookie(TICKET_COOKIE).unwrap_or_default();
    let text = &app.text.second_step;
    let wrong_code = if is_recovery { text.wrong_recovery_code() } else { text.wrong_code() };
    Ok(
        match visitor
            .with_stay_signed_in(visitor.chose_stay_signed_in())
            .verify_code(ticket, Zeroizing::new(field("code").to_owned()))
            .await
        {
            Ok(Ok(SignInStep::Complete(session, mut cookies))) => {
                if form.get("trust").is_some() && !session.is_only_for_link() {
                    cookies.trust_browser(&app, &session.user).await?;
                }
                signed_in_page(&app, query, session, cookies).await
            }
            Ok(Ok(SignInStep::NeedsSecondFactor(_)) | Err(LoginFault::TooLate)) => {
                restart_sign_in(&app, peer, query).await
            }
            Ok(Err(LoginFault::NotReady)) => unavailable_page(&app, &LoginFault::NotReady.to_string()),
            Ok(Err(_)) => render_page(&app, visitor, query, is_recovery, Some(wrong_code)).await,
            Err(error) if error.status == 429 => {
                render_page(&app, visitor, query, is_recovery, Some(app.text.sign_in.too_many())).await
            }
            Err(error) => unavailable_page(&app, &error.message),
        },
    )
}

/// The cookie to which a passkey's challenge is bound. The sign-in page ignores a ticket, which belongs to another tab,
/// and possibly to another user.
fn challenge_cookie(query: Option<&str>) -> Result<&'static str, ApiError> {
    let fields = FormFields::parse(query.unwrap_or_default().as_bytes())?;
    Ok(if fields.get("first_step").is_some() { PASSKEY_COOKIE } else { TICKET_COOKIE })
}

/// Options for `navigator.credentials.get()`. They are bound to the browser by a cookie: the ticket, or one that is made here.
async fn passkey_options(
    State(app): State<Arc<App>>,
    peer: ConnectInfo<SocketAddr>,
    _: SameOrigin,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    if let Some(user) = ticket_user(visitor).await {
        shown_user::check_query(query.as_deref(), &user)?;
    }
    let name = challenge_cookie(query.as_deref())?;
    let existing = visitor.read_cookie(name).filter(|cookie| !cookie.is_empty());
    let browser =
        existing.unwrap_or_else(|| Zeroizing::new(format!("{:032x}", u128::from_ne_bytes(*app.crypto.bytes()))));
    let question = BeginPasskeyLogin { browser: browser.clone() };
    let options = app.execute(visitor.actor(), question, None).await?.0?;
    let mut response = axum::Json(options).into_response();
    let cookie = app.set_cookie(&app.cookie_name(name), &browser, "Strict", TICKET_MAX_AGE_S);
    response.headers_mut().append(SET_COOKIE, cookie);
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

/// A passkey's response, and the request for which the user signs in.
#[derive(Deserialize)]
struct PasskeySignInBody {
    request: String,
    credential: PublicKeyCredential,
    /// Whether the box to stay signed in is ticked on the page.
    #[serde(default)]
    stay: bool,
}

async fn submit_passkey(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    _: SameOrigin,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    Json(PasskeySignInBody { request, credential, stay }): Json<PasskeySignInBody>,
) -> Result<Response, ApiError> {
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    // Once the ticket has expired, a passkey signs its owner in by itself.
    let owner = || app.handle.view().passkey(&credential.id).map(|passkey| passkey.owner.clone());
    let user = ticket_user(visitor).await.or_else(owner).unwrap_or_default();
    shown_user::check_query(query.as_deref(), &user)?;
    let cookie = challenge_cookie(query.as_deref())?;
    let visitor = visitor.with_stay_signed_in(stay || cookie == TICKET_COOKIE && visitor.chose_stay_signed_in());
    let SignInStep::Complete(session, cookies) = visitor.log_in_with_passkey(cookie, credential).await?? else {
        return Err(LoginFault::TooLate.into());
    };
    let next = next_url(&app, &request, session).await;
    let mut response = axum::Json(json!({ "next": next })).into_response();
    cookies.append_to(response.headers_mut());
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}
