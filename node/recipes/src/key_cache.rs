//! Finds the registered apps that do not refetch the JWKS for an unknown key. They reject the tokens of a new node,
//! or of a manually rotated key, until their cache expires.

use serde::Deserialize;
use symbolon_core::state::{Client, View};

use super::fill::{quote_value, substitute};
use super::quote::Syntax;
use super::{RecipeValues, built_in_recipe};

/// The most apps that a warning names. It bounds the response to a joining node.
const MAX_LISTED_APPS: usize = 20;

/// How an app caches signing keys.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyCache {
    /// The longest time for which the app rejects a new key.
    pub minutes: u32,
    /// The shell command that clears the cache, in the app's directory. It may use `<<id>>` and the recipe's parameters.
    pub clear: Option<String>,
}

/// A registered app whose recipe has a [`KeyCache`].
#[derive(Clone, Debug)]
pub struct CachingApp {
    /// The client ID.
    pub id: String,
    /// The longest time for which the app rejects a new key.
    pub minutes: u32,
    /// The command that clears this app's cache, if there is one.
    pub command: Option<String>,
}

impl CachingApp {
    /// Looks up a client's cache by its stored recipe values.
    pub fn from_client(id: &str, chosen: &RecipeValues) -> Option<CachingApp> {
        let recipe = built_in_recipe(chosen.get("recipe")?)?;
        let cache = recipe.key_cache.as_ref()?;

        let mut values = recipe.default_values();
        values.extend(chosen.clone());
        values.insert("id".into(), id.into());
        let quote = |line: &str, value: &str| quote_value(Syntax::Sh, None, line, value);
        let command =
            cache.clear.as_ref().and_then(|text| substitute(text, |name| values.get(name).cloned(), quote).ok());

        Some(CachingApp { id: id.to_owned(), minutes: cache.minutes, command })
    }

    fn warning(&self) -> String {
        let CachingApp { id, minutes, command } = self;
        let remedy = match command {
            Some(command) => {
                format!("once `symbolon key list` shows the new keys, run `{command}` in the app's directory")
            }
            None => "it then recovers by itself".to_owned(),
        };
        format!(
            "app {id} caches signing keys, and may reject sign-ins with new keys for up to {minutes} min: {remedy}"
        )
    }
}

/// All registered apps that are known to cache keys.
pub fn caching_apps(view: &View) -> Vec<CachingApp> {
    view.all::<Client>("").filter_map(|(id, client)| CachingApp::from_client(id, client.recipe.as_ref()?)).collect()
}

/// One line for each app, with the remedy, for the CLI and the log.
pub fn warnings(apps: &[CachingApp]) -> Vec<String> {
    let mut lines = Vec::from_iter(apps.iter().take(MAX_LISTED_APPS).map(CachingApp::warning));
    if apps.len() > MAX_LISTED_APPS {
        lines.push(format!("{} apps cache signing keys: the console's Advanced page lists them all", apps.len()));
    }
    lines
}
