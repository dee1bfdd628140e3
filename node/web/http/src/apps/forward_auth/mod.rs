//! The HTTP interface for forward auth apps.

mod address;
mod check;
mod response;
mod site;

use symbolon_core::state::{Capability, View};

pub(crate) use self::address::recent_addresses;
pub use self::check::handle_check;
pub use self::check::is_check_path;
use crate::middleware::routing::{Routes, get};
use crate::recipes::connect::RecipeValues;
use crate::recipes::protocols::OUTDATED_NODES_FACT;

/// The check endpoints are not routed: see [`check`].
pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/.symbolon/sign-in", get(site::sign_in))
        .route("/.symbolon/callback", get(site::callback))
        .route("/.symbolon/logout", get(site::logout).post(site::logout))
        .route("/ui/sign-in/expired", get(site::expired_page))
}

/// The values for an app's settings that only a node knows. See [`super::node_recipe_values`].
pub(super) fn node_recipe_values(view: &View) -> RecipeValues {
    let outdated = Vec::from_iter(view.members_without(Capability::SHARED_FORWARD_AUTH));
    RecipeValues::from([(OUTDATED_NODES_FACT.to_owned(), outdated.join(", "))])
}
