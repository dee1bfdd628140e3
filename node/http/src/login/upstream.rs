//! Signing in at another OpenID provider: the redirect to it, the callback, and linking its accounts to local users.

use std::net::SocketAddr;

use askama::Template;
use axum::body::Body;
use axum::extract::{ConnectInfo, Path, RawQuery};
use axum::response::{IntoResponse, Response};
use hyper::header::{HeaderValue, SET_COOKIE};
use hyper::{HeaderMap, StatusCode};
use symbolon_base::telemetry::SignInMethod;
use symbolon_core::login::{
    ExternalIdentity, FirstFactorResult, IssuedSession, LinkUpstream, LogInFromUpstream, MAX_LINKED_ACCOUNTS,
    Session, UpstreamFault,
};
use symbolon_core::oauth::{Form, MAX_FORM_BYTES, StartUpstreamSignIn, UpstreamCallback, UpstreamCallbackResult};
use symbolon_core::request::{Actor, Question};
use symbolon_core::uri;

use super::provider_health;
use super::sign_in::{SignInContext, SignInStep, TICKET_COOKIE, TICKET_MAX_AGE_S};
use super::sign_in_pages::{local_return_path, query_or_default, redirect_page, render_sign_in, signed_in_page};
use super::upstream_cookies::AttemptCookies;
use super::{pending, shown_user};
use crate::app::App;
use crate::app::audit_events::AuditSubject;
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::middleware::error::ApiError;
use crate::middleware::read;
use crate::middleware::routing::{Routes, get};
use crate::pages::problem::unavailable_page;
use crate::pages::response::{render, see_other};
use crate::pages::{PageContext, Site};
use crate::session::{CallerSession, from_cookie, sign_in_and_return};

/// The parameters of an authorization response that are used. Only Apple sends `user`.
const RESPONSE_PARAMETERS: [&str; 6] = ["code", "state", "iss", "error", "error_description", "user"];

pub fn routes() -> Routes {
    Routes::new()
        .route("/ui/upstream/{name}", get(redirect_to_provider))
        .route("/ui/upstream/{name}/back", get(callback).post(form_post_callback))
        .route("/ui/upstream/{name}/tie", get(confirm_link).post(start_link))
}

/// The page that reports the result from an upstream provider, or asks whether to continue.
#[derive(Template)]
#[template(path = "upstream.html")]
struct UpstreamPage<'a> {
    site: Site,
    headline: SafeHtml<'a>,
    lead: SafeHtml<'a>,
    action: Option<String>,
}

/// Redirects to the provider. The query is that of the request with which the user continues afterwards.
async fn redirect_to_provider(
    app: PageContext,
    Path(upstream): Path<String>,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let request = query.unwrap_or_default();
    let question = StartUpstreamSignIn { upstream: upstream.clone(), request: request.clone(), ties: None };
    match app.execute(anonymous_actor(peer), question, None).await {
        Ok((Ok(redirect), _)) => AttemptCookies::begin(&app, &headers, &redirect, see_other(&redirect.address)),
        Ok((Err(fault), _)) => {
            provider_health::record_failed_start(&app, upstream, fault);
            failure_page(&app, peer, Some(&request), fault).await
        }
        Err(unavailable) => unavailable_page(&app, &unavailable.to_string()),
    }
}

/// The redirect URI for the provider. The browser may come back to any node.
async fn callback(
    app: PageContext,
    Path(upstream): Path<String>,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let Ok(answer) = Form::parse(query.unwrap_or_default().as_bytes()) else {
        return failure_page(&app, peer, None, UpstreamFault::Damaged).await;
    };
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    let cookies = AttemptCookies::new(&app, &headers, answer.get("state"));
    let question = UpstreamCallback { upstream: upstream.clone(), answer, cookie: cookies.value() };
    let UpstreamCallbackResult { request, ties: link_sid, who: identity, refusal } =
        match app.execute(anonymous_actor(peer), question, None).await {
            Ok((returned, _)) => {
                provider_health::record_callback(&app, &upstream, &returned);
                returned
            }
            Err(unavailable) => return unavailable_page(&app, &unavailable.to_string()),
        };
    let request = request.as_deref();
    let app = app.clone().for_request(request.unwrap_or_default());
    let response = match identity {
        Ok(identity) if link_sid.is_empty() => {
            sign_in(&app, visitor, peer, request.unwrap_or_default(), identity).await
        }
        Ok(identity) => finish_link(&app, peer, &headers, &link_sid, identity).await,
        Err(fault) => {
            if link_sid.is_empty() {
                app.metrics.count_sign_in(SignInMethod::Provider, failure_label(fault));
            }
            let reason = provider_health::audit_reason(fault, refusal);
            app.audit_refusal_message(&anonymous_actor(peer), UpstreamCallback::NAME, upstream, &reason);
            // If the attempt is unknown, the browser may still have the request of the app that sent the user.
            let stored = pending::stored_request(visitor);
            failure_page(&app, peer, request.or(stored.as_deref()).filter(|_| link_sid.is_empty()), fault).await
        }
    };
    // Any outcome ends a recognized attempt. Otherwise the cookie may belong to another tab.
    if request.is_some() { cookies.delete(response) } else { response }
}

