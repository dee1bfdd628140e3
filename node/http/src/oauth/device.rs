//! The device authorization grant (RFC 8628): the device authorization endpoint, and the pages on which a user enters
//! a user code and approves the device. The core decides the outcome; this module adds rate limits.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use askama::Template;
use axum::extract::{ConnectInfo, Request, State};
use axum::response::Response;
use hyper::HeaderMap;
use sha2::{Digest, Sha256};
use symbolon_core::login::Session;
use symbolon_core::oauth::{
    AuthorizeDevice, ClientRequest, DecideDeviceRequest, DeviceFault, FindDeviceRequest, Form, MAX_FORM_BYTES,
    OAuthError, POLL_INTERVAL_S, PendingDeviceInfo,
};
use symbolon_core::request::Actor;

use super::public;
use crate::app::App;
use crate::app::client_address::GuessSource;
use crate::app::component::Component;
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::limit::{BucketHashKey, Limiter};
use crate::login::consent::{describe_scope, scope_order};
use crate::login::shown_user;
use crate::middleware::cors::preflight;
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read;
use crate::middleware::routing::{Routes, get, post};
use crate::pages::problem::unavailable_page;
use crate::pages::response::{reject_form, render, render_form_result, render_with_logos};
use crate::pages::{PageContext, Site, app_logos};
use crate::session::{from_cookie, sign_in_and_return};

const PAGE: &str = "/ui/device";
/// The burst size and refill interval for device authorization requests from one address: ten a minute.
const REQUEST_BURST: u64 = 10;
const REQUEST_REFILL_MS: u64 = 6_000;
/// Polls of one device in one burst. The second one is for devices that poll a little early.
const POLL_BURST: u64 = 2;
/// The burst sizes for incorrect user codes, per user and per address.
const GUESS_BURST: u64 = 10;
const GUESS_FROM_ADDRESS_BURST: u64 = 50;
/// The time until one more guess is allowed. It is multiplied by the number of nodes, since each counts separately.
const GUESS_REFILL_MS: u64 = 60_000;
const GUESS_FROM_ADDRESS_REFILL_MS: u64 = 10_000;

pub fn routes() -> Routes {
    Routes::new()
        .route("/device_authorization", post(authorize_device).options(preflight))
        .route(PAGE, get(show_code_form))
        .route("/ui/device/confirm", post(confirm_device))
}

/// Rate limits for authorization requests, polls and user code guesses.
pub(crate) struct DeviceLimits {
    requests: Limiter<GuessSource>,
    polls: Limiter<[u8; 32]>,
    guesses: Limiter<String>,
    guesses_from_address: Limiter<GuessSource>,
}

impl Component for DeviceLimits {
    fn new(key: BucketHashKey) -> DeviceLimits {
        DeviceLimits {
            requests: Limiter::new(REQUEST_BURST, key),
            polls: Limiter::new(POLL_BURST, key),
            guesses: Limiter::new(GUESS_BURST, key),
            guesses_from_address: Limiter::new(GUESS_FROM_ADDRESS_BURST, key),
        }
    }
}

/// The hash of the device code, under which the polls of a device are counted.
pub(crate) fn poll_key(request: &ClientRequest) -> Option<[u8; 32]> {
    request.form.get("device_code").map(|code| Sha256::digest(code).into())
}

#[derive(Template)]
#[template(path = "device.html")]
struct CodePage<'a> {
    site: Site,
    typed: &'a str,
    problem: Option<SafeHtml<'a>>,
}

#[derive(Template)]
#[template(path = "device-confirm.html")]
struct DeviceConfirmPage<'a> {
    site: Site,
    logo: Option<String>,
    /// The user's username.
    user: &'a str,
    device: &'a PendingDeviceInfo,
    /// The scopes that the device asks for, each as a title and a detail.
    wishes: Vec<(SafeHtml<'a>, SafeHtml<'a>)>,
    age: SafeHtml<'a>,
}

#[derive(Template)]
#[template(path = "device-done.html")]
struct DonePage<'a> {
    site: Site,
    app: &'a str,
    allowed: bool,
}

async fn authorize_device(State(app): State<Arc<App>>, peer: ConnectInfo<SocketAddr>, request: Request) -> Response {
    let address = peer.0.ip();
    if !app.charge_guess(&app.component::<DeviceLimits>().requests, app.guess_source(address), REQUEST_REFILL_MS) {
        let message = "too many device authorization requests from this IP address: try again in a few seconds";
        return public::error_response(
            &app,
            OAuthError { status: 429, ..OAuthError::temporarily_unavailable(message) },
        );
    }
    let shown_address = || app.known_address(address).map(|it| it.to_canonical().to_string()).unwrap_or_default();
    let question = |presentation| AuthorizeDevice { presentation, address: shown_address() };
    match public::handle_request(&app, peer, request, question).await {
        Ok(reply) => public::render(&reply),
        Err(error) => public::error_response(&app, error),
    }
}

