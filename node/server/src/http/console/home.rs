//! The start page: administrators see the overview, helpers the people, everybody else the apps that they may use.

use axum::response::Response;

use super::Reader;
use crate::http::console::routing::{Need, Routes, get};
use crate::http::login::people::go;

pub(super) fn routes() -> Routes {
    ["/", "/ui", "/ui/"]
        .into_iter()
        .fold(Routes::new(), |routes, door| routes.route(door, get(lead, Need::SIGNED_IN)))
}

async fn lead(reader: Reader) -> Response {
    let page = reader.first_page();
    go(&reader.app.site().at(page))
}
