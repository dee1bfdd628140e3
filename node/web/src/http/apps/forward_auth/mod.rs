//! The HTTP interface for forward auth apps.

mod check;
mod response;
mod site;

use symbolon_core::request::WriteConcern;
use symbolon_core::state::{Client, View};

pub(in crate::http) use self::check::{CheckState, handle_check, is_check_path};
use crate::http::App;
use crate::http::middleware::read::brief_write_concern;
use crate::http::middleware::routing::{Routes, get};
use crate::recipes::RecipeValues;

/// The check endpoints are not routed: see [`check`].
pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/.symbolon/sign-in", get(site::sign_in))
        .route("/.symbolon/callback", get(site::callback))
        .route("/.symbolon/logout", get(site::logout).post(site::logout))
        .route("/ui/sign-in/expired", get(site::expired_page))
}

/// The values for an app's settings that only a node knows. See [`super::node_recipe_values`].
pub(super) fn node_recipe_values(_app: &App, _view: &View, _id: &str, _client: &Client) -> RecipeValues {
    RecipeValues::new()
}

impl App {
    /// The browser's next request after a sign-out may be checked by any node, so where sites are protected, a sign-out
    /// waits briefly for the reachable peers.
    pub(in crate::http) fn sign_out_write_concern(&self) -> Option<WriteConcern> {
        self.handle.view().has_forward_auth_apps().then(brief_write_concern)
    }
}
