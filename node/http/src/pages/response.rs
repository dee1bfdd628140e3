//! Turns templates into responses with their security headers, and builds redirects.

use std::collections::BTreeSet;

use askama::Template;
use axum::Extension;
use axum::response::{Html, IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, HeaderValue, LOCATION, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use symbolon_base::formats::urls::csp_origin;

use crate::middleware::error::ApiError;
use crate::middleware::form_id::HasForms;

/// Renders a page whose Content Security Policy allows only same-origin resources and form targets.
pub fn render(page: &impl Template) -> Response {
    render_with_form_action(page, "'self'")
}

/// Renders a form again with its errors, with status 400.
pub fn reject_form(page: &impl Template) -> Response {
    (StatusCode::BAD_REQUEST, render_form_result(page)).into_response()
}

/// Renders the response to a form, which must contain no secrets. The browser may cache it, because the back button
/// would otherwise prompt the user to resubmit the form.
pub(crate) fn render_form_result(page: &impl Template) -> Response {
    let mut response = render(page);
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    response
}

/// Extends the page's Content Security Policy to allow those of these logos that are external.
pub fn render_with_logos<'a>(mut response: Response, logos: impl IntoIterator<Item = &'a str>) -> Response {
    let origins: BTreeSet<String> = logos.into_iter().filter_map(csp_origin).collect();
    let policy = response.headers().get(CONTENT_SECURITY_POLICY).and_then(|policy| policy.to_str().ok());
    let allowed: String = origins.iter().map(|origin| format!(" {origin}")).collect();
    let policy = policy.map(|policy| policy.replace("img-src 'self'", &format!("img-src 'self'{allowed}")));
    if let Some(policy) = policy.and_then(|policy| HeaderValue::try_from(policy).ok()) {
        response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    }
    response
}

/// Renders a page whose forms may be submitted to `form_action`.
pub(crate) fn render_with_form_action(page: &impl Template, form_action: &str) -> Response {
    page_response(page.render(), form_action)
}

/// The part of [`render_with_form_action`] that is compiled once for all pages.
fn page_response(html: askama::Result<String>, form_action: &str) -> Response {
    let Ok(html) = html else {
        return ApiError::new(500, "internal", "the page could not be rendered").into_response();
    };
    let policy = format!(
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action {form_action}; \
         base-uri 'none'; frame-ancestors 'none'"
    );
    let policy = HeaderValue::try_from(policy).expect("it is made of visible characters");
    // Under `no-referrer`, browsers would send our forms with the origin `null`, as they do for foreign pages.
    let fixed: [(HeaderName, &'static str); 4] = [
        (CACHE_CONTROL, "no-store"),
        (REFERRER_POLICY, "same-origin"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (X_FRAME_OPTIONS, "DENY"),
    ];
    let has_forms = HasForms::detect(&html).map(Extension);
    ([(CONTENT_SECURITY_POLICY, policy)], fixed, has_forms, Html(html)).into_response()
}

/// Redirects the browser with the status 303.
pub fn see_other(address: &str) -> Response {
    match HeaderValue::from_bytes(address.as_bytes()) {
        Ok(address) => {
            let headers = [(LOCATION, address), (CACHE_CONTROL, HeaderValue::from_static("no-store"))];
            (StatusCode::SEE_OTHER, headers).into_response()
        }
        Err(_) => ApiError::new(
            400,
            "invalid",
            "the redirect URL contains characters that are not allowed in an HTTP header",
        )
        .into_response(),
    }
}
