//! Routes for apps that do not use OpenID Connect, with one folder per protocol.

pub(super) mod forward_auth;
pub(super) mod ldap;
pub(super) mod mcp;
pub(super) mod saml;

use symbolon_core::state::{AppProtocol, Client, View};

use crate::http::App;
use crate::http::middleware::routing::Routes;
use crate::recipes::Values;

pub(super) fn routes() -> Routes {
    forward_auth::routes().merge(ldap::routes()).merge(saml::routes()).merge(mcp::routes())
}

/// The values for an app's settings that only a node knows, such as a listener's port or a signing certificate. They
/// become [`Connection::facts`](crate::recipes::protocols::Connection::facts) in the CLI and the console, and must not
/// contain secrets.
#[allow(dead_code)]
pub(super) fn facts(app: &App, view: &View, id: &str, client: &Client) -> Values {
    match client.protocol() {
        AppProtocol::OpenId => Values::new(),
        AppProtocol::ForwardAuth => forward_auth::facts(app, view, id, client),
        AppProtocol::Ldap => ldap::facts(app, view, id, client),
        AppProtocol::Saml => saml::facts(app, view, id, client),
        AppProtocol::Mcp => mcp::facts(app, view, id, client),
    }
}
