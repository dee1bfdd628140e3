//! Actions that register, edit and delete clients.

use anyhow::{Context, Result, ensure};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_core::admin::{self, NewClientCredentials};
use symbolon_core::state::{self, ClientAuthMethod};

use super::{Action, ActionDefinition, NameRef};
use crate::modes::client::api::Client;
use crate::modes::{AdminRequest, BACKCHANNEL_URI, CALLBACK, Call, CallResult, NameBindings, StepRequest};
use crate::plan::{NodeSelector, Plan};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateClient {
    /// The client's name in the plan, and its `client_name` unless another is given.
    #[serde(rename = "create-client")]
    pub client: String,
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub auth: Auth,
    pub name: Option<String>,
    /// The scopes that the client may ask for, separated by spaces.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub scope: String,
    /// Whether the client may introspect every token, and not only its own ones.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub audits: bool,
    /// Whether a confidential client uses the authorization code flow. Public clients use it by default.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub app: bool,
    /// Whether the client uses the device flow (RFC 8628) instead of the authorization code flow.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub devices: bool,
    /// Whether the client requires user consent.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub asks: bool,
    /// Whether the client receives back-channel logout notifications.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub hears: bool,
    /// Whether the client sends no PKCE challenge, like Gitea. Such a client needs a secret.
    #[serde(default, rename = "without-pkce", skip_serializing_if = "crate::plan::is_default")]
    pub without_pkce: bool,
}

/// Registers clients that differ only in name: `create-clients = "shop"` creates shop-1, shop-2 and so on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateClients {
    #[serde(rename = "create-clients")]
    pub prefix: String,
    pub count: usize,
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub auth: Auth,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub scope: String,
}

/// The most clients that one step may make.
const MAX_CLIENTS: usize = 1000;

/// Changes a client's profile. Omitted fields keep their values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EditClient {
    #[serde(rename = "edit-client")]
    pub client: String,
    pub name: Option<String>,
    pub scope: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteClient {
    #[serde(rename = "delete-client")]
    pub client: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RotateSecret {
    #[serde(rename = "rotate-secret")]
    pub client: String,
}

/// How a client authenticates at the token endpoint. A client without a secret is public.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Auth {
    #[default]
    None,
    /// The client sends its secret in the `Authorization` header.
    ClientSecretBasic,
    /// The client sends its secret in the form body.
    ClientSecretPost,
}

impl Auth {
    fn method(self) -> ClientAuthMethod {
        match self {
            Auth::None => ClientAuthMethod::None,
            Auth::ClientSecretBasic => ClientAuthMethod::SecretBasic,
            Auth::ClientSecretPost => ClientAuthMethod::SecretPost,
        }
    }

    /// The registered name (RFC 7591).
    pub fn name(self) -> &'static str {
        self.method().name()
    }
}

impl CreateClient {
    fn grants(&self) -> &'static [&'static str] {
        match (self.auth, self.app) {
            _ if self.devices => &["urn:ietf:params:oauth:grant-type:device_code", "refresh_token"],
            (Auth::None, _) | (_, true) => &["authorization_code", "refresh_token"],
            (_, false) => &["client_credentials"],
        }
    }

    fn redirect_uris(&self) -> Vec<String> {
        let has_browsers = self.grants().contains(&"authorization_code");
        has_browsers.then(|| CALLBACK.to_owned()).into_iter().collect()
    }

    fn client_name(&self) -> String {
        self.name.as_ref().unwrap_or(&self.client).clone()
    }

    /// The client's profile, in the form that a replica accepts.
    fn profile(&self) -> state::Client {
        state::Client {
            name: self.client_name(),
            auth_method: self.auth.method(),
            grants: self.grants().iter().map(|&grant| grant.to_owned()).collect(),
            scopes: self.scope.split_whitespace().map(Into::into).collect(),
            redirect_uris: self.redirect_uris(),
            introspects_all: self.audits,
            consent_required: self.asks.then_some(true),
            backchannel_logout_uri: self.hears.then(|| BACKCHANNEL_URI.to_owned()),
            pkce_optional: self.without_pkce.then_some(true),
            ..state::Client::default()
        }
    }

    /// The request that registers this client.
    pub fn order(&self) -> AdminRequest {
        let mut profile = json!({
            "client_name": self.client_name(),
            "token_endpoint_auth_method": self.auth.name(),
            "scope": self.scope,
            "introspects_all": self.audits,
        });
        if self.asks {
            profile["consent_required"] = json!(true);
        }
        if self.without_pkce {
            profile["pkce_optional"] = json!(true);
        }
        if self.hears {
            profile["backchannel_logout_uri"] = json!(BACKCHANNEL_URI);
        }
        match self.redirect_uris() {
            none if none.is_empty() => profile["grant_types"] = json!(self.grants()),
            some => profile["redirect_uris"] = json!(some),
        }
        let create = self.clone();
        let read = move |response| create.parse_response(&response).map(CallResult::Client);
        AdminRequest { method: Method::POST, path: "/api/admin/clients".into(), body: profile, read: Box::new(read) }
    }

    fn parse_response(&self, response: &Value) -> Result<Client> {
        let field = |key: &str| response[key].as_str().map(str::to_owned);
        let (id, secret) = (field("client_id").context("the response has no client_id")?, field("client_secret"));
        let has_secret = self.auth != Auth::None;
        ensure!(
            has_secret == secret.is_some(),
            "the response must contain a secret if and only if the client is confidential"
        );
        Ok(self.with_credentials(id, secret))
    }

    fn with_credentials(&self, id: String, secret: Option<String>) -> Client {
        Client { id, secret, auth: self.auth, audits: self.audits, without_pkce: self.without_pkce }
    }
}

