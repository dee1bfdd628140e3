//! Verbs that register, edit and delete clients.

use anyhow::{Context, Result, ensure};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_core::admin::{self, Created};
use symbolon_core::state::{self, ClientAuthMethod};

use super::{Action, Describe, Name};
use crate::plan::{On, Plan};
use crate::worlds::client::api::Client;
use crate::worlds::{Ask, CALLBACK, Call, Heard, LISTENER, Names, Order};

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
    /// Whether people sign in at the client, though it has a secret. At public clients they always do.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub app: bool,
    /// Whether the client runs on devices without a browser (RFC 8628). Then people can sign in at it in no other way.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub devices: bool,
    /// Whether people have to consent before the client gets any access to their accounts.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub asks: bool,
    /// Whether the client is notified when people sign out (back-channel logout).
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub hears: bool,
    /// Whether the client sends no PKCE challenge, like Gitea. Such a client needs a secret.
    #[serde(default, rename = "without-pkce", skip_serializing_if = "crate::plan::is_default")]
    pub without_pkce: bool,
}

/// Registers many clients, alike but for their names: `create-clients = "shop"` makes shop-1, shop-2 and so on.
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

/// Changes a client's profile; what is left out stays.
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
            backchannel_logout_uri: self.hears.then(|| LISTENER.to_owned()),
            pkce_optional: self.without_pkce.then_some(true),
            ..state::Client::default()
        }
    }

    /// The request that registers this client.
    pub fn order(&self) -> Order {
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
            profile["backchannel_logout_uri"] = json!(LISTENER);
        }
        match self.redirect_uris() {
            none if none.is_empty() => profile["grant_types"] = json!(self.grants()),
            some => profile["redirect_uris"] = json!(some),
        }
        let create = self.clone();
        let read = move |answer| create.registered(&answer).map(Heard::Client);
        Order { method: Method::POST, path: "/api/admin/clients".into(), body: profile, read: Box::new(read) }
    }

    fn registered(&self, answer: &Value) -> Result<Client> {
        let word = |key: &str| answer[key].as_str().map(str::to_owned);
        let (id, secret) = (word("client_id").context("the response has no client_id")?, word("client_secret"));
        let has_secret = self.auth != Auth::None;
        ensure!(
            has_secret == secret.is_some(),
            "the response must contain a secret if and only if the client is confidential"
        );
        Ok(self.with(id, secret))
    }

    fn with(&self, id: String, secret: Option<String>) -> Client {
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
pub(super) fn edit(id: &str, profile: Value) -> Ask {
    let question = admin::EditClient { id: id.to_owned(), profile: profile.clone() };
    Ask::operator(question, Method::PATCH, path(id), profile)
}

impl Describe for CreateClient {
    fn action(&self) -> Action<'_> {
        let kind = if self.auth == Auth::None { "public " } else { "" };
        Action::new(format!("create {kind}client {}", self.client)).makes("client", &self.client)
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        let (create, name) = (self.clone(), self.client.clone());
        let created = move |Created { id, secret }: Created| {
            Ok(Heard::Client(create.with(id, secret.map(|secret| secret.to_string()))))
        };
        let ask = Ask::ordered(admin::CreateClient(self.profile()), created, self.order());
        Some(ask.learning(move |names, heard| names.created(name, heard)))
    }
}

impl Describe for CreateClients {
    fn action(&self) -> Action<'_> {
        Action::new(format!("create {} clients, starting with {}-1", self.count, self.prefix))
            .names(self.numbered().take(MAX_CLIENTS).map(|name| Name::Makes("client", name.into())).collect())
    }

    fn problem(&self, _: &Plan, _: &On) -> Option<String> {
        let is_sound = (1..=MAX_CLIENTS).contains(&self.count);
        (!is_sound).then(|| format!("`count` must be between 1 and {MAX_CLIENTS}, not {}", self.count))
    }
}

impl Describe for EditClient {
    fn action(&self) -> Action<'_> {
        Action::new(match &self.name {
            Some(name) => format!("edit client {}: {name:?}", self.client),
            None => format!("edit client {}", self.client),
        })
        .needs("client", &self.client)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let fields = [("client_name", &self.name), ("scope", &self.scope)].into_iter();
        let profile = fields.filter_map(|(field, value)| Some((field.to_owned(), json!(value.as_ref()?)))).collect();
        Some(edit(&names.client(&self.client)?.id, profile))
    }
}

impl Describe for RotateSecret {
    fn action(&self) -> Action<'_> {
        Action::new(format!("rotate the secret of client {}", self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let id = names.client(&self.client)?.id.clone();
        let rotated =
            |created: Created| Ok(Heard::Secret(created.secret.context("the response has no secret")?.to_string()));
        let read = |answer: Value| {
            Ok(Heard::Secret(
                answer["client_secret"].as_str().context("the response has no client_secret")?.to_owned(),
            ))
        };
        let (path, body) = (format!("{}/secret", path(&id)), Value::Null);
        let order = Order { method: Method::POST, path, body, read: Box::new(read) };
        let ask = Ask::ordered(admin::RotateSecret { id: id.clone() }, rotated, order);
        Some(ask.learning(move |names, heard| {
            if let (Some(client), Heard::Secret(secret)) = (names.clients.get_mut(&id), heard) {
                client.secret = Some(secret.clone());
            }
        }))
    }
}

impl Describe for DeleteClient {
    fn action(&self) -> Action<'_> {
        Action::new(format!("delete client {}", self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let id = names.client(&self.client)?.id.clone();
        let question = admin::DeleteClient { id: id.clone() };
        Some(Ask::operator(question, Method::DELETE, path(&id), Value::Null).seen_as(Call::DeleteClient(id)))
    }
}
