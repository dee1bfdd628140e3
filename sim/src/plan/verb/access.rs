//! Verbs by which operators decide who may use which app.

use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_core::admin::SetDenial;

use super::{Action, Describe, client};
use crate::worlds::client::api::segment;
use crate::worlds::{Ask, Call, Names};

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
    /// An empty list of groups lets nobody in; without a list everybody may use the app.
    #[serde(rename = "for")]
    pub groups: Option<Vec<String>>,
}

fn set_denial(names: &Names, client: &str, user: &str, denied: bool) -> Option<Ask> {
    let (client, user) = (names.client(client)?.id.clone(), user.to_owned());
    let path = format!("{}/denied/{}", client::path(&client), segment(&user));
    let method = if denied { Method::PUT } else { Method::DELETE };
    let question = SetDenial { user: user.clone(), client: client.clone(), denied, by: "operator".into() };
    Some(Ask::operator(question, method, path, Value::Null).seen_as(Call::SetDenial { client, user, denied }))
}

impl Describe for DenyApp {
    fn action(&self) -> Action<'_> {
        Action::new(format!("block user {} from client {}", self.user, self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        set_denial(names, &self.client, &self.user, true)
    }
}

impl Describe for AllowApp {
    fn action(&self) -> Action<'_> {
        Action::new(format!("unblock user {} for client {}", self.user, self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        set_denial(names, &self.client, &self.user, false)
    }
}

impl Describe for RestrictApp {
    fn action(&self) -> Action<'_> {
        let whom = match self.groups.as_deref() {
            None => "all users".to_owned(),
            Some([]) => "no users".to_owned(),
            Some(groups) => format!("the groups {}", groups.join(", ")),
        };
        Action::new(format!("allow {whom} to use client {}", self.client)).needs("client", &self.client)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let (client, groups) = (names.client(&self.client)?.id.clone(), self.groups.clone());
        Some(client::edit(&client, json!({ "for": groups })).seen_as(Call::Restrict { client, groups }))
    }
}
