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
    self, CheckPath, CheckResult, ForwardAuthCheck, ProxyVerdict, ValidCookieCache,
};
use symbolon_core::login::{AppPasswordDenial, LogIn};
use symbolon_core::oauth::Authorize;
use symbolon_core::request::{Actor, Context, Outcome, Question, WorkResults};
use symbolon_core::state::{AppProtocol, Client, View};
use symbolon_core::time::Tick;

use super::response;
use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};

/// A client repeats its request until it is fixed, so each kind of audit or log entry is written once in this time.
const LOG_INTERVAL_MS: u64 = 3_600_000;

/// The state that checks share.
pub(crate) struct CheckState {
    /// The weak reference keeps another view from getting the same address.
    admissions: ArcSwap<(Weak<View>, ValidCookieCache)>,
    counters: [OnceLock<Counter>; CheckResult::NAMES.len()],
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
    CheckPath::parse(path).is_some()
}

/// Answers a request for which [`is_check_path`] is true. It bypasses the router, because it accepts every method and must
/// be cheap. No rate limit applies: all checks come from the proxy's address, and no credential here can be guessed.
pub async fn handle_check(app: &App, request: Parts) -> Response {
    let Some(path) = CheckPath::parse(request.uri.path()) else {
        return response::deny_response(CheckResult::BadRequest);
    };
    let headers = || path.forwarded(request.headers.iter().map(|(name, value)| (name.as_str(), value.as_bytes())));
    let outcome = {
        let (view, known) = (app.handle.view(), WorkResults::default());
        let on = Context { state: &view, known: &known, now: app.clock.now(), crypto: &app.crypto };
        if path.checks_public_paths && forward_auth::is_public(&on, &path.app, headers()) {
            app.metrics
                .labeled_counter("symbolon_forward_auth_checks_total", [("result", response::PUBLIC_PATH_RESULT)])
                .increment(1);
            return with_app_cookies(response::allow_public_path(&request.headers), &request);
        }
        match forward_auth::check(&on, &app.component::<CheckState>().admission_cache(&view).1, &path.app, headers())
        {
            Outcome::Done { answer, .. } => Some(answer),
            Outcome::Missing(..) | Outcome::Work(_) => None,
        }
    };
    let verdict = match outcome {
        Some(verdict) => verdict,
        // The view alone was not sufficient, and only the replica can query peers.
        None => {
            let question = ForwardAuthCheck { app: path.app.to_string(), headers: headers().collect() };
            let answer = Box::pin(app.execute_on_replica(caller(&request), question, None)).await;
            answer.map_or(ProxyVerdict::Refused(CheckResult::Unavailable), |(verdict, _)| verdict)
        }
    };
    record_check(app, &request, &path, &verdict);
    let mut response = response::check_response(verdict, path.relays_redirects, &request.headers);
    if path.ingress_host.is_some() {
        // The sign-in starts at the site's own path, so this cookie would never be used or deleted.
        response.headers_mut().remove(SET_COOKIE);
    }
    with_app_cookies(response, &request)
}

fn with_app_cookies(mut response: Response, request: &Parts) -> Response {
    let wants_cookies = request.uri.query().is_some_and(|query| query.split('&').any(|pair| pair == "cookies=app"));
    if wants_cookies && response.status().is_success() {
        response.headers_mut().extend(response::app_cookies(&request.headers).map(|cookies| (COOKIE, cookies)));
    }
    response
}

fn caller(request: &Parts) -> Actor {
    let peer = request.extensions.get::<ConnectInfo<SocketAddr>>();
    Actor::Anonymous(peer.map(|peer| peer.0.ip().to_string()).unwrap_or_default())
}

/// Counts a check, and writes the audit and log entries that are due.
fn record_check(app: &App, request: &Parts, path: &CheckPath<'_>, verdict: &ProxyVerdict) {
    let (id, result) = (&*path.app, verdict.result());
    let counter = || app.metrics.labeled_counter("symbolon_forward_auth_checks_total", [("result", result.name())]);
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
        // Only existing apps are logged, for the same reason.
        ProxyVerdict::Refused(CheckResult::WrongSite | CheckResult::OriginConflict | CheckResult::BadRequest)
            if app.handle.view().get::<Client>(id).is_some_and(|app| app.protocol() == AppProtocol::ForwardAuth)
                && is_due(result.name(), "") =>
        {
            let host = path.ingress_host.or_else(|| request.headers.get("x-forwarded-host")?.to_str().ok());
            let why = response::explanation(result);
            tracing::warn!(app = id, ?host, why, "rejected a forward auth check");
        }
        _ => {}
    }
}
