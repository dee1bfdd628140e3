//! Redirects to the start page: the overview for administrators, the user list for the help desk, and the app list
//! for other users.

use axum::response::Response;
use symbolon_http::pages::response::see_other;

use super::ConsoleUser;
use crate::routing::{Requirement, Routes, get};

pub(crate) fn routes() -> Routes {
    ["/", "/ui", "/ui/"]
        .into_iter()
        .fold(Routes::new(), |routes, path| routes.route(path, get(redirect_home, Requirement::SIGNED_IN)))
}

async fn redirect_home(viewer: ConsoleUser) -> Response {
    let page = viewer.home_path();
    see_other(&viewer.app.site().url_for(page))
}
