//! Parses and validates app recipes, and reports each error with its line number.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::{Map, Value, json};
use symbolon_base::config::text_files;
use symbolon_core::admin::new_client;
use symbolon_core::characters::SuspiciousChar;
use symbolon_core::state::{Client, schema_of};

use super::fill::next_placeholder;
use super::leavers::SessionLimit;
use super::{AddressCount, Demotion, Recipe};

/// Values that every recipe has, beside its own roles and parameters, and the endpoints of the metadata.
const COMMON_VALUES: [&str; 10] =
    ["address", "host", "place", "issuer", "issuer_host", "discovery", "id", "secret", "ca", "random"];
/// Values derived from the app's address. The dot keeps them apart from the names of roles and parameters.
const ADDRESS_VALUES: [&str; 2] = ["address.scheme", "address.is_https"];
/// The endpoints from the discovery document that recipes can use as placeholders.
const ENDPOINTS: [&str; 8] = [
    "authorization_endpoint",
    "token_endpoint",
    "userinfo_endpoint",
    "end_session_endpoint",
    "jwks_uri",
    "introspection_endpoint",
    "revocation_endpoint",
    "device_authorization_endpoint",
];

/// An error in a recipe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecipeError {
    /// The line number, starting at 1.
    pub line: usize,
    /// A description of the mistake, or of the correct form.
    pub problem: String,
}

impl fmt::Display for RecipeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.line, self.problem)
    }
}

/// Reads a recipe.
///
/// # Errors
/// All mistakes in the recipe.
pub fn read(text: &str) -> Result<Recipe, Vec<RecipeError>> {
    text_files::check_toml(text, find_suspicious_char)
        .map_err(|(at, problem)| vec![RecipeError { line: line_at(text, at), problem }])?;
    let recipe: Recipe = toml::from_str(text).map_err(|problem| {
        let at = problem.span().map_or(0, |span| span.start).min(text.len());
        vec![RecipeError { line: line_at(text, at), problem: problem.message().to_owned() }]
    })?;
    let mut validator = RecipeValidator { text, errors: Vec::new() };
    validator.check_names(&recipe);
    validator.check_roles(&recipe);
    validator.check_clients(&recipe);
    validator.check_leaver(&recipe);
    validator.check_settings(&recipe);
    validator.check_placeholders(&recipe);
    match validator.errors.is_empty() {
        true => Ok(recipe.with_demotion_note()),
        false => Err(validator.errors),
    }
}

/// Looks for unintended characters in the strings that are registered or copied into an app's settings.
fn find_suspicious_char(keys: &[&str], value: &str, source: &str) -> Option<SuspiciousChar> {
    match keys {
        ["client", .., "client_name"] => None,
        ["client", ..] | ["start" | "needs" | "guide"] | ["role", "name" | "group"] => {
            SuspiciousChar::in_identifier(value, source)
        }
        ["setting", "text" | "fields"] | ["ask", _, "default"] => SuspiciousChar::find_invisible(value, source),
        _ => None,
    }
}

fn line_at(text: &str, at: usize) -> usize {
    text.as_bytes()[..at].iter().filter(|byte| **byte == b'\n').count() + 1
}

struct RecipeValidator<'a> {
    text: &'a str,
    errors: Vec<RecipeError>,
}

