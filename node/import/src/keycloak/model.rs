//! The parts of Keycloak's realm export that the reader uses.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use zeroize::Zeroizing;

use crate::MAX_USERS;

/// The start of the parser's error for a list with more than [`MAX_USERS`] entries.
pub(crate) const TOO_MANY_ENTRIES_ERROR: &str = "too many entries";

pub(crate) const OIDC_PROTOCOL: &str = "openid-connect";

/// A realm file, or one of its users files.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Realm {
    pub realm: Option<String>,
    pub id: Option<String>,
    pub enabled: Option<bool>,
    pub users: BoundedList<User>,
    pub federated_users: BoundedList<User>,
    pub groups: BoundedList<Group>,
    pub roles: Option<Roles>,
    /// Moved to `clients` when the files are combined. Even an empty list shows that this is not a users file.
    #[serde(rename = "clients")]
    pub listed_clients: Option<BoundedList<Client>>,
    #[serde(skip)]
    pub clients: BoundedList<Client>,
    /// Clients in Keycloak's first format, which it still reads.
    pub applications: BoundedList<Client>,
    pub oauth_clients: BoundedList<NamedEntry>,
    pub client_scopes: Option<BoundedList<ClientScope>>,
    /// Client scopes before Keycloak 4.
    pub client_templates: BoundedList<ClientScope>,
    pub default_role: Option<Role>,
    pub default_roles: BoundedList<String>,
    pub default_default_client_scopes: BoundedList<String>,
    pub default_optional_client_scopes: BoundedList<String>,
    pub scope_mappings: BoundedList<ScopeMapping>,
    #[serde(alias = "applicationScopeMappings")]
    pub client_scope_mappings: Option<BTreeMap<String, BoundedList<ScopeMapping>>>,
    pub default_groups: BoundedList<String>,
    pub browser_flow: Option<String>,
    pub authentication_flows: BoundedList<Flow>,
    pub default_signature_algorithm: Option<String>,
    pub access_token_lifespan: Option<i64>,
    pub verify_email: Option<bool>,
    pub login_with_email_allowed: Option<bool>,
    pub keycloak_version: Option<String>,
    pub attributes: Config,
    pub registration_allowed: Option<bool>,
    pub password_policy: Option<String>,
    pub otp_policy_algorithm: Option<String>,
    pub otp_policy_digits: Option<u8>,
    pub otp_policy_period: Option<u32>,
    pub web_authn_policy_rp_id: Option<String>,
    pub web_authn_policy_passwordless_rp_id: Option<String>,
    pub smtp_server: Config,
    pub identity_providers: BoundedList<NamedEntry>,
    pub organizations: BoundedList<NamedEntry>,
    pub components: Option<BTreeMap<String, BoundedList<NamedEntry>>>,
    pub client_policies: Option<ClientPolicies>,
    /// Present only in the export of a single client.
    pub client_id: Option<String>,
    /// Whether an object in the file has a key twice.
    #[serde(skip)]
    pub repeats_key: bool,
}

impl Realm {
    pub fn scopes(&self) -> &[ClientScope] {
        self.client_scopes.as_deref().unwrap_or_default()
    }

