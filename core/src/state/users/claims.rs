//! Custom claims, which administrators define for users and groups in addition to the standard ones. Each claim is a list of texts. A
//! separate map names the claims that apps get as a single text, number or boolean. A build that does not know this map sends lists.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::fault::Invalid;
use crate::state::text::{MAX_URI_BYTES, check_text};

/// Claims with several values each.
pub type Claims = BTreeMap<String, Vec<String>>;

/// The types of claims that are not lists: `text`, `number` or `boolean`.
pub type ClaimTypes = BTreeMap<String, String>;

/// The most custom claims of one user or group.
const MAX_CLAIMS: usize = 64;
/// The maximum number of values in one claim.
const MAX_CLAIM_VALUES: usize = 64;
/// The maximum length of a claim name.
const MAX_NAME_BYTES: usize = 128;

const SCALAR_TYPES: [&str; 3] = ["text", "number", "boolean"];

/// Claims that tokens already contain. A custom claim cannot have such a name, since most readers take the last of two claims with one
/// name.
pub const TOKEN_CLAIMS: [&str; 20] = [
    "iss",
    "sub",
    "aud",
    "exp",
    "nbf",
    "iat",
    "jti",
    "auth_time",
    "nonce",
    "acr",
    "amr",
    "azp",
    "at_hash",
    "c_hash",
    "s_hash",
    "sid",
    "client_id",
    "scope",
    "cnf",
    "act",
];

/// The custom claims of a user, or of a group to which the user belongs.
#[derive(Clone, Copy, Debug)]
pub struct CustomClaims<'a> {
    /// The group that has these claims; `None` if they are the user's own.
    pub group: Option<&'a str>,
    /// The values.
    pub values: &'a Claims,
    /// The types of the claims that are not lists.
    pub types: Option<&'a ClaimTypes>,
}

impl CustomClaims<'_> {
    /// Returns the claim as apps receive it. A value that does not match its type becomes a string.
    pub fn json_value(&self, name: &str) -> Option<Value> {
        let values = self.values.get(name)?;
        let kind = self.types.and_then(|types| types.get(name)).map(String::as_str);
        let (Some(kind @ ("text" | "number" | "boolean")), [text]) = (kind, values.as_slice()) else {
            return Some(values.clone().into());
        };
        let parsed =
            serde_json::from_str(text).ok().filter(|value| scalar_type_of(value) == Some(kind) && kind != "text");
        Some(parsed.unwrap_or_else(|| text.as_str().into()))
    }
}

/// Checks claims of a user or a group.
pub(super) fn validate_claims(claims: Option<&Claims>, types: Option<&ClaimTypes>) -> Result<(), Invalid> {
    let (claims, types) = (claims.into_iter().flatten(), types.into_iter().flatten());
    let (claims, types): (Vec<_>, Vec<_>) = (claims.collect(), types.collect());
    if claims.len().max(types.len()) > MAX_CLAIMS || claims.iter().any(|(_, values)| values.len() > MAX_CLAIM_VALUES)
    {
        let problem = format!("must contain at most {MAX_CLAIMS} claims with at most {MAX_CLAIM_VALUES} values each");
        return Err(Invalid::new("claims", problem));
    }
    for (name, values) in claims {
        if name.is_empty() {
            return Err(Invalid::new("claims", "a claim name must not be empty"));
        }
        check_text("claims", name, MAX_NAME_BYTES)?;
        values.iter().try_for_each(|value| check_text("claims", value, MAX_URI_BYTES))?;
    }
    for (name, kind) in types {
        check_text("claim_types", name, MAX_NAME_BYTES)?;
        check_text("claim_types", kind, MAX_NAME_BYTES)?;
    }
    Ok(())
}

/// Converts a patch of a user or group to its stored form: `{"claims": {"quota": 5}}` becomes a list of one string
/// and an entry in `claim_types`.
///
/// # Errors
/// If a type does not exist, or if a name is reserved for tokens. Reserved names that are `known` already may stay.
pub(crate) fn normalize_patch(patch: &Value, known: &Value) -> Result<Value, Invalid> {
    let mut stored = patch.clone();
    let named = patch.get("claim_types").and_then(Value::as_object);
    if let Some((name, kind)) = named.into_iter().flatten().find(|(_, kind)| !kind.is_null() && !is_scalar_type(kind))
    {
        return Err(Invalid::new(
            format!("claim_types.{name}"),
            format!("{kind} is not a supported value; use one of: {}", SCALAR_TYPES.join(", ")),
        ));
    }
    match (stored.get_mut("claims"), patch.get("claim_types")) {
        (Some(Value::Null), None) => stored["claim_types"] = Value::Null,
        (Some(Value::Object(claims)), None | Some(Value::Object(_))) => {
            let mut types = Map::new();
            for (name, value) in claims {
                let is_unchanged = known["claims"].get(name) == Some(&*value);
                if !is_unchanged && !value.is_null() && TOKEN_CLAIMS.contains(&name.as_str()) {
                    return Err(Invalid::new(
                        format!("claims.{name}"),
                        "this claim name is reserved: choose a different name",
                    ));
                }
                if let Some(kind) = scalar_type_of(value) {
                    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                    *value = vec![text].into();
                    types.insert(name.clone(), kind.into());
                } else if known["claim_types"].get(name).is_some() {
                    // The claim is no longer a scalar, so the patch must also remove its stored type.
                    types.insert(name.clone(), Value::Null);
                }
            }
            types.extend(named.cloned().unwrap_or_default());
            if !types.is_empty() {
                stored["claim_types"] = types.into();
            }
        }
        _ => {}
    }
    Ok(stored)
}

fn is_scalar_type(kind: &Value) -> bool {
    kind.as_str().is_some_and(|kind| SCALAR_TYPES.contains(&kind))
}

/// The type of a single value.
fn scalar_type_of(value: &Value) -> Option<&'static str> {
    match value {
        Value::String(_) => Some("text"),
        Value::Number(_) => Some("number"),
        Value::Bool(_) => Some("boolean"),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}