/// Receives a response with `response_mode=form_post`, and redirects to [`callback`]. Browsers send no `Lax` cookies
/// with a cross-site POST, but do with the GET that follows. This handler reads no cookie and changes nothing, so it
/// needs no origin check.
async fn form_post_callback(app: PageContext, Path(upstream): Path<String>, body: Body) -> Response {
    if app.handle.view().upstreams().all(|known| known.name != upstream) {
        return error_page(&app, UpstreamFault::Unknown);
    }
    let answer = match read::body(body, MAX_FORM_BYTES).await {
        Ok(body) => Form::parse(&body),
        Err(error) => return ApiError::from(error).into_response(),
    };
    let Ok(answer) = answer else { return error_page(&app, UpstreamFault::Damaged) };
    let used: Vec<_> = RESPONSE_PARAMETERS.into_iter().filter_map(|name| Some((name, answer.get(name)?))).collect();
    let query = serde_urlencoded::to_string(used).expect("pairs of strings make a query");
    see_other(&format!("{}/ui/upstream/{upstream}/back?{query}", app.site().root))
}

/// Signs in the user for whom the provider vouches.
async fn sign_in(
    app: &PageContext,
    visitor: SignInContext<'_>,
    peer: ConnectInfo<SocketAddr>,
    request: &str,
    identity: ExternalIdentity,
) -> Response {
    warn_of_missing_groups(app, &identity);
    let (actor, question) = (visitor.actor(), LogInFromUpstream(identity));
    let subject = AuditSubject::of(&question);
    let mut answer = match app.execute(actor.clone(), question, None).await {
        Ok((answer, _)) => answer,
        Err(unavailable) => return unavailable_page(app, &unavailable.to_string()),
    };
    if let Ok(FirstFactorResult::In(IssuedSession { session, .. })) = &answer
        && is_reauthentication_loop(app, visitor, request, session).await
    {
        answer = Err(UpstreamFault::Unproven);
    }
    // The second-factor ticket is in a `Strict` cookie, which browsers do not send on a redirect that began at
    // another site. An intermediate page therefore continues the sign-in.
    let second_factor_page = |ticket: &str| {
        let next = format!("{}/ui/sign-in/second?{request}", app.site().root);
        let ticket = app.set_cookie(&app.cookie_name(TICKET_COOKIE), ticket, "Strict", TICKET_MAX_AGE_S);
        with_cookie(redirect_page(app, app.text.common.one_moment(), next), ticket)
    };
    match answer {
        Ok(FirstFactorResult::In(logged_in)) => {
            match visitor.complete_sign_in(logged_in, LogInFromUpstream::NAME).await {
                Ok(SignInStep::Complete(session, cookies)) => signed_in_page(app, request, session, cookies).await,
                Ok(SignInStep::NeedsSecondFactor(ticket)) => second_factor_page(&ticket),
                Err(error) => unavailable_page(app, &error.message),
            }
        }
        Ok(FirstFactorResult::Half(ticket)) => second_factor_page(&ticket.0),
        Err(fault) => {
            app.metrics.count_sign_in(SignInMethod::Provider, failure_label(fault));
            app.audit_refusal(&actor, LogInFromUpstream::NAME, subject, &fault.to_string());
            failure_page(app, peer, Some(request), fault).await
        }
    }
}

