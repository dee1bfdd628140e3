//! The HTTP interface for forward auth apps.

mod address;
mod check;
mod response;
mod site;

pub(crate) use self::address::recent_addresses;
pub use self::check::handle_check;
pub use self::check::is_check_path;
use crate::middleware::routing::{Routes, get};

/// The check endpoints are not routed: see [`check`].
pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/.symbolon/sign-in", get(site::sign_in))
        .route("/.symbolon/callback", get(site::callback))
        .route("/.symbolon/logout", get(site::logout).post(site::logout))
        .route("/ui/sign-in/expired", get(site::expired_page))
        .route(symbolon_core::apps::forward_auth::REOPEN_PAGE_PATH, get(site::reopen_page))
}
