//! The pages behind invitations and password-reset links. Opening a link does not use it up, because programs that scan e-mails open each link, some
//! of them twice. The hidden value of the link moves into a cookie, so that the page's address does not have it.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{HeaderMap, SET_COOKIE};
use serde_json::json;
use symbolon_core::ask::Question;
use symbolon_core::login::{
    AccountFault, AddPasskeyByLink, ContinueSession, LinkFault, LinkPurpose, MIN_PASSWORD_CHARS, NewPasskeyByLink,
    OpenLinkSession, OpenSession, Opened, ReadLink, Session, UseLink,
};
use zeroize::Zeroizing;

use super::people::{again, go, in_a_moment, not_now, render, stop};
use super::second_step;
use super::session::{SameOrigin, cookie_of};
use super::sign_in::{SignInStep, Visitor};
use crate::crypto::password::MAX_PASSWORD_BYTES;
use crate::http::ApiError;
use crate::http::account::MadePasskey;
use crate::http::middleware::error::no_store;
use crate::http::middleware::read::{self, Json, Named, soon};
use crate::http::middleware::routing::{Routes, get, post};
use crate::http::pages::{Pages, Site};
use crate::i18n::Words;
use crate::telemetry::SignInMethod;

/// The page to which an opened link redirects.
pub(in crate::http) const PAGE: &str = "/ui/link";
/// The cookie that holds the hidden value, and how long it stays. The link itself can be opened again.
const LINK: &str = "symbolon_link";
const LINK_MAX_AGE_S: u64 = 3600;
/// The most characters of a link's hidden value that fit into a cookie.
const MAX_LINK_CHARS: usize = 3800;

pub(in crate::http) fn routes() -> Routes {
    Routes::new()
        .route("/ui/link", get(show).post(set_password))
        .route("/ui/link/{value}", get(take))
        .route("/ui/link/passkey", post(ask_for_passkey))
        .route("/ui/link/passkey/answer", post(take_passkey))
}

#[derive(Template)]
#[template(path = "link.html")]
struct LinkPage<'a> {
    site: Site,
    /// The login name.
    user: &'a str,
    /// The given name, or another name of the person.
    name: &'a str,
    /// Whether the link is an invitation.
    is_new: bool,
    min_password_chars: usize,
    problem: Option<Words<'a>>,
}

/// The holder of a valid link, who has presented a second factor if they have one.
struct Holder<'a> {
    app: &'a Pages,
    visitor: Visitor<'a>,
    link: Zeroizing<String>,
    session: Option<Session>,
    opened: Opened,
}

/// Moves the hidden value of the link into a cookie.
async fn take(app: Pages, Named(value): Named) -> Response {
    let is_part = |char: char| char.is_ascii_alphanumeric() || char == '-' || char == '_';
    // Some mail programs take the full stop or the bracket behind an address for a part of it.
    let value = value.trim_matches(|char| !is_part(char));
    if value.is_empty() || value.len() > MAX_LINK_CHARS || !value.chars().all(is_part) {
        return closed(&app, &LinkFault::Damaged);
    }
    let mut response = go(&app.site().at(PAGE));
    // People may come from a page for e-mails at another site, and browsers would not send a `Strict` cookie with this redirect.
    let cookie = app.set_cookie(&app.own_name(LINK), value, "Lax", LINK_MAX_AGE_S);
    response.headers_mut().append(SET_COOKIE, cookie);
    response
}

impl<'a> Holder<'a> {
    /// Reads the link in the cookie. People with a second factor are sent to present it first, and come back.
    async fn find(app: &'a Pages, visitor: Visitor<'a>) -> Result<Holder<'a>, Response> {
        let link = visitor.own_cookie(LINK).filter(|link| !link.is_empty());
        let Some(link) = link else {
            return Err(stop(app, StatusCode::BAD_REQUEST, app.text.link.missing(), app.text.link.missing_lead()));
        };
        let session = match cookie_of(app, visitor.headers) {
            Some(cookie) => app.ask(visitor.actor(), OpenLinkSession(OpenSession { cookie }), None).await.ok(),
            None => None,
        };
        let session = session.and_then(|(opened, _)| opened.ok());
        let question = ReadLink { link: link.clone(), session: session.clone() };
        match app.ask(visitor.actor(), question, None).await {
            Ok((Ok(Opened { ticket: Some(ticket), .. }), _)) => {
                Err(second_step::begin(app, &format!("to={PAGE}"), &ticket.0, false))
            }
            Ok((Ok(opened), _)) => Ok(Holder { app, visitor, link, session, opened }),
            Ok((Err(fault), _)) => Err(closed(app, &fault)),
            Err(unavailable) => Err(in_a_moment(app, &unavailable.to_string())),
        }
    }

    fn page(&self, problem: Option<Words<'_>>) -> Response {
        let view = self.app.handle.view();
        let user = &self.opened.user;
        let name =
            view.user(user).and_then(|user| user.profile.given_name.as_deref().or(user.profile.name.as_deref()));
        let page = LinkPage {
            site: self.app.site(),
            user,
            name: name.unwrap_or(user),
            is_new: self.opened.purpose == LinkPurpose::Invitation,
            min_password_chars: MIN_PASSWORD_CHARS,
            problem,
        };
        if page.problem.is_some() { again(&page) } else { render(&page) }
    }

    /// Uses the link up. That ends all sessions of its user, so the answer has a new one.
    async fn act<Q>(&self, question: Q, next: NextResponse) -> Result<Response, ApiError>
    where
        Q: Question<Answer = Result<Session, LinkFault>>,
    {
        let (app, user) = (self.app, &self.opened.user);
        let session = match app.ask(self.visitor.actor(), question, Some(soon())).await?.0 {
            Ok(session) => session,
            Err(fault) => {
                app.note_refusal(&self.visitor.actor(), Q::NAME, user.clone(), &fault.to_string());
                let refused = ApiError::from(fault);
                app.meters.sign_in(SignInMethod::Link, refused.error);
                return Err(refused);
            }
        };
        let logged_in = app.ask(self.visitor.actor(), ContinueSession { session }, None).await?.0?;
        let SignInStep::In(_, cookies) = self.visitor.welcome(logged_in, Q::NAME).await? else {
            return Err(LinkFault::NotReady.into());
        };
        let mut response = next(&app.site());
        cookies.set(response.headers_mut());
        response.headers_mut().append(SET_COOKIE, app.set_cookie(&app.own_name(LINK), "", "Lax", 0));
        Ok(response)
    }
}

