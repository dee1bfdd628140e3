//! The check endpoints, which a proxy calls for every request to a protected site.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, Weak};

use arc_swap::{ArcSwap, Guard};
use axum::extract::ConnectInfo;
use axum::response::Response;
use hyper::header::{COOKIE, SET_COOKIE};
use hyper::http::request::Parts;
use metrics::Counter;
use symbolon_core::apps::forward_auth::{
    self, CheckEndpoint, CheckOptions, CheckResult, CheckScope, CheckedRequest, EndpointKind, ProxyCheck,
    ProxyDecision, ProxyVerdict, ValidCookieCache,
};
use symbolon_core::login::{AppPasswordDenial, LogIn};
use symbolon_core::oauth::Authorize;
use symbolon_core::request::{Actor, Context, Outcome, Question, WorkResults};
use symbolon_core::state::{AppProtocol, BypassAddress, Client, View};
use symbolon_core::time::Tick;

use super::address::{self, AddressSource};
use super::{response, site};
use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};

/// A client repeats its request until it is fixed, so each kind of audit or log entry is written once in this time.
const LOG_INTERVAL_MS: u64 = 3_600_000;

/// The state that checks share.
pub(crate) struct CheckState {
    /// The weak reference keeps another view from getting the same address.
    admissions: ArcSwap<(Weak<View>, ValidCookieCache)>,
    counters: [OnceLock<Counter>; CheckResult::COUNT],
    /// Limits entries by their kind, app, and user or session.
    log_limiter: Limiter<(&'static str, String, String)>,
}

impl Component for CheckState {
    fn new(key: BucketHashKey) -> CheckState {
        CheckState { admissions: ArcSwap::default(), counters: Default::default(), log_limiter: Limiter::new(1, key) }
    }
}

impl CheckState {
    /// Whether an entry of this kind may be written now.
    pub(super) fn may_log_entry(&self, kind: &'static str, id: &str, subject: &str, now: Tick) -> bool {
        self.log_limiter.try_acquire((kind, id.to_owned(), subject.to_owned()), LOG_INTERVAL_MS, now)
    }

    /// The cache of validated cookies for exactly this view.
    fn admission_cache(&self, view: &Arc<View>) -> Guard<Arc<(Weak<View>, ValidCookieCache)>> {
        let latest = self.admissions.load();
        if std::ptr::eq(latest.0.as_ptr(), Arc::as_ptr(view)) {
            return latest;
        }
        // Any new view may contain a revocation, so it starts with an empty cache.
        let fresh = Arc::new((Arc::downgrade(view), ValidCookieCache::default()));
        self.admissions.store(fresh.clone());
        Guard::from_inner(fresh)
    }
}

/// Whether a path is that of a check endpoint.
pub fn is_check_path(path: &str) -> bool {
    CheckEndpoint::parse(path).is_some()
}

/// Answers a request for which [`is_check_path`] is true. It bypasses the router, because it accepts every method and must
/// be cheap. No rate limit applies: all checks come from the proxy's address, and no credential here can be guessed.
pub async fn handle_check(app: &App, request: Parts) -> Response {
    let Some(endpoint) = request.uri.path_and_query().and_then(|target| CheckEndpoint::parse(target.as_str())) else {
        return response::deny_response(CheckResult::BadRequest);
    };
    let relays_redirects = endpoint.kind.relays_redirects();

    let client = address_source(&endpoint, &request).map(|source| address::client_address(app, &request, source));
    let checked = decide(app, &endpoint, &request, client.and_then(|client| client.reported())).await;
    if let (Some(id), Some(client)) = (&checked.app, client) {
        address::record(app, id, client);
    }

    let response = match checked.decision {
        ProxyDecision::Verdict(verdict) => {
            let id = checked.app.as_deref().or(endpoint.app.as_deref()).unwrap_or_default();
            record_check(app, &request, id, &verdict);
            log_misconfiguration(app, &endpoint, &request, verdict.result());
            response::check_response(verdict, relays_redirects, &request.headers)
        }
        ProxyDecision::Exempt(exemption) => {
            check_counter(app, exemption.name()).increment(1);
            response::allow_public_path(&request.headers)
        }
        ProxyDecision::SitePath(path) if relays_redirects => {
            let headers = forwarded_headers(&endpoint, &request).collect();
            // Boxing keeps the size of this future out of all other checks.
            Box::pin(site::serve_in_check(app, caller(&request), path, headers)).await
        }
        ProxyDecision::SitePath(_) => response::deny_unrouted_site_path(),
    };
    adapt_to_proxy(response, endpoint.kind, &request)
}

/// Decides from the published view, unless that lacks data. Only the replica can query peers.
async fn decide(
    app: &App,
    endpoint: &CheckEndpoint<'_>,
    request: &Parts,
    address: Option<BypassAddress>,
) -> CheckedRequest {
    let options = CheckOptions { app: endpoint.app.as_deref(), scope: endpoint.kind.scope(), address };
    {
        let view = app.handle.view();
        let known = WorkResults::default();
        let on = Context::new(&view, &known, app.clock.now(), &app.crypto);
        let cache = app.component::<CheckState>().admission_cache(&view);
        let outcome = forward_auth::check_request(&on, &cache.1, options, forwarded_headers(endpoint, request));
        if let Outcome::Done { answer, .. } = outcome {
            return answer;
        }
    }

    let headers = forwarded_headers(endpoint, request).collect();
    let question = ProxyCheck { app: options.app.map(str::to_owned), scope: options.scope, address, headers };
    let answer = Box::pin(app.execute_on_replica(caller(request), question, None)).await;
    answer.map_or(CheckedRequest::refused(CheckResult::Unavailable), |(checked, _)| checked)
}

fn forwarded_headers<'a>(
    endpoint: &'a CheckEndpoint<'a>,
    request: &'a Parts,
) -> impl Iterator<Item = (&'a str, &'a [u8])> {
    let headers = request.headers.iter().map(|(name, value)| (name.as_str(), value.as_bytes()));
    endpoint.forwarded(request.method.as_str(), headers)
}

