//! Error pages, and other pages that show only a message.

use askama::Template;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{ALLOW, RETRY_AFTER};
use symbolon_core::oauth::Authorization;

use crate::i18n::sentence::SafeHtml;
use crate::middleware::error::ErrorContent;
use crate::middleware::origin::FOREIGN_ORIGIN_ERROR;
use crate::pages::response::render;
use crate::pages::{PageContext, Site};

#[derive(Template)]
#[template(path = "problem.html")]
struct ProblemPage<'a> {
    site: Site,
    headline: SafeHtml<'a>,
    lead: SafeHtml<'a>,
    /// The audience of the technical details on the page: the app's developers, or this server's operators.
    reader: SafeHtml<'a>,
    problem: &'a str,
    received: &'a str,
}

/// The error page for an authorization request without a redirect URI that can be trusted (RFC 6749, section 4.1.2.1).
pub(crate) fn invalid_request_page(app: &PageContext, answer: &Authorization) -> Response {
    let Authorization::Broken { app: name, problem, received, .. } = answer else {
        return unavailable_page(app, "this node is not ready");
    };
    let text = &app.text.problem;
    let lead = name.as_ref().map_or_else(|| text.broken_link_lead(), |name| text.broken_link_of_app(name));
    let (site, headline, audience) = (app.site(), text.broken_link(), text.for_makers());
    let page = ProblemPage { site, headline, lead, reader: audience, problem, received };
    (StatusCode::BAD_REQUEST, render(&page)).into_response()
}

/// An error page that explains what the user can do next.
pub fn problem_page(app: &PageContext, status: StatusCode, headline: SafeHtml<'_>, lead: SafeHtml<'_>) -> Response {
    let (site, audience) = (app.site(), app.text.problem.for_operators());
    (status, render(&ProblemPage { site, headline, lead, reader: audience, problem: "", received: "" }))
        .into_response()
}

pub fn unavailable_page(app: &PageContext, detail: &str) -> Response {
    try_later_page(app, app.text.problem.not_now_lead(), detail)
}

/// The page that asks the user to try again later. It shows `detail` as a detail for operators.
pub(crate) fn try_later_page(app: &PageContext, lead: SafeHtml<'_>, detail: &str) -> Response {
    let (site, text) = (app.site(), &app.text.problem);
    let page = ProblemPage {
        site,
        headline: text.not_now(),
        lead,
        reader: text.for_operators(),
        problem: detail,
        received: "",
    };
    (StatusCode::SERVICE_UNAVAILABLE, render(&page)).into_response()
}

/// A page with a message and no form.
pub fn message_page(site: Site, status: StatusCode, (headline, lead): (SafeHtml<'_>, SafeHtml<'_>)) -> Response {
    let page = ProblemPage { site, headline, lead, reader: SafeHtml::escape(""), problem: "", received: "" };
    (status, render(&page)).into_response()
}

/// The page for users who sign in over HTTP although the issuer uses HTTPS. Their browser would drop the session
/// cookie, which would cause a sign-in loop.
pub(crate) fn https_required_page(app: &PageContext, query: &str) -> Response {
    let (site, text) = (app.site(), &app.text.problem);
    let https_url = format!("{}/ui/sign-in?{query}", app.handle.view().config.issuer);
    let (headline, lead) = (text.elsewhere(), text.elsewhere_lead(https_url, &app.origin));
    let page = ProblemPage { site, headline, lead, reader: text.for_operators(), problem: "", received: "" };
    (StatusCode::BAD_REQUEST, render(&page)).into_response()
}

/// The HTML page that a browser receives instead of a JSON error.
pub fn error_as_page(error: &Response, content: &ErrorContent, app: &PageContext) -> Response {
    let (site, text) = (app.site(), &app.text.problem);
    let account = site.url_for("/ui/account");
    let (headline, lead, problem) = match (error.status(), content.error) {
        (StatusCode::NOT_FOUND, "not_found") => (text.no_page(), text.no_page_lead(account), ""),
        (StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS, _) => {
            (text.not_now(), text.not_now_lead(), &*content.message)
        }
        (_, FOREIGN_ORIGIN_ERROR) => (text.foreign_form(), text.foreign_form_lead(), &*content.message),
        _ => (text.failed(), text.failed_lead(account), &*content.message),
    };
    let page = ProblemPage { site, headline, lead, reader: text.for_operators(), problem, received: "" };
    let mut response = render(&page);
    *response.status_mut() = error.status();
    for name in [ALLOW, RETRY_AFTER] {
        if let Some(value) = error.headers().get(&name) {
            response.headers_mut().insert(name, value.clone());
        }
    }
    response
}
