//! Sign-in with `Authorization: Negotiate` (RFC 4559). The challenge has the ordinary sign-in form as its body, which a
//! browser without a ticket displays.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, RawQuery};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::header::{AUTHORIZATION, CACHE_CONTROL, HeaderValue, SET_COOKIE, WWW_AUTHENTICATE};
use hyper::{HeaderMap, StatusCode};
use symbolon_base::ports::{AcceptError, Acceptor, VerifiedTicket};
use symbolon_base::telemetry::SignInMethod;
use symbolon_core::login::{
    FirstFactorResult, KerberosFault, LogInWithKerberos, MayAutoStartKerberos, NegotiateToken, TokenFault,
};
use symbolon_core::oauth::NeedsFreshSignIn;
use symbolon_core::request::{Actor, Question};
use zeroize::Zeroizing;

use super::sign_in::{SignInContext, SignInStep, TICKET_COOKIE, TICKET_MAX_AGE_S};
use super::sign_in_pages::{
    local_return_path, query_or_default, redirect_page, render_sign_in, show_sign_in, signed_in_page,
};
use crate::app::App;
use crate::app::client_address::GuessSource;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::error::ApiError;
use crate::middleware::read::brief_write_concern;
use crate::middleware::routing::{Routes, get};
use crate::pages::PageContext;
use crate::pages::problem::unavailable_page;
use crate::session::read_session_cookie;

const SCHEME: &str = "Negotiate";
/// The cookie that suspends automatic sign-in after the user has signed out, and its lifetime.
const SIGNED_OUT_COOKIE: &str = "symbolon_signed_out";
const SIGNED_OUT_MAX_AGE_S: u64 = 12 * 3600;
/// Invalid tickets from one address, and valid tickets of one principal, in one burst.
const TICKET_BURST: u64 = 50;
/// The time until one more is allowed. It is multiplied by the number of nodes, since each counts separately.
const REFILL_MS: u64 = 10_000;

pub fn routes() -> Routes {
    Routes::new().route("/ui/sign-in/kerberos", get(start_kerberos_sign_in))
}

/// The rate limits in front of the acceptor and behind it.
struct TicketLimits {
    failures: Limiter<GuessSource>,
    /// Each sign-in replicates an entry, and costs its client nothing.
    sign_ins: Limiter<String>,
}

impl Component for TicketLimits {
    fn new(key: BucketHashKey) -> TicketLimits {
        TicketLimits { failures: Limiter::new(TICKET_BURST, key), sign_ins: Limiter::new(TICKET_BURST, key) }
    }
}

/// Why a request with a token opens no session.
enum NegotiateFailure {
    Token(TokenFault),
    /// The acceptor rejected the ticket for this reason.
    Rejected(String),
    Refused(KerberosFault),
    RateLimited,
    /// The user must enroll a second factor, which requires a fresh sign-in.
    MustEnroll,
    Unavailable(String),
}

impl From<ApiError> for NegotiateFailure {
    fn from(error: ApiError) -> NegotiateFailure {
        match error.status {
            503 => NegotiateFailure::Refused(KerberosFault::NotReady),
            _ => NegotiateFailure::Unavailable(error.message),
        }
    }
}

/// Whether a Kerberos sign-in is possible on this node, and would satisfy the request in `query`.
pub(super) async fn is_kerberos_offered(app: &App, peer: SocketAddr, query: &str) -> bool {
    let has_keys = |acceptor: &Arc<dyn Acceptor>| acceptor.has_keys();
    if !app.acceptor.as_ref().is_some_and(has_keys) || app.handle.view().kerberos_directory().is_none() {
        return false;
    }
    let (actor, request) = (Actor::Anonymous(peer.ip().to_string()), NeedsFreshSignIn { query: query.to_owned() });
    local_return_path(query).is_some() || matches!(app.execute(actor, request, None).await, Ok((false, _)))
}

