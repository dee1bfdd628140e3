//! The pages on which a user sets up the second factor that a policy requires. The browser has no session yet, only an
//! enrolment ticket, which no other page accepts.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{HeaderMap, SET_COOKIE};
use serde::Deserialize;
use serde_json::json;
use symbolon_core::login::webauthn::PublicKeyCredential;
use symbolon_core::login::{
    BeginAuthenticatorEnrolment, BeginPasskeyEnrolment, Enrol, EnrolmentProof, EnrolmentResult, EnrolmentStatus,
    FactorToEnrol, LoginFault, PlainRecoveryCodes, ReadEnrolment, ReadEnrolmentLink, ReissueSession,
    VerifySecondFactor,
};
use symbolon_core::oauth::Form;
use symbolon_core::request::{Actor, Question};
use zeroize::Zeroizing;

use super::{AuthenticatorPage, AuthenticatorSecret, RecoveryCodesPage, with_cookies};
use crate::login::enrolment::{ENROLMENT_COOKIE, PAGE_PATH, STAY_SIGNED_IN_SUFFIX};
use crate::login::sign_in::{Cookies, SignInContext, SignInStep};
use crate::login::sign_in_pages::{MAX_APP_REQUEST_BYTES, next_url, query_or_default};
use crate::login::{link, shown_user};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::{self, Json, PathParams, brief_write_concern};
use crate::middleware::routing::{Routes, get, post};
use crate::pages::problem::unavailable_page;
use crate::pages::response::{render, see_other};
use crate::pages::{PageContext, Site};

/// The cookie with the enrolment link that the browser opened. It is `Lax`, because links come from other sites.
const LINK_COOKIE: &str = "symbolon_enrollment_link";
const LINK_MAX_AGE_S: u64 = 3600;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/enroll/{value}", get(open_link))
        .route(PAGE_PATH, get(show_page))
        .route("/ui/sign-in/enroll/authenticator", post(begin_authenticator))
        .route("/ui/sign-in/enroll/authenticator/confirm", post(confirm_authenticator))
        .route("/ui/sign-in/enroll/passkey", post(begin_passkey))
        .route("/ui/sign-in/enroll/passkey/answer", post(confirm_passkey))
}

#[derive(Template)]
#[template(path = "enrolment.html")]
struct EnrolmentPage<'a> {
    site: Site,
    user: &'a str,
    request: &'a str,
    needs_link: bool,
}

#[derive(Template)]
#[template(path = "enrolment-link.html")]
struct LinkPage<'a> {
    site: Site,
    user: &'a str,
}

/// A browser with a valid enrolment ticket.
struct EnrollingUser<'a> {
    app: &'a PageContext,
    visitor: SignInContext<'a>,
    proof: EnrolmentProof,
    user: String,
    needs_link: bool,
}

