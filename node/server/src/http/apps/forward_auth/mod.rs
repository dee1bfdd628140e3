//! The HTTP interface for forward auth apps.

use symbolon_core::state::{Client, View};

use crate::http::App;
use crate::http::middleware::routing::Routes;
use crate::recipes::Values;

pub(super) fn routes() -> Routes {
    Routes::new()
}

/// The values for an app's settings that only a node knows. See [`super::facts`].
pub(super) fn facts(_app: &App, _view: &View, _id: &str, _client: &Client) -> Values {
    Values::new()
}