/// Adds the cookie that keeps the sign-in page from undoing a sign-out.
pub(super) fn mark_signed_out(app: &App, mut response: Response) -> Response {
    if app.handle.view().directory().is_some_and(|directory| !directory.kerberos_realm.is_empty()) {
        let cookie = app.set_cookie(&app.cookie_name(SIGNED_OUT_COOKIE), "1", "Lax", SIGNED_OUT_MAX_AGE_S);
        response.headers_mut().append(SET_COOKIE, cookie);
    }
    response
}

/// The sign-in page. It requests a ticket if Kerberos sign-in is automatic for this browser.
pub(super) async fn sign_in_page(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let visitor = SignInContext::in_browser(&app, peer.ip(), &headers);
    let request = query_or_default(query.as_deref().unwrap_or_default());
    // A user who returns from the second factor has abandoned that sign-in, and may want another account.
    let has_signed_out = [SIGNED_OUT_COOKIE, TICKET_COOKIE].iter().any(|name| visitor.read_cookie(name).is_some());
    let question = MayAutoStartKerberos { cookie: read_session_cookie(&app, &headers), has_signed_out };
    let is_automatic = is_kerberos_offered(&app, peer.0, request).await
        && matches!(app.execute(visitor.actor(), question, None).await, Ok((true, _)));
    match is_automatic.then(|| negotiate_token(&headers)) {
        None | Some(Some(Err(TokenFault::NotKerberos))) => show_sign_in(app, peer, RawQuery(query), headers).await,
        Some(None) => {
            let form = show_sign_in(app, peer, RawQuery(query), headers).await;
            if form.status() == StatusCode::OK { with_challenge(form) } else { form }
        }
        Some(Some(token)) => handle_token(&app, visitor, peer, request, token).await,
    }
}

/// The target of the Kerberos button, and the entry point for scripts.
async fn start_kerberos_sign_in(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let request = query_or_default(query.as_deref().unwrap_or_default());
    if !is_kerberos_offered(&app, peer.0, request).await {
        return render_sign_in(&app, peer, request, "", Some(app.text.upstreams.unknown())).await;
    }
    match negotiate_token(&headers) {
        Some(token) => {
            handle_token(&app, SignInContext::in_browser(&app, peer.ip(), &headers), peer, request, token).await
        }
        None => with_challenge(render_sign_in(&app, peer, request, "", Some(app.text.kerberos.no_ticket())).await),
    }
}

/// The request's token. `None` if it has no `Negotiate` header.
fn negotiate_token(headers: &HeaderMap) -> Option<Result<NegotiateToken, TokenFault>> {
    let header = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ');
    let (_, encoded) = header.filter(|(scheme, _)| scheme.eq_ignore_ascii_case(SCHEME))?;
    let bytes = STANDARD.decode(encoded.trim()).map_err(|_| TokenFault::NotKerberos);
    Some(bytes.and_then(|bytes| NegotiateToken::parse(&bytes)))
}

fn with_challenge(mut form: Response) -> Response {
    *form.status_mut() = StatusCode::UNAUTHORIZED;
    form.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(SCHEME));
    form.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    form
}

