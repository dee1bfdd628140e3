//! A request to add an app of any protocol other than OpenID Connect. The CLI and the console both use it, so they
//! register the same apps.

use serde_json::{Map, Value, json};
use symbolon_base::saml::REQUESTED_FIELDS;
use symbolon_core::fault::{Invalid, Message};
use symbolon_core::state::{AppProtocol, Client};
use symbolon_core::uri;

use super::{NewApp, ProtocolRecipe, ProtocolSetup, setup_for};
use crate::connect::normalize_origin;

/// The input that holds a SAML service provider's metadata. It is converted to fields, and is not stored.
pub const METADATA_FIELD: &str = "saml_metadata";
/// The key of the recipe's name in the profile's `recipe`. OpenID Connect recipes use another key, because both kinds
/// may have the same name.
const RECIPE_KEY: &str = "protocol_recipe";

/// A request to add an app.
pub struct AppRequest<'a> {
    pub protocol: AppProtocol,
    /// The display name, unless `client_name` is among the fields.
    pub title: &'a str,
    pub app: NewApp<'a>,
}

impl AppRequest<'_> {
    /// The profile to register, without `client_id`.
    ///
    /// # Errors
    /// The protocol rejects the input, or a required field is missing.
    pub fn profile(self) -> Result<Map<String, Value>, String> {
        self.build_profile().map_err(|message| message.text)
    }

    /// Like [`AppRequest::profile`], with the field to which an error belongs.
    pub fn build_profile(self) -> Result<Map<String, Value>, Message> {
        let AppRequest { protocol, title, mut app } = self;
        let (Some(setup), Some(selector)) = (setup_for(protocol), protocol.selector()) else { return Ok(app.fields) };
        if matches!(protocol, AppProtocol::ForwardAuth | AppProtocol::Ldap) {
            app.fields.entry(selector).or_insert(true.into());
        }
        let recipe = app.recipe;
        let grants_full_control =
            recipe.and_then(|name| find_recipe(Some(protocol), name)).is_some_and(|(_, it)| it.grants_full_control);
        if grants_full_control && !app.fields.contains_key("for") {
            let problem = Message::new(
                "full_control_needs_rule",
                "every admitted user has full control of this app: name the groups that may use it, or pass `for=*` \
                 to `symbolon app add` to admit all users",
                &[],
            );
            return Err(Invalid::with_message("for", problem).message());
        }
        let mut profile = setup.build_profile(app)?;
        if profile.get(selector).is_none_or(|value| value.is_null() || *value == false) {
            return Err(Invalid::new(selector, "this field is required for this type of app").message());
        }
        profile.entry("client_name").or_insert_with(|| json!(title));
        profile.extend(recipe.map(|name| ("recipe".to_owned(), json!({ RECIPE_KEY: name }))));
        Ok(profile)
    }
}

/// The protocol that typed fields select; `None` for OpenID Connect.
pub fn protocol_from_fields(fields: &Map<String, Value>) -> Option<AppProtocol> {
    let is_set = |name: &str| fields.get(name).is_some_and(|value| !value.is_null() && *value != false);
    let selected = AppProtocol::ALL.into_iter().find(|protocol| protocol.selector().is_some_and(is_set));
    selected.or_else(|| (is_set(METADATA_FIELD) || is_set("saml_acs_urls")).then_some(AppProtocol::Saml))
}

/// The recipes of all protocols other than OpenID Connect.
pub fn all_recipes() -> impl Iterator<Item = (AppProtocol, ProtocolRecipe)> {
    AppProtocol::ALL.into_iter().flat_map(|protocol| {
        let recipes = setup_for(protocol).map(ProtocolSetup::recipes).unwrap_or_default();
        recipes.into_iter().map(move |recipe| (protocol, recipe))
    })
}

/// The recipe with this name, of the given protocol or else of any.
pub fn find_recipe(protocol: Option<AppProtocol>, name: &str) -> Option<(AppProtocol, ProtocolRecipe)> {
    all_recipes().find(|(of, recipe)| recipe.name == name && protocol.is_none_or(|protocol| protocol == *of))
}

/// The name of the recipe with which an app was added, if this build has it.
pub fn recipe_of(client: &Client) -> Option<&'static str> {
    let name = client.recipe.as_ref()?.get(RECIPE_KEY)?;
    find_recipe(Some(client.protocol()), name).map(|(_, recipe)| recipe.name)
}

/// Adds the fields from a SAML metadata document to those that were typed, which take precedence.
///
/// # Errors
/// The document is invalid.
pub fn add_metadata(fields: &mut Map<String, Value>, document: &str) -> Result<(), String> {
    let mut imported = super::saml::SamlSetup.import_metadata(document)?;
    // The indexes belong to the document's own URLs.
    if fields.contains_key("saml_acs_urls") {
        imported.remove("saml_acs_indexes");
    }
    for (name, value) in imported {
        fields.entry(name).or_insert(value);
    }
    Ok(())
}

/// Like [`add_metadata`], for a change to the `stored` profile, which is `null` for a new app.
///
/// # Errors
/// The document is invalid.
pub fn merge_metadata(fields: &mut Map<String, Value>, document: &str, stored: &Value) -> Result<(), String> {
    let sets_name_id = fields.contains_key("saml_name_id");
    add_metadata(fields, document)?;
    // A claim can be sent in the email format, and replacing it would change every user's identity.
    if !sets_name_id && stored["saml_name_id"].as_str().is_some_and(|source| source.starts_with("claim:")) {
        fields.remove("saml_name_id");
    }
    for field in REQUESTED_FIELDS.into_iter().filter(|field| !stored[field].is_null()) {
        fields.entry(field).or_insert(Value::Null);
    }
    Ok(())
}

/// Normalizes a typed URL, whose host may begin with `*.`.
///
/// # Errors
/// A message that describes a valid URL.
pub fn normalize_address(typed: &str) -> Result<String, String> {
    if !uri::without_scheme(typed.trim()).starts_with("*.") {
        return normalize_origin(typed);
    }
    match normalize_origin(&typed.replacen("*.", "x.", 1)) {
        Ok(address) => Ok(address.replacen("://x.", "://*.", 1)),
        // The error must quote what was typed.
        Err(_) => normalize_origin(typed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_accepts_a_wildcard_only_as_the_first_label() {
        for (typed, expected) in [
            ("wiki.example.org/", Some("https://wiki.example.org")),
            ("*.Home.example", Some("https://*.home.example")),
            ("https://*.x.example:8443/", Some("https://*.x.example:8443")),
            ("https://a.*.example", None),
            ("https://*.*.example", None),
            ("ftp://*.example", None),
            ("*", None),
        ] {
            assert_eq!(normalize_address(typed).ok().as_deref(), expected, "{typed}");
        }
    }
}
