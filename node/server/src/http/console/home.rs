//! The start page: administrators see the overview, helpers the people, everybody else the apps that they may use.

use axum::response::Response;

use super::Reader;
use crate::http::login::people::go;
use crate::http::middleware::routing::{Routes, get};

pub(super) fn routes() -> Routes {
    ["/", "/ui", "/ui/"].into_iter().fold(Routes::new(), |routes, door| routes.route(door, get(lead)))
}

async fn lead(reader: Reader) -> Response {
    let page = reader.first_page();
    go(&reader.app.site().at(page))
}
