//! Actions that control which users may use an app.

use serde_json::json;
use symbolon_core::admin::SetDenial;

use super::{Action, ActionDefinition, client};
use crate::client::Call;
use crate::plan::action::{AllowApp, DenyApp, RestrictApp};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

fn set_denial(names: &NameBindings, client: &str, user: &str, denied: bool) -> Option<StepRequest> {
    let (client, user) = (names.client(client)?.id.clone(), user.to_owned());
    let question = SetDenial { user: user.clone(), client: client.clone(), denied, by: "operator".into() };
    Some(StepRequest::admin(question).observed_as(Call::SetDenial { client, user, denied }))
}

impl ActionDefinition for DenyApp {
    fn action(&self) -> Action<'_> {
        Action::new(format!("block user {} from client {}", self.user, self.client))
            .needs_object("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        set_denial(names, &self.client, &self.user, true)
    }
}

impl ActionDefinition for AllowApp {
    fn action(&self) -> Action<'_> {
        Action::new(format!("unblock user {} for client {}", self.user, self.client))
            .needs_object("client", &self.client)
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
        Action::new(format!("allow {whom} to use client {}", self.client)).needs_object("client", &self.client)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (client, groups) = (names.client(&self.client)?.id.clone(), self.groups.clone());
        Some(client::edit_request(&client, json!({ "for": groups })).observed_as(Call::Restrict { client, groups }))
    }
}
