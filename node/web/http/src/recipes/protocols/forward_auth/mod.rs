//! The profile and the settings of forward auth apps. The templates of the proxy configurations are in
//! `node/web/recipes/proxies/`, and the recipes of known apps are in `node/web/recipes/forward-auth/`.

mod caddy;
pub(crate) mod deployment;
mod envoy;
mod haproxy;
mod ingress_nginx;
mod nginx;
mod traefik;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde_json::{Map, Value};

use self::deployment::{CA_FILE, DEFAULT_UPSTREAM, ProxyDeployment};
use super::{ConnectedApp, NewApp, ProtocolRecipe, ProtocolSetup, SettingsFormat, file_setting};
use crate::recipes::quote::Syntax;
use crate::recipes::{FilledSetting, Recipe, RecipeValues, RenderContext, read};

const RECIPE_FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/recipes-forward-auth.rs"));

static RECIPES: LazyLock<BTreeMap<&'static str, Recipe>> = LazyLock::new(|| {
    RECIPE_FILES.iter().map(|(name, text)| (*name, read(text).expect("a test reads each recipe"))).collect()
});

const INGRESS: &str = "ingress-nginx";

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
];

pub(super) struct ForwardAuthSetup;

impl ProtocolSetup for ForwardAuthSetup {
    fn recipes(&self) -> Vec<ProtocolRecipe> {
        RECIPES
            .iter()
            .map(|(name, recipe)| ProtocolRecipe { name, title: &recipe.title, about: &recipe.about })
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
        FORMATS
    }

    fn settings(&self, connection: &ConnectedApp<'_>, format: &str) -> Result<Vec<FilledSetting>, String> {
        let app = ProxyDeployment::from_connection(connection)?;
        let mut settings = match format {
            "caddy" => caddy::config_files(&app),
            "nginx" => nginx::config_files(&app)?,
            "haproxy" => haproxy::config_files(&app),
            "envoy" => envoy::config_files(&app),
            "traefik-middleware" => traefik::middleware_files(&app),
            "caddy-middleware" => caddy::middleware_files(&app),
            "nginx-middleware" => nginx::middleware_files(&app)?,
            "haproxy-middleware" => haproxy::middleware_files(&app),
            "envoy-middleware" => envoy::middleware_files(&app)?,
            INGRESS => ingress_nginx::config_files(&app)?,
            _ => traefik::config_files(&app),
        };
        let ca = connection.ca.filter(|_| app.nodes_use_tls() && format != INGRESS);
        settings.extend(ca.map(|pem| file_setting(CA_FILE, Syntax::Conf, pem.to_owned())));
        if let Some(recipe) = recipe_by_name(connection.recipe) {
            let address = connection.client.origins.first().cloned().unwrap_or_default();
            let values = RecipeValues::from([("address".to_owned(), address)]);
            settings.extend(recipe.settings(&RenderContext { values, ..RenderContext::default() })?);
        }
        Ok(settings)
    }

    fn notes(&self, connection: &ConnectedApp<'_>, format: &str) -> Vec<String> {
        let mut notes = proxy_notes(connection, format);
        if let Some(recipe) = recipe_by_name(connection.recipe) {
            notes.extend(recipe.notes(&RecipeValues::new()));
            let (title, guide) = (&recipe.title, recipe.guide.first().filter(|_| recipe.tried.is_empty()));
            notes.extend(
                guide.map(|guide| format!("This recipe was not tested with {title}. It is based on {guide}")),
            );
        }
        notes
    }
}

fn proxy_notes(connection: &ConnectedApp<'_>, format: &str) -> Vec<String> {
    let (app, mut notes) = (ProxyDeployment::from_connection(connection).ok(), Vec::new());
    if format == INGRESS || format.ends_with("-middleware") {
        notes.push(
            "Your own routes forward requests to the app, so upstream_url is not used. Add the check to each route, \
             as the comments describe. A route without it needs no sign-in."
                .to_owned(),
        );
    } else {
        let url = connection.client.upstream_url.as_deref().unwrap_or(DEFAULT_UPSTREAM);
        notes.push(format!(
            "The proxy forwards requests to {url}. If the app listens elsewhere, set upstream_url and apply the \
             settings again."
        ));
        notes.push(
            "Routes that the proxy already has for these hosts are not protected. Remove them, or use the \
             middleware format instead."
                .to_owned(),
        );
    }
    notes.push(
        "Only the proxy must be able to reach the app. A client that connects directly can claim to be any user."
            .to_owned(),
    );
    if format == INGRESS {
        notes.extend(app.map(|app| deployment::url(&ingress_nginx::address_of_nodes(&app))).map(|url| {
            format!(
                "{url} must reach the nodes without another HTTP proxy; otherwise, change the address in both files. \
                 The controller does not verify their certificates, so use a trusted network."
            )
        }));
        notes.push(
            "These files were tested with an equivalent nginx configuration, but not in Kubernetes.".to_owned(),
        );
        return notes;
    }
    notes.push("The configuration lists the nodes. Apply it again after you add, remove or move a node.".to_owned());
    if app.is_some_and(|app| app.nodes.len() < connection.nodes.len()) {
        notes.push("Nodes without TLS are omitted, because other nodes use TLS.".to_owned());
    }
    notes
}

fn recipe_by_name(name: Option<&str>) -> Option<&'static Recipe> {
    RECIPES.get(name?)
}
