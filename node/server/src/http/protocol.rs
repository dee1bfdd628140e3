//! What every responder does for each request: the `Date` header, the `Host` check and panic handling.

use std::cell::RefCell;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::task::Poll;
use std::time::{Duration, UNIX_EPOCH};

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::header::{HOST, HeaderValue};
use hyper::{Request, Version};
use symbolon_core::time::Wall;
use symbolon_http::middleware::error::ApiError;

pub(super) type ResponseFuture<'a> = Pin<Box<dyn Future<Output = Response<Body>> + Send + 'a>>;

/// The `Date` header (RFC 9110, section 6.6.1), by the node's own clock.
pub(super) fn date_header(now: Wall) -> HeaderValue {
    thread_local! {
        /// The second that this thread formatted last, and its header.
        static LAST_DATE: RefCell<Option<(u64, HeaderValue)>> = const { RefCell::new(None) };
    }
    LAST_DATE.with_borrow_mut(|last| match last {
        Some((second, header)) if *second == now.seconds() => header.clone(),
        _ => {
            let date = httpdate::HttpDate::from(UNIX_EPOCH + Duration::from_millis(now.0));
            let header = HeaderValue::try_from(date.to_string()).expect("a date is text");
            *last = Some((now.seconds(), header.clone()));
            header
        }
    })
}

/// RFC 9112, section 3.2: a request of HTTP/1.1 has one Host header, and no request has two.
pub(super) fn has_valid_host_count(request: &Request<Incoming>) -> bool {
    match request.headers().get_all(HOST).iter().count() {
        0 => request.version() < Version::HTTP_11,
        hosts => hosts == 1,
    }
}

/// A panic in a handler fails only that request.
pub(super) async fn catch_panic(mut answer: ResponseFuture<'_>) -> Response<Body> {
    std::future::poll_fn(move |context| {
        match std::panic::catch_unwind(AssertUnwindSafe(|| answer.as_mut().poll(context))) {
            Ok(poll) => poll,
            Err(_) => {
                tracing::error!("a request handler panicked");
                let answer = ApiError::new(500, "internal", "internal error: see this node's log for details");
                Poll::Ready(answer.into_response())
            }
        }
    })
    .await
}
