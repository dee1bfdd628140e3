//! The profile and the settings of forward auth apps. The templates of the proxy configurations are in
//! `node/recipes/data/proxies/`, and the recipes of known apps are in `node/recipes/data/forward-auth/`.

mod caddy;
mod chart;
pub(crate) mod deployment;
mod envoy;
mod envoy_gateway;
mod haproxy;
mod ingress_nginx;
mod nginx;
pub(super) mod shared;
mod traefik;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde_json::{Map, Value};

use self::deployment::{CA_FILE, DEFAULT_UPSTREAM, ProxyCluster, ProxyDeployment};
use self::shared::SHARED_PROXY_FORMATS;
use super::{ConnectedApp, NewApp, ProtocolRecipe, ProtocolSetup, SettingsFormat, file_setting};
use crate::quote::Syntax;
use crate::{FilledSetting, Recipe, RecipeValues, RenderContext, read};

const RECIPE_FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/forward-auth.rs"));

static RECIPES: LazyLock<BTreeMap<&'static str, Recipe>> = LazyLock::new(|| {
    RECIPE_FILES.iter().map(|(name, text)| (*name, read(text).expect("a test reads each recipe"))).collect()
});

const INGRESS: &str = "ingress-nginx";
const GATEWAY: &str = "envoy-gateway";

const FORMATS: &[SettingsFormat] = &[
    SettingsFormat { name: "traefik", title: "Traefik" },
    SettingsFormat { name: "caddy", title: "Caddy" },
    SettingsFormat { name: "nginx", title: "nginx" },
    SettingsFormat { name: "haproxy", title: "HAProxy" },
    SettingsFormat { name: "envoy", title: "Envoy" },
    SettingsFormat { name: "traefik-middleware", title: "Traefik middleware" },
    SettingsFormat { name: "caddy-middleware", title: "Caddy middleware" },
    SettingsFormat { name: "nginx-middleware", title: "nginx middleware" },
    SettingsFormat { name: "haproxy-middleware", title: "HAProxy middleware" },
    SettingsFormat { name: "envoy-middleware", title: "Envoy middleware" },
    SettingsFormat { name: INGRESS, title: INGRESS },
    SettingsFormat { name: GATEWAY, title: "Envoy Gateway" },
];

/// The setup of forward auth apps, for one layout of the proxy.
#[derive(Clone, Copy, Debug)]
pub struct ForwardAuthSetup {
    /// Whether one configuration protects all apps. It has its own formats.
    pub is_shared: bool,
    /// Whether a tunnel terminates TLS, and connects to the proxy over plain HTTP.
    pub is_behind_tunnel: bool,
}

impl ProtocolSetup for ForwardAuthSetup {
    fn recipe(&self, name: &str) -> Option<&'static Recipe> {
        recipe_by_name(Some(name))
    }

    fn recipes(&self) -> Vec<ProtocolRecipe> {
        RECIPES
            .iter()
            .map(|(name, recipe)| ProtocolRecipe {
                name,
                title: &recipe.title,
                about: &recipe.about,
                grants_full_control: recipe.full_control,
            })
            .collect()
    }

    fn tested_with(&self, name: &str) -> &'static str {
        recipe_by_name(Some(name)).map_or("", |recipe| &recipe.tried)
    }

    fn profile(&self, app: NewApp<'_>) -> Result<Map<String, Value>, String> {
        let mut profile = app.fields;
        if !app.addresses.is_empty() && profile.insert("origins".into(), app.addresses.into()).is_some() {
            return Err("pass the app's URLs either as arguments or in origins, not both".to_owned());
        }
        let defaults = recipe_by_name(app.recipe).into_iter().flat_map(|recipe| &recipe.client);
        for (name, value) in defaults.flat_map(|client| &client.profile) {
            profile.entry(name).or_insert_with(|| value.clone());
        }
        Ok(profile)
    }

    fn formats(&self) -> &'static [SettingsFormat] {
        if self.is_shared { SHARED_PROXY_FORMATS } else { FORMATS }
    }

    fn settings(&self, connection: &ConnectedApp<'_>, format: &str) -> Result<Vec<FilledSetting>, String> {
        let cluster = ProxyCluster::new(connection, self.is_behind_tunnel)?;
        let ca = connection.ca.filter(|_| cluster.needs_ca_file() && ![INGRESS, GATEWAY].contains(&format));

        let mut settings = match self.is_shared {
            true => shared::files(&cluster, format, connection.ca)?,
            false => app_files(&ProxyDeployment::new(connection, cluster)?, format, connection.ca)?,
        };
        settings.extend(ca.map(|pem| file_setting(CA_FILE, Syntax::Conf, pem.to_owned())));
        settings.extend(Self::recipe_settings(connection)?);
        Ok(settings)
    }

    fn notes(&self, connection: &ConnectedApp<'_>, format: &str) -> Vec<String> {
        let mut notes = self.routing_notes(connection, format);
        if self.is_behind_tunnel {
            notes.extend(tunnel_notes(format));
        }
        notes.extend(self.node_notes(connection, format));
        notes.extend(self.app_notes(connection));
        notes
    }
}

impl ForwardAuthSetup {
    /// The settings to enter in the app itself.
    ///
    /// # Errors
    /// The app's recipe cannot be filled in.
    pub fn recipe_settings(connection: &ConnectedApp<'_>) -> Result<Vec<FilledSetting>, String> {
        let Some(recipe) = recipe_by_name(connection.recipe) else { return Ok(Vec::new()) };
        let address = connection.client.origins.first().cloned().unwrap_or_default();
        let values = RecipeValues::from([("address".to_owned(), address)]);
        recipe.settings(&RenderContext { values, ..RenderContext::default() })
    }