/// Signs the user in, or shows the form without a challenge, so that the browser does not try again.
async fn handle_token(
    app: &PageContext,
    visitor: SignInContext<'_>,
    peer: ConnectInfo<SocketAddr>,
    request: &str,
    token: Result<NegotiateToken, TokenFault>,
) -> Response {
    let mut subject = String::new();
    let signed_in = async {
        let token = token.map_err(NegotiateFailure::Token)?;
        let VerifiedTicket { principal, output } = verify(visitor, &token).await?;
        let question = LogInWithKerberos { principal, authenticator: token.authenticator_hash() };
        subject = question.subject();
        let mut response = next_step_page(app, visitor, request, log_in(visitor, question).await?).await?;
        let reply = Some(token.response_token(&output)).filter(|reply| !reply.is_empty());
        let reply = reply.and_then(|reply| HeaderValue::try_from([SCHEME, &STANDARD.encode(reply)].join(" ")).ok());
        response.headers_mut().extend(reply.map(|reply| (WWW_AUTHENTICATE, reply)));
        if visitor.read_cookie(SIGNED_OUT_COOKIE).is_some() {
            response
                .headers_mut()
                .append(SET_COOKIE, app.set_cookie(&app.cookie_name(SIGNED_OUT_COOKIE), "", "Lax", 0));
        }
        Ok::<_, NegotiateFailure>(response)
    };
    let failure = match signed_in.await {
        Ok(response) => return response,
        Err(failure) => failure,
    };
    app.metrics.count_sign_in(SignInMethod::Kerberos, failure.metric_label());
    if let Some(reason) = failure.audit_reason() {
        app.audit_refusal(&visitor.actor(), LogInWithKerberos::NAME, subject, &reason);
    }
    let text = &app.text.kerberos;
    let problem = match failure {
        NegotiateFailure::Refused(fault @ KerberosFault::NotReady) => {
            return unavailable_page(app, &fault.to_string());
        }
        NegotiateFailure::Token(TokenFault::NotKerberos) => text.no_ticket(),
        NegotiateFailure::Token(TokenFault::TooLarge) => text.too_large(),
        NegotiateFailure::Refused(KerberosFault::OtherRealm | KerberosFault::NoUser) => text.no_user(),
        NegotiateFailure::Refused(KerberosFault::Disabled) => app.text.upstreams.disabled(),
        NegotiateFailure::Refused(KerberosFault::Ended) => app.text.upstreams.ended(),
        // Local users need the form during an outage, too.
        NegotiateFailure::Refused(KerberosFault::DirectorySilent) => text.no_directory(),
        NegotiateFailure::Refused(KerberosFault::Off | KerberosFault::Replayed) => text.rejected(),
        NegotiateFailure::Rejected(_) | NegotiateFailure::Unavailable(_) => text.rejected(),
        NegotiateFailure::RateLimited => text.too_many(),
        NegotiateFailure::MustEnroll => text.must_enroll(),
    };
    render_sign_in(app, peer, request, "", Some(problem)).await
}

/// Passes the token to the acceptor, unless too many from this address were invalid.
async fn verify(visitor: SignInContext<'_>, token: &NegotiateToken) -> Result<VerifiedTicket, NegotiateFailure> {
    let (app, TicketLimits { failures, .. }) = (visitor.app, visitor.app.component::<TicketLimits>());
    let acceptor = app.acceptor.as_ref().ok_or(NegotiateFailure::Refused(KerberosFault::Off))?;
    let source = app.guess_source(visitor.address);
    let refill_ms = REFILL_MS * app.node_count();
    if !app.charge_guess(failures, source, refill_ms) {
        return Err(NegotiateFailure::RateLimited);
    }
    let verified = match acceptor.verify(token.for_acceptor()).await {
        // Returning early skips the refund below, so only rejected tickets count against the address.
        Err(AcceptError::Rejected(problem)) => return Err(NegotiateFailure::Rejected(problem)),
        Err(AcceptError::Unavailable(problem)) => Err(NegotiateFailure::Unavailable(problem)),
        Ok(ticket) => Ok(ticket),
    };
    source.iter().for_each(|source| failures.refund(source, refill_ms));
    verified
}

async fn log_in(visitor: SignInContext<'_>, request: LogInWithKerberos) -> Result<SignInStep, NegotiateFailure> {
    let (app, principal) = (visitor.app, request.principal.to_lowercase());
    let (sign_ins, refill_ms) = (&app.component::<TicketLimits>().sign_ins, REFILL_MS * app.node_count());
    if !sign_ins.try_acquire(principal.clone(), refill_ms, app.clock.now().tick) {
        return Err(NegotiateFailure::RateLimited);
    }
    // The authenticator's use is replicated before the user is signed in.
    match app.execute(visitor.actor(), request, Some(brief_write_concern())).await.map_err(ApiError::from)?.0 {
        Ok(FirstFactorResult::In(logged_in)) => {
            Ok(visitor.complete_sign_in(logged_in, LogInWithKerberos::NAME).await?)
        }
        Ok(FirstFactorResult::Half(ticket)) => Ok(SignInStep::NeedsSecondFactor(ticket.0)),
        Err(fault) => {
            if fault == KerberosFault::Replayed {
                // An attacker with a captured header must not exhaust the user's allowance.
                sign_ins.refund(&principal, refill_ms);
            }
            Err(NegotiateFailure::Refused(fault))
        }
    }
}

