//! The HTTP interface for MCP apps.

use symbolon_core::state::{Client, View};
use symbolon_recipes::connect::RecipeValues;

use crate::app::App;
use crate::middleware::routing::Routes;

pub(super) fn routes() -> Routes {
    Routes::new()
}

/// The values for an app's settings that only a node knows. See [`super::node_recipe_values`].
pub(super) fn node_recipe_values(_app: &App, view: &View, id: &str, client: &Client) -> RecipeValues {
    let mut values = RecipeValues::from([("mcp_issuer".to_owned(), view.config.issuer.clone())]);
    let servers = view.mcp_servers_at(client.mcp_resource.as_deref().unwrap_or_default());
    let others: Vec<&str> = servers.into_iter().map(|(other, _)| other).filter(|other| *other != id).collect();
    if !others.is_empty() {
        values.insert("mcp_duplicates".to_owned(), others.join(", "));
    }
    values
}
