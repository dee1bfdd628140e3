//! The requests that register a plan's OAuth clients.

use anyhow::{Context, Result, ensure};
use hyper::Method;
use serde_json::{Value, json};
use symbolon_core::state;

use super::api::Client;
use super::calls::{AdminRequest, BACKCHANNEL_URI, CallResult, REDIRECT_URI};
use crate::plan::action::{Auth, CreateClient};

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
        has_browsers.then(|| REDIRECT_URI.to_owned()).into_iter().collect()
    }

    fn client_name(&self) -> String {
        self.name.as_ref().unwrap_or(&self.client).clone()
    }

    /// The client's profile, in the form that a replica accepts.
    pub(crate) fn profile(&self) -> state::Client {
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
    pub(crate) fn admin_request(&self) -> AdminRequest {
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

    pub(crate) fn with_credentials(&self, id: String, secret: Option<String>) -> Client {
        Client { id, secret, auth: self.auth, audits: self.audits, without_pkce: self.without_pkce }
    }
}