impl<'a> EnrollingUser<'a> {
    async fn find(app: &'a PageContext, visitor: SignInContext<'a>) -> Result<EnrollingUser<'a>, ApiError> {
        let cookie = visitor.read_cookie(ENROLMENT_COOKIE).unwrap_or_default();
        let ticket = Zeroizing::new(cookie.trim_end_matches(STAY_SIGNED_IN_SUFFIX).to_owned());
        let proof = EnrolmentProof { ticket, link: visitor.read_cookie(LINK_COOKIE) };
        let EnrolmentStatus { user, needs_link } =
            app.execute(visitor.actor(), ReadEnrolment(proof.clone()), None).await?.0?;
        Ok(EnrollingUser {
            app,
            visitor: visitor.with_stay_signed_in(cookie.ends_with(STAY_SIGNED_IN_SUFFIX)),
            proof,
            user,
            needs_link,
        })
    }

    /// Like [`EnrollingUser::find`], for a form that must have been shown to the same user.
    async fn from_form(
        app: &'a PageContext,
        visitor: SignInContext<'a>,
        form: &Form,
    ) -> Result<EnrollingUser<'a>, Response> {
        let enrollee = EnrollingUser::find(app, visitor)
            .await
            .map_err(|error| failure_response(app, pending_request(form), &error))?;
        shown_user::mismatch_page(app, form.get(shown_user::SHOWN_USER_FIELD), &enrollee.user)
            .map_or(Ok(enrollee), Err)
    }

    /// Stores the factor and signs the user in. Returns their recovery codes, and the address at which they continue.
    async fn enrol(
        &self,
        factor: FactorToEnrol,
        request: &str,
    ) -> Result<(PlainRecoveryCodes, String, Cookies), ApiError> {
        let (app, actor) = (self.app, Actor::User(self.user.clone()));
        let question = Enrol { proof: self.proof.clone(), user: self.user.clone(), factor };
        let (answer, receipt) = app.execute(actor.clone(), question, Some(brief_write_concern())).await?;
        let EnrolmentResult { session, codes } = answer.inspect_err(|fault| {
            app.audit_refusal(&actor, Enrol::NAME, self.user.clone(), &fault.to_string());
        })?;
        app.notify_user_logout(&self.user);
        // Adding a factor ends all of the user's sessions, so this browser needs a new one.
        let logged_in = app.execute(actor, ReissueSession { session, receipt }, None).await?.0?;
        let SignInStep::Complete(session, mut cookies) =
            self.visitor.complete_sign_in(logged_in, VerifySecondFactor::NAME).await?
        else {
            return Err(LoginFault::TooLate.into());
        };
        cookies.delete(app, &[(LINK_COOKIE, "Lax")]);
        Ok((codes, next_url(app, request, session).await, cookies))
    }
}

fn pending_request(form: &Form) -> &str {
    query_or_default(form.get("request").unwrap_or_default())
}

async fn read_form(request: Request) -> Result<Form, ApiError> {
    let body = read::body(request.into_body(), MAX_APP_REQUEST_BYTES).await?;
    Form::parse(&body).map_err(|error| ApiError::new(400, "invalid", error.description))
}

/// The response to a step that failed. Without a valid ticket, the user signs in again.
fn failure_response(app: &PageContext, request: &str, error: &ApiError) -> Response {
    match error.status {
        503 => unavailable_page(app, &error.message),
        403 => see_other(&app.site().url_for(&format!("{PAGE_PATH}?{request}"))),
        _ => see_other(&app.site().url_for(&format!("/ui/sign-in?{request}"))),
    }
}

/// Keeps an enrolment link in a cookie until its user has signed in.
async fn open_link(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    PathParams(value): PathParams,
    headers: HeaderMap,
) -> Response {
    // Some mail programs include the punctuation that follows a URL.
    let value = value.trim_matches(|char: char| !char.is_ascii_alphanumeric() && char != '-' && char != '_');
    let question = ReadEnrolmentLink { link: Zeroizing::new(value.to_owned()) };
    let actor = SignInContext::in_browser(&app, peer.ip(), &headers).actor();
    let user = match app.execute(actor.clone(), question, None).await {
        Ok((Ok(user), _)) => user,
        Ok((Err(fault), _)) => return link::reject_link(&app, actor, value, &fault).await,
        Err(unavailable) => return unavailable_page(&app, &unavailable.to_string()),
    };
    let mut response = render(&LinkPage { site: app.site(), user: &user });
    response
        .headers_mut()
        .append(SET_COOKIE, app.set_cookie(&app.cookie_name(LINK_COOKIE), value, "Lax", LINK_MAX_AGE_S));
    response
}

async fn show_page(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let query = query.unwrap_or_default();
    let request = query_or_default(&query);
    match EnrollingUser::find(&app, SignInContext::in_browser(&app, peer.ip(), &headers)).await {
        Ok(EnrollingUser { user, needs_link, .. }) => {
            let status = if needs_link { StatusCode::FORBIDDEN } else { StatusCode::OK };
            (status, render(&EnrolmentPage { site: app.site(), user: &user, request, needs_link })).into_response()
        }
        Err(error) => failure_response(&app, request, &error),
    }
}