/// Whether a signed-in user was sent to the provider for a fresh sign-in, and the provider cannot prove one. They
/// would be sent there again and again.
async fn is_reauthentication_loop(
    app: &PageContext,
    visitor: SignInContext<'_>,
    request: &str,
    session: &Session,
) -> bool {
    let is_fresh = session.may_change(&app.handle.view(), app.now());
    if is_fresh || local_return_path(request).is_none() {
        return false;
    }
    let before = from_cookie(app, visitor.headers, visitor.address.to_string()).await;
    before.is_ok_and(|before| before.user == session.user)
}

/// Warns that the configuration depends on groups that the provider did not send.
fn warn_of_missing_groups(app: &App, who: &ExternalIdentity) {
    let view = app.handle.view();
    let provider = view.upstreams().find(|upstream| upstream.name == who.upstream);
    let Some(upstream) = provider.filter(|upstream| upstream.uses_groups()) else { return };
    if who.has_group_overage(upstream) {
        tracing::warn!(
            upstream = who.upstream,
            subject = who.subject,
            "the upstream provider omitted this user's groups because there are too many, so memberships are \
             unchanged. Configure the provider to send only the groups assigned to this server"
        );
    } else if who.has_unreadable_groups(upstream) {
        tracing::warn!(
            upstream = who.upstream,
            subject = who.subject,
            groups_claim = upstream.groups_claim,
            "the upstream provider's groups claim contains values that are not strings, so this user is not in those \
             groups. Configure the provider to send an array of names, or change groups_claim"
        );
    } else if !who.has_groups_claim(upstream) {
        tracing::warn!(
            upstream = who.upstream,
            subject = who.subject,
            groups_claim = upstream.groups_claim,
            received = ?who.claims.keys().collect::<Vec<_>>(),
            "the upstream provider did not send the groups claim, so this user is in none of its groups. If they \
             should be, check scopes and groups_claim, and the claims that the provider releases to this server"
        );
    }
}

