//! An app as somebody wants it connected, by a command or on a page: both register the same.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::{Recipe, registrations};

/// Fields that say who may use an app.
pub const RULE: [&str; 2] = ["for", "second_factor"];

/// What was chosen for an app, and what is filled in for it, by name.
pub type Values = BTreeMap<String, String>;

/// An app that a recipe describes, as somebody wants it connected.
pub struct WantedApp<'a> {
    pub recipe: &'a Recipe,
    pub name: String,
    pub id: String,
    /// What people call the app.
    pub title: &'a str,
    /// Where people open it.
    pub addresses: Vec<String>,
    /// The values of roles and questions.
    pub chosen: Values,
    /// Further fields of the profile.
    pub typed: Map<String, Value>,
}

impl WantedApp<'_> {
    /// What is registered: for each client its suffix and its profile.
    ///
    /// # Errors
    /// A value without a name.
    pub fn profiles(&self, values: &Values) -> Result<Vec<(String, Map<String, Value>)>, String> {
        let mut profiles = registrations(self.recipe, &self.addresses, values)?;
        let roles = self.recipe.role.iter().filter(|role| role.claims.is_empty());
        let groups: Vec<&String> = roles.map(|role| &self.chosen[&role.name]).collect();
        for (suffix, profile) in &mut profiles {
            profile.entry("token_groups").or_insert_with(|| json!(groups));
            profile.entry("id_token_claims").or_insert(true.into());
            if suffix.is_empty() {
                // What the settings were filled in with, so that they can be printed again.
                let mut kept = self.chosen.clone();
                kept.insert("recipe".into(), self.name.clone());
                kept.insert("address".into(), self.addresses.join(" "));
                profile.insert("recipe".into(), json!(kept));
                profile.insert("client_name".into(), json!(self.title));
                profile.extend(self.typed.clone());
            } else {
                profile.insert("client_name".into(), json!(format!("{} ({suffix})", self.title)));
                // Nobody comes in by a further client who may not use the app.
                let rule = RULE.iter().filter_map(|name| self.typed.get_key_value(*name));
                profile.extend(rule.map(|(name, value)| (name.clone(), value.clone())));
            }
        }
        Ok(profiles)
    }

    /// The groups of the roles, and what is told of their members.
    pub fn groups(&self) -> impl Iterator<Item = (&String, Value)> {
        self.recipe.role.iter().map(|role| {
            let fields = if role.claims.is_empty() { json!({}) } else { json!({ "claims": role.claims }) };
            (&self.chosen[&role.name], fields)
        })
    }
}

/// The id of a client of an app, and what the names of its values begin with.
pub fn of_suffix(id: &str, suffix: &str) -> (String, String) {
    match suffix {
        "" => (id.to_owned(), String::new()),
        suffix => (format!("{id}-{suffix}"), format!("{suffix}.")),
    }
}

/// The profile of an app of which no recipe is known: it gets what most apps take, where nothing else is said.
pub fn with_defaults(profile: &mut Map<String, Value>, values: &Values) {
    if profile.get("fapi2") == Some(&json!(true)) {
        return;
    }
    profile.entry("id_token_claims").or_insert(true.into());
    if profile.get("token_endpoint_auth_method") != Some(&json!("none")) {
        profile.entry("pkce_optional").or_insert(true.into());
    }
    if values.contains_key("RS256") {
        profile.entry("id_token_signed_response_alg").or_insert("RS256".into());
    }
}

/// Leaves out an address that this server may not call, which would keep the whole app out. Returns true if there was one.
pub fn leave_out_uncallable(profile: &mut Map<String, Value>) -> bool {
    let is_open = |address: &str| address.starts_with("http://") && !address.starts_with("http://localhost");
    let is_loopback = |address: &str| address.starts_with("http://127.") || address.starts_with("http://[::1]");
    let called = profile.get("backchannel_logout_uri").and_then(Value::as_str);
    let is_uncallable = called.is_some_and(|to| is_open(to) && !is_loopback(to));
    if is_uncallable {
        profile.remove("backchannel_logout_uri");
    }
    is_uncallable
}

/// An address as it was typed or copied: with a slash at its end, or without a scheme.
///
/// # Errors
/// What would be right.
pub fn origin(typed: &str) -> Result<String, String> {
    let typed = &*with_small_host(typed.trim().trim_end_matches('/'));
    let is_wrong = typed.is_empty() || typed.contains(char::is_whitespace) || typed.contains(['?', '#', '*']);
    match (is_wrong, typed.split_once("://")) {
        (false, Some(("http" | "https", host))) if !host.is_empty() => Ok(typed.to_owned()),
        (false, None) if typed.contains(['.', ':']) => {
            let is_here = typed.starts_with("127.") || typed.starts_with("localhost");
            Ok(format!("{}://{typed}", if is_here { "http" } else { "https" }))
        }
        _ => Err(format!("{typed:?} is no address such as https://grafana.example.org")),
    }
}

/// Scheme and host in small letters: so browsers send them, and so they are registered.
fn with_small_host(address: &str) -> String {
    let host = address.find("://").map_or(0, |at| at + "://".len());
    let path = address[host..].find('/').map_or(address.len(), |at| host + at);
    address[..path].to_ascii_lowercase() + &address[path..]
}

/// A name as an id: small letters, digits, dots and dashes.
pub fn slug(name: &str) -> String {
    let sign = |char: char| match char {
        char if char.is_ascii_alphanumeric() || "._-".contains(char) => char.to_ascii_lowercase(),
        _ => '-',
    };
    name.chars().map(sign).collect::<String>().trim_matches('-').to_owned()
}
