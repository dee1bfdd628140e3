//! Keeps a form from acting on a user other than the one whom its page shows. All tabs of a browser share its cookies,
//! so these may belong to another user by the time the form is submitted.
//!
//! A page names its user in a hidden field, which scripts copy into the query string. A request that does not come
//! from a page lacks the field, and is accepted.

use axum::response::Response;
use hyper::StatusCode;

use crate::middleware::error::ApiError;
use crate::middleware::read::FormFields;
use crate::pages::PageContext;
use crate::pages::problem::problem_page;

/// The form field with the login name of the user whom the page shows.
pub(crate) const SHOWN_USER_FIELD: &str = "shown_user";

/// The page that refuses a form, if the form shows another user than `user`.
pub(crate) fn mismatch_page(app: &PageContext, shown: Option<&str>, user: &str) -> Option<Response> {
    let (shown, text) = (mismatched_user(shown, user)?, &app.text.problem);
    Some(problem_page(
        app,
        StatusCode::CONFLICT,
        text.other_user(),
        text.other_user_lead(app.site().names.user(shown)),
    ))
}

/// Refuses a request whose query string names another user than `user`.
pub(crate) fn check_query(query: Option<&str>, user: &str) -> Result<(), ApiError> {
    let fields = FormFields::parse(query.unwrap_or_default().as_bytes())?;
    let why = "this page was opened for another user: reload it";
    mismatched_user(fields.get(SHOWN_USER_FIELD), user).map_or(Ok(()), |_| Err(ApiError::new(409, "other_user", why)))
}

fn mismatched_user<'a>(shown: Option<&'a str>, user: &str) -> Option<&'a str> {
    shown.filter(|shown| *shown != user)
}
