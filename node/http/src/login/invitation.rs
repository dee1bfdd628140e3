//! The public page of a reusable invitation, on which a visitor creates an account.

use std::net::{IpAddr, SocketAddr};

use askama::Template;
use axum::extract::{ConnectInfo, Request};
use axum::response::{IntoResponse, Response};
use hyper::{HeaderMap, StatusCode};
use symbolon_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_core::admin::{INVITATION_PATH, InvitationFault, ReadInvitation, UseInvitation};
use symbolon_core::request::Question;
use symbolon_core::state::{InvitationStatus, UserInvitation};
use zeroize::Zeroizing;

use super::second_factor;
use super::sign_in::{SignInContext, SignInStep};
use super::sign_in_pages::retry_page;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::{self, PathParams, brief_write_concern};
use crate::middleware::routing::{Routes, get};
use crate::pages::problem::{problem_page, unavailable_page};
use crate::pages::response::{render, see_other};
use crate::pages::{PageContext, Site};
use crate::session::sign_in_and_return;

/// Unsuccessful attempts in one burst, and the milliseconds after which one more is allowed.
const ATTEMPT_BURST: u64 = 50;
const REFILL_MS: u64 = 5000;
/// The page that a new user sees first.
const LANDING_PAGE: &str = "/ui/my-apps?done=password";

pub fn routes() -> Routes {
    Routes::new().route("/ui/join/{secret}", get(show).post(sign_up))
}

/// A network, and the ID of the invitation that it presents. Unknown links share one bucket per network, so that they
/// cannot block invited visitors behind the same proxy. An unknown network has no limit.
type AttemptKey = (Option<IpAddr>, Option<String>);

/// Limits requests with unknown links, and rejected forms, which reveal whether a name is taken.
pub(crate) struct InvitationAttempts(Limiter<AttemptKey>);

impl Component for InvitationAttempts {
    fn new(key: BucketHashKey) -> InvitationAttempts {
        InvitationAttempts(Limiter::new(ATTEMPT_BURST, key))
    }
}

fn attempt_key(app: &PageContext, address: IpAddr, secret: &str) -> AttemptKey {
    (app.known_network(address), app.handle.view().find_invitation(secret).map(|(id, _)| id))
}

/// Counts an attempt. Returns the page to show instead if there were too many.
fn rate_limit(app: &PageContext, caller: &AttemptKey) -> Option<Response> {
    let caller = caller.0.is_some().then(|| caller.clone());
    let is_allowed =
        app.component::<InvitationAttempts>().0.try_acquire_if_known(caller, REFILL_MS, app.clock.now().tick);
    let text = &app.text.join;
    (!is_allowed).then(|| problem_page(app, StatusCode::TOO_MANY_REQUESTS, text.too_many(), text.too_many_lead()))
}

#[derive(Template)]
#[template(path = "join.html")]
struct JoinPage<'a> {
    site: Site,
    /// The path to which the form is submitted.
    action: String,
    typed: SignUpInput<'a>,
    min_password_chars: usize,
    /// The field that was refused, by its name in [`InvitationFault::Invalid`], and the reason.
    problem: Option<(&'a str, String)>,
}

/// The entries that the form shows again.
#[derive(Clone, Copy, Default)]
struct SignUpInput<'a> {
    username: &'a str,
    name: &'a str,
    email: &'a str,
}

impl JoinPage<'_> {
    fn field_error(&self, field: &str) -> &str {
        self.problem.as_ref().filter(|(at, _)| *at == field).map_or("", |(_, text)| text)
    }
}

fn render_page(app: &PageContext, secret: &str, input: SignUpInput<'_>, problem: Option<(&str, String)>) -> Response {
    let (site, min_password_chars) = (app.site(), app.handle.view().min_password_chars());
    let action = site.url_for(&format!("{INVITATION_PATH}{secret}"));
    let status = if problem.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK };
    (status, render(&JoinPage { site, action, typed: input, min_password_chars, problem })).into_response()
}

/// The page for a request that created no account.
fn refusal_page(app: &PageContext, secret: &str, input: SignUpInput<'_>, fault: &InvitationFault) -> Response {
    let (link, join) = (&app.text.link, &app.text.join);
    match fault {
        InvitationFault::Invalid(invalid) => render_page(
            app,
            secret,
            input,
            Some((&invalid.field, app.text.localize_text(&invalid.problem).into_owned())),
        ),
        InvitationFault::Unknown => problem_page(app, StatusCode::NOT_FOUND, link.damaged(), link.damaged_lead()),
        InvitationFault::Closed(InvitationStatus::Expired) => {
            problem_page(app, StatusCode::GONE, link.ended(), link.ended_lead())
        }
        InvitationFault::Closed(_) => {
            problem_page(app, StatusCode::GONE, link.used(), join.closed_lead(app.site().url_for("/ui/my-apps")))
        }
        InvitationFault::DirectoryUnreachable => unavailable_page(app, &fault.to_string()),
        InvitationFault::NotReady => retry_page(app, &fault.to_string()),
    }
}