/// Shows the form for entering a user code.
async fn show_code_form(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Response {
    match from_cookie(&app, &headers, peer.ip().to_string()).await {
        Ok(_) => code_page(&app, "", None),
        Err(error) => redirect_to_sign_in(&app, &error),
    }
}

/// Shows the device that a user code belongs to, and accepts the user's decision.
async fn confirm_device(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, ApiError> {
    let session = match from_cookie(&app, &headers, peer.ip().to_string()).await {
        Ok(session) => session,
        Err(none) => return Ok(redirect_to_sign_in(&app, &none)),
    };
    let form = Form::parse(&read::body(request.into_body(), MAX_FORM_BYTES).await?);
    let form = form.map_err(|error| ApiError::new(400, "invalid", error.description))?;
    if let Some(refusal) = shown_user::mismatch_page(&app, form.get(shown_user::SHOWN_USER_FIELD), &session.user) {
        return Ok(refusal);
    }
    let typed = form.get("user_code").unwrap_or_default();
    let device = match find_device(&app, &session, peer.ip(), typed).await {
        Ok(Ok(device)) => device,
        Ok(Err(fault)) => return Ok(code_page(&app, typed, Some(error_text(&app.text, fault)))),
        Err(error) if error.status == 429 => {
            return Ok(code_page(&app, typed, Some(app.text.device.too_many())));
        }
        Err(error) => return Ok(unavailable_page(&app, &error.message)),
    };
    let site = app.site();
    let allows = match form.get("answer") {
        Some(answer) => answer == "allow",
        None => {
            let age_s = app.now().seconds().saturating_sub(device.asked.seconds());
            let age = age_text(&app.text, usize::try_from(age_s).unwrap_or(usize::MAX));
            let mut scopes: Vec<_> = device.scopes.iter().collect();
            scopes.sort_by_key(|(name, _)| scope_order(name));
            let describe = |(name, description): &(String, String)| describe_scope(&app.text, name, description);
            let scope_texts = scopes.into_iter().map(describe).collect();
            let logo = app_logos::user_facing_logo_url(&app.handle.view(), &device.client);
            let page =
                DeviceConfirmPage { site, logo, user: &session.user, device: &device, wishes: scope_texts, age };
            return Ok(render_with_logos(render_form_result(&page), page.logo.as_deref()));
        }
    };
    let client = form.get("client").unwrap_or_default().to_owned();
    let (actor, typed) = (Actor::User(session.user.clone()), typed.to_owned());
    let question = DecideDeviceRequest { typed: typed.clone(), client, session: session.clone(), allows };
    match app.execute(actor, question, None).await {
        Ok((Ok(()), _)) => Ok(render_form_result(&DonePage { site, app: &device.app, allowed: allows })),
        Ok((Err(fault), _)) => Ok(code_page(&app, &typed, Some(error_text(&app.text, fault)))),
        Err(unavailable) => Ok(unavailable_page(&app, &unavailable.to_string())),
    }
}

/// Looks up a device by user code, subject to rate limits (RFC 8628, section 5.1). Each attempt is charged in advance
/// and refunded if the code is correct.
async fn find_device(
    app: &App,
    session: &Session,
    address: IpAddr,
    typed: &str,
) -> Result<Result<PendingDeviceInfo, DeviceFault>, ApiError> {
    let (now, nodes) = (app.clock.now().tick, app.handle.view().nodes.len().max(1) as u64);
    let user = session.user.clone();
    let source = app.guess_source(address);
    let (refill_ms, address_refill_ms) = (GUESS_REFILL_MS * nodes, GUESS_FROM_ADDRESS_REFILL_MS * nodes);
    let DeviceLimits { guesses, guesses_from_address, .. } = app.component::<DeviceLimits>();
    let too_many =
        || Err(ApiError::new(429, "too_many_guesses", "too many incorrect codes: try again in a few minutes"));
    // The user is charged first, so that one user cannot use up the tokens of a shared address.
    if !guesses.try_acquire(user.clone(), refill_ms, now) {
        return too_many();
    }
    if !app.charge_guess(guesses_from_address, source, address_refill_ms) {
        guesses.refund(&user, refill_ms);
        return too_many();
    }
    let question = FindDeviceRequest { typed: typed.to_owned() };
    let (found, _) = app.execute(Actor::User(user.clone()), question, None).await?;
    if found.is_ok() {
        guesses.refund(&user, refill_ms);
        if let Some(source) = &source {
            guesses_from_address.refund(source, address_refill_ms);
        }
    }
    Ok(found)
}

fn code_page(app: &PageContext, typed: &str, problem: Option<SafeHtml<'_>>) -> Response {
    let page = CodePage { site: app.site(), typed, problem };
    if page.problem.is_some() { reject_form(&page) } else { render(&page) }
}

/// Redirects a user without a session to sign in, and then back here.
fn redirect_to_sign_in(app: &PageContext, error: &ApiError) -> Response {
    if error.status == 401 { sign_in_and_return(app, PAGE) } else { unavailable_page(app, &error.message) }
}

fn error_text(text: &Texts, fault: DeviceFault) -> SafeHtml<'_> {
    match fault {
        DeviceFault::Unknown => text.device.unknown(),
        DeviceFault::Answered => text.device.answered(),
        DeviceFault::Barred => text.device.barred(),
        DeviceFault::TooLong => text.device.too_long(),
    }
}

fn age_text(text: &Texts, seconds: usize) -> SafeHtml<'_> {
    match seconds {
        0..5 => text.device.now(),
        5..120 => text.device.seconds_ago(seconds),
        _ => text.device.minutes_ago(seconds / 60),
    }
}

impl DeviceLimits {
    /// Turns `authorization_pending` into `slow_down` if the device polls too often (RFC 8628, section 3.5).
    pub(crate) fn throttle_poll(&self, app: &App, code_hash: Option<[u8; 32]>, error: OAuthError) -> OAuthError {
        let is_early = |code| !self.polls.try_acquire(code, POLL_INTERVAL_S * 1000, app.clock.now().tick);
        match code_hash {
            Some(code) if error.is_pending() && is_early(code) => OAuthError::slow_down(),
            Some(_) | None => error,
        }
    }
}
