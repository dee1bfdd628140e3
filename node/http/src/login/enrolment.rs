//! Redirects a user who must set up a second factor to the enrollment pages, with a ticket instead of a session.

use axum::response::Response;
use hyper::header::{HeaderValue, SET_COOKIE};
use symbolon_core::login::{ENROLMENT_TTL_MS, OpenSession, ResumeEnrolment};
use zeroize::Zeroizing;

use crate::login::sign_in::{SignInContext, TICKET_COOKIE};
use crate::pages::PageContext;
use crate::pages::response::see_other;
use crate::session::{read_session_cookie, session_cookie};

pub(crate) const PAGE_PATH: &str = "/ui/sign-in/enroll";

/// The cookie with the enrolment ticket, followed by [`STAY_SIGNED_IN_SUFFIX`] if the user selected "Stay signed in".
pub(crate) const ENROLMENT_COOKIE: &str = "symbolon_enrollment";

pub(crate) const STAY_SIGNED_IN_SUFFIX: &str = ".stay";

/// Redirects to the enrolment page with this ticket, and deletes the cookie that it came from.
fn begin_enrolment(
    app: &PageContext,
    query: &str,
    ticket: &str,
    stay_signed_in: bool,
    deleted: HeaderValue,
) -> Response {
    let value = Zeroizing::new(format!("{ticket}{}", if stay_signed_in { STAY_SIGNED_IN_SUFFIX } else { "" }));
    let mut response = see_other(&app.site().url_for(&format!("{PAGE_PATH}?{query}")));
    let cookie = app.set_cookie(&app.cookie_name(ENROLMENT_COOKIE), &value, "Strict", ENROLMENT_TTL_MS / 1000);
    response.headers_mut().append(SET_COOKIE, cookie);
    response.headers_mut().append(SET_COOKIE, deleted);
    response
}

/// Begins the enrolment if the first factor resulted in an enrolment ticket.
pub(crate) async fn enrol_after_first_factor(
    app: &PageContext,
    visitor: SignInContext<'_>,
    query: &str,
) -> Option<Response> {
    let ticket = visitor.read_cookie(TICKET_COOKIE)?;
    let deleted = app.set_cookie(&app.cookie_name(TICKET_COOKIE), "", "Strict", 0);
    let is_enrolment = visitor.is_enrolment_ticket(&ticket).await;
    is_enrolment.then(|| begin_enrolment(app, query, &ticket, visitor.chose_stay_signed_in(), deleted))
}

/// Begins the enrolment of a user who signed in shortly before a policy began to apply to them, such as its author.
pub(crate) async fn enrol_from_session(
    app: &PageContext,
    visitor: SignInContext<'_>,
    query: &str,
) -> Option<Response> {
    let question = ResumeEnrolment(OpenSession { cookie: read_session_cookie(app, visitor.headers)? });
    let ticket = app.execute(visitor.actor(), question, None).await.ok()?.0.ok()?;
    Some(begin_enrolment(app, query, &ticket.0, false, session_cookie(app, "", Some(0))))
}