    /// The notes that apply with every proxy.
    pub fn app_notes(self, connection: &ConnectedApp<'_>) -> Vec<String> {
        let mut notes = vec![
            "Only the proxy must be able to reach the app. A client that connects directly can claim to be any user."
                .to_owned(),
        ];
        if self.is_shared && deployment::reads_x_scheme(connection) {
            notes.push(
                "This app reads the scheme from the request header X-Scheme. On an https site, make its route set \
                 that header to https."
                    .to_owned(),
            );
        }

        if let Some(recipe) = recipe_by_name(connection.recipe) {
            notes.extend(recipe.notes(&RecipeValues::new()));
            let (title, guide) = (&recipe.title, recipe.guide.first().filter(|_| recipe.tried.is_empty()));
            notes.extend(
                guide.map(|guide| format!("This recipe was not tested with {title}. It is based on {guide}")),
            );
        }
        notes
    }

    /// Which routes the configuration protects.
    fn routing_notes(self, connection: &ConnectedApp<'_>, format: &str) -> Vec<String> {
        if self.is_shared {
            return vec![
                "Install this configuration once for all apps. Then add the check to each app's route, as the \
                 comments describe. A route without it needs no sign-in."
                    .to_owned(),
                "The request's host name selects the app. For a route that accepts any host name or a wildcard, \
                 use a middleware format for one app instead."
                    .to_owned(),
            ];
        }
        if [INGRESS, GATEWAY].contains(&format) || format.ends_with("-middleware") {
            return vec![
                "Your own routes forward requests to the app, so upstream_url is not used. Add the check to each \
                 route, as the comments describe. A route without it needs no sign-in."
                    .to_owned(),
            ];
        }

        let url = connection.client.upstream_url.as_deref().unwrap_or(DEFAULT_UPSTREAM);
        vec![
            format!(
                "The proxy forwards requests to {url}. If the app listens elsewhere, set upstream_url and apply the \
                 settings again."
            ),
            "Routes that the proxy already has for these hosts are not protected. Remove them, or use the \
             middleware format instead."
                .to_owned(),
        ]
    }

    /// How the proxy reaches the nodes.
    fn node_notes(self, connection: &ConnectedApp<'_>, format: &str) -> Vec<String> {
        let Ok(cluster) = ProxyCluster::new(connection, self.is_behind_tunnel) else { return Vec::new() };
        if format == GATEWAY {
            return envoy_gateway::notes();
        }
        if format == INGRESS {
            return ProxyDeployment::new(connection, cluster).map(|app| ingress_notes(&app)).unwrap_or_default();
        }

        let mut notes = vec![
            "The configuration lists the nodes. Apply it again after you add, remove or move a node.".to_owned(),
        ];
        if cluster.nodes.len() < connection.nodes.len() {
            notes.push("Nodes without TLS are omitted, because other nodes use TLS.".to_owned());
        }
        notes
    }
}

fn app_files(app: &ProxyDeployment, format: &str, ca: Option<&str>) -> Result<Vec<FilledSetting>, String> {
    Ok(match format {
        "caddy" => caddy::config_files(app),
        "nginx" => nginx::config_files(app)?,
        "haproxy" => haproxy::config_files(app),
        "envoy" => envoy::config_files(app),
        "traefik-middleware" => traefik::middleware_files(app),
        "caddy-middleware" => caddy::middleware_files(app),
        "nginx-middleware" => nginx::middleware_files(app)?,
        "haproxy-middleware" => haproxy::middleware_files(app),
        "envoy-middleware" => envoy::middleware_files(app)?,
        INGRESS => ingress_nginx::config_files(app)?,
        GATEWAY => envoy_gateway::config_files(app, ca)?,
        _ => traefik::config_files(app),
    })
}

fn ingress_notes(app: &ProxyDeployment) -> Vec<String> {
    let address = ingress_nginx::address_of_nodes(app);
    let url = deployment::url(&address);
    let mut notes = vec![
        format!(
            "{url} must reach the nodes without another HTTP proxy; otherwise, change the address in both files. \
             The controller does not verify their certificates, so use a trusted network."
        ),
        "These files were tested with an equivalent nginx configuration, but not in Kubernetes.".to_owned(),
    ];

    if app.cluster.is_issuer_proxied && app.cluster.nodes.len() > 1 && address == app.cluster.nodes[0] {
        notes.push(
            "Checks use only one node, because an HTTP proxy may serve the issuer URL. For failover, use the address \
             of a TCP load balancer in both files."
                .to_owned(),
        );
    }
    notes
}

fn tunnel_notes(format: &str) -> Vec<String> {
    let mut notes = vec![
        "Every request counts as https, so only the tunnel may reach the proxy over plain HTTP. The tunnel must \
         keep the Host header."
            .to_owned(),
    ];

    let option = match format.split('-').next() {
        Some("traefik") => "`entryPoints.NAME.forwardedHeaders.trustedIPs`",
        Some("caddy") => "`trusted_proxies`",
        _ => return notes,
    };
    notes.push(format!(
        "List the tunnel's address in the proxy's option {option}, so that the proxy passes on the client's \
         address and scheme."
    ));
    notes
}

fn recipe_by_name(name: Option<&str>) -> Option<&'static Recipe> {
    RECIPES.get(name?)
}