    /// Whether the file states that an earlier version of Keycloak wrote it.
    pub(crate) fn is_older_than(&self, version: [u32; 3]) -> bool {
        let parts = self.keycloak_version.as_deref().unwrap_or_default().split(['.', '-']);
        let mut numbers = Vec::from_iter(parts.map_while(|part| part.parse::<u32>().ok()));
        // Red Hat SSO 7.0 to 7.2 state their own version, and are based on Keycloak 3 or earlier.
        if matches!(numbers[..], [7, 0..=2, ..])
            && self.keycloak_version.as_ref().is_some_and(|it| it.ends_with(".GA"))
        {
            numbers = vec![3];
        }
        !numbers.is_empty() && numbers[..] < version[..]
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct NamedEntry {
    pub alias: Option<String>,
    pub name: Option<String>,
    pub enabled: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ClientPolicies {
    pub policies: BoundedList<NamedEntry>,
}

/// Role names by client ID.
pub type ClientRoles = Option<BTreeMap<String, BoundedList<String>>>;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct User {
    pub id: Option<String>,
    pub username: Option<String>,
    pub enabled: Option<bool>,
    pub first_name: Option<String>,
    pub last_name: Option<String>,
    pub email: Option<String>,
    pub email_verified: Option<bool>,
    pub attributes: Config,
    pub credentials: BoundedList<Credential>,
    pub required_actions: BoundedList<String>,
    pub realm_roles: BoundedList<String>,
    pub client_roles: ClientRoles,
    /// The former name of `client_roles`.
    pub application_roles: ClientRoles,
    pub groups: BoundedList<String>,
    pub federation_link: Option<String>,
    pub federated_identities: BoundedList<NamedEntry>,
    pub service_account_client_id: Option<String>,
}

/// A credential. Since Keycloak 8, its parameters are JSON in `secret_data` and `credential_data`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Credential {
    #[serde(rename = "type")]
    pub kind: Option<String>,
    pub user_label: Option<String>,
    pub secret_data: Option<Zeroizing<String>>,
    pub credential_data: Option<String>,
    pub temporary: Option<bool>,
    pub value: Option<Zeroizing<String>>,
    pub hashed_salted_value: Option<Zeroizing<String>>,
    pub salt: Option<String>,
    pub hash_iterations: Option<i64>,
    pub algorithm: Option<String>,
    pub digits: Option<u8>,
    pub period: Option<u32>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Group {
    pub name: String,
    pub description: Option<String>,
    pub attributes: Config,
    pub realm_roles: BoundedList<String>,
    pub client_roles: ClientRoles,
    pub sub_groups: BoundedList<Group>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Roles {
    pub realm: BoundedList<Role>,
    #[serde(alias = "application")]
    pub client: Option<BTreeMap<String, BoundedList<Role>>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Role {
    pub name: String,
    pub composites: Option<Composites>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Composites {
    pub realm: BoundedList<String>,
    #[serde(alias = "application")]
    pub client: ClientRoles,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Client {
    pub client_id: String,
    pub name: Option<String>,
    pub enabled: Option<bool>,
    pub protocol: Option<String>,
    pub root_url: Option<String>,
    pub base_url: Option<String>,
    pub admin_url: Option<String>,
    pub redirect_uris: BoundedList<String>,
    pub web_origins: Option<BoundedList<String>>,
    pub client_template: Option<String>,
    pub default_roles: BoundedList<String>,
    pub client_authenticator_type: Option<String>,
    pub secret: Option<Zeroizing<String>>,
    pub public_client: Option<bool>,
    pub bearer_only: Option<bool>,
    pub consent_required: Option<bool>,
    pub standard_flow_enabled: Option<bool>,
    pub implicit_flow_enabled: Option<bool>,
    pub direct_access_grants_enabled: Option<bool>,
    pub service_accounts_enabled: Option<bool>,
    pub authorization_services_enabled: Option<bool>,
    pub authorization_settings: Option<Authorization>,
    pub full_scope_allowed: Option<bool>,
    pub attributes: Config,
    pub authentication_flow_binding_overrides: Config,
    pub protocol_mappers: BoundedList<Mapper>,
    pub default_client_scopes: Option<BoundedList<String>>,
    pub optional_client_scopes: Option<BoundedList<String>>,
}

/// A client's authorization services.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Authorization {
    pub policies: BoundedList<Policy>,
}

/// A policy, or a permission that applies policies to resources.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Policy {
    #[serde(rename = "type")]
    kind: String,
    logic: Option<String>,
    config: Config,
}

impl Policy {
    /// Whether it treats all users alike, as the policy that Keycloak generates does.
    pub(crate) fn is_unconditional(&self) -> bool {
        let setting = |name: &str| self.config.get(name).unwrap_or_default();
        let code = setting("code")
            .split(['\n', '\r'])
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with("//"));
        self.logic.as_deref() != Some("NEGATIVE")
            && match self.kind.as_str() {
                "resource" | "scope" => true,
                "js" => code.eq(["$evaluation.grant();"]),
                "regex" => setting("targetClaim") == "sub" && setting("pattern") == ".*",
                _ => false,
            }
    }
}

impl Client {
    /// Whether the client receives all of a user's roles.
    pub(crate) fn has_full_scope(&self) -> bool {
        self.full_scope_allowed.unwrap_or(self.consent_required != Some(true))
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ClientScope {
    pub name: String,
    pub description: Option<String>,
    pub protocol: Option<String>,
    pub attributes: Config,
    pub protocol_mappers: BoundedList<Mapper>,
}

/// Roles that a client or a client scope may put in tokens.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ScopeMapping {
    pub client: Option<String>,
    #[serde(alias = "clientTemplate")]
    pub client_scope: Option<String>,
    pub roles: BoundedList<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Mapper {
    pub name: String,
    pub protocol: Option<String>,
    pub protocol_mapper: String,
    pub config: Config,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Flow {
    pub alias: String,
    pub authentication_executions: BoundedList<Execution>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Execution {
    pub authenticator: Option<String>,
    pub flow_alias: Option<String>,
    pub requirement: String,
}

/// Attributes or settings. A value is a string or a list of strings; handwritten files also have other JSON types.
#[derive(Default, Deserialize)]
#[serde(transparent)]
pub struct Config(Option<BTreeMap<String, Value>>);

impl Config {
    pub fn from_json(object: Value) -> Config {
        Config(serde_json::from_value(object).ok())
    }

    pub(crate) fn has_blank(&self, name: &str) -> bool {
        self.raw_values(name).iter().filter_map(Value::as_str).any(|text| text.trim().is_empty())
    }

    /// A mapper's switch, which Keycloak reads case-sensitively.
    pub(crate) fn case_sensitive_flag(&self, name: &str) -> Option<bool> {
        self.all_values(name).first().map(|text| text == "true")
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flatten().map(|(name, _)| name.as_str())
    }

    fn raw_values(&self, name: &str) -> &[Value] {
        match self.0.as_ref().and_then(|map| map.get(name)) {
            Some(Value::Array(values)) => values,
            Some(value) => std::slice::from_ref(value),
            None => &[],
        }
    }

    /// The first value, if it is a string that is not empty.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.raw_values(name).first()?.as_str().filter(|text| !text.is_empty())
    }

    /// All values that are not empty, as strings.
    pub(crate) fn all_values(&self, name: &str) -> Vec<String> {
        let text = |value: &Value| match value {
            Value::String(text) => non_empty(Some(text)).map(str::to_owned),
            Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
            _ => None,
        };
        self.raw_values(name).iter().filter_map(text).collect()
    }

    pub fn flag(&self, name: &str) -> Option<bool> {
        self.all_values(name).first().map(|text| text.eq_ignore_ascii_case("true"))
    }

    pub fn is_on(&self, name: &str) -> bool {
        self.flag(name) == Some(true)
    }

    pub fn number(&self, name: &str) -> Option<i64> {
        self.all_values(name).first()?.parse().ok()
    }
}

/// The text, unless it is blank.
pub fn non_empty(text: Option<&String>) -> Option<&str> {
    text.map(String::as_str).filter(|text| !text.trim().is_empty())
}

/// Whether a secret was masked in the export, or refers to a vault or an environment variable.
pub(crate) fn is_placeholder(secret: &str) -> bool {
    secret.bytes().all(|byte| byte == b'*') || secret.starts_with("${") && secret.ends_with('}')
}

/// A list of at most [`MAX_USERS`] entries. `null` is an empty list.
pub struct BoundedList<T>(pub Vec<T>);

impl<T> Default for BoundedList<T> {
    fn default() -> Self {
        BoundedList(Vec::new())
    }
}

impl<T> Deref for BoundedList<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for BoundedList<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ListVisitor(PhantomData))
    }
}

struct ListVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ListVisitor<T> {
    type Value = BoundedList<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_unit<E: Error>(self) -> Result<BoundedList<T>, E> {
        Ok(BoundedList::default())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut entries: A) -> Result<BoundedList<T>, A::Error> {
        let mut list = Vec::new();
        while let Some(entry) = entries.next_element()? {
            if list.len() == MAX_USERS {
                return Err(A::Error::custom(TOO_MANY_ENTRIES_ERROR));
            }
            list.push(entry);
        }
        list.shrink_to_fit();
        Ok(BoundedList(list))
    }
}