/// Asks a signed-in user whether to link an upstream account to their own. This requires a recent sign-in.
async fn confirm_link(
    app: PageContext,
    Path(name): Path<String>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Response {
    let session = match from_cookie(&app, &headers, peer.ip().to_string()).await {
        Ok(session) if session.may_change(&app.handle.view(), app.now()) => session,
        Err(error) if error.status == 503 => return unavailable_page(&app, &error.message),
        Ok(_) | Err(_) => return sign_in_and_return(&app, &format!("/ui/upstream/{name}/tie")),
    };
    let Some(upstream) = app.handle.view().upstreams().find(|upstream| upstream.name == name).cloned() else {
        return ApiError::new(404, "not_found", "no upstream provider with this name is configured").into_response();
    };
    let (site, text) = (app.site(), &app.text.upstreams);
    let lead = text.confirm_lead(upstream.label(), &session.user);
    let action = Some(format!(
        "{}/ui/upstream/{name}/tie?{}={}",
        site.root,
        shown_user::SHOWN_USER_FIELD,
        uri::encode(&session.user)
    ));
    render(&UpstreamPage { site, headline: text.confirm(), lead, action })
}

/// Accepts the user's confirmation, and redirects to the provider.
async fn start_link(
    app: PageContext,
    Path(upstream): Path<String>,
    CallerSession(session): CallerSession,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    if let Err(refused) = shown_user::check_query(query.as_deref(), &session.user) {
        return refused.into_response();
    }
    let actor = Actor::User(session.user.clone());
    match app
        .execute(actor, StartUpstreamSignIn { upstream, request: String::new(), ties: Some(session) }, None)
        .await
    {
        Ok((Ok(redirect), _)) => {
            let page = redirect_page(&app, app.text.common.one_moment(), redirect.address.clone());
            AttemptCookies::begin(&app, &headers, &redirect, page)
        }
        Ok((Err(fault), _)) => error_page(&app, fault),
        Err(unavailable) => unavailable_page(&app, &unavailable.to_string()),
    }
}

/// Links the account to the user who asked for it, if the session in which they did is still open.
async fn finish_link(
    app: &PageContext,
    peer: ConnectInfo<SocketAddr>,
    headers: &HeaderMap,
    link_sid: &[u8],
    identity: ExternalIdentity,
) -> Response {
    let session = match from_cookie(app, headers, peer.ip().to_string()).await {
        Ok(session) if session.sid == link_sid => session,
        Ok(_) => return error_page(app, UpstreamFault::Stale),
        Err(error) if error.status == 503 => return unavailable_page(app, &error.message),
        Err(_) => return error_page(app, UpstreamFault::Stale),
    };
    let user = session.user.clone();
    match app.change_own_account(&user, LinkUpstream { who: identity, session }, None).await {
        Ok((Ok(()), _)) => {
            let (headline, lead) = (app.text.upstreams.done(), app.text.upstreams.done_lead());
            render(&UpstreamPage { site: app.site(), headline, lead, action: None })
        }
        Ok((Err(fault), _)) => error_page(app, fault),
        Err(error) if error.status == 503 => unavailable_page(app, &error.message),
        Err(error) => error.into_response(),
    }
}

/// Explains a failed sign-in: on the sign-in page if possible, where users can try another method.
async fn failure_page(
    app: &PageContext,
    peer: ConnectInfo<SocketAddr>,
    request: Option<&str>,
    fault: UpstreamFault,
) -> Response {
    match request {
        _ if fault == UpstreamFault::NotReady => unavailable_page(app, &fault.to_string()),
        Some(request) if fault != UpstreamFault::Damaged => {
            render_sign_in(app, peer, query_or_default(request), "", Some(describe_fault(&app.text, fault))).await
        }
        _ => error_page(app, fault),
    }
}

fn error_page(app: &PageContext, fault: UpstreamFault) -> Response {
    let (headline, lead) = (app.text.upstreams.failed(), describe_fault(&app.text, fault));
    (StatusCode::BAD_REQUEST, render(&UpstreamPage { site: app.site(), headline, lead, action: None }))
        .into_response()
}

/// The metric label for a failed upstream sign-in.
fn failure_label(fault: UpstreamFault) -> &'static str {
    match fault {
        UpstreamFault::Unknown => "unknown_provider",
        UpstreamFault::Damaged => "damaged",
        UpstreamFault::Stale | UpstreamFault::TooLate => "too_late",
        UpstreamFault::Declined => "declined",
        UpstreamFault::Unreachable => "provider_silent",
        UpstreamFault::Untrue(_) => "untrue",
        UpstreamFault::Stranger => "stranger",
        UpstreamFault::NotAllowed => "not_allowed",
        UpstreamFault::Disabled => "disabled",
        UpstreamFault::Gone => "gone",
        UpstreamFault::MustChange => "password_must_change",
        UpstreamFault::Ended => "account_ended",
        UpstreamFault::Unproven => "unproven",
        UpstreamFault::ProviderSignInRequired => "provider_sign_in_required",
        UpstreamFault::Taken => "taken",
        UpstreamFault::TooMany => "too_many",
        UpstreamFault::NotReady => "unavailable",
    }
}

fn describe_fault(texts: &Texts, fault: UpstreamFault) -> SafeHtml<'_> {
    let text = &texts.upstreams;
    match fault {
        UpstreamFault::Unknown => text.unknown(),
        UpstreamFault::Damaged => text.damaged(),
        UpstreamFault::Stale => text.stale(),
        UpstreamFault::Declined => text.declined(),
        UpstreamFault::Unreachable => text.unreachable(),
        UpstreamFault::Untrue(reason) => text.untrue(&*texts.localize_text(reason)),
        UpstreamFault::Stranger => text.stranger(),
        UpstreamFault::NotAllowed => text.not_allowed(),
        UpstreamFault::Disabled => text.disabled(),
        UpstreamFault::Gone => text.gone(),
        UpstreamFault::MustChange => text.must_change(),
        UpstreamFault::Ended => text.ended(),
        UpstreamFault::Unproven => text.unproven(),
        UpstreamFault::ProviderSignInRequired => text.unconfirmed(),
        UpstreamFault::Taken => text.taken(),
        UpstreamFault::TooLate => text.too_late(),
        UpstreamFault::TooMany => text.too_many(MAX_LINKED_ACCOUNTS),
        UpstreamFault::NotReady => text.not_ready(),
    }
}

fn anonymous_actor(ConnectInfo(peer): ConnectInfo<SocketAddr>) -> Actor {
    Actor::Anonymous(peer.ip().to_string())
}

fn with_cookie(mut response: Response, cookie: HeaderValue) -> Response {
    response.headers_mut().append(SET_COOKIE, cookie);
    response
}
