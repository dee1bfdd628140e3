//! Refuses query parameters and request bodies that an admin route would not read. Each route's declaration defines
//! what it accepts.

use std::sync::LazyLock;

use axum::body::Body;
use axum::extract::{MatchedPath, Request};
use axum::middleware::Next;
use axum::response::Response;
use hyper::http::request::Parts;
use hyper::{Method, Uri};
use serde_json::{Value, json};

use super::page::DEFAULT_PAGE_SIZE;
use crate::api_schema::{AcceptedInput, Operation};
use crate::commit::UnexpectedInput;
use crate::middleware::read::{self, MAX_JSON_BYTES};

static ROUTES: LazyLock<Vec<AcceptedInput>> =
    LazyLock::new(|| super::operations().iter().map(Operation::accepted_input).collect());

/// Parameters that HTTP clients add to bypass caches.
const CACHE_BUSTERS: [&str; 9] = ["_", "_t", "t", "ts", "timestamp", "cb", "cachebust", "cachebuster", "nocache"];

/// Marks a request that has unexpected input. `reject_unexpected` refuses it later, because authorization errors come first.
pub async fn flag_unexpected(request: Request, next: Next) -> Response {
    let (mut parts, mut body) = request.into_parts();
    if let Some(route) = accepted_input(&parts) {
        let mut problem = check_query(route, &mut parts.uri).err();
        if problem.is_none() && !route.has_body && !is_redundant_body(route, std::mem::take(&mut body)).await {
            problem = Some("this route accepts no request body".to_owned());
        }
        if let Some(problem) = problem {
            parts.extensions.insert(UnexpectedInput(problem));
        }
    }
    next.run(Request::from_parts(parts, body)).await
}

fn accepted_input(parts: &Parts) -> Option<&'static AcceptedInput> {
    let path = parts.extensions.get::<MatchedPath>()?.as_str();
    let method = if parts.method == Method::HEAD { "GET" } else { parts.method.as_str() };
    ROUTES.iter().find(|route| route.path == path && route.method.eq_ignore_ascii_case(method))
}

/// Finds the first unknown parameter. Removes the redundant ones, which the route's own parser would refuse.
fn check_query(route: &AcceptedInput, uri: &mut Uri) -> Result<(), String> {
    let pairs: Vec<(String, String)> =
        serde_urlencoded::from_str(uri.query().unwrap_or_default()).unwrap_or_default();
    let (known, others): (Vec<_>, Vec<_>) = pairs.into_iter().partition(|(name, _)| route.parameters.contains(name));
    if let Some((name, _)) = others.iter().find(|(name, value)| !is_redundant_parameter(route, name, value)) {
        return Err(match route.parameters.is_empty() {
            true => format!("{name}: this route accepts no query parameters"),
            false => format!("{name}: unknown query parameter; use one of: {}", route.parameters.join(", ")),
        });
    }
    if !others.is_empty() {
        let query = serde_urlencoded::to_string(known).expect("pairs of strings can be encoded");
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = format!("{}?{query}", uri.path()).parse().ok();
        *uri = Uri::from_parts(parts).unwrap_or_else(|_| uri.clone());
    }
    Ok(())
}

/// Whether a parameter that the route lacks is one that clients add to every request, and cannot change
/// the result.
fn is_redundant_parameter(route: &AcceptedInput, name: &str, value: &str) -> bool {
    let is_read = route.method.eq_ignore_ascii_case("GET");
    match name {
        "wait" | "timeout_ms" => is_read,
        "after" => is_read && value.is_empty(),
        "limit" => is_read && value.parse::<usize>().is_ok_and(|limit| limit >= DEFAULT_PAGE_SIZE),
        _ => {
            let is_number = name.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
            is_number && value.is_empty() || CACHE_BUSTERS.iter().any(|known| known.eq_ignore_ascii_case(name))
        }
    }
}

/// Whether a body is empty, as some HTTP clients send with every request, or only repeats what the route does.
async fn is_redundant_body(route: &AcceptedInput, body: Body) -> bool {
    let Ok(bytes) = read::body(body, MAX_JSON_BYTES).await else { return false };
    let Ok(value) = serde_json::from_slice::<Value>(&bytes) else { return bytes.trim_ascii().is_empty() };
    let disables = route.method.eq_ignore_ascii_case("PUT");
    [json!(null), json!({}), json!([]), json!("")].contains(&value)
        || route.path.ends_with("/disabled") && [json!(disables), json!({ "disabled": disables })].contains(&value)
}
