//! Cross-origin resource sharing (CORS) for apps that run in a browser. The open endpoints ignore cookies, so a page
//! learns only what any program could request. They allow credentials only at the URLs of Keycloak realms.

use std::sync::Arc;

use axum::response::IntoResponse;
use hyper::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
    ACCESS_CONTROL_REQUEST_HEADERS, HeaderValue, ORIGIN, VARY,
};
use hyper::{HeaderMap, Request, StatusCode};
use symbolon_core::oauth::ClientCertificate;

/// The open endpoints, besides well-known documents and the registrations of clients.
const CORS_ENDPOINTS: [&str; 8] =
    ["/token", "/par", "/revoke", "/userinfo", "/device_authorization", "/register", "/jwks", "/api/pkeys"];

/// Whether pages of any origin may read the responses for this path. Unknown well-known documents are included,
/// because clients probe for them and must be able to read the 404.
pub fn allows_cross_origin(path: &str) -> bool {
    let is_document = path.strip_prefix("/.well-known/").is_some_and(|name| name != "change-password");
    CORS_ENDPOINTS.contains(&path) || path.starts_with("/register/") || is_document
}

/// Makes a response readable. The headers do not depend on the request, because a cache may serve it to any page.
pub fn allow_any_origin(headers: &mut HeaderMap) {
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    let exposed = HeaderValue::from_static("dpop-nonce, www-authenticate, retry-after, x-request-id");
    headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
}

/// The headers of a request that its response repeats if credentials are allowed. keycloak-js sends token requests
/// with credentials, for which browsers accept no wildcards.
pub struct CredentialedCors {
    origin: Option<HeaderValue>,
    headers: Option<HeaderValue>,
}

impl CredentialedCors {
    pub fn from_request<B>(request: &Request<B>) -> CredentialedCors {
        // Unlike a cookie, a client certificate that a browser presents has an effect on these endpoints.
        let has_certificate = request.extensions().get::<Arc<ClientCertificate>>().is_some();
        let header = |name| request.headers().get(name).cloned();
        let origin = header(ORIGIN).filter(|_| !has_certificate);
        CredentialedCors { origin, headers: header(ACCESS_CONTROL_REQUEST_HEADERS) }
    }

    /// Replaces the wildcards that [`allow_any_origin`] and [`preflight`] have set.
    pub fn allow_credentials(self, response: &mut HeaderMap) {
        // The response now depends on the origin, so caches must not share it between origins.
        response.append(VARY, HeaderValue::from_static("origin"));
        let Some(origin) = self.origin else { return };
        response.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        response.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
        if let Some(headers) = self.headers {
            response.insert(ACCESS_CONTROL_ALLOW_HEADERS, headers);
        }
    }
}

/// Answers a preflight request. The wildcard allows any request header except `Authorization`, which must be named.
pub(crate) async fn preflight() -> impl IntoResponse {
    let headers = [
        (ACCESS_CONTROL_ALLOW_HEADERS, "authorization, content-type, dpop, *"),
        (ACCESS_CONTROL_ALLOW_METHODS, "GET,POST,PUT,DELETE"),
        (ACCESS_CONTROL_MAX_AGE, "7200"),
    ];
    (StatusCode::NO_CONTENT, headers)
}