impl CreateClients {
    fn numbered(&self) -> impl Iterator<Item = String> + '_ {
        (1..=self.count).map(|number| format!("{}-{number}", self.prefix))
    }

    /// The clients one by one, as if each had a step of its own.
    pub fn each(&self) -> impl Iterator<Item = CreateClient> + '_ {
        let one =
            |client| CreateClient { client, auth: self.auth, scope: self.scope.clone(), ..CreateClient::default() };
        self.numbered().map(one)
    }
}

/// The path of a client in the admin API.
pub(super) fn path(id: &str) -> String {
    format!("/api/admin/clients/{id}")
}

/// Changes these fields of a client's profile.
pub(super) fn edit(id: &str, profile: Value) -> StepRequest {
    let question = admin::EditClient { id: id.to_owned(), profile: profile.clone() };
    StepRequest::operator(question, Method::PATCH, path(id), profile)
}

impl ActionDefinition for CreateClient {
    fn action(&self) -> Action<'_> {
        let kind = if self.auth == Auth::None { "public " } else { "" };
        Action::new(format!("create {kind}client {}", self.client)).creates("client", &self.client)
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let (create, name) = (self.clone(), self.client.clone());
        let created = move |NewClientCredentials { id, secret }: NewClientCredentials| {
            Ok(CallResult::Client(create.with_credentials(id, secret.map(|secret| secret.to_string()))))
        };
        let ask = StepRequest::admin_with_result(admin::CreateClient(self.profile()), created, self.order());
        Some(ask.on_success(move |names, result| names.created(name, result)))
    }
}

impl ActionDefinition for CreateClients {
    fn action(&self) -> Action<'_> {
        Action::new(format!("create {} clients, starting with {}-1", self.count, self.prefix))
            .names(self.numbered().take(MAX_CLIENTS).map(|name| NameRef::Makes("client", name.into())).collect())
    }

    fn problem(&self, _: &Plan, _: &NodeSelector) -> Option<String> {
        let is_valid = (1..=MAX_CLIENTS).contains(&self.count);
        (!is_valid).then(|| format!("`count` must be between 1 and {MAX_CLIENTS}, not {}", self.count))
    }
}

impl ActionDefinition for EditClient {
    fn action(&self) -> Action<'_> {
        Action::new(match &self.name {
            Some(name) => format!("edit client {}: {name:?}", self.client),
            None => format!("edit client {}", self.client),
        })
        .needs("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let fields = [("client_name", &self.name), ("scope", &self.scope)].into_iter();
        let profile = fields.filter_map(|(field, value)| Some((field.to_owned(), json!(value.as_ref()?)))).collect();
        Some(edit(&names.client(&self.client)?.id, profile))
    }
}

impl ActionDefinition for RotateSecret {
    fn action(&self) -> Action<'_> {
        Action::new(format!("rotate the secret of client {}", self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let id = names.client(&self.client)?.id.clone();
        let rotated = |created: NewClientCredentials| {
            Ok(CallResult::Secret(created.secret.context("the response has no secret")?.to_string()))
        };
        let read = |response: Value| {
            Ok(CallResult::Secret(
                response["client_secret"].as_str().context("the response has no client_secret")?.to_owned(),
            ))
        };
        let (path, body) = (format!("{}/secret", path(&id)), Value::Null);
        let order = AdminRequest { method: Method::POST, path, body, read: Box::new(read) };
        let ask = StepRequest::admin_with_result(admin::RotateSecret { id: id.clone() }, rotated, order);
        Some(ask.on_success(move |names, result| {
            if let (Some(client), CallResult::Secret(secret)) = (names.clients.get_mut(&id), result) {
                client.secret = Some(secret.clone());
            }
        }))
    }
}

impl ActionDefinition for DeleteClient {
    fn action(&self) -> Action<'_> {
        Action::new(format!("delete client {}", self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let id = names.client(&self.client)?.id.clone();
        let question = admin::DeleteClient { id: id.clone() };
        Some(
            StepRequest::operator(question, Method::DELETE, path(&id), Value::Null)
                .observed_as(Call::DeleteClient(id)),
        )
    }
}
