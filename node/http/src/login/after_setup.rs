//! Signs the first administrator in after the setup form, and offers them a passkey.
//!
//! The form is submitted before the node and its keys exist, so neither a session nor a link can be issued yet.
//! Instead, the setup server leaves a single-use ticket in memory, which the node exchanges for an ordinary password
//! sign-in. The ticket travels in a cookie or a form body, never in a URL that a proxy could log.

use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use askama::Template;
use axum::extract::{ConnectInfo, Request};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::{CONNECTION, HeaderMap, HeaderValue, SET_COOKIE};
use subtle::ConstantTimeEq;
use symbolon_base::crypto::provider as crypto;
use symbolon_base::formats::urls::{csp_origin, is_same_origin};
use symbolon_base::runtime::task;
use symbolon_core::request::Submission;
use symbolon_core::state::Activity;
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use super::second_factor;
use super::sign_in::{AFTER_SETUP_QUERY, SignInContext, SignInStep};
use super::sign_in_pages::retry_page;
use crate::app::cookies::find_cookie;
use crate::app::submission::ActiveSubmission;
use crate::middleware::error::ApiError;
use crate::middleware::origin::drops_secure_cookies;
use crate::middleware::read;
use crate::middleware::routing::{Routes, get, post};
use crate::pages::problem::{already_set_up_page, https_required_page, unavailable_page};
use crate::pages::response::{render, render_with_form_action, see_other};
use crate::pages::{PageContext, Site};
use crate::session::{from_cookie, sign_in_and_return};
use crate::setup::first_start::link;

const SIGN_IN_PATH: &str = "/ui/setup/sign-in";
const PASSKEY_PATH: &str = "/ui/setup/passkey";
const TICKET_COOKIE: &str = "symbolon_setup";
/// Long enough to get past a certificate warning at the issuer URL.
const TICKET_TTL: Duration = Duration::from_secs(5 * 60);

/// A process completes setup at most once, and does so before the node's `App` exists.
static PENDING: Mutex<Option<PendingSignIn>> = Mutex::new(None);

struct PendingSignIn {
    ticket: Zeroizing<String>,
    expires: Wall,
    /// The origin at which the browser submitted the setup form.
    origin: String,
    username: String,
    password: Zeroizing<String>,
    /// The setup form, whose repeats get the same ticket.
    submission: Option<Submission>,
}

impl PendingSignIn {
    fn accepts(&self, ticket: &str, now: Wall) -> bool {
        bool::from(self.ticket.as_bytes().ct_eq(ticket.as_bytes())) && now < self.expires
    }

    /// The response to the setup form, which sets the ticket's cookie.
    fn redirect(&self) -> Response {
        let secure = if self.origin.starts_with("https://") { "; Secure" } else { "" };
        let max_age_s = TICKET_TTL.as_secs();
        let text =
            format!("{TICKET_COOKIE}={}; HttpOnly; SameSite=Strict{secure}; Max-Age={max_age_s}", *self.ticket);
        let mut cookie = HeaderValue::try_from(&*Zeroizing::new(text)).expect("a ticket is base64url");
        cookie.set_sensitive(true);

        let mut response = see_other(&format!("sign-in?{AFTER_SETUP_QUERY}"));
        response.headers_mut().insert(SET_COOKIE, cookie);
        // The new node answers only on new connections, so this connection is closed.
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        response
    }
}

fn pending() -> MutexGuard<'static, Option<PendingSignIn>> {
    PENDING.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn routes() -> Routes {
    Routes::new()
        .route(link::PATH, post(submit_setup_again))
        .route(SIGN_IN_PATH, post(submit_ticket))
        .route(PASSKEY_PATH, get(offer_passkey))
}

/// Stores the sign-in of the administrator who completed setup at `origin`, and returns the redirect with its ticket.
pub fn issue_ticket(
    submission: Option<Submission>,
    origin: String,
    username: String,
    password: Zeroizing<String>,
    now: Wall,
) -> Response {
    let ticket = Zeroizing::new(URL_SAFE_NO_PAD.encode(crypto::production().bytes::<32>()));
    let sign_in = PendingSignIn { ticket, expires: now.after(TICKET_TTL), origin, username, password, submission };
    let response = sign_in.redirect();
    *pending() = Some(sign_in);
    // Erase the password even if the ticket is never used.
    task::spawn(async {
        tokio::time::sleep(TICKET_TTL).await;
        *pending() = None;
    });
    response
}

/// The response of [`issue_ticket`] again, if this form completed the setup and its ticket is unused. The setup server's
/// memory of the form must outlast that server, because the repeat may already reach the node.
pub fn repeat_redirect(submission: &Submission, now: Wall) -> Option<Response> {
    let is_same_form =
        |sign_in: &&PendingSignIn| sign_in.submission.as_ref().map(Submission::id) == Some(submission.id());
    pending().as_ref().filter(is_same_form).filter(|sign_in| now < sign_in.expires).map(PendingSignIn::redirect)
}

