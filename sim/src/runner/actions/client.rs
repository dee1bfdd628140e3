//! Actions that register, edit and delete clients.

use anyhow::Context;
use hyper::Method;
use serde_json::{Value, json};
use symbolon_core::admin::{self, NewClientCredentials};

use super::{Action, ActionDefinition, NameRef};
use crate::client::admin_routes::admin_path;
use crate::client::{AdminRequest, Call, CallResult};
use crate::plan::action::{Auth, CreateClient, CreateClients, DeleteClient, EditClient, RotateSecret};
use crate::plan::{NodeSelector, Plan};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

/// The maximum number of clients that one step may create.
const MAX_CLIENTS: usize = 1000;

/// Changes these fields of a client's profile.
pub(super) fn edit_request(id: &str, profile: Value) -> StepRequest {
    StepRequest::admin(admin::EditClient { id: id.to_owned(), profile })
}

impl ActionDefinition for CreateClient {
    fn action(&self) -> Action<'_> {
        let kind = if self.auth == Auth::None { "public " } else { "" };
        Action::new(format!("create {kind}client {}", self.client)).creates_object("client", &self.client)
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let (create, name) = (self.clone(), self.client.clone());
        let created = move |NewClientCredentials { id, secret }: NewClientCredentials| {
            Ok(CallResult::Client(create.with_credentials(id, secret.map(|secret| secret.to_string()))))
        };
        let ask = StepRequest::admin_with_result(admin::CreateClient(self.profile()), created, self.admin_request());
        Some(ask.on_success(move |names, result| names.record_client(name, result)))
    }
}

impl ActionDefinition for CreateClients {
    fn action(&self) -> Action<'_> {
        Action::new(format!("create {} clients, starting with {}-1", self.count, self.prefix)).with_names(
            self.client_names().take(MAX_CLIENTS).map(|name| NameRef::Makes("client", name.into())).collect(),
        )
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
        .needs_object("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let fields = [("client_name", &self.name), ("scope", &self.scope)].into_iter();
        let profile = fields.filter_map(|(field, value)| Some((field.to_owned(), json!(value.as_ref()?)))).collect();
        Some(edit_request(&names.client(&self.client)?.id, profile))
    }
}

impl ActionDefinition for RotateSecret {
    fn action(&self) -> Action<'_> {
        Action::new(format!("rotate the secret of client {}", self.client)).needs_object("client", &self.client)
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
        let (path, body) = (admin_path(&["clients", &id, "secret"]), Value::Null);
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
        Action::new(format!("delete client {}", self.client)).needs_object("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let id = names.client(&self.client)?.id.clone();
        let question = admin::DeleteClient { id: id.clone() };
        Some(StepRequest::admin(question).observed_as(Call::DeleteClient(id)))
    }
}
