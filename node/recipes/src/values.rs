//! The values that fill an app's settings: the addresses of this server and of the app, and the app's registration.

use std::path::Path;

use serde_json::{Value, json};
use symbolon_base::crypto::provider as crypto;
use symbolon_base::formats::urls::default_site_name;
use symbolon_core::uri;

use super::connect::id_and_prefix;
use super::{FilledSetting, Recipe, RecipeValues};

/// The stand-in for a client secret, which is shown only once.
pub const SECRET_PLACEHOLDER: &str = "THE_SECRET";
/// The stand-in for a random key that was generated when the app was added.
pub const RANDOM_KEY_PLACEHOLDER: &str = "THE_RANDOM_KEY";
/// A file with more certificates than this is taken to be a bundle of public CAs.
const MAX_PRIVATE_CA_CERTS: usize = 5;

/// The values that every recipe has. `metadata` is this server's discovery document. `place` is the server's display
/// name, which defaults to [`default_site_name`].
pub fn base_values(metadata: &Value, place: Option<String>, addresses: &[String]) -> RecipeValues {
    let texts = metadata.as_object().into_iter().flatten();
    let mut values: RecipeValues =
        texts.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect();
    let issuer = values.get("issuer").cloned().unwrap_or_default();
    let host = |address: &str| uri::authority(address).to_owned();
    values.insert("discovery".into(), format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/')));
    values.insert("issuer_host".into(), host(&issuer));
    values.insert("random".into(), random_key());
    values.insert("place".into(), place.unwrap_or_else(|| default_site_name(&issuer).to_owned()));
    if let Some(address) = addresses.first() {
        values.insert("host".into(), host(address));
        values.insert("address".into(), address.clone());
        let is_https = address.starts_with("https://");
        values.insert("address.scheme".into(), if is_https { "https" } else { "http" }.into());
        values.insert("address.is_https".into(), is_https.to_string());
    }
    let algorithms = metadata["id_token_signing_alg_values_supported"].as_array().cloned().unwrap_or_default();
    if algorithms.contains(&json!("RS256")) {
        values.insert("RS256".into(), String::new());
    }
    values
}

/// The certificates of a private CA in this file; `None` if the file is a bundle of public CAs.
pub fn read_private_ca(path: &Path) -> Option<String> {
    let text = std::fs::read_to_string(path).ok()?;
    (1..=MAX_PRIVATE_CA_CERTS).contains(&text.matches("-----BEGIN CERTIFICATE-----").count()).then_some(text)
}

/// Generates a random key, for apps that need a secret of their own.
pub fn random_key() -> String {
    data_encoding::HEXLOWER.encode(&crypto::production().bytes::<16>()[..])
}

/// The values for an app that is already registered. Its secrets were shown only once, so stand-ins replace them.
pub fn redacted_values(recipe: &Recipe, id: &str) -> RecipeValues {
    let mut values = RecipeValues::from([("random".to_owned(), RANDOM_KEY_PLACEHOLDER.to_owned())]);
    for client in &recipe.client {
        let (id, dot) = id_and_prefix(id, &client.suffix);
        values.insert(format!("{dot}id"), id);
        values.insert(format!("{dot}secret"), SECRET_PLACEHOLDER.to_owned());
    }
    values
}

/// The secrets that appear in none of the settings, by name. They cannot be retrieved later, so they are shown
/// separately.
pub fn omitted_secrets<'a>(values: &'a RecipeValues, all: &[FilledSetting]) -> Vec<(&'a String, &'a String)> {
    let is_included = |secret: &str| {
        let in_fields = |filled: &FilledSetting| filled.fields.iter().any(|(_, value)| value.contains(secret));
        all.iter().any(|filled| filled.text.contains(secret) || in_fields(filled))
    };
    values.iter().filter(|(name, secret)| name.ends_with("secret") && !is_included(secret)).collect()
}

/// Generic settings for an app without a recipe, derived from its registration.
pub fn generic_settings(values: &RecipeValues, client: &Value) -> FilledSetting {
    // A client that uses only client credentials never signs users in.
    let signs_in_users = client["grant_types"] != json!(["client_credentials"]);
    let fields = [
        ("Issuer", "issuer", true),
        ("Discovery", "discovery", true),
        ("Client id", "id", true),
        ("Client secret", "secret", true),
        ("Authorization", "authorization_endpoint", signs_in_users),
        ("Token", "token_endpoint", true),
        ("User information", "userinfo_endpoint", signs_in_users),
        ("Signing out", "end_session_endpoint", signs_in_users),
    ];
    let fields = fields.into_iter().filter(|(.., is_needed)| *is_needed);
    let fields = fields.filter_map(|(label, name, _)| Some((label.to_owned(), values.get(name)?.clone())));
    let registered = client["scope"].as_str().filter(|scope| !scope.is_empty());
    let scopes = registered.or(signs_in_users.then_some("openid profile email groups"));
    let fields = fields.chain(scopes.map(|scopes| ("Scopes".to_owned(), scopes.to_owned()))).collect();
    FilledSetting {
        place: "Settings to enter in the app".to_owned(),
        syntax: Default::default(),
        text: String::new(),
        fields,
    }
}
