//! The replication details: each node's state digest, and how it changed in the last minute.

use askama::Template;
use axum::response::Response;

use super::RenderedSample;
use crate::http::console::Console;
use crate::http::console::frame::{Frame, MenuItem};
use crate::http::console::routing::{Requirement, Routes, get};
use crate::http::pages::response::render;

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/nodes/replication", get(show, Requirement::VIEW))
}

#[derive(Template)]
#[template(path = "console/replication.html")]
struct ReplicationPage<'a> {
    frame: Frame,
    drawn: &'a RenderedSample,
}

async fn show(console: Console) -> Response {
    let rendered = console.app.monitor.render_latest(&console.app, &console.app.text);
    render(&ReplicationPage { frame: console.frame(MenuItem::Nodes, ""), drawn: &rendered })
}
