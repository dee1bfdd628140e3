//! Gives a form status 503 if the node was unavailable for its change. Such a form is shown again like one with invalid
//! input, but proxies must retry it on another node, and monitoring must not count it as the user's mistake.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::extract::Request;
use axum::response::Response;
use hyper::StatusCode;
use symbolon_http::app::App;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::routing::Endpoint;

/// A request extension that records whether the node was unavailable for the request's change.
#[derive(Clone, Default)]
pub(crate) struct Unavailability(Arc<AtomicBool>);

impl Unavailability {
    pub(crate) fn record(&self, error: &ApiError) {
        self.0.fetch_or(error.status == StatusCode::SERVICE_UNAVAILABLE.as_u16(), Ordering::Relaxed);
    }
}

/// Calls the handler of a form, and corrects the status of its response.
pub(crate) async fn submit<T>(handler: impl Endpoint<T>, app: Arc<App>, mut request: Request) -> Response {
    let unavailability = Unavailability::default();
    request.extensions_mut().insert(unavailability.clone());

    let mut response = handler.call(request, app).await;
    if response.status() == StatusCode::BAD_REQUEST && unavailability.0.load(Ordering::Relaxed) {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }
    response
}
