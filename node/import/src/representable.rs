//! Identifies the claims and URLs that Symbolon cannot store, so that a reader can omit them with a note instead of
//! failing the whole import.

use serde_json::Value;

const MAX_NAME_BYTES: usize = 128;
const MAX_VALUE_BYTES: usize = 1024;
const MAX_VALUES: usize = 64;
/// The maximum number of custom claims of one user or group.
pub(crate) const MAX_CLAIMS: usize = 64;
/// The claims that a node sets itself.
#[rustfmt::skip]
pub(crate) const TOKEN_CLAIMS: [&str; 20] = [
    "acr", "act", "amr", "at_hash", "aud", "auth_time", "azp", "c_hash", "client_id", "cnf", "exp", "iat", "iss", "jti",
    "nbf", "nonce", "s_hash", "scope", "sid", "sub",
];
/// The scopes that need no definition.
pub const STANDARD_SCOPES: [&str; 7] = ["address", "email", "groups", "offline_access", "openid", "phone", "profile"];
/// The grant type of the device flow (RFC 8628).
pub const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";

/// Checks a custom claim. The error is the message of a note, and does not contain the value.
pub(crate) fn check_claim(name: &str, value: &Value) -> Result<(), String> {
    let fits = |text: &str, max: usize| text.len() <= max && !text.contains(char::is_control);
    let is_text = |value: &Value| value.as_str().is_some_and(|text| fits(text, MAX_VALUE_BYTES));
    if name.is_empty() || !fits(name, MAX_NAME_BYTES) || TOKEN_CLAIMS.contains(&name) {
        return Err(format!(
            "the claim {} is not imported, because its name is reserved or invalid",
            quote_name(name)
        ));
    }
    match value {
        Value::Bool(_) | Value::Number(_) => Ok(()),
        Value::Array(values) if values.len() <= MAX_VALUES && values.iter().all(is_text) => Ok(()),
        text if is_text(text) => Ok(()),
        _ => Err(format!(
            "the claim {} is not imported: a claim must be a number, a boolean, one line of up to {MAX_VALUE_BYTES} \
             bytes, or a list of up to {MAX_VALUES} such lines",
            quote_name(name)
        )),
    }
}

/// Checks a redirect URI. The error is the message of a note.
pub(crate) fn check_redirect_uri(uri: &str) -> Result<(), String> {
    let problem = if uri.contains('*') {
        "wildcards are not supported"
    } else if uri.contains('#') || !has_uri_characters(uri) || !uri.contains(':') {
        "it is not an absolute URI without a fragment"
    } else {
        return Ok(());
    };
    Err(format!(
        "the redirect URI {} is not imported, because {problem}: add the URIs that the app sends",
        quote_name(uri)
    ))
}

/// Checks that apps receive a username as the source spelled it. The error is the message of a note.
pub(crate) fn check_username_case(name: &str) -> Result<(), &'static str> {
    match name.contains(char::is_uppercase) {
        true => Err("apps receive the username in lowercase: rename the account in apps that match it by exact name"),
        false => Ok(()),
    }
}

/// Whether the text is a plausible `https` URL.
pub(crate) fn is_https_url(url: &str) -> bool {
    url.strip_prefix("https://").is_some_and(|rest| !rest.is_empty()) && has_uri_characters(url)
}

fn has_uri_characters(uri: &str) -> bool {
    uri.len() <= MAX_VALUE_BYTES
        && uri.bytes().all(|byte| byte.is_ascii_graphic() && !br#""<>\^`{|}"#.contains(&byte))
}

/// A name from a file, shortened and escaped for a message.
pub(crate) fn quote_name(name: &str) -> String {
    format!("{:?}", name.chars().take(MAX_NAME_BYTES).collect::<String>())
}