async fn begin_authenticator(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, Response> {
    let form = read_form(request).await.map_err(IntoResponse::into_response)?;
    let request = pending_request(&form);
    let app = app.for_request(request);
    let EnrollingUser { visitor, proof, user, .. } =
        EnrollingUser::from_form(&app, SignInContext::in_browser(&app, peer.ip(), &headers), &form).await?;
    let setup = match app.execute(visitor.actor(), BeginAuthenticatorEnrolment(proof), None).await {
        Ok((Ok(setup), _)) => setup,
        Ok((Err(fault), _)) => return Err(failure_response(&app, request, &fault.into())),
        Err(unavailable) => return Err(unavailable_page(&app, &unavailable.to_string())),
    };
    let (site, user, hidden) = (app.site(), user.as_str(), setup.hidden.as_str());
    let start = AuthenticatorSecret::from_setup(&site, user, &setup);
    Ok(render(&AuthenticatorPage { site, user, start, hidden, request, is_enrolment: true, problem: None }))
}

async fn confirm_authenticator(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, Response> {
    let form = read_form(request).await.map_err(IntoResponse::into_response)?;
    let (request, hidden) = (pending_request(&form), form.get("hidden").unwrap_or_default());
    let app = app.for_request(request);
    let enrollee =
        EnrollingUser::from_form(&app, SignInContext::in_browser(&app, peer.ip(), &headers), &form).await?;
    let code = form.get("code").unwrap_or_default().to_owned();
    let factor = FactorToEnrol::Authenticator { hidden: Zeroizing::new(hidden.to_owned()), code };
    match enrollee.enrol(factor, request).await {
        Ok((codes, next, cookies)) => {
            Ok(with_cookies(render(&RecoveryCodesPage { site: app.site(), codes, next }), cookies))
        }
        Err(error) if error.error == "bad_code" => {
            let (site, user, problem) = (app.site(), enrollee.user.as_str(), Some(app.text.authenticator.wrong()));
            let start = AuthenticatorSecret::restore(&app, user, hidden);
            let start = start.ok_or_else(|| failure_response(&app, request, &error))?;
            let page = AuthenticatorPage { site, user, start, hidden, request, is_enrolment: true, problem };
            Err((StatusCode::BAD_REQUEST, render(&page)).into_response())
        }
        Err(error) => Err(failure_response(&app, request, &error)),
    }
}

/// Options for `navigator.credentials.create()`.
async fn begin_passkey(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    _: SameOrigin,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let EnrollingUser { visitor, proof, user, .. } =
        EnrollingUser::find(&app, SignInContext::in_browser(&app, peer.ip(), &headers)).await?;
    shown_user::check_query(query.as_deref(), &user)?;
    let options = app.execute(visitor.actor(), BeginPasskeyEnrolment(proof), None).await?.0?;
    let mut response = axum::Json(options).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

/// A new passkey, and the request for which the user signs in.
#[derive(Deserialize)]
struct NewPasskey {
    name: String,
    credential: PublicKeyCredential,
    #[serde(default)]
    request: String,
}

async fn confirm_passkey(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    _: SameOrigin,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    Json(NewPasskey { name, credential, request }): Json<NewPasskey>,
) -> Result<Response, ApiError> {
    let enrollee = EnrollingUser::find(&app, SignInContext::in_browser(&app, peer.ip(), &headers)).await?;
    shown_user::check_query(query.as_deref(), &enrollee.user)?;
    let (codes, next, cookies) =
        enrollee.enrol(FactorToEnrol::Passkey { name, answer: credential }, &request).await?;
    let codes: Vec<&str> = codes.iter().map(|code| code.as_str()).collect();
    let mut response = axum::Json(json!({ "next": next, "codes": codes })).into_response();
    no_store(response.headers_mut());
    Ok(with_cookies(response, cookies))
}
