//! The tables of `database.json` that the import reads. SQLite and PostgreSQL installations export the same columns.

use serde::de::{DeserializeOwned, Error, IgnoredAny};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use zeroize::Zeroizing;

#[derive(Deserialize)]
pub struct Export {
    pub tables: Option<Tables>,
    /// Present in Keycloak's exports.
    pub realm: Option<IgnoredAny>,
}

/// A table without rows is omitted from the export.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Tables {
    pub users: Vec<User>,
    pub user_groups: Vec<Group>,
    pub user_groups_users: Vec<Membership>,
    pub custom_claims: Vec<Claim>,
    pub webauthn_credentials: Vec<Credential>,
    pub oidc_clients: Vec<Client>,
    pub oidc_clients_allowed_user_groups: Vec<AllowedGroup>,
    pub api_keys: Vec<IgnoredAny>,
    pub apis: Vec<IgnoredAny>,
    pub scim_service_providers: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
pub struct User {
    pub id: String,
    pub username: String,
    pub email: Option<String>,
    pub email_verified: Option<LenientBool>,
    pub first_name: Option<String>,
    pub last_name: Option<String>,
    pub display_name: Option<String>,
    pub locale: Option<String>,
    pub is_admin: Option<LenientBool>,
    pub disabled: LenientBool,
    pub ldap_id: Option<String>,
}

#[derive(Deserialize)]
pub struct Group {
    pub id: String,
    pub name: String,
    pub friendly_name: Option<String>,
}

#[derive(Deserialize)]
pub struct Membership {
    pub user_id: String,
    pub user_group_id: String,
}

#[derive(Deserialize)]
pub struct Claim {
    pub key: String,
    pub value: String,
    pub user_id: Option<String>,
    pub user_group_id: Option<String>,
}

#[derive(Deserialize)]
pub struct Credential {
    pub user_id: String,
    pub name: Option<String>,
    pub credential_id: String,
    pub public_key: String,
    pub backup_eligible: Option<LenientBool>,
}

#[derive(Deserialize)]
pub struct Client {
    pub id: String,
    pub name: Option<String>,
    /// The bcrypt hash of the secret, in versions that allow only one.
    pub secret: Option<Zeroizing<String>>,
    pub credentials: Option<Zeroizing<String>>,
    pub callback_urls: Option<String>,
    pub logout_callback_urls: Option<String>,
    pub launch_url: Option<String>,
    pub client_type: Option<String>,
    pub is_public: Option<LenientBool>,
    pub is_group_restricted: LenientBool,
    pub pkce_enabled: Option<LenientBool>,
    pub requires_reauthentication: Option<LenientBool>,
    pub requires_pushed_authorization_requests: Option<LenientBool>,
    pub skip_consent: Option<LenientBool>,
    pub access_token_duration_minutes: Option<u32>,
}

/// The JSON document in a client's `credentials` column.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Credentials {
    pub secrets: Vec<Secret>,
    pub federated_identities: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Secret {
    pub alg: String,
    pub hash: Zeroizing<String>,
    pub expires_at: Option<IgnoredAny>,
}

#[derive(Deserialize)]
pub struct AllowedGroup {
    pub oidc_client_id: String,
    pub user_group_id: String,
}

/// A boolean. SQLite columns of the type `NUMERIC` are exported as text.
#[derive(Clone, Copy)]
pub struct LenientBool(pub bool);

impl<'de> Deserialize<'de> for LenientBool {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            value if value == true || value == 1 || value == "1" || value == "true" => Ok(LenientBool(true)),
            value if value == false || value == 0 || value == "0" || value == "false" => Ok(LenientBool(false)),
            _ => Err(D::Error::custom("not a boolean")),
        }
    }
}

/// Whether a nullable column is true.
pub fn is_set(flag: Option<LenientBool>) -> bool {
    flag.is_some_and(|flag| flag.0)
}

/// Decodes a column that contains JSON. Binary and `jsonb` columns are exported in base64.
pub(crate) fn json_column<T: DeserializeOwned + Default>(column: Option<&str>) -> Option<T> {
    let text = column.unwrap_or_default();
    let decoded = data_encoding::BASE64.decode(text.as_bytes()).ok().filter(|_| text != "null").map(Zeroizing::new);
    match decoded.as_ref().map_or(text.as_bytes(), |bytes| bytes) {
        [] => Some(T::default()),
        json => serde_json::from_slice::<Option<T>>(json).ok().map(Option::unwrap_or_default),
    }
}