/// Handles a setup form that reaches the running node.
async fn submit_setup_again(app: PageContext) -> Response {
    let repeated = ActiveSubmission::current().and_then(|form| repeat_redirect(&form.submission, app.now()));
    repeated.unwrap_or_else(|| already_set_up_page(app.site(), &app.site().url_for("/ui/account")))
}

/// Leads to the issuer URL. It is not a redirect, because that URL may lack its DNS record or proxy so far.
#[derive(Template)]
#[template(path = "setup-continue.html")]
struct ContinuePage<'a> {
    site: Site,
    /// The origin of the issuer.
    origin: &'a str,
    action: String,
    ticket: &'a str,
}

#[derive(Template)]
#[template(path = "setup-passkey.html")]
struct PasskeyOfferPage<'a> {
    site: Site,
    /// The origin of the issuer, at which passkeys work.
    origin: &'a str,
    user: &'a str,
}

/// Replaces the sign-in page to which the setup form redirects, if the browser has a valid ticket.
pub(super) async fn resume(app: &PageContext, visitor: SignInContext<'_>, query: &str) -> Option<Response> {
    let ticket = find_cookie(visitor.headers, TICKET_COOKIE).filter(|_| query == AFTER_SETUP_QUERY)?;
    let origin = pending().as_ref().filter(|pending| pending.accepts(ticket, app.now()))?.origin.clone();
    // A sign-in would fail now, and use up the ticket.
    if !app.handle.view().may(Activity::Issue(app.clock.now())) {
        return Some(retry_page(app, "this node is not ready"));
    }
    if is_same_origin(&origin, &app.origin) {
        return redeem(app, visitor, ticket).await;
    }
    let page =
        ContinuePage { site: app.site(), origin: &app.origin, action: app.site().url_for(SIGN_IN_PATH), ticket };
    // Only an HTTPS origin with a host name or an IPv4 address can be named in the policy.
    let issuer = csp_origin(&app.origin).filter(|origin| !origin.contains('[')).unwrap_or_else(|| "*".to_owned());
    Some(render_with_form_action(&page, &format!("'self' {issuer}")))
}

/// Accepts a form from any origin: the ticket is secret, so no other site can forge the request.
async fn submit_ticket(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    // The page's referrer policy makes the origin `null` in a cross-origin form, so this affects only its own origin.
    if drops_secure_cookies(&app, &headers) {
        return Ok(https_required_page(&app, AFTER_SETUP_QUERY));
    }
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    let response = redeem(&app, visitor, form.get("ticket").unwrap_or_default()).await;
    Ok(response.unwrap_or_else(|| see_other(&app.site().url_for(&format!("/ui/sign-in?{AFTER_SETUP_QUERY}")))))
}

/// Consumes the ticket and signs the administrator in; `None` if they have to enter their password instead.
async fn redeem(app: &PageContext, visitor: SignInContext<'_>, ticket: &str) -> Option<Response> {
    let PendingSignIn { username, password, .. } = pending().take_if(|pending| pending.accepts(ticket, app.now()))?;
    Some(match visitor.log_in(&username, password).await.ok()?.ok()? {
        SignInStep::Complete(_, cookies) => {
            let mut response = see_other(&app.site().url_for(PASSKEY_PATH));
            cookies.append_to(response.headers_mut());
            response
        }
        SignInStep::NeedsSecondFactor(ticket) => second_factor::begin(app, AFTER_SETUP_QUERY, &ticket, false),
    })
}

async fn offer_passkey(app: PageContext, ConnectInfo(peer): ConnectInfo<SocketAddr>, headers: HeaderMap) -> Response {
    let view = app.handle.view();
    match from_cookie(&app, &headers, peer.ip().to_string()).await {
        Ok(session) if session.may_change(&view, app.now()) && !view.is_admin(&session.user) => {
            see_other(&app.site().url_for("/ui/account"))
        }
        Ok(session) if session.may_change(&view, app.now()) => {
            render(&PasskeyOfferPage { site: app.site(), origin: &app.origin, user: &session.user })
        }
        Err(error) if error.status != 401 => unavailable_page(&app, &error.message),
        // Adding a passkey requires a recent sign-in.
        _ => sign_in_and_return(&app, PASSKEY_PATH),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticket_is_rejected_when_it_differs_or_has_expired() {
        let (ticket, password) = ("right".to_owned().into(), Zeroizing::default());
        let pending = PendingSignIn {
            ticket,
            expires: Wall(9),
            origin: String::new(),
            username: "eva".into(),
            password,
            submission: None,
        };
        assert!(pending.accepts("right", Wall(8)));
        assert!(
            !pending.accepts("right", Wall(9)) && !pending.accepts("wrong", Wall(8)) && !pending.accepts("", Wall(8))
        );
    }
}
