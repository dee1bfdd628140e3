//! Rich authorization requests (RFC 9396): parses and validates `authorization_details`, with which an app requests
//! tokens for a specific transaction, such as a payment.

use serde_json::Value;

use super::grants::Grant;
use super::{Form, OAuthError};
use crate::state::Client;

/// The parameter, and the claim.
const PARAMETER_NAME: &str = "authorization_details";
/// The most bytes of all authorization details in a request. They are copied into each token.
const MAX_BYTES: usize = 2048;
const MAX_ENTRIES: usize = 16;
/// Bidirectional control characters, which could disguise what the user is consenting to.
const BIDI_CONTROLS: [char; 12] = [
    '\u{061c}', '\u{200e}', '\u{200f}', '\u{202a}', '\u{202b}', '\u{202c}', '\u{202d}', '\u{202e}', '\u{2066}',
    '\u{2067}', '\u{2068}', '\u{2069}',
];

/// The authorization details that a request names: each of a type that the client's profile allows.
pub(super) fn read(client: &Client, form: &Form) -> Result<Vec<Value>, &'static str> {
    let Some(text) = form.get(PARAMETER_NAME) else { return Ok(Vec::new()) };
    if text.len() > MAX_BYTES {
        return Err("authorization_details must not exceed 2048 bytes");
    }
    let Ok(Value::Array(details)) = serde_json::from_str(text) else {
        return Err("authorization_details must be a JSON array");
    };
    if serde_json::to_string(&details).is_ok_and(|text| text.contains(BIDI_CONTROLS)) {
        return Err("authorization_details must not contain bidirectional control characters");
    }
    match details.len() <= MAX_ENTRIES && details.iter().all(|entry| is_type_allowed(client, entry)) {
        true => Ok(details),
        false => Err("authorization_details has more than 16 entries, or a type that is not allowed for this client"),
    }
}

/// Reads the authorization details that a client requests on its own behalf. A client that also signs users in may
/// not do this, because a resource server could not tell whether a user had approved them.
pub(super) fn read_for_client(client: &Client, form: &Form) -> Result<Vec<Value>, &'static str> {
    let signs_users_in = client.grants.iter().any(|name| Grant::parse(name).is_some_and(|grant| grant.for_people));
    match read(client, form)? {
        details if details.is_empty() || !signs_users_in => Ok(details),
        _ => Err("a client that signs users in cannot request authorization_details on its own behalf"),
    }
}

fn is_type_allowed(client: &Client, entry: &Value) -> bool {
    let kind = entry.get("type").and_then(Value::as_str);
    kind.is_some_and(|kind| client.authorization_details_types.iter().any(|known| known == kind))
}

/// The authorization details of a token: what was granted and is still allowed for this client, or the part of it that
/// the request names.
pub(super) fn narrow_details(client: &Client, form: &Form, granted: &[Value]) -> Result<Vec<Value>, OAuthError> {
    let requested = read(client, form).map_err(invalid_details)?;
    if !requested.iter().all(|entry| granted.contains(entry)) {
        return Err(invalid_details("authorization_details exceeds what was granted"));
    }
    let is_named = |entry: &&Value| form.get(PARAMETER_NAME).is_none() || requested.contains(entry);
    Ok(granted.iter().filter(|entry| is_type_allowed(client, entry)).filter(is_named).cloned().collect())
}

/// The error for an invalid `authorization_details` parameter (section 5).
pub(super) fn invalid_details(problem: &'static str) -> OAuthError {
    OAuthError::with_code(ERROR_CODE, problem)
}

/// The `error` for wrong authorization details.
pub(super) const ERROR_CODE: &str = "invalid_authorization_details";

/// One authorization detail in readable form: its type, and its other fields. Values keep their JSON quotes, so that
/// one value cannot look like several.
pub(super) fn describe_detail(entry: &Value) -> (String, String) {
    let kind = entry.get("type").and_then(Value::as_str).unwrap_or_default().to_owned();
    let plain = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
    let name = |name: &str| if plain(name) { name.to_owned() } else { Value::from(name).to_string() };
    let others = entry.as_object().into_iter().flatten().filter(|(name, _)| *name != "type");
    let others: Vec<String> = others.map(|(field, value)| format!("{}: {value}", name(field))).collect();
    (kind, others.join(", "))
}