/// Makes the answer after a password or a passkey was set.
type NextResponse = fn(&Site) -> Response;

/// The page for a link that is not valid, with what its holder can do.
fn closed(app: &Pages, fault: &LinkFault) -> Response {
    let (text, account) = (&app.text.link, app.site().at("/ui/account"));
    match fault {
        LinkFault::NotReady => in_a_moment(app, &fault.to_string()),
        LinkFault::Damaged => stop(app, StatusCode::BAD_REQUEST, text.damaged(), text.damaged_lead()),
        LinkFault::Ended => stop(app, StatusCode::GONE, text.ended(), text.ended_lead()),
        LinkFault::Void | LinkFault::SecondFactorFirst | LinkFault::Account(_) => {
            stop(app, StatusCode::GONE, text.used(), text.used_lead(account))
        }
    }
}

async fn show(app: Pages, ConnectInfo(peer): ConnectInfo<SocketAddr>, headers: HeaderMap) -> Response {
    let visitor = Visitor::in_browser(&app, peer.ip(), &headers);
    match Holder::find(&app, visitor).await {
        Ok(holder) => holder.page(None),
        Err(instead) => instead,
    }
}

async fn set_password(
    app: Pages,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let password = Zeroizing::new(form.get("new").unwrap_or_default().to_owned());
    let visitor = Visitor::in_browser(&app, peer.ip(), &headers);
    let holder = Holder::find(&app, visitor).await?;
    let refused = || holder.page(Some(app.text.password.refused(MIN_PASSWORD_CHARS, MAX_PASSWORD_BYTES)));
    if password.len() > MAX_PASSWORD_BYTES {
        return Err(refused());
    }
    let (link, session, user) = (holder.link.clone(), holder.session.clone(), holder.opened.user.clone());
    let next: NextResponse = match holder.opened.purpose {
        LinkPurpose::Invitation => |site| go(&site.at("/ui/my-apps?done=password")),
        LinkPurpose::Reset => |site| go(&site.at("/ui/account/ways-in")),
    };
    holder.act(UseLink { link, user, session, password }, next).await.map_err(|error| match error.error {
        "invalid" => refused(),
        "link_void" => closed(&app, &LinkFault::Void),
        // The second factor was presented too long ago.
        "sign_in_again" => go(&app.site().at(PAGE)),
        _ => not_now(&app, &error.message),
    })
}

/// Options for `navigator.credentials.create()`.
async fn ask_for_passkey(
    app: Pages,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let visitor = Visitor::in_browser(&app, peer.ip(), &headers);
    let Holder { link, session, opened, .. } = Holder::find(&app, visitor).await.map_err(|_| LinkFault::Void)?;
    let question = NewPasskeyByLink { link, session, user: opened.user };
    let options = app.ask(visitor.actor(), question, None).await?.0?;
    let mut response = axum::Json(options).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

async fn take_passkey(
    app: Pages,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    Json(MadePasskey { name, credential }): Json<MadePasskey>,
) -> Result<Response, ApiError> {
    let visitor = Visitor::in_browser(&app, peer.ip(), &headers);
    let holder = Holder::find(&app, visitor).await.map_err(|_| LinkFault::Void)?;
    let (link, session, user) = (holder.link.clone(), holder.session.clone(), holder.opened.user.clone());
    let question = AddPasskeyByLink { link, user, session, name, answer: credential };
    let next: NextResponse = |site| {
        let mut response = axum::Json(json!({ "next": site.at("/ui/my-apps?done=passkey") })).into_response();
        no_store(response.headers_mut());
        response
    };
    holder.act(question, next).await
}

impl From<LinkFault> for ApiError {
    fn from(fault: LinkFault) -> ApiError {
        match fault {
            LinkFault::Damaged | LinkFault::Ended | LinkFault::Void => {
                ApiError::new(410, "link_void", fault.to_string())
            }
            LinkFault::SecondFactorFirst => AccountFault::SignInAgain.into(),
            LinkFault::NotReady => ApiError::new(503, "unavailable", fault.to_string()).retry(),
            LinkFault::Account(fault) => fault.into(),
        }
    }
}
