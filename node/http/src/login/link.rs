//! The pages behind invitation and password reset links. Opening a link does not consume it, because email scanners
//! open each link, some of them twice. The link's token moves into a cookie, so that it is not in the page's URL.

mod cookies;

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::HeaderMap;
use serde::Deserialize;
use serde_json::json;
use symbolon_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_base::telemetry::SignInMethod;
use symbolon_core::login::webauthn::PublicKeyCredential;
use symbolon_core::login::{
    AccountFault, AddPasskeyByLink, DemandSecondFactor, LinkFault, LinkInfo, LinkPurpose, LoginFault,
    NewPasskeyByLink, OpenLinkSession, OpenSession, ReadLink, ReadLinkOwner, ReissueSession, Session,
    SetPasswordByLink,
};
use symbolon_core::request::{Actor, Question};
use zeroize::Zeroizing;

use self::cookies::{OpenedLinks, is_link_char, is_link_token, link_id};
use super::pending::ReturnTarget;
use super::second_factor;
use super::sign_in::{SignInContext, SignInStep};
use super::sign_in_pages::{redirect_page, retry_page};
use crate::i18n::sentence::SafeHtml;
use crate::login::{new_password, pending};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::{self, FormFields, Json, PathParams, brief_write_concern};
use crate::middleware::routing::{Routes, get, post};
use crate::pages::problem::{problem_page, unavailable_page};
use crate::pages::response::{reject_form, render, see_other};
use crate::pages::{PageContext, Site};
use crate::session::read_session_cookie;

/// The page to which an opened link redirects.
pub(crate) const PAGE_PATH: &str = "/ui/link";
/// The form field in which a page names its link. The page's script copies it into the query string.
const LINK_FIELD: &str = "link";

pub fn routes() -> Routes {
    Routes::new()
        .route("/ui/link", get(show).post(set_password))
        .route("/ui/link/{value}", get(open_link))
        .route("/ui/link/passkey", post(passkey_options))
        .route("/ui/link/passkey/answer", post(register_passkey))
}

#[derive(Template)]
#[template(path = "link.html")]
struct LinkPage<'a> {
    site: Site,
    /// The origin of the issuer, at which passkeys work.
    origin: &'a str,
    link_id: String,
    /// The login name.
    user: &'a str,
    /// The given name, or another name of the user.
    name: &'a str,
    /// Whether the link is an invitation.
    is_new: bool,
    min_password_chars: usize,
    problem: Option<SafeHtml<'a>>,
}

impl LinkPage<'_> {
    fn password_help(&self) -> SafeHtml<'_> {
        match self.is_new {
            true => self.site.text.link.help(self.min_password_chars),
            false => self.site.text.password.new_password_help(self.min_password_chars),
        }
    }
}

/// The holder of a valid link, who has presented a second factor if they have one.
struct LinkUser<'a> {
    app: &'a PageContext,
    visitor: SignInContext<'a>,
    links: OpenedLinks,
    link: Zeroizing<String>,
    session: Option<Session>,
    link_info: LinkInfo,
}

/// Moves the link's token into a cookie.
async fn open_link(app: PageContext, PathParams(value): PathParams, headers: HeaderMap) -> Response {
    // Some mail programs include the period or bracket that follows a URL in the link.
    let value = value.trim_matches(|char| !is_link_char(char));
    if !is_link_token(value) {
        return invalid_link_page(&app, &LinkFault::Damaged);
    }
    let mut response = see_other(&app.site().url_for(PAGE_PATH));
    OpenedLinks::read(&app, &headers).set_latest(&app, value, response.headers_mut());
    response
}

