//! A request to connect an app. The command and the console page both use it, so they register the same clients.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use symbolon_base::formats::urls::with_lowercase_host;
use symbolon_core::state::text::{check_path_segment, is_loopback_or_private_scheme};

use super::{Recipe, registrations};

/// The profile fields that make up an app's access rule.
pub const ACCESS_RULE_FIELDS: [&str; 2] = ["for", "second_factor"];

/// The values that were chosen or derived for an app's recipe, by name.
pub type RecipeValues = BTreeMap<String, String>;

/// A request to connect an app by its recipe.
pub struct ConnectRequest<'a> {
    pub recipe: &'a Recipe,
    pub name: String,
    pub id: String,
    /// The app's display name.
    pub title: &'a str,
    /// The URLs at which users open the app.
    pub addresses: Vec<String>,
    /// The chosen values of the recipe's roles and parameters.
    pub chosen: RecipeValues,
    /// Additional profile fields from the administrator, which override the recipe's.
    pub typed: Map<String, Value>,
}

impl ConnectRequest<'_> {
    /// The clients to register, each as its id suffix and its profile.
    ///
    /// # Errors
    /// A placeholder has no value.
    pub fn profiles(&self, values: &RecipeValues) -> Result<Vec<(String, Map<String, Value>)>, String> {
        let mut profiles = registrations(self.recipe, &self.addresses, values)?;
        let roles = self.recipe.role.iter().filter(|role| role.claims.is_empty());
        let groups: Vec<&String> = roles.map(|role| &self.chosen[&role.name]).collect();
        for (suffix, profile) in &mut profiles {
            // The app must not receive the replaced group, whose members have the role in other apps.
            if self.recipe.role.iter().any(|role| role.replaces_fixed_group(&self.chosen)) {
                profile.remove("token_groups");
            }
            profile.entry("token_groups").or_insert_with(|| json!(groups));
            profile.entry("id_token_claims").or_insert(true.into());
            if suffix.is_empty() {
                // The chosen values are stored, so that the app's settings can be printed again.
                let mut stored = self.chosen.clone();
                stored.insert("recipe".into(), self.name.clone());
                stored.insert("address".into(), self.addresses.join(" "));
                profile.insert("recipe".into(), json!(stored));
                profile.insert("client_name".into(), json!(self.title));
                profile.extend(self.typed.clone());
            } else {
                profile.insert("client_name".into(), json!(format!("{} ({suffix})", self.title)));
                // Additional clients get the app's access rule, so that they cannot be used to bypass it.
                let rule = ACCESS_RULE_FIELDS.iter().filter_map(|name| self.typed.get_key_value(*name));
                profile.extend(rule.map(|(name, value)| (name.clone(), value.clone())));
            }
        }
        Ok(profiles)
    }

    /// The group that was chosen for each of the recipe's roles.
    pub fn role_groups(&self) -> impl Iterator<Item = &String> {
        self.recipe.role.iter().map(|role| &self.chosen[&role.name])
    }
}

/// The id of an app's client with this suffix, and the prefix of that client's placeholder names.
pub fn id_and_prefix(id: &str, suffix: &str) -> (String, String) {
    match suffix {
        "" => (id.to_owned(), String::new()),
        suffix => (format!("{id}-{suffix}"), format!("{suffix}.")),
    }
}

/// Fills the unset profile fields of an app without a recipe with defaults that suit most apps.
pub fn with_defaults(profile: &mut Map<String, Value>, values: &RecipeValues) {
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

/// Normalises a typed or pasted address, which may have a trailing slash or lack a scheme.
///
/// # Errors
/// A message that describes a valid address.
pub fn normalize_origin(typed: &str) -> Result<String, String> {
    let typed = &*with_lowercase_host(typed.trim().trim_end_matches('/'));
    let is_invalid = typed.is_empty() || typed.contains(char::is_whitespace) || typed.contains(['?', '#', '*']);
    match (is_invalid, typed.split_once("://")) {
        (false, Some(("http" | "https", host))) if !host.is_empty() => Ok(typed.to_owned()),
        (false, None) if typed.contains(['.', ':']) => {
            let is_local = is_loopback_or_private_scheme(&format!("http://{typed}"));
            Ok(format!("{}://{typed}", if is_local { "http" } else { "https" }))
        }
        _ => Err(format!("{typed:?} is not a valid app URL; use a URL such as https://grafana.example.org")),
    }
}

/// The client ID for an app with this name. `None` if the name has nothing from which to derive one.
///
/// A name whose letters are all outside ASCII gets a digest, so that a repeated request finds the same app.
pub fn derive_client_id(name: &str) -> Option<String> {
    let has_ascii_letter = name.contains(|char: char| char.is_ascii_alphabetic());
    if !has_ascii_letter && name.contains(|char: char| char.is_alphanumeric() && !char.is_ascii()) {
        let digest = Sha256::digest(name.trim().to_lowercase());
        return Some(format!("app-{}", data_encoding::HEXLOWER.encode(&digest[..4])));
    }
    Some(slugify(name)).filter(|id| !id.is_empty() && check_path_segment("name", id).is_ok())
}

/// Converts a name into an id of lower-case letters, digits, dots and dashes.
pub fn slugify(name: &str) -> String {
    let slug_char = |char: char| match char {
        char if char.is_ascii_alphanumeric() || "._-".contains(char) => char.to_ascii_lowercase(),
        _ => '-',
    };
    name.chars().map(slug_char).collect::<String>().trim_matches('-').to_owned()
}
