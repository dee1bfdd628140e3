//! Routes for apps that do not use OpenID Connect, with one folder per protocol.

pub mod forward_auth;
pub mod ldap;
pub(crate) mod mcp;
pub(crate) mod saml;

use symbolon_api::clients::AppConnection;
use symbolon_base::pki::tls::CLUSTER_SERVER_NAME;
use symbolon_core::state::{AppProtocol, Client, View};
use symbolon_recipes::addresses::OwnListener;
use symbolon_recipes::connect::RecipeValues;
use symbolon_recipes::protocols::{PROXIED_ISSUER_FACT, PROXIED_NODE_FACT, SERVER_NAME_FACT};
use symbolon_recipes::values;

use crate::app::App;
use crate::middleware::routing::Routes;
use crate::ops;

pub fn routes() -> Routes {
    forward_auth::routes().merge(ldap::routes()).merge(saml::routes()).merge(mcp::routes())
}

/// The details of the cluster that an app's settings contain.
pub fn connection(app: &App, view: &View, id: &str, client: &Client) -> AppConnection {
    cluster_details(app, view, client.protocol(), node_recipe_values(app, view, id, client))
}

/// The details of the cluster that the proxy configuration for all forward auth apps contains.
pub(crate) fn proxy_connection(app: &App, view: &View) -> AppConnection {
    cluster_details(app, view, AppProtocol::ForwardAuth, RecipeValues::new())
}

fn cluster_details(app: &App, view: &View, protocol: AppProtocol, facts: RecipeValues) -> AppConnection {
    let peers = view.pinned.values().map(|peer| match view.nodes.get(&peer.node) {
        Some(record) => (&*record.name, &*record.address),
        None => ("", &*peer.address),
    });
    let mut members: Vec<(&str, &str)> = peers.chain([(&*view.identity.name, &*view.config.address)]).collect();
    members.sort_unstable();
    let mut connection = AppConnection {
        issuer: view.config.issuer.trim_end_matches('/').to_owned(),
        nodes: members.into_iter().map(|(_, address)| address.to_owned()).collect(),
        ca: private_ca(app, protocol),
        facts,
    };
    if protocol == AppProtocol::ForwardAuth {
        describe_way_to_nodes(app, view, &mut connection);
    }
    connection
}

/// Adds what only a node knows about how a reverse proxy reaches and verifies the nodes.
fn describe_way_to_nodes(app: &App, view: &View, connection: &mut AppConnection) {
    let AppConnection { issuer, nodes, ca, facts } = connection;
    if let Some(cluster_ca) =
        app.cluster_ca_files().and_then(|files| values::read_private_ca(&files.cluster_ca_path()?))
    {
        *ca = Some(cluster_ca);
        facts.insert(SERVER_NAME_FACT.to_owned(), CLUSTER_SERVER_NAME.to_owned());
    }

    let Some(settings) = app.settings.node_settings() else { return };
    let own = OwnListener {
        address: &view.config.address,
        port: settings.listen.port(),
        is_tls: !settings.plain,
        has_proxies: !app.trusted_proxies.proxies.is_empty(),
    };
    facts.extend(own.find_proxied(issuer, nodes).map(|address| (PROXIED_NODE_FACT.to_owned(), address.clone())));
    facts.extend(own.may_be_behind_proxy(issuer).then(|| (PROXIED_ISSUER_FACT.to_owned(), issuer.clone())));
}

/// The CA certificate that an app must trust, if it is private.
pub fn private_ca(app: &App, protocol: AppProtocol) -> Option<String> {
    // Forward auth and LDAP connect to the nodes themselves. Other apps see the certificate of a proxy, if there is one.
    let sees_node =
        matches!(protocol, AppProtocol::ForwardAuth | AppProtocol::Ldap) || app.trusted_proxies.proxies.is_empty();
    // LDAP clients connect by each node's own name, which the ACME certificate may lack.
    let has_acme =
        protocol != AppProtocol::Ldap && ops::acme_state(app).is_some_and(|acme| acme.settings.has_acme_issuer());
    values::read_private_ca(&app.ca_files.as_ref().filter(|_| sees_node && !has_acme)?.ca_path()?)
}

/// The values for an app's settings that only a node knows, such as a listener's port or a signing certificate. They
/// become `ConnectedApp::facts` in the CLI and the console, and must not
/// contain secrets.
fn node_recipe_values(app: &App, view: &View, id: &str, client: &Client) -> RecipeValues {
    match client.protocol() {
        AppProtocol::OpenId | AppProtocol::ForwardAuth => RecipeValues::new(),
        AppProtocol::Ldap => ldap::node_recipe_values(app, view, id, client),
        AppProtocol::Saml => saml::node_recipe_values(app, view, id, client),
        AppProtocol::Mcp => mcp::node_recipe_values(app, view, id, client),
    }
}