/// Removes the punctuation that some mail programs include in a link.
fn trim_link_secret(secret: &str) -> Zeroizing<String> {
    secret.trim_matches(|char: char| !char.is_ascii_alphanumeric() && !"-_".contains(char)).to_owned().into()
}

async fn show(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    PathParams(secret): PathParams,
    headers: HeaderMap,
) -> Response {
    let (secret, visitor) = (trim_link_secret(&secret), SignInContext::in_browser(&app, peer.ip(), &headers));
    let caller = attempt_key(&app, peer.ip(), &secret);
    if caller.1.is_none()
        && let Some(limit_page) = rate_limit(&app, &caller)
    {
        return limit_page;
    }
    match app.execute(visitor.actor(), ReadInvitation { secret: secret.clone() }, None).await {
        Ok((Ok(()), _)) => render_page(&app, &secret, SignUpInput::default(), None),
        Ok((Err(fault), _)) => refusal_page(&app, &secret, SignUpInput::default(), &fault),
        Err(unavailable) => retry_page(&app, &unavailable.to_string()),
    }
}

async fn sign_up(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    PathParams(secret): PathParams,
    headers: HeaderMap,
    request: Request,
) -> Response {
    let (secret, visitor) = (trim_link_secret(&secret), SignInContext::in_browser(&app, peer.ip(), &headers));
    let caller = attempt_key(&app, peer.ip(), &secret);
    if let Some(limit_page) = rate_limit(&app, &caller) {
        return limit_page;
    }
    let form = match read::form(request.into_body()).await {
        Ok(form) => form,
        Err(error) => return error.into_response(),
    };
    let field = |name: &str| form.get(name).unwrap_or_default();
    let input = SignUpInput { username: field("username"), name: field("name"), email: field("email") };
    // The core refuses the empty password, after it has checked the invitation.
    let is_too_long = field("password").len() > MAX_PASSWORD_BYTES;
    let password = Zeroizing::new(if is_too_long { "" } else { field("password") }.to_owned());
    let question = UseInvitation {
        secret: secret.clone(),
        username: input.username.to_owned(),
        name: input.name.to_owned(),
        email: input.email.to_owned(),
        password: password.clone(),
    };
    // Waiting for reachable peers shortens the time in which they can accept the same use again.
    match app.execute(visitor.actor(), question, Some(brief_write_concern())).await {
        Ok((Ok(user), _)) => {
            app.component::<InvitationAttempts>().0.refund(&caller, REFILL_MS);
            sign_in(&app, visitor, &user, password).await
        }
        Ok((Err(InvitationFault::Invalid(invalid)), _)) if is_too_long && invalid.field == "password" => {
            let problem = app.text.join.password_too_long(MAX_PASSWORD_BYTES).to_plain_text();
            render_page(&app, &secret, input, Some(("password", problem)))
        }
        Ok((Err(fault), _)) => {
            if !matches!(fault, InvitationFault::Invalid(_)) {
                let id = UserInvitation::id_from_secret(&secret);
                app.audit_refusal(&visitor.actor(), UseInvitation::NAME, id, &fault.to_string());
            }
            refusal_page(&app, &secret, input, &fault)
        }
        Err(unavailable) => unavailable_page(&app, &unavailable.to_string()),
    }
}

/// Signs the new user in as the sign-in page does, so that the same policies apply.
async fn sign_in(app: &PageContext, visitor: SignInContext<'_>, user: &str, password: Zeroizing<String>) -> Response {
    match visitor.log_in(user, password).await {
        Ok(Ok(SignInStep::Complete(_, cookies))) => {
            let mut response = see_other(&app.site().url_for(LANDING_PAGE));
            cookies.append_to(response.headers_mut());
            response
        }
        Ok(Ok(SignInStep::NeedsSecondFactor(ticket))) => {
            second_factor::begin(app, &format!("to={LANDING_PAGE}"), &ticket, false)
        }
        // The account exists, so the form must not be submitted again.
        Ok(Err(_)) | Err(_) => sign_in_and_return(app, LANDING_PAGE),
    }
}
