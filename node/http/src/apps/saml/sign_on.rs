//! The endpoints at which browsers sign in to SAML apps.

use std::net::SocketAddr;

use axum::extract::{ConnectInfo, RawQuery, Request};
use axum::response::Response;
use hyper::{HeaderMap, StatusCode};
use symbolon_base::saml::{Binding, ParseError, parse_request};
use symbolon_core::apps::saml::{AcceptRequest, NameIdSource, SignOn, SignOnStep, UnsignedResponse};
use symbolon_core::config::MAX_SAML_REQUEST_BYTES;
use symbolon_core::oauth::Authorization;
use symbolon_core::request::{Actor, Question};
use symbolon_core::state::Client;
use symbolon_core::uri;

use crate::login::pending;
use crate::login::sign_in_pages::{retry_page, return_to_app};
use crate::middleware::read::{self, BodyError, FormFields, PathParams};
use crate::pages::PageContext;
use crate::pages::problem::{problem_page, unavailable_page};
use crate::pages::response::see_other;
use crate::session::read_session_cookie;

/// Leaves room for Base64, percent-encoding and the `RelayState`.
const MAX_FORM_BYTES: usize = 2 * MAX_SAML_REQUEST_BYTES;
const SIGN_INS_METRIC: &str = "symbolon_saml_sign_ins_total";

/// One request from a browser for one app.
struct SignOnRequest {
    app: PageContext,
    actor: Actor,
    id: String,
}

/// The HTTP-Redirect binding.
pub(super) async fn redirect_binding(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    PathParams(id): PathParams,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let flow = SignOnRequest::new(app, peer, id);
    match flow.validate_request(query.unwrap_or_default().as_bytes(), Some(Binding::Redirect)).await {
        Ok(query) => flow.sign_on(query, &headers).await,
        Err(rejection) => *rejection,
    }
}

/// The HTTP-POST binding. Browsers send no `SameSite=Lax` cookie with a form from another site, so this continues with
/// a `GET` request.
pub(super) async fn post_binding(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    PathParams(id): PathParams,
    request: Request,
) -> Response {
    let flow = SignOnRequest::new(app, peer, id);
    let form = match read::body(request.into_body(), MAX_FORM_BYTES).await {
        Ok(form) => form,
        Err(BodyError::TooLarge) => return flow.reject(ParseError::TooLarge),
        Err(_) => return flow.reject(ParseError::Encoding),
    };
    match flow.validate_request(&form, Some(Binding::Post)).await {
        Ok(query) => {
            see_other(&flow.app.site().url_for(&format!("/saml/{}/continue?{query}", uri::encode(&flow.id))))
        }
        Err(rejection) => *rejection,
    }
}

/// An IdP-initiated sign-in. A request from an app that was given this URL by mistake is handled as at `sso`.
pub(super) async fn idp_initiated(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    PathParams(id): PathParams,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let flow = SignOnRequest::new(app, peer, id);
    match flow.validate_request(query.unwrap_or_default().as_bytes(), None).await {
        Ok(query) => flow.sign_on(query, &headers).await,
        Err(rejection) => *rejection,
    }
}

/// Continues after the sign-in pages, or after the HTTP-POST binding.
pub(super) async fn resume_sign_on(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    PathParams(id): PathParams,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    SignOnRequest::new(app, peer, id).sign_on(query.unwrap_or_default(), &headers).await
}

impl SignOnRequest {
    fn new(app: PageContext, peer: SocketAddr, id: String) -> SignOnRequest {
        SignOnRequest { app, actor: Actor::Anonymous(peer.ip().to_string()), id }
    }

