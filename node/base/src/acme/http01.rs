//! The plain HTTP port: answers HTTP-01 challenges, and redirects all other requests to the issuer URL.

use std::sync::Arc;

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use hyper::body::Incoming;
use hyper::header::HOST;
use hyper::{Method, Request, StatusCode};

use crate::formats::urls::origin_of;
use crate::net::server::Respond;
use crate::pki::tls::AcmeState;
use crate::ports::BoxFuture;

/// The maximum number of concurrent connections to `acme.http_listen`.
pub const HTTP01_CONNECTIONS: usize = 32;
const CHALLENGE_PATH_PREFIX: &str = "/.well-known/acme-challenge/";

/// Answers requests on `acme.http_listen`.
pub struct Http01Responder(pub Arc<AcmeState>);

impl Http01Responder {
    fn respond(&self, request: &Request<Incoming>) -> Response {
        if ![Method::GET, Method::HEAD].contains(request.method()) {
            return (StatusCode::METHOD_NOT_ALLOWED, [("allow", "GET, HEAD")]).into_response();
        }
        let Some(token) = request.uri().path().strip_prefix(CHALLENGE_PATH_PREFIX) else {
            let target = request.uri().path_and_query().map_or("/", |target| target.as_str());
            // Without a leading slash, the target would become part of the issuer's host or port.
            let target = if target.starts_with('/') { target } else { "/" };
            return Redirect::temporary(&(origin_of(&self.0.settings.issuer) + target)).into_response();
        };
        let host = request.headers().get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        match self.0.challenges.key_authorization(host.split(':').next().unwrap_or_default(), token) {
            Some(text) => text.into_response(),
            None => StatusCode::NOT_FOUND.into_response(),
        }
    }
}

impl Respond for Http01Responder {
    fn answer(self: Arc<Self>, request: Request<Incoming>) -> BoxFuture<Response<Body>> {
        Box::pin(std::future::ready(self.respond(&request)))
    }
}
