//! The page on which users request a password reset link by email, which they receive if they may reset their own
//! password. To prevent account enumeration, the response is the same for every name and does not wait for the
//! lookup.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_base::formats::date::Zone;
use symbolon_base::runtime::task;
use symbolon_core::login::{ForgotPassword, ForgotPasswordForApp, ForgotPasswordMail, RequestedResetLink};
use symbolon_core::request::{Actor, Question};
use symbolon_core::state::Activity;

use super::pending;
use super::session::MAX_USERNAME_BYTES;
use super::sign_in_pages::query_or_default;
use crate::app::App;
use crate::app::client_address::GuessSource;
use crate::app::component::Component;
use crate::i18n::sentence::SafeHtml;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read;
use crate::middleware::routing::{Routes, get};
use crate::pages::mails::{MailKind, Recipient};
use crate::pages::problem::unavailable_page;
use crate::pages::response::{reject_form, render, render_form_result, see_other};
use crate::pages::zone::browser_zone;
use crate::pages::{PageContext, Site};

/// The maximum number of reset mails that one user gets in a burst, whichever name or address the requests use.
const MAIL_BURST: u64 = 3;
/// The time until one more mail is allowed. It is multiplied by the number of nodes, since each counts separately.
const MAIL_REFILL_MS: u64 = 20 * 60 * 1000;
/// Requests in one burst from one network address, for any names.
const ADDRESS_BURST: u64 = 20;
const ADDRESS_REFILL_MS: u64 = 60 * 1000;

pub fn routes() -> Routes {
    Routes::new().route("/ui/forgot-password", get(show).post(submit))
}

/// The rate limits on password reset emails.
pub(crate) struct ResetMailLimits {
    /// The limit per login name. The response hides that it was reached, which would reveal that two names belong to
    /// one user.
    to_user: Limiter<String>,
    /// The limit per network address. A request counts whether or not the name exists.
    from_address: Limiter<GuessSource>,
}

impl Component for ResetMailLimits {
    fn new(key: BucketHashKey) -> ResetMailLimits {
        ResetMailLimits { to_user: Limiter::new(MAIL_BURST, key), from_address: Limiter::new(ADDRESS_BURST, key) }
    }
}

#[derive(Template)]
#[template(path = "forgot-password.html")]
struct ForgotPasswordPage<'a> {
    site: Site,
    request: &'a str,
    problem: Option<SafeHtml<'a>>,
}

#[derive(Template)]
#[template(path = "forgot-password-sent.html")]
struct ResetMailSentPage<'a> {
    site: Site,
    request: &'a str,
    typed: &'a str,
}

async fn show(app: PageContext, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let request = query_or_default(&query);
    match app.mailer.is_configured() {
        true => pending::store_request(
            &app,
            request,
            render(&ForgotPasswordPage { site: app.site(), request, problem: None }),
        ),
        // The sign-in page names the contact for help.
        false => see_other(&format!("{}/ui/sign-in?{request}", app.site().root)),
    }
}

async fn submit(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    request: Request,
) -> Result<Response, ApiError> {
    let zone = browser_zone(request.headers());
    let form = read::form(request.into_body()).await?;
    let field = |name: &str| form.get(name).unwrap_or_default();
    let (query, typed) = (query_or_default(field("request")), field("username").trim());
    let app = app.for_request(query);
    let reject =
        |problem| reject_form(&ForgotPasswordPage { site: app.site(), request: query, problem: Some(problem) });
    if typed.is_empty() || typed.len() > MAX_USERNAME_BYTES {
        return Ok(reject(app.text.forgot.nobody()));
    }
    if !app.mailer.is_configured() {
        return Ok(see_other(&format!("{}/ui/sign-in?{query}", app.site().root)));
    }
    if !app.handle.view().may(Activity::Issue(app.clock.now())) {
        return Ok(unavailable_page(&app, "this node is not ready"));
    }
    let refill_ms = ADDRESS_REFILL_MS * app.node_count();
    let ResetMailLimits { from_address, .. } = app.component::<ResetMailLimits>();
    if !app.charge_guess(from_address, app.guess_source(peer.ip()), refill_ms) {
        let reason = "too many password reset requests from this IP address";
        app.audit_refusal(&Actor::Anonymous(peer.ip().to_string()), ForgotPassword::NAME, String::new(), reason);
        return Ok((StatusCode::TOO_MANY_REQUESTS, reject(app.text.forgot.too_many())).into_response());
    }
    let page = render_form_result(&ResetMailSentPage { site: app.site(), request: query, typed });
    let question = ForgotPasswordForApp { typed: typed.to_owned(), app: pending::client_id_from_query(query) };
    // The lookup runs in the background, so that the response time does not reveal whether the account exists.
    task::spawn(send_reset_mail((*app).clone(), peer.ip(), question, app.accept_language.clone(), zone));
    Ok(page)
}

/// Sends the mail, if there is one to send. Otherwise the audit log records why, but omits a name that belongs to no
/// user.
async fn send_reset_mail(
    app: Arc<App>,
    address: IpAddr,
    question: ForgotPasswordForApp,
    languages: String,
    zone: Zone,
) {
    let actor = Actor::Anonymous(address.to_string());
    let subject = {
        let (view, typed) = (app.handle.view(), &question.typed);
        let user = view.find_user(typed).or_else(|| view.find_by_unverified_address(typed));
        user.map(|name| name.to_string()).unwrap_or_default()
    };
    let refuse = |reason: &str| app.audit_refusal(&actor, ForgotPassword::NAME, subject.clone(), reason);
    let found = match app.execute(actor.clone(), question, None).await {
        Ok((found, _)) => found,
        Err(unavailable) => return refuse(&unavailable.to_string()),
    };
    let no_link = "password reset by email requires a verified email address and a local password, and is not \
                   available to administrators";
    let (user, email, link) = match found {
        Some(ForgotPasswordMail::ResetLink(RequestedResetLink { user, email, link })) => (user, email, Some(link)),
        Some(ForgotPasswordMail::PasskeyReminder { user, email }) => (user, email, None),
        None if subject.is_empty() => return refuse("no user has this username or verified email address"),
        None => return refuse(no_link),
    };

    let now = app.clock.now().tick;
    if !app.component::<ResetMailLimits>().to_user.try_acquire(user.clone(), MAIL_REFILL_MS * app.node_count(), now) {
        return refuse("too many password reset emails were sent to this user recently");
    }

    let kind = match &link {
        Some(link) => {
            app.audit_event(&actor, ForgotPassword::NAME, user.clone());
            MailKind::ForgotPassword(link.into())
        }
        None => {
            refuse(no_link);
            MailKind::PasskeyReminder
        }
    };
    app.mailer.send_in_background(app.compose_in_zone(Recipient { user, email }, &languages, zone, &kind));
}
