//! The replication details: each node's state digest, and how it changed in the last minute.

use askama::Template;
use axum::response::Response;
use symbolon_http::pages::response::render;

use super::RenderedSample;
use crate::Console;
use crate::cluster::ClusterMonitor;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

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
    let rendered = console.app.component::<ClusterMonitor>().render_latest(&console.app, &console.app.text);
    render(&ReplicationPage { frame: console.frame(MenuItem::Nodes, ""), drawn: &rendered })
}
