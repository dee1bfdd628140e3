//! The profile and the settings of forward auth apps. The templates of the proxy configurations are in
//! `node/server/recipes/proxies/`, and the recipes of known apps are in `node/server/recipes/forward-auth/`.

mod caddy;
mod deployment;
mod envoy;
mod haproxy;
mod nginx;
mod traefik;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde_json::{Map, Value};

use self::deployment::{CA_FILE, DEFAULT_UPSTREAM, Deployment, file};
use super::{Connection, Format, NewApp, ProtocolRecipe, ProtocolSetup};
use crate::recipes::quote::Syntax;
use crate::recipes::{FilledSetting, Filling, Recipe, Values, read};

const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/recipes-forward-auth.rs"));

static RECIPES: LazyLock<BTreeMap<&'static str, Recipe>> = LazyLock::new(|| {
    FILES.iter().map(|(name, text)| (*name, read(text).expect("a test reads each recipe"))).collect()
});

const FORMATS: &[Format] = &[
    Format { name: "traefik", title: "Traefik" },
    Format { name: "caddy", title: "Caddy" },
    Format { name: "nginx", title: "nginx" },
    Format { name: "haproxy", title: "HAProxy" },
    Format { name: "envoy", title: "Envoy" },
];

pub(super) struct Setup;

impl ProtocolSetup for Setup {
    fn recipes(&self) -> Vec<ProtocolRecipe> {
        RECIPES
            .iter()
            .map(|(name, recipe)| ProtocolRecipe { name, title: &recipe.title, about: &recipe.about })
            .collect()
    }

    fn profile(&self, app: NewApp<'_>) -> Result<Map<String, Value>, String> {
        let mut profile = app.fields;
        if !app.addresses.is_empty() && profile.insert("origins".into(), app.addresses.into()).is_some() {
            return Err("pass the app's URLs either as arguments or in origins, not both".to_owned());
        }
        let defaults = recipe(app.recipe).into_iter().flat_map(|recipe| &recipe.client);
        for (name, value) in defaults.flat_map(|client| &client.profile) {
            profile.entry(name).or_insert_with(|| value.clone());
        }
        Ok(profile)
    }

    fn formats(&self) -> &'static [Format] {
        FORMATS
    }

    fn settings(&self, connection: &Connection<'_>, format: &str) -> Result<Vec<FilledSetting>, String> {
        let app = Deployment::of(connection)?;
        let mut settings = match format {
            "caddy" => caddy::files(&app),
            "nginx" => nginx::files(&app)?,
            "haproxy" => haproxy::files(&app),
            "envoy" => envoy::files(&app),
            _ => traefik::files(&app),
        };
        let ca = connection.ca.filter(|_| app.nodes_use_tls());
        settings.extend(ca.map(|pem| file(CA_FILE, Syntax::Conf, pem.to_owned())));
        if let Some(recipe) = recipe(connection.recipe) {
            let address = connection.client.origins.first().cloned().unwrap_or_default();
            let values = Values::from([("address".to_owned(), address)]);
            settings.extend(recipe.settings(&Filling { values, ..Filling::default() })?);
        }
        Ok(settings)
    }

    fn notes(&self, connection: &Connection<'_>, format: &str) -> Vec<String> {
        let url = connection.client.upstream_url.as_deref().unwrap_or(DEFAULT_UPSTREAM);
        let mut notes = vec![
            format!(
                "The proxy forwards requests to {url}. If the app listens elsewhere, set upstream_url and apply the \
                 settings again."
            ),
            "Only the proxy must be able to reach the app. A client that connects directly can claim to be any user."
                .to_owned(),
            "The configuration lists the nodes. Apply it again after you add, remove or move a node.".to_owned(),
        ];
        if Deployment::of(connection).is_ok_and(|app| app.nodes.len() < connection.nodes.len()) {
            notes.push("Nodes without TLS are omitted, because other nodes use TLS.".to_owned());
        }
        if format == "envoy" {
            notes.push("The configuration for Envoy was not tested with Envoy.".to_owned());
        }
        if let Some(recipe) = recipe(connection.recipe) {
            notes.extend(recipe.notes(&Values::new()));
            let (title, guide) = (&recipe.title, recipe.guide.first().filter(|_| recipe.tried.is_empty()));
            notes.extend(
                guide.map(|guide| format!("This recipe was not tested with {title}. It is based on {guide}")),
            );
        }
        notes
    }
}

fn recipe(name: Option<&str>) -> Option<&'static Recipe> {
    RECIPES.get(name?)
}
