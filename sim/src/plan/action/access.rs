//! Actions that control which users may use an app.

use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_core::admin::SetDenial;

use super::{Action, ActionDefinition, client};
use crate::modes::client::api::segment;
use crate::modes::{Call, NameBindings, StepRequest};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DenyApp {
    #[serde(rename = "deny-app")]
    pub client: String,
    pub user: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AllowApp {
    #[serde(rename = "allow-app")]
    pub client: String,
    pub user: String,
}

/// Sets which groups may use an app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RestrictApp {
    #[serde(rename = "restrict-app")]
    pub client: String,
    /// The allowed groups. An empty list denies all users, and `None` allows all users.
    #[serde(rename = "for")]
    pub groups: Option<Vec<String>>,
}

fn set_denial(names: &NameBindings, client: &str, user: &str, denied: bool) -> Option<StepRequest> {
    let (client, user) = (names.client(client)?.id.clone(), user.to_owned());
    let path = format!("{}/denied/{}", client::path(&client), segment(&user));
    let method = if denied { Method::PUT } else { Method::DELETE };
    let question = SetDenial { user: user.clone(), client: client.clone(), denied, by: "operator".into() };
    Some(StepRequest::operator(question, method, path, Value::Null).observed_as(Call::SetDenial {
        client,
        user,
        denied,
    }))
}

impl ActionDefinition for DenyApp {
    fn action(&self) -> Action<'_> {
        Action::new(format!("block user {} from client {}", self.user, self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        set_denial(names, &self.client, &self.user, true)
    }
}

impl ActionDefinition for AllowApp {
    fn action(&self) -> Action<'_> {
        Action::new(format!("unblock user {} for client {}", self.user, self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        set_denial(names, &self.client, &self.user, false)
    }
}

impl ActionDefinition for RestrictApp {
    fn action(&self) -> Action<'_> {
        let whom = match self.groups.as_deref() {
            None => "all users".to_owned(),
            Some([]) => "no users".to_owned(),
            Some(groups) => format!("the groups {}", groups.join(", ")),
        };
        Action::new(format!("allow {whom} to use client {}", self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (client, groups) = (names.client(&self.client)?.id.clone(), self.groups.clone());
        Some(client::edit(&client, json!({ "for": groups })).observed_as(Call::Restrict { client, groups }))
    }
}
