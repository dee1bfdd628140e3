//! Protects against cross-site request forgery (CSRF) by checking that a form comes from a page of this server.
//! Browsers send the page's origin (`Origin`) and its relation to this server (`Sec-Fetch-Site`), and no page can
//! change these headers. Some proxies do, so the error explains how to fix the proxy.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use hyper::HeaderMap;
use hyper::header::{HOST, HeaderName, ORIGIN};
use hyper::http::request::Parts;
use symbolon_base::formats::urls::{is_same_origin, matches_host};
use symbolon_core::uri;

use super::error::ErrorContent;
use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::error::ApiError;

/// The error code for a cross-origin request.
pub(crate) const FOREIGN_ORIGIN_ERROR: &str = "foreign_origin";
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
/// The rate limit for log lines about rejected forms, which any client can cause: the burst size, and the refill time
/// per line.
const LOG_BURST: u64 = 10;
const LOG_REFILL_MS: u64 = 60_000;

/// Limits the log lines about forms that other sites sent.
struct RejectionLogLimiter(Limiter<()>);

impl Component for RejectionLogLimiter {
    fn new(key: BucketHashKey) -> RejectionLogLimiter {
        RejectionLogLimiter(Limiter::new(LOG_BURST, key))
    }
}

/// The request comes from a page of this server, or from no page at all.
pub struct SameOrigin;

impl FromRequestParts<Arc<App>> for SameOrigin {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<SameOrigin, ApiError> {
        match is_own_origin(&parts.headers, &app.origin) {
            true => Ok(SameOrigin),
            false => Err(cross_origin_error(app, &parts.headers)),
        }
    }
}

/// Accepts the issuer's origin regardless of `Host`, since many proxies put their own name there. Accepts the origin
/// of `Host` as well, since users may open a node by another address. The origin `null` identifies no site, so
/// `Sec-Fetch-Site` must then be `same-origin`.
fn is_own_origin(headers: &HeaderMap, issuer_origin: &str) -> bool {
    let sites = headers.get_all(SEC_FETCH_SITE);
    if !sites.iter().all(|site| site == "same-origin" || site == "none") {
        return false;
    }
    let is_same_origin_fetch = headers.get(SEC_FETCH_SITE).is_some_and(|site| site == "same-origin");
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    headers.get_all(ORIGIN).iter().all(|origin| match origin.to_str() {
        Ok("null") => is_same_origin_fetch,
        Ok(origin) => is_same_origin(origin, issuer_origin) || matches_host(origin, host),
        Err(_) => false,
    })
}

/// Whether the browser would drop the session cookie: cookies are `Secure` if the issuer uses HTTPS, but this form's
/// page was loaded over plain HTTP. Browsers exempt loopback addresses.
pub(crate) fn drops_secure_cookies(app: &App, headers: &HeaderMap) -> bool {
    let origin = headers.get(ORIGIN).and_then(|origin| origin.to_str().ok()).unwrap_or_default();
    origin.starts_with("http://") && app.origin.starts_with("https://") && !uri::is_loopback_or_private_scheme(origin)
}

/// The refusal, which also names what a proxy has to change.
fn cross_origin_error(app: &App, headers: &HeaderMap) -> ApiError {
    let header_lines = [HOST, ORIGIN, SEC_FETCH_SITE].map(|name| {
        let values = headers.get_all(&name).iter().map(|value| String::from_utf8_lossy(value.as_bytes()));
        format!("{name}: {}", values.collect::<Vec<_>>().join(", "))
    });
    let (issuer_origin, received) = (&app.origin, header_lines.join("; "));
    let host = uri::without_scheme(issuer_origin);
    let message = format!(
        "the request headers indicate that the form was not submitted from {issuer_origin}. If it was, a reverse proxy is \
         changing them: it must send `Host: {host}`, forward Origin, and not add a Referrer-Policy. Received: \
         {received}"
    );
    ApiError::new(403, FOREIGN_ORIGIN_ERROR, message)
}

/// Logs a rejected cross-origin form. The cause may be a proxy, which only the operator can fix.
pub fn log_rejection(app: &App, told: &ErrorContent) {
    if told.error == FOREIGN_ORIGIN_ERROR
        && app.component::<RejectionLogLimiter>().0.try_acquire((), LOG_REFILL_MS, app.clock.now().tick)
    {
        tracing::warn!(why = told.message, "rejected a cross-origin form submission");
    }
}
