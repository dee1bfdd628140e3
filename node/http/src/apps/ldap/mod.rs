//! Connects the LDAP server to the parts of the node that it shares with the HTTP interface.

mod binds;

use std::sync::Arc;

use symbolon_base::ldap::Backend;
use symbolon_core::state::{Client, View};
use symbolon_recipes::connect::RecipeValues;

use self::binds::BindHandler;
use crate::app::App;
use crate::middleware::routing::Routes;
use crate::ops;

pub(super) fn routes() -> Routes {
    Routes::new()
}

/// The values for an app's settings that only a node knows: `urls` has the URLs of all members that serve LDAP, ordered
/// by node name and separated by spaces. `acme` is present if nodes may present a public certificate instead of their own.
pub(super) fn node_recipe_values(app: &App, view: &View, _id: &str, _client: &Client) -> RecipeValues {
    let peers = view.pinned.keys().filter_map(|peer| view.nodes.get(peer));
    let peers = peers.map(|record| (&*record.name, &*record.ldap_url));
    let mut members: Vec<(&str, &str)> = peers.chain([(&*view.identity.name, &*view.config.ldap_url)]).collect();
    members.sort_unstable();
    let mut urls = Vec::new();
    for (_, url) in members {
        // A peer's URL is copied into configuration files and commands.
        let is_plain = url.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:/[]".contains(&byte));
        if !url.is_empty() && is_plain && !urls.contains(&url) {
            urls.push(url);
        }
    }
    let mut values = RecipeValues::from([("urls".to_owned(), urls.join(" "))]);
    if ops::acme_state(app).is_some_and(|acme| acme.settings.acme.enabled) {
        values.insert("acme".to_owned(), true.to_string());
    }
    values
}

/// The backend of the node's LDAP server.
pub fn ldap_backend(app: &Arc<App>) -> Backend {
    Backend {
        handle: app.handle.clone(),
        clock: app.clock.clone(),
        meters: app.metrics.clone(),
        blocking_pool: app.blocking_pool.clone(),
        callers: app.trusted_proxies.clone(),
        tls: app.tls.clone(),
        authenticator: Arc::new(BindHandler::new(app.clone())),
    }
}
