//! Assigns request IDs, and logs responses.

use axum::response::Response;
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use symbolon_base::telemetry::{RequestId, RequestIdGenerator, RouteGroup};
use symbolon_core::time::Tick;
use symbolon_http::limit::{BucketHashKey, Limiter};

/// The header is never read from a request: a client could then pass its actions off as part of another request.
static X_REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// Any client can cause failures, so the lines about them have a rate limit.
const FAILURE_BURST: u64 = 50;
const FAILURE_REFILL_MS: u64 = 1000;

pub(super) struct RequestLog {
    pub(super) ids: RequestIdGenerator,
    failures: Limiter<()>,
}

/// What the log records about a request. The URL and the error message are omitted, because they can contain secrets.
pub(super) struct RequestSummary {
    pub(super) id: RequestId,
    pub(super) route: RouteGroup,
    /// The code of an API error.
    pub(super) error: Option<&'static str>,
    pub(super) duration_us: u64,
}

impl RequestLog {
    pub(super) fn new(key: BucketHashKey) -> RequestLog {
        RequestLog { ids: RequestIdGenerator::new(&key.0), failures: Limiter::new(FAILURE_BURST, key) }
    }

    /// Adds the request ID to a response, and logs the response.
    pub(super) fn finish(&self, request: RequestSummary, response: &mut Response, now: Tick) {
        let RequestSummary { id, route, error, duration_us } = request;
        let (status, headers) = (response.status().as_u16(), response.headers_mut());
        headers.insert(&X_REQUEST_ID, HeaderValue::from_str(id.as_str()).expect("hexadecimal digits are ASCII"));
        // When a user reports the ID on an error page, the operator must find it at the default log level.
        let is_error_page = status >= 400
            && headers.get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"text/html"));
        if (is_error_page || status == 500) && self.failures.try_acquire((), FAILURE_REFILL_MS, now) {
            tracing::info!(?route, status, error, duration_us, "request failed");
        } else {
            tracing::debug!(?route, status, error, duration_us, "request finished");
        }
    }
}