    /// Validates the parameters, and returns the query of the sign-in. Without a binding, the `AuthnRequest` is optional.
    async fn validate_request(&self, parameters: &[u8], binding: Option<Binding>) -> Result<String, Box<Response>> {
        let fields = FormFields::parse(parameters).map_err(|_| self.reject(ParseError::Encoding))?;
        let parse = |binding| match fields.all("SAMLRequest").collect::<Vec<_>>()[..] {
            [encoded] => parse_request(encoded, binding),
            _ => Err(ParseError::Encoding),
        };
        let binding = binding.or_else(|| fields.get("SAMLRequest").map(|_| Binding::Redirect));
        let request = binding.map(parse).transpose().map_err(|error| self.reject(error))?;
        let relay_state = fields.get("RelayState").map(str::to_owned);
        let question = AcceptRequest { app: self.id.clone(), request, relay_state };
        match self.app.execute(self.actor.clone(), question, None).await {
            Ok((outcome, _)) => outcome.map_err(|outcome| self.authorization_page(&outcome).into()),
            // This page must not reload automatically, because a reload would lose the posted form's parameters.
            Err(unavailable) => Err(unavailable_page(&self.app, &unavailable.to_string()).into()),
        }
    }

    async fn sign_on(&self, query: String, headers: &HeaderMap) -> Response {
        let app = &self.app;
        let request = SignOn { app: self.id.clone(), query, cookie: read_session_cookie(app, headers) };
        match app.execute(self.actor.clone(), request, None).await {
            Ok((SignOnStep::Respond(response), _)) => self.respond(*response).await,
            Ok((SignOnStep::Page(outcome), _)) => self.authorization_page(&outcome),
            Ok((SignOnStep::NoNameId { app: name, user, source }, _)) => {
                let text = &app.text.saml;
                let reason = "the user lacks the value that the app's saml_name_id requires";
                self.record_denial(&user, reason);
                let lead = match source {
                    NameIdSource::Email => text.needs_email(&name, app.site().url_for("/ui/account")),
                    NameIdSource::Claim => text.needs_identifier(&name),
                    NameIdSource::Sub | NameIdSource::Username => text.needs_username(&name),
                };
                problem_page(app, StatusCode::FORBIDDEN, app.text.barred.headline(&name), lead)
            }
            Err(unavailable) => retry_page(app, &unavailable.to_string()),
        }
    }

    async fn respond(&self, response: UnsignedResponse) -> Response {
        let (app, status, user) = (&self.app, response.status, response.user.clone());
        let form = app.signing_queue.sign(true, || response.sign(&app.crypto)).await;
        if let Authorization::Post { .. } = form {
            self.count_sign_in(status.name());
            if let Some(problem) = status.problem() {
                app.audit_rejected_request(&self.actor, &self.id, problem.to_owned());
            }
            if let Some(user) = user {
                app.audit_event(&Actor::User(user), SignOn::NAME, self.id.clone());
            }
        }
        self.authorization_page(&form)
    }

    fn authorization_page(&self, outcome: &Authorization) -> Response {
        let app = &self.app;
        match outcome {
            Authorization::SignIn { request, .. } => return pending::redirect_to_sign_in(app, request),
            Authorization::NotNow(reason) => return retry_page(app, reason),
            Authorization::Barred(denied) => self.record_denial(&denied.user, denied.why.name()),
            Authorization::Broken { problem, .. } => {
                self.count_sign_in("invalid_request");
                app.audit_rejected_request(&self.actor, &self.id, (*problem).to_owned());
            }
            _ => {}
        }
        return_to_app(app, outcome)
    }

    fn reject(&self, error: ParseError) -> Response {
        let app = self.app.handle.view().get::<Client>(&self.id).map(|client| client.name.clone());
        self.authorization_page(&Authorization::Broken {
            app,
            problem: error.message(),
            received: String::new(),
            reason: None,
        })
    }

    fn record_denial(&self, user: &str, reason: &str) {
        self.count_sign_in("denied");
        self.app.audit_refusal(&Actor::User(user.to_owned()), SignOn::NAME, self.id.clone(), reason);
    }

    fn count_sign_in(&self, outcome: &'static str) {
        self.app.metrics.labeled_counter(SIGN_INS_METRIC, [("outcome", outcome)]).increment(1);
    }
}
