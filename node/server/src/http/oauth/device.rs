//! The device authorization grant (RFC 8628): the endpoint where devices begin, and the pages on which people type a
//! user code and allow the device. The core decides what a device gets; this module only limits the rate of requests.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use askama::Template;
use axum::extract::{ConnectInfo, Request, State};
use axum::response::Response;
use hyper::HeaderMap;
use sha2::{Digest, Sha256};
use symbolon_core::ask::Actor;
use symbolon_core::login::Session;
use symbolon_core::oauth::{
    AnswerDevice, AuthorizeDevice, DeviceFault, FindDevice, Form, MAX_FORM_BYTES, OAuthError, POLL_INTERVAL_S,
    Presentation, WaitingDevice,
};

use super::public;
use crate::http::login::consent::{place_of, words_of};
use crate::http::login::people::{after_form, again, letter_of, not_now, render, sign_in_for};
use crate::http::login::session::{SameOrigin, open};
use crate::http::login::shown_user;
use crate::http::middleware::cors::preflight;
use crate::http::middleware::limit::{LimitKey, Limiter};
use crate::http::middleware::read;
use crate::http::middleware::routing::{Routes, get, post};
use crate::http::pages::{Pages, Site};
use crate::http::{ApiError, App};
use crate::i18n::{Texts, Words};
use crate::net::callers::network;

const PAGE: &str = "/ui/device";
/// Requests of devices in one burst from one address, and the time after which one more is allowed: ten a minute.
const REQUESTS: u64 = 10;
const REQUEST_REFILL_MS: u64 = 6_000;
/// Polls of one device in one burst. The second one is for devices that poll a little early.
const POLLS: u64 = 2;
/// Wrong user codes in one burst, by one person and from one address.
const GUESSES: u64 = 10;
const GUESSES_FROM_ADDRESS: u64 = 50;
/// The time until one more guess is allowed. It is multiplied by the number of nodes, since each counts separately.
const GUESS_REFILL_MS: u64 = 60_000;
const GUESS_FROM_ADDRESS_REFILL_MS: u64 = 10_000;

pub(in crate::http) fn routes() -> Routes {
    Routes::new()
        .route("/device_authorization", post(begin).options(preflight))
        .route(PAGE, get(ask_for_code))
        .route("/ui/device/confirm", post(confirm))
}

/// Limits how often devices and people ask.
pub(in crate::http) struct Devices {
    requests: Limiter<IpAddr>,
    polls: Limiter<[u8; 32]>,
    guesses: Limiter<String>,
    guesses_from_address: Limiter<IpAddr>,
}

impl Devices {
    pub(in crate::http) fn new(key: LimitKey) -> Devices {
        Devices {
            requests: Limiter::new(REQUESTS, key),
            polls: Limiter::new(POLLS, key),
            guesses: Limiter::new(GUESSES, key),
            guesses_from_address: Limiter::new(GUESSES_FROM_ADDRESS, key),
        }
    }
}

/// The hash of the device code, under which the polls of a device are counted.
pub(in crate::http) fn poll(shown: &Presentation) -> Option<[u8; 32]> {
    shown.form.get("device_code").map(|code| Sha256::digest(code).into())
}

#[derive(Template)]
#[template(path = "device.html")]
struct CodePage<'a> {
    site: Site,
    person: String,
    typed: &'a str,
    problem: Option<Words<'a>>,
}

#[derive(Template)]
#[template(path = "device-confirm.html")]
struct DeviceConfirmPage<'a> {
    site: Site,
    person: String,
    letter: String,
    /// The login name of the person.
    user: &'a str,
    device: &'a WaitingDevice,
    /// The scopes that the device asks for, each as a title and a detail.
    wishes: Vec<(Words<'a>, Words<'a>)>,
    age: Words<'a>,
}

#[derive(Template)]
#[template(path = "device-done.html")]
struct DonePage<'a> {
    site: Site,
    person: String,
    letter: String,
    app: &'a str,
    allowed: bool,
}

async fn begin(State(app): State<Arc<App>>, peer: ConnectInfo<SocketAddr>, request: Request) -> Response {
    let address = peer.0.ip();
    // Behind a proxy that the configuration does not name, all devices seem to have one address.
    let is_calm = || app.devices.requests.allows(network(address), REQUEST_REFILL_MS, app.clock.now().tick);
    if app.callers.are_known() && !is_calm() {
        let why = "too many device authorization requests from this IP address: try again in a few seconds";
        return public::fail(&app, OAuthError { status: 429, ..OAuthError::temporarily_unavailable(why) });
    }
    let question = |presentation| AuthorizeDevice { presentation, address: address.to_canonical().to_string() };
    match public::answer(&app, peer, request, question).await {
        Ok(begun) => public::render(&begun),
        Err(error) => public::fail(&app, error),
    }
}

/// The page on which somebody types a code.
async fn ask_for_code(app: Pages, ConnectInfo(peer): ConnectInfo<SocketAddr>, headers: HeaderMap) -> Response {
    match open(&app, &headers, peer.ip().to_string()).await {
        Ok(session) => code_page(&app, &session, "", None),
        Err(none) => signed_out(&app, &none),
    }
}