/// The page that leads to the request, or to the second factor.
async fn next_step_page(
    app: &PageContext,
    visitor: SignInContext<'_>,
    request: &str,
    step: SignInStep,
) -> Result<Response, NegotiateFailure> {
    let step = match step {
        SignInStep::NeedsSecondFactor(ticket) if local_return_path(request).is_none() => visitor
            .try_trusted_browser(request, ticket.clone())
            .await?
            .unwrap_or(SignInStep::NeedsSecondFactor(ticket)),
        step => step,
    };
    let ticket: Zeroizing<String> = match step {
        SignInStep::Complete(session, cookies) => return Ok(signed_in_page(app, request, session, cookies).await),
        SignInStep::NeedsSecondFactor(ticket) => ticket,
    };
    // Any other ticket is for an enrollment.
    visitor.read_ticket(ticket.clone()).await?.map_err(|_| NegotiateFailure::MustEnroll)?;
    // Browsers omit the `Strict` cookie on a redirect that began at an app's site, so a page continues instead.
    let next = format!("{}/ui/sign-in/second?{request}", app.site().root);
    let mut response = redirect_page(app, app.text.common.one_moment(), next);
    let cookie = app.set_cookie(&app.cookie_name(TICKET_COOKIE), &ticket, "Strict", TICKET_MAX_AGE_S);
    response.headers_mut().append(SET_COOKIE, cookie);
    Ok(response)
}

impl NegotiateFailure {
    /// The metric label.
    fn metric_label(&self) -> &'static str {
        match self {
            NegotiateFailure::Token(TokenFault::NotKerberos) => "no_ticket",
            NegotiateFailure::Token(TokenFault::TooLarge) | NegotiateFailure::Rejected(_) => "bad_ticket",
            NegotiateFailure::Refused(KerberosFault::Replayed) => "replayed",
            NegotiateFailure::Refused(KerberosFault::OtherRealm | KerberosFault::NoUser) => "stranger",
            NegotiateFailure::Refused(KerberosFault::Disabled) => "disabled",
            NegotiateFailure::Refused(KerberosFault::Ended) => "account_ended",
            NegotiateFailure::Refused(KerberosFault::DirectorySilent) => "directory_silent",
            NegotiateFailure::Refused(KerberosFault::Off | KerberosFault::NotReady)
            | NegotiateFailure::Unavailable(_) => "unavailable",
            NegotiateFailure::RateLimited => "too_many_guesses",
            NegotiateFailure::MustEnroll => "enrollment_required",
        }
    }

    /// The reason in the audit log. A browser without a ticket leaves no entry.
    fn audit_reason(&self) -> Option<String> {
        Some(match self {
            NegotiateFailure::Token(TokenFault::NotKerberos) => return None,
            NegotiateFailure::Token(TokenFault::TooLarge) => "the Kerberos ticket exceeds the size limit".to_owned(),
            NegotiateFailure::Rejected(problem) | NegotiateFailure::Unavailable(problem) => {
                // The library's messages quote names from the token.
                let problem: String = problem.chars().filter(|letter| !letter.is_control()).take(400).collect();
                format!("the Kerberos ticket could not be verified: {problem}")
            }
            NegotiateFailure::Refused(fault) => fault.to_string(),
            NegotiateFailure::RateLimited => {
                "too many Kerberos tickets for this user or from this IP address".to_owned()
            }
            NegotiateFailure::MustEnroll => {
                "the user must set up a second factor, which Kerberos does not allow".to_owned()
            }
        })
    }
}
