//! `symbolon recipe`: the apps that `symbolon app add` knows by name.

use std::path::PathBuf;

use clap::Subcommand;
use serde_json::{Value, json};

use super::connection::GlobalArgs;
use super::saved_session::SavedSession;
use super::show::{self, column, field};
use crate::cli::Failure;
use crate::cli::node_user::with_settings;
use symbolon_core::state::AppProtocol;
use symbolon_recipes::{AddressCount, Recipe, protocols, read, suggest_name, values};
use symbolon_server::config::Settings;
use symbolon_server::pki::certificate::CertificateFiles;

#[derive(Subcommand)]
pub(in crate::cli) enum RecipeCommand {
    /// List the built-in recipes.
    List,
    /// Show a recipe's options and limitations, and the app version that it was tested with.
    Show {
        /// The name of a built-in recipe, or the path of a recipe file.
        name: String,
    },
    /// Validate a recipe file.
    ///
    /// To use the file, run `symbolon app add NAME ADDRESS recipe=./FILE`.
    Check {
        /// The recipe file.
        file: PathBuf,
    },
    /// Print the documentation of all built-in recipes as Markdown.
    Docs,
}

impl RecipeCommand {
    /// These commands need no node.
    pub(super) fn run(&self, globals: &GlobalArgs) -> Result<(), Failure> {
        match self {
            RecipeCommand::List => {
                let row = |(name, recipe): (&str, Recipe)| json!({ "app": name, "protocol": AppProtocol::OpenId.name(), "about": recipe.about, "tried": recipe.tried });
                let others = protocols::all_recipes().map(|(protocol, recipe)| {
                    let tried = protocols::setup_for(protocol).map_or("", |setup| setup.tested_with(recipe.name));
                    json!({ "app": recipe.name, "protocol": protocol.name(), "about": recipe.about, "tried": tried })
                });
                let rows: Vec<Value> = symbolon_recipes::all().map(row).chain(others).collect();
                match globals.json {
                    true => show::json(&rows.into()),
                    false => show::table(
                        &[field("app"), field("protocol"), field("about"), column("tested with", "tried")],
                        &rows,
                    ),
                }
            }
            RecipeCommand::Show { name } => {
                let unknown = || {
                    let hint = suggest_name(name).map(|known| format!("; did you mean {known}?"));
                    Failure::Failed(format!("recipe {name:?} not found{}", hint.unwrap_or_default()))
                };
                let details = load_recipe(name)?.map(|recipe| describe_recipe(name, &recipe));
                let details = details.or_else(|| describe_protocol_recipe(name)).ok_or_else(unknown)?;
                if globals.json { show::json(&details) } else { show::fields(&details) }
            }
            RecipeCommand::Check { file } => {
                load_recipe(&file.to_string_lossy())?;
                show::line(&format!("{}: no problems", file.display()))
            }
            RecipeCommand::Docs => show::line(symbolon_recipes::docs::render_markdown().trim_end()),
        }
    }
}

fn describe_recipe(name: &str, recipe: &Recipe) -> Value {
    let address = match recipe.addresses {
        AddressCount::None => "",
        AddressCount::One => " https://ADDRESS",
        AddressCount::Several => " https://ADDRESS https://ANOTHER",
    };
    let roles = recipe.role.iter().map(|role| format!("{}={} ({})", role.name, role.group, role.about));
    let parameters = recipe.ask.iter().map(|(name, ask)| {
        let default = ask.default.as_deref().unwrap_or("…");
        format!("{name}={default} ({})", ask.about)
    });
    let tried = if recipe.tried.is_empty() { "not yet" } else { &recipe.tried };
    let mut details = json!({
        "app": recipe.title,
        "about": recipe.about,
        "command": format!("symbolon app add {name}{address}{}", recipe.required()),
        "choices": roles.chain(parameters).collect::<Vec<_>>(),
        "settings_as": recipe.config_methods(),
        "tried": tried,
        "guide": recipe.guide,
        "guide_read": recipe.read.to_string(),
        "source_read": recipe.source,
        "needs": recipe.needs,
        "default_access": recipe.admitted_groups(&recipe.default_values()),
        "demotion": recipe.demotion,
        "leaver_sessions": recipe.leaver.as_ref().map(|leaver| leaver.sessions.name()),
        "notes": recipe.notes(&recipe.default_values()),
    });
    if let Some(details) = details.as_object_mut() {
        details.retain(|_, value| !value.is_null() && *value != json!("") && *value != json!([]));
    }
    details
}

fn describe_protocol_recipe(name: &str) -> Option<Value> {
    let (protocol, recipe) = protocols::find_recipe(None, name)?;
    if let Some(recipe) = protocols::saml_recipes().get(name) {
        let mut description = describe_recipe(name, recipe);
        description["protocol"] = json!(protocol.name());
        return Some(description);
    }
    let address = if protocol == AppProtocol::Ldap { "" } else { " https://ADDRESS" };
    Some(json!({
        "app": recipe.title,
        "about": recipe.about,
        "protocol": protocol.name(),
        "command": format!("symbolon app add {name}{address}{}", if recipe.grants_full_control { " for=GROUP" } else { "" }),
        "settings_as": Vec::from_iter(protocols::setup_for(protocol)?.formats().iter().map(|format| format.name)),
    }))
}

/// The recipe of this name, or in this file; `None` if there is none of the name.
pub(super) fn load_recipe(name: &str) -> Result<Option<Recipe>, Failure> {
    if !name.contains('/') && !name.ends_with(".toml") {
        return Ok(symbolon_recipes::find(name));
    }
    let text = symbolon_server::config::read_text(name.as_ref())
        .map_err(|problem| Failure::Usage(format!("{name}: {problem}")))?;
    let invalid = |errors: Vec<symbolon_recipes::RecipeError>| {
        let lines: Vec<String> = errors.iter().map(|error| format!("{name}:{error}")).collect();
        Failure::Usage(lines.join("\n"))
    };
    read(&text).map(Some).map_err(invalid)
}

/// The certificate of this server's CA, if apps do not trust that CA by default: the file beside `tls.cert`, or the one
/// given to `login --ca`.
pub(super) fn private_ca(globals: &GlobalArgs) -> Option<(PathBuf, String)> {
    let read = |path: PathBuf| Some((path.clone(), values::read_private_ca(&path)?));
    match globals.url.is_empty() {
        true => with_settings(&globals.config_path().ok()?, |settings| Ok(local_ca_path(&settings).and_then(read)))
            .ok()?,
        false => read(SavedSession::read(&globals.url).ok()?.ca?),
    }
}

/// The path of the CA certificate that `init` stores next to the node's certificate, if apps need it. They do not if
/// the operator installed another certificate, the node uses ACME, or a proxy terminates TLS.
fn local_ca_path(settings: &Settings) -> Option<PathBuf> {
    CertificateFiles::from_settings(settings)
        .filter(|_| settings.callers.proxies.is_empty() && !settings.has_acme_issuer())?
        .ca_path()
}

/// The display name of this server (`pages.name`), if the operator chose one.
pub(super) fn site_name(globals: &GlobalArgs) -> Option<String> {
    let settings = globals.url.is_empty().then(|| with_settings(&globals.config_path().ok()?, Ok).ok())??;
    Some(settings.pages_name).filter(|name| !name.is_empty())
}
