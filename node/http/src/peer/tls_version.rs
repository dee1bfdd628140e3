//! Middleware that keeps peers on TLS 1.3, although their port also accepts TLS 1.2 from apps and browsers.

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use symbolon_base::net::server::DirectTls12;
use symbolon_core::fault::Reject;

use crate::middleware::error::ApiError;

/// Rejects a request that a peer sent with TLS 1.2, which has no post-quantum key exchange.
pub async fn require_tls13(request: Request, next: Next) -> Result<Response, ApiError> {
    if request.extensions().get::<DirectTls12>().is_some() {
        let reason = "peers must use TLS 1.3: enable it in the proxy between the nodes, or list that in http.proxies";
        return Err(ApiError::new(403, Reject::NotAdmitted.name(), reason));
    }
    Ok(next.run(request).await)
}
