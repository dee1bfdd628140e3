//! The page shown to a user who signed in to an app that they may not access.

use askama::Template;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_core::oauth::AccessDenied;
use symbolon_core::state::{DenialReason, View};

use crate::pages::response::{render, render_with_logos};
use crate::pages::{PageContext, Site, app_logos};

#[derive(Template)]
#[template(path = "access-denied.html")]
struct AccessDeniedPage<'a> {
    site: Site,
    turned: &'a AccessDenied,
    /// Whether the user can continue after they set up a second factor.
    lacks_factor: bool,
    /// Whether the user has a passkey, which can be their second factor.
    has_passkey: bool,
    logo: Option<String>,
    /// Whether the app denies all users.
    is_closed: bool,
    /// The name of the app to which the browser can return.
    back_to: String,
}

/// Whether a user has a passkey that can be their second factor.
pub fn can_use_passkey(view: &View, user: &str) -> bool {
    !view.usable_passkeys(user).is_empty()
}

/// Renders the refusal page, which names who can help and links back to the app.
pub(crate) fn page(app: &PageContext, denial: &AccessDenied) -> Response {
    let (site, lacks_factor) = (app.site(), denial.why == DenialReason::NoSecondFactor);
    let has_passkey = can_use_passkey(&app.handle.view(), &denial.user);
    let is_closed = matches!(&denial.why, DenialReason::InNoGroup(groups) if groups.is_empty());
    let logo = app_logos::authorization_logo_url(&app.handle.view(), &denial.app);
    let back_to = denial.app.returns_to.as_ref().unwrap_or(&denial.app.name).clone();
    let page = AccessDeniedPage { site, logo, turned: denial, lacks_factor, has_passkey, is_closed, back_to };
    (StatusCode::FORBIDDEN, render_with_logos(render(&page), page.logo.as_deref())).into_response()
}
