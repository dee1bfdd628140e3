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
    is_success: bool,
    /// Whether repeating the request can succeed.
    offers_reload: bool,
    /// Whether the technical details are for the app's developers, rather than for this server's operators.
    is_for_developers: bool,
    problem: &'a str,
    received: &'a str,
}

impl<'a> ProblemPage<'a> {
    fn new(site: Site, headline: SafeHtml<'a>, lead: SafeHtml<'a>) -> ProblemPage<'a> {
        ProblemPage {
            site,
            headline,
            lead,
            is_success: false,
            offers_reload: false,
            is_for_developers: false,
            problem: "",
            received: "",
        }
    }

    /// A page whose text has no link gets one to the start page, so that no error is a dead end.
    fn needs_link(&self) -> bool {
        !self.lead.to_string().contains("<a ")
    }
}

/// The error page for an authorization request without a redirect URI that can be trusted (RFC 6749, section 4.1.2.1).
pub(crate) fn invalid_request_page(app: &PageContext, answer: &Authorization) -> Response {
    let Authorization::Broken { app: name, problem, received, .. } = answer else {
        return unavailable_page(app, "this node is not ready");
    };
    let text = &app.text.problem;
    let lead = name.as_ref().map_or_else(|| text.broken_link_lead(), |name| text.broken_link_of_app(name));
    let page = ProblemPage::new(app.site(), text.broken_link(), lead);
    let page = ProblemPage { is_for_developers: true, problem, received, ..page };
    (StatusCode::BAD_REQUEST, render(&page)).into_response()
}

/// An error page that explains what the user can do next.
pub fn problem_page(app: &PageContext, status: StatusCode, headline: SafeHtml<'_>, lead: SafeHtml<'_>) -> Response {
    message_page(app.site(), status, (headline, lead))
}

/// Like [`problem_page`], with a button that repeats the request, including its form.
pub(crate) fn reloadable_page(
    app: &PageContext,
    status: StatusCode,
    headline: SafeHtml<'_>,
    lead: SafeHtml<'_>,
) -> Response {
    (status, render(&ProblemPage { offers_reload: true, ..ProblemPage::new(app.site(), headline, lead) }))
        .into_response()
}

/// A page that confirms a step.
pub(crate) fn success_page(app: &PageContext, headline: SafeHtml<'_>, lead: SafeHtml<'_>) -> Response {
    render(&ProblemPage { is_success: true, ..ProblemPage::new(app.site(), headline, lead) })
}

pub fn unavailable_page(app: &PageContext, detail: &str) -> Response {
    try_later_page(app, app.text.problem.not_now_lead(), detail)
}

/// The page that asks the user to try again later. It shows `detail` as a detail for operators.
pub(crate) fn try_later_page(app: &PageContext, lead: SafeHtml<'_>, detail: &str) -> Response {
    let unconfirmed = unconfirmed_reason(app);
    let page = ProblemPage {
        problem: unconfirmed.as_deref().unwrap_or(detail),
        offers_reload: true,
        ..ProblemPage::new(app.site(), app.text.problem.not_now(), lead)
    };
    (StatusCode::SERVICE_UNAVAILABLE, [(hyper::header::RETRY_AFTER, "1")], render(&page)).into_response()
}

/// The reason and its remedies, while the database is unconfirmed. Waiting may not end this condition, so error pages
/// show it in place of the request's own error.
fn unconfirmed_reason(app: &PageContext) -> Option<String> {
    let view = app.handle.view();
    view.readiness.reasons.iter().find(|(name, _)| *name == "unconfirmed").map(|(_, reason)| reason.clone())
}

/// A page with a message and no form.
pub fn message_page(site: Site, status: StatusCode, (headline, lead): (SafeHtml<'_>, SafeHtml<'_>)) -> Response {
    (status, render(&ProblemPage::new(site, headline, lead))).into_response()
}

/// The page for the setup link of a server that is already set up. It links to `next_url`.
pub fn already_set_up_page(site: Site, next_url: &str) -> Response {
    let text = site.text.clone();
    let page = ProblemPage::new(site, text.setup.done(), text.setup.done_lead(next_url));
    (StatusCode::GONE, render(&ProblemPage { is_success: true, ..page })).into_response()
}

/// The page for users who sign in over HTTP although the issuer uses HTTPS. Their browser would drop the session
/// cookie, which would cause a sign-in loop.
pub(crate) fn https_required_page(app: &PageContext, query: &str) -> Response {
    let (site, text) = (app.site(), &app.text.problem);
    let https_url = format!("{}/ui/sign-in?{query}", app.handle.view().config.issuer);
    message_page(site, StatusCode::BAD_REQUEST, (text.elsewhere(), text.elsewhere_lead(https_url, &app.origin)))
}

/// The HTML page that a browser receives instead of a JSON error.
pub fn error_as_page(error: &Response, content: &ErrorContent, app: &PageContext) -> Response {
    let (site, text) = (app.site(), &app.text.problem);
    let account = site.url_for("/ui/account");
    let unconfirmed = unconfirmed_reason(app).filter(|_| error.status() == StatusCode::SERVICE_UNAVAILABLE);
    let (headline, lead, problem) = match (error.status(), content.error) {
        // The object may have been deleted while its page was open.
        (StatusCode::NOT_FOUND, _) if content.reason.id == Some("object_not_found") => {
            (text.no_object(), text.no_object_lead(account), &*content.message)
        }
        (StatusCode::NOT_FOUND, "not_found") => (text.no_page(), text.no_page_lead(account), ""),
        (StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS, _) => {
            (text.not_now(), text.not_now_lead(), unconfirmed.as_deref().unwrap_or(&*content.message))
        }
        (_, FOREIGN_ORIGIN_ERROR) => (text.foreign_form(), text.foreign_form_lead(), &*content.message),
        _ => (text.failed(), text.failed_lead(account), &*content.message),
    };
    let offers_reload = matches!(error.status(), StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS);
    let mut response = render(&ProblemPage { problem, offers_reload, ..ProblemPage::new(site, headline, lead) });
    *response.status_mut() = error.status();
    for name in [ALLOW, RETRY_AFTER] {
        if let Some(value) = error.headers().get(&name) {
            response.headers_mut().insert(name, value.clone());
        }
    }
    response
}
