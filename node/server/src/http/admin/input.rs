//! Refuses query parameters and request bodies that an admin route would not read. The OpenAPI tables define what each
//! route accepts, so a new route is covered as soon as it is described.

use std::sync::LazyLock;

use axum::body::Body;
use axum::extract::{MatchedPath, Request};
use axum::middleware::Next;
use axum::response::Response;
use hyper::Method;
use hyper::http::request::Parts;

use crate::http::ApiError;
use crate::http::middleware::read::{self, MAX_JSON_BYTES};
use crate::http::openapi::{AcceptedInput, admin_inputs};

static ROUTES: LazyLock<Vec<AcceptedInput>> = LazyLock::new(admin_inputs);

/// Bodies that contain no input. Some HTTP clients send one with every request.
const EMPTY_BODIES: [&[u8]; 3] = [b"", b"{}", b"null"];

/// The error message for a request with input that its route would not read.
#[derive(Clone)]
struct UnexpectedInput(String);

/// Marks a request that has unexpected input. [`check`] refuses it later, because authorization errors come first.
pub(in crate::http) async fn inspect(request: Request, next: Next) -> Response {
    let (mut parts, mut body) = request.into_parts();
    if let Some(route) = route_of(&parts) {
        let mut problem = unknown_parameter(route, parts.uri.query().unwrap_or_default());
        if problem.is_none() && !route.has_body && !is_empty(std::mem::take(&mut body)).await {
            problem = Some("this route accepts no request body".to_owned());
        }
        if let Some(problem) = problem {
            parts.extensions.insert(UnexpectedInput(problem));
        }
    }
    next.run(Request::from_parts(parts, body)).await
}

/// Refuses a request that [`inspect`] marked. Every extractor that authorizes an admin route calls this.
pub(super) fn check(parts: &Parts) -> Result<(), ApiError> {
    match parts.extensions.get() {
        Some(UnexpectedInput(problem)) => Err(ApiError::new(400, "invalid", problem.as_str())),
        None => Ok(()),
    }
}

fn route_of(parts: &Parts) -> Option<&'static AcceptedInput> {
    let path = parts.extensions.get::<MatchedPath>()?.as_str();
    let method = if parts.method == Method::HEAD { "GET" } else { parts.method.as_str() };
    ROUTES.iter().find(|route| route.path == path && route.method.eq_ignore_ascii_case(method))
}

fn unknown_parameter(route: &AcceptedInput, query: &str) -> Option<String> {
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(query).unwrap_or_default();
    let (name, _) = pairs.into_iter().find(|(name, _)| !route.parameters.contains(name))?;
    Some(match route.parameters.is_empty() {
        true => format!("{name}: this route accepts no query parameters"),
        false => format!("{name}: unknown query parameter; use one of: {}", route.parameters.join(", ")),
    })
}

async fn is_empty(body: Body) -> bool {
    read::body(body, MAX_JSON_BYTES).await.is_ok_and(|bytes| EMPTY_BODIES.contains(&bytes.trim_ascii()))
}