/// Shows the device that a user code belongs to, and accepts the person's decision.
async fn confirm(
    app: Pages,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, ApiError> {
    let session = match open(&app, &headers, peer.ip().to_string()).await {
        Ok(session) => session,
        Err(none) => return Ok(signed_out(&app, &none)),
    };
    let form = Form::parse(&read::body(request.into_body(), MAX_FORM_BYTES).await?);
    let form = form.map_err(|error| ApiError::new(400, "invalid", error.description))?;
    if let Some(refusal) = shown_user::refusal(&app, form.get(shown_user::FIELD), &session.user) {
        return Ok(refusal);
    }
    let typed = form.get("user_code").unwrap_or_default();
    let device = match find(&app, &session, peer.ip(), typed).await {
        Ok(Ok(device)) => device,
        Ok(Err(fault)) => return Ok(code_page(&app, &session, typed, Some(problem(&app.text, fault)))),
        Err(error) if error.status == 429 => {
            return Ok(code_page(&app, &session, typed, Some(app.text.device.too_many())));
        }
        Err(error) => return Ok(not_now(&app, &error.message)),
    };
    let (site, person, letter) = (app.site(), letter_of(&session.user), letter_of(&device.app));
    let allows = match form.get("answer") {
        Some(answer) => answer == "allow",
        None => {
            let age_s = app.now().seconds().saturating_sub(device.asked.seconds());
            let age = ago(&app.text, usize::try_from(age_s).unwrap_or(usize::MAX));
            let mut scopes: Vec<_> = device.scopes.iter().collect();
            scopes.sort_by_key(|(name, _)| place_of(name));
            let words = |(name, description): &(String, String)| words_of(&app.text, name, description);
            let wishes = scopes.into_iter().map(words).collect();
            let user = &*session.user;
            return Ok(after_form(&DeviceConfirmPage { site, person, letter, user, device: &device, wishes, age }));
        }
    };
    let client = form.get("client").unwrap_or_default().to_owned();
    let (actor, typed) = (Actor::User(session.user.clone()), typed.to_owned());
    let question = AnswerDevice { typed: typed.clone(), client, session: session.clone(), allows };
    match app.ask(actor, question, None).await {
        Ok((Ok(()), _)) => Ok(after_form(&DonePage { site, person, letter, app: &device.app, allowed: allows })),
        Ok((Err(fault), _)) => Ok(code_page(&app, &session, &typed, Some(problem(&app.text, fault)))),
        Err(unavailable) => Ok(not_now(&app, &unavailable.to_string())),
    }
}

/// Finds a device, unless this person or this address guessed too often. A code counts as a guess until it is known to be right.
async fn find(
    app: &App,
    session: &Session,
    address: IpAddr,
    typed: &str,
) -> Result<Result<WaitingDevice, DeviceFault>, ApiError> {
    let (now, nodes) = (app.clock.now().tick, app.handle.view().nodes.len().max(1) as u64);
    // Behind a proxy that the configuration does not name, all users seem to have one address.
    let (user, network) = (session.user.clone(), app.callers.are_known().then(|| network(address)));
    let (refill_ms, address_refill_ms) = (GUESS_REFILL_MS * nodes, GUESS_FROM_ADDRESS_REFILL_MS * nodes);
    let Devices { guesses, guesses_from_address, .. } = &app.devices;
    let too_many =
        || Err(ApiError::new(429, "too_many_guesses", "too many incorrect codes: try again in a few minutes"));
    // The user is charged first, so that one user cannot use up the tokens of a shared address.
    if !guesses.allows(user.clone(), refill_ms, now) {
        return too_many();
    }
    if network.is_some_and(|network| !guesses_from_address.allows(network, address_refill_ms, now)) {
        guesses.give_back(&user, refill_ms);
        return too_many();
    }
    let question = FindDevice { typed: typed.to_owned() };
    let (found, _) = app.ask(Actor::User(user.clone()), question, None).await?;
    if found.is_ok() {
        guesses.give_back(&user, refill_ms);
        if let Some(network) = &network {
            guesses_from_address.give_back(network, address_refill_ms);
        }
    }
    Ok(found)
}

fn code_page(app: &Pages, session: &Session, typed: &str, problem: Option<Words<'_>>) -> Response {
    let page = CodePage { site: app.site(), person: letter_of(&session.user), typed, problem };
    if page.problem.is_some() { again(&page) } else { render(&page) }
}

/// Sends people without a session to sign in, and then back here.
fn signed_out(app: &Pages, none: &ApiError) -> Response {
    if none.status == 401 { sign_in_for(app, PAGE) } else { not_now(app, &none.message) }
}

fn problem(text: &Texts, fault: DeviceFault) -> Words<'_> {
    match fault {
        DeviceFault::Unknown => text.device.unknown(),
        DeviceFault::Answered => text.device.answered(),
        DeviceFault::Barred => text.device.barred(),
        DeviceFault::TooLong => text.device.too_long(),
    }
}

fn ago(text: &Texts, seconds: usize) -> Words<'_> {
    match seconds {
        0..5 => text.device.now(),
        5..120 => text.device.seconds_ago(seconds),
        _ => text.device.minutes_ago(seconds / 60),
    }
}

impl Devices {
    /// Turns `authorization_pending` into `slow_down` if the device polls too often (RFC 8628, section 3.5).
    pub(in crate::http) fn paced(&self, app: &App, polled: Option<[u8; 32]>, error: OAuthError) -> OAuthError {
        let is_early = |code| !self.polls.allows(code, POLL_INTERVAL_S * 1000, app.clock.now().tick);
        match polled {
            Some(code) if error.is_pending() && is_early(code) => OAuthError::slow_down(),
            Some(_) | None => error,
        }
    }
}