impl RecipeValidator<'_> {
    /// Records a mistake at the first occurrence of the text `at` in the recipe.
    fn report_error(&mut self, at: &str, problem: impl Into<String>) {
        let line = line_at(self.text, self.text.find(at).unwrap_or_default());
        self.errors.push(RecipeError { line, problem: problem.into() });
    }

    /// Checks the names of roles and parameters. They are typed as name=value beside a client's fields, so the names
    /// must not clash.
    fn check_names(&mut self, recipe: &Recipe) {
        let roles = recipe.role.iter().map(|role| &role.name);
        let mut seen = BTreeSet::new();
        for name in roles.chain(recipe.ask.keys()) {
            let is_field = |name: &str| schema_of::<Client>()["properties"].get(name).is_some();
            let is_taken = |name: &str| {
                COMMON_VALUES.contains(&name)
                    || ["recipe", "client_id", "client_secret"].contains(&name)
                    || is_field(name)
            };
            if !name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_') {
                self.report_error(name, format!("{name:?}: names may contain only lowercase letters, digits and _"));
            } else if is_taken(name) {
                self.report_error(name, format!("{name} is a reserved name; choose another"));
            } else if !seen.insert(name) {
                self.report_error(name, format!("{name} is defined more than once"));
            }
        }
    }

    fn check_roles(&mut self, recipe: &Recipe) {
        if recipe.role.is_empty() && recipe.members_only {
            self.report_error("members_only", "members_only requires at least one [[role]]");
        }
        if recipe.role.is_empty() && recipe.demotion.is_some() {
            self.report_error("demotion", "demotion requires at least one [[role]]");
        }
        if recipe.demotion == Some(Demotion::Manual) && recipe.demotion_note.is_empty() {
            self.report_error(
                "demotion",
                "manual demotion requires a demotion_note that explains how to remove a role",
            );
        }
    }

    fn check_clients(&mut self, recipe: &Recipe) {
        let mut suffixes = BTreeSet::new();
        for (index, client) in recipe.client.iter().enumerate() {
            if (index == 0) != client.suffix.is_empty() || !suffixes.insert(&client.suffix) {
                let message =
                    "the first client must have no suffix, and every other client must have a unique suffix";
                self.report_error(&format!("{:?}", client.suffix), message);
            }
            let mut profile = Value::Object(client.profile.clone());
            profile["client_name"] = json!("x");
            if let Err(error) = new_client(&profile) {
                self.report_error(error.field.split(['[', '.']).next().unwrap_or_default(), error.to_string());
            }
        }
        if recipe.client.is_empty() {
            self.report_error("", "at least one [[client]] is required");
        }
    }

    fn check_leaver(&mut self, recipe: &Recipe) {
        let has_uri = recipe.client.iter().any(|client| client.profile.contains_key("backchannel_logout_uri"));
        if recipe.leaver.as_ref().is_some_and(|leaver| leaver.sessions == SessionLimit::Logout) && !has_uri {
            self.report_error("[leaver]", "sessions that end by logout require a client with backchannel_logout_uri");
        }
    }

    fn check_settings(&mut self, recipe: &Recipe) {
        for setting in &recipe.setting {
            if setting.text.is_empty() == setting.fields.is_empty() {
                self.report_error(
                    &format!("where = {:?}", setting.place),
                    "a setting must have either text or fields, but not both",
                );
            }
        }
    }

    /// Checks that each placeholder between `<<` and `>>` names a known value.
    fn check_placeholders(&mut self, recipe: &Recipe) {
        let mut known: BTreeSet<String> =
            COMMON_VALUES.iter().chain(&ENDPOINTS).map(|name| (*name).to_owned()).collect();
        known.extend(recipe.role.iter().map(|role| role.name.clone()));
        known.extend(recipe.ask.keys().cloned());
        if recipe.addresses == AddressCount::None {
            known.remove("address");
            known.remove("host");
        } else {
            known.extend(ADDRESS_VALUES.map(str::to_owned));
        }
        for client in &recipe.client {
            let suffix = Some(&client.suffix).filter(|suffix| !suffix.is_empty());
            let name = |of: &str| suffix.map_or(of.to_owned(), |suffix| format!("{suffix}.{of}"));
            known.insert(name("id"));
            match has_secret(&client.profile) {
                true => known.insert(name("secret")),
                false => known.remove(&name("secret")),
            };
        }
        // Comments in a recipe may mention placeholders that only other recipes have.
        let lines = self.text.lines().enumerate().filter(|(_, line)| !line.trim_start().starts_with('#'));
        for (at, line) in lines {
            let mut rest = line;
            while let Some((_, name, after)) = next_placeholder(rest) {
                if !known.contains(name) {
                    let names = known.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
                    let problem = format!("unknown placeholder <<{name}>>; available placeholders: {names}");
                    self.errors.push(RecipeError { line: at + 1, problem });
                }
                rest = after;
            }
        }
    }
}

fn has_secret(profile: &Map<String, Value>) -> bool {
    let method = profile.get("token_endpoint_auth_method").and_then(Value::as_str);
    method.is_none_or(|method| method.starts_with("client_secret"))
}