/// How far `X-Forwarded-For` is trusted at an endpoint. `None` if no decision there depends on the address.
fn address_source(endpoint: &CheckEndpoint<'_>, request: &Parts) -> Option<AddressSource> {
    let is_set_by_proxy = match endpoint.kind {
        EndpointKind::Check | EndpointKind::Status => return None,
        // Installed configurations for nginx, and for Envoy, which appends a path, may pass on the client's header.
        EndpointKind::CheckAll => endpoint.appended.is_empty(),
        EndpointKind::StatusAll => endpoint.appended.is_empty() && has_option(request, "address=forwarded"),
        EndpointKind::Ingress => false,
        EndpointKind::Relay | EndpointKind::Subrequest | EndpointKind::Envoy => true,
    };

    Some(match is_set_by_proxy {
        true if endpoint.is_behind_tunnel => AddressSource::Tunnel,
        true => AddressSource::Proxy,
        false => AddressSource::Untrusted,
    })
}

fn has_option(request: &Parts, option: &str) -> bool {
    request.uri.query().is_some_and(|query| query.split('&').any(|pair| pair == option))
}

/// Adds and removes the response headers that depend on the kind of proxy.
fn adapt_to_proxy(mut response: Response, kind: EndpointKind, request: &Parts) -> Response {
    if kind == EndpointKind::Ingress {
        // The sign-in starts at the site's own path, so this cookie would never be used or deleted.
        response.headers_mut().remove(SET_COOKIE);
    }
    if !response.status().is_success() {
        return response;
    }

    if kind.scope() == CheckScope::WholeSite || has_option(request, "cookies=app") {
        response.headers_mut().extend(response::app_cookies(&request.headers).map(|cookies| (COOKIE, cookies)));
    }
    if kind == EndpointKind::Envoy {
        response::list_envoy_removals(response.headers_mut());
    }
    response
}

fn check_counter(app: &App, result: &'static str) -> Counter {
    app.metrics.labeled_counter("symbolon_forward_auth_checks_total", [("result", result)])
}

fn caller(request: &Parts) -> Actor {
    let peer = request.extensions.get::<ConnectInfo<SocketAddr>>();
    Actor::Anonymous(peer.map(|peer| peer.0.ip().to_string()).unwrap_or_default())
}

/// Counts a check, and writes the audit and log entries that are due.
fn record_check(app: &App, request: &Parts, id: &str, verdict: &ProxyVerdict) {
    let result = verdict.result();
    let counter = || check_counter(app, result.name());
    app.component::<CheckState>().counters[result as usize].get_or_init(counter).increment(1);
    let is_due = |kind, user: &str| app.component::<CheckState>().may_log_entry(kind, id, user, app.clock.now().tick);
    if let ProxyVerdict::Session(user) | ProxyVerdict::AppPassword(user, _) = verdict
        && user.lacks_groups
        && is_due("groups", "")
    {
        tracing::warn!(
            app = id,
            "a user has too many groups for Remote-Groups: list those that the app needs in token_groups"
        );
    }
    match verdict {
        ProxyVerdict::AppPassword(_, user) if is_due(result.name(), user) => {
            app.audit_event(&Actor::User(user.to_string()), forward_auth::RecordSiteSignIn::NAME, id.to_owned());
        }
        ProxyVerdict::WrongPassword { user, denial } => match denial {
            AppPasswordDenial::Denied(why) if is_due(why.name(), user) => {
                app.audit_refusal(&Actor::User(user.clone()), Authorize::NAME, id.to_owned(), why.name());
            }
            AppPasswordDenial::Denied(_) => {}
            _ => {
                // Invented names share one entry, so that they cannot fill the limiter.
                let known = if app.handle.view().user(user).is_some() { user.as_str() } else { "" };
                if is_due(denial.name(), known) {
                    let why = format!("the app password for {id} is incorrect, expired or revoked");
                    app.audit_refusal(&caller(request), LogIn::NAME, user.clone(), &why);
                }
            }
        },
        _ => {}
    }
}

/// Logs a refusal that suggests a mistake in the configuration of the proxy or the app.
fn log_misconfiguration(app: &App, endpoint: &CheckEndpoint<'_>, request: &Parts, result: CheckResult) {
    use CheckResult::{BadRequest, HostConflict, OriginConflict, RetiredHost, UnknownHost, WrongSite};
    if !matches!(result, BadRequest | HostConflict | OriginConflict | RetiredHost | UnknownHost | WrongSite) {
        return;
    }

    // Invented IDs and hosts must not fill the limiter, so only existing apps have entries of their own.
    let id = endpoint.app.as_deref();
    let view = app.handle.view();
    let exists = |id: &str| view.get::<Client>(id).is_some_and(|app| app.protocol() == AppProtocol::ForwardAuth);
    let state = app.component::<CheckState>();
    if !id.is_none_or(exists) || !state.may_log_entry(result.name(), id.unwrap_or(""), "", app.clock.now().tick) {
        return;
    }

    let forwarded = forwarded_headers(endpoint, request).find(|(name, _)| *name == "x-forwarded-host");
    let host = endpoint.ingress_host().or_else(|| str::from_utf8(forwarded?.1).ok());
    let why = response::explanation(result);
    tracing::warn!(app = id, ?host, why, "rejected a forward auth check");
}