impl<'a> LinkUser<'a> {
    /// Reads the link that a form names, or the latest link if there is no form. Users with a second factor are sent
    /// to present it first, and come back.
    async fn find(
        app: &'a PageContext,
        visitor: SignInContext<'a>,
        form: Option<&FormFields>,
    ) -> Result<LinkUser<'a>, Response> {
        let links = OpenedLinks::read(app, visitor.headers);
        let id = form.and_then(|form| form.get(LINK_FIELD));
        // A form that names no link may belong to any open link.
        let is_ambiguous = form.is_some() && id.is_none() && links.has_earlier_links();
        let link = links.find(id);
        let Some(link) = link.filter(|_| !is_ambiguous) else {
            return Err(problem_page(
                app,
                StatusCode::BAD_REQUEST,
                app.text.link.missing(),
                app.text.link.missing_lead(),
            ));
        };
        let session = match read_session_cookie(app, visitor.headers) {
            Some(cookie) => app.execute(visitor.actor(), OpenLinkSession(OpenSession { cookie }), None).await.ok(),
            None => None,
        };
        let session = session.and_then(|(opened, _)| opened.ok());
        let request = ReadLink { link: link.clone(), session: session.clone() };
        let opened = match app.execute(visitor.actor(), request, None).await {
            Ok((Ok(opened), _)) => opened,
            Ok((Err(fault), _)) => return Err(reject_link(app, visitor.actor(), &link, &fault).await),
            Err(unavailable) => return Err(retry_page(app, &unavailable.to_string())),
        };
        let link_user = LinkUser { app, visitor, links, link, session, link_info: opened };
        match &link_user.link_info.ticket {
            Some(ticket) => Err(link_user.resume_after_redirect(second_factor::begin(
                app,
                &format!("to={PAGE_PATH}"),
                &ticket.0,
                false,
            ))),
            None => Ok(link_user),
        }
    }

    /// Like [`LinkUser::find`], for a request of the page's script.
    async fn from_script_request(
        app: &'a PageContext,
        visitor: SignInContext<'a>,
        query: Option<String>,
    ) -> Result<LinkUser<'a>, ApiError> {
        let fields = FormFields::parse(query.unwrap_or_default().as_bytes())?;
        LinkUser::find(app, visitor, Some(&fields)).await.map_err(|_| LinkFault::Void.into())
    }

    /// Makes this link the one that the page shows when the browser returns from a redirect.
    fn resume_after_redirect(&self, mut redirect: Response) -> Response {
        self.links.set_latest(self.app, &self.link, redirect.headers_mut());
        redirect
    }

    fn page(&self, problem: Option<SafeHtml<'_>>) -> Response {
        let view = self.app.handle.view();
        let user = &self.link_info.user;
        let name = view.user(user).and_then(|user| {
            user.profile.given_name.as_deref().filter(|name| !name.trim().is_empty()).or(user.profile.name.as_deref())
        });
        let page = LinkPage {
            site: self.app.site(),
            origin: &self.app.origin,
            link_id: link_id(&self.link),
            user,
            name: name.unwrap_or(view.user_name(user)),
            is_new: self.link_info.purpose == LinkPurpose::Invitation,
            min_password_chars: view.min_password_chars(),
            problem,
        };
        if page.problem.is_some() { reject_form(&page) } else { render(&page) }
    }

    /// Consumes the link. That ends all sessions of its user, so the response starts a new one.
    async fn redeem<Q>(&self, request: Q, next: SuccessResponseFn) -> Result<Response, ApiError>
    where
        Q: Question<Answer = Result<Session, LinkFault>>,
    {
        let (app, user) = (self.app, &self.link_info.user);
        let (answer, receipt) = app.execute(self.visitor.actor(), request, Some(brief_write_concern())).await?;
        let session = match answer {
            Ok(session) => session,
            Err(fault) => {
                app.audit_refusal(&self.visitor.actor(), Q::NAME, user.clone(), &fault.to_string());
                let refused = ApiError::from(fault);
                app.metrics.count_sign_in(SignInMethod::Link, refused.error);
                return Err(refused);
            }
        };
        app.notify_user_logout(user);
        let logged_in = app.execute(self.visitor.actor(), ReissueSession { session, receipt }, None).await?.0?;
        if !logged_in.session.meets_policy(&app.handle.view()) {
            return self.continue_with_enrolment(logged_in.session).await;
        }
        let SignInStep::Complete(session, cookies) = self.visitor.complete_sign_in(logged_in, Q::NAME).await? else {
            return Err(LinkFault::NotReady.into());
        };
        let mut response = next(app, pending::resume_target(self.visitor, session, self.link_info.app.clone()).await);
        cookies.append_to(response.headers_mut());
        self.links.remove(app, &self.link, response.headers_mut());
        Ok(pending::clear_request(app, self.visitor.headers, response))
    }

    /// Leads a user who has just set their password to the second factor that a policy requires.
    async fn continue_with_enrolment(&self, session: Session) -> Result<Response, ApiError> {
        let app = self.app;
        let query = match (pending::stored_request(self.visitor), self.link_info.purpose) {
            (Some(request), _) => request,
            (None, LinkPurpose::Invitation) => "to=/ui/my-apps".to_owned(),
            (None, LinkPurpose::Reset) => "to=/ui/account".to_owned(),
        };
        let question = DemandSecondFactor { session, is_permitted: self.link_info.permits_enrolment };
        let ticket = app.execute(self.visitor.actor(), question, None).await?.0?;
        let mut response = second_factor::begin(app, &query, &ticket.0, false);
        self.links.remove(app, &self.link, response.headers_mut());
        Ok(response)
    }
}

/// Builds the response after a password or a passkey has been set.
type SuccessResponseFn = fn(&PageContext, Option<ReturnTarget>) -> Response;

/// The address that continues an app's request. Without one, a new user finds the app on the page of their apps.
fn resume_url(app: &PageContext, target: Option<ReturnTarget>) -> Option<String> {
    let ReturnTarget::Request(request) = target? else { return None };
    Some(app.site().url_for(&format!("/authorize?{request}")))
}

/// Records an attempt to open an expired or invalidated link, and returns the page that explains the refusal.
pub(crate) async fn reject_link(app: &PageContext, actor: Actor, link: &str, fault: &LinkFault) -> Response {
    if matches!(fault, LinkFault::Ended | LinkFault::Void) {
        let request = ReadLinkOwner { link: Zeroizing::new(link.to_owned()) };
        if let Ok((Ok(user), _)) = app.execute(actor.clone(), request, None).await {
            app.audit_refusal(&actor, SetPasswordByLink::NAME, user, &fault.to_string());
        }
    }
    invalid_link_page(app, fault)
}

