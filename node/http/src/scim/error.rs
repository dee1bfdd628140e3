//! SCIM's errors (RFC 7644, section 3.12). They are API errors whose stable name is a `scimType`.

use axum::response::Response;
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use scim_v2::schema_urns;
use serde_json::json;
use symbolon_core::request::Refusal;

use super::MEDIA_TYPE;
use crate::middleware::error::{ApiError, ErrorContent};

pub(super) const INVALID_FILTER: &str = "invalidFilter";
pub(super) const INVALID_PATH: &str = "invalidPath";
pub(super) const INVALID_SYNTAX: &str = "invalidSyntax";
pub(super) const INVALID_VALUE: &str = "invalidValue";
pub(super) const MUTABILITY: &str = "mutability";
pub(super) const NO_TARGET: &str = "noTarget";
const TYPES: [&str; 6] = [INVALID_FILTER, INVALID_PATH, INVALID_SYNTAX, INVALID_VALUE, MUTABILITY, NO_TARGET];

/// Messages quote the request, and are truncated to this length.
const MAX_DETAIL_CHARS: usize = 500;

pub(super) fn bad_request(scim_type: &'static str, detail: impl Into<String>) -> ApiError {
    ApiError::new(400, scim_type, detail)
}

/// Passes the error of an edit through the core, with its type as the field.
pub(super) fn to_refusal(error: ApiError) -> Refusal {
    Refusal::invalid(error.error, error.message)
}

/// Replaces the body of an error response. This also covers the errors that no handler produces, such as 405.
pub fn render_error(response: &mut Response, content: &ErrorContent) {
    let field = content.reason.field.as_deref().filter(|field| TYPES.contains(field));
    let detail = if field.is_some() { content.reason.strip_field(&content.message) } else { &content.message };
    let detail: String = detail.chars().take(MAX_DETAIL_CHARS).collect();
    // SCIM clients take 409 to mean that the resource exists.
    if content.error == "protected" {
        *response.status_mut() = hyper::StatusCode::FORBIDDEN;
    }
    let status = response.status();
    let mut body = json!({ "schemas": [schema_urns::ERROR], "status": status.as_str(), "detail": detail });
    let headers = response.headers_mut();
    match status.as_u16() {
        400 if TYPES.contains(&content.error) => body["scimType"] = content.error.into(),
        400 => body["scimType"] = field.unwrap_or(INVALID_VALUE).into(),
        401 => drop(headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"scim\""))),
        409 => body["scimType"] = "uniqueness".into(),
        _ => {}
    }
    headers.remove(CONTENT_LENGTH);
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    *response.body_mut() = body.to_string().into();
}