/// The page for a link that is not valid, with what its holder can do.
fn invalid_link_page(app: &PageContext, fault: &LinkFault) -> Response {
    let (text, site) = (&app.text.link, app.site());
    let (status, headline, lead) = match fault {
        LinkFault::NotReady => return retry_page(app, &fault.to_string()),
        LinkFault::Damaged => (StatusCode::BAD_REQUEST, text.damaged(), text.damaged_lead()),
        LinkFault::Ended => (StatusCode::GONE, text.ended(), text.ended_lead()),
        LinkFault::Account(AccountFault::Login(LoginFault::ProviderSignInRequired)) => {
            (StatusCode::FORBIDDEN, app.text.upstreams.failed(), app.text.upstreams.unconfirmed())
        }
        LinkFault::Void | LinkFault::SecondFactorFirst | LinkFault::Account(_) => {
            (StatusCode::GONE, text.used(), text.used_lead(site.url_for("/ui/account")))
        }
    };
    let contact = (!site.help.is_empty()).then(|| app.text.forgot.ask(&site.help));
    problem_page(app, status, headline, SafeHtml::join([lead].into_iter().chain(contact), " "))
}

async fn show(app: PageContext, ConnectInfo(peer): ConnectInfo<SocketAddr>, headers: HeaderMap) -> Response {
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    match LinkUser::find(&app, visitor, None).await {
        Ok(link_user) => link_user.page(None),
        Err(response) => response,
    }
}

async fn set_password(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let password = Zeroizing::new(form.get("new").unwrap_or_default().to_owned());
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    let link_user = LinkUser::find(&app, visitor, Some(&form)).await?;
    let refused =
        || link_user.page(Some(new_password::rejection_message(&app, &link_user.link_info.user, &password)));
    if password.len() > MAX_PASSWORD_BYTES {
        return Err(refused());
    }
    let (link, session, user) = (link_user.link.clone(), link_user.session.clone(), link_user.link_info.user.clone());
    let next: SuccessResponseFn = match link_user.link_info.purpose {
        LinkPurpose::Invitation => |app, target| match resume_url(app, target) {
            Some(address) => redirect_page(app, app.text.sign_in.done(), address),
            None => see_other(&app.site().url_for("/ui/my-apps?done=password")),
        },
        LinkPurpose::Reset => |app, target| pending::redirect_to_sign_in_methods(app, target),
    };
    link_user.redeem(SetPasswordByLink { link, user, session, password: password.clone() }, next).await.map_err(
        |error| {
            match error.error {
                "invalid" => refused(),
                "link_void" => invalid_link_page(&app, &LinkFault::Void),
                // The second factor was presented too long ago.
                "sign_in_again" => link_user.resume_after_redirect(see_other(&app.site().url_for(PAGE_PATH))),
                _ => unavailable_page(&app, &error.message),
            }
        },
    )
}

/// Options for `navigator.credentials.create()`.
async fn passkey_options(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    let LinkUser { link, session, link_info: opened, .. } =
        LinkUser::from_script_request(&app, visitor, query).await?;
    let request = NewPasskeyByLink { link, session, user: opened.user };
    let options = app.execute(visitor.actor(), request, None).await?.0?;
    let mut response = axum::Json(options).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

async fn register_passkey(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    Json(PasskeyRegistration { name, credential }): Json<PasskeyRegistration>,
) -> Result<Response, ApiError> {
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    let link_user = LinkUser::from_script_request(&app, visitor, query).await?;
    let (link, session, user) = (link_user.link.clone(), link_user.session.clone(), link_user.link_info.user.clone());
    let request = AddPasskeyByLink { link, user, session, name, answer: credential };
    let next: SuccessResponseFn = |app, target| {
        let next = resume_url(app, target).unwrap_or_else(|| app.site().url_for("/ui/my-apps?done=passkey"));
        let mut response = axum::Json(json!({ "next": next })).into_response();
        no_store(response.headers_mut());
        response
    };
    link_user.redeem(request, next).await
}

impl From<LinkFault> for ApiError {
    fn from(fault: LinkFault) -> ApiError {
        match fault {
            LinkFault::Damaged | LinkFault::Ended | LinkFault::Void => {
                ApiError::new(410, "link_void", fault.to_string())
            }
            LinkFault::SecondFactorFirst => AccountFault::SignInAgain.into(),
            LinkFault::NotReady => ApiError::new(503, "unavailable", fault.to_string()).retryable(),
            LinkFault::Account(fault) => fault.into(),
        }
    }
}

/// A passkey that a browser created, with the name that the user chose for it.
#[derive(Deserialize)]
pub(crate) struct PasskeyRegistration {
    pub(crate) name: String,
    pub(crate) credential: PublicKeyCredential,
}
