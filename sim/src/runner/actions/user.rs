//! Actions with which operators manage users.

use hyper::Method;
use serde_json::{Value, json};
use symbolon_core::admin::{self, Password};

use super::{Action, ActionDefinition};
use crate::client::api::path_segment;
use crate::client::{ADMINS, Call};
use crate::plan::action::{AddUser, DeleteUser, DisableUser, EnableUser, SetPassword, sent_password};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

/// The path of a user in the admin API.
pub(super) fn user_path(user: &str) -> String {
    format!("/api/admin/users/{}", path_segment(user))
}

fn plaintext_password(password: &str) -> Password {
    Password::Plain(sent_password(password).into())
}

fn set_disabled(user: &str, disabled: bool) -> StepRequest {
    let (name, path) = (user.to_owned(), format!("{}/disabled", user_path(user)));
    let method = if disabled { Method::PUT } else { Method::DELETE };
    let question = admin::SetDisabled { name: name.clone(), disabled };
    StepRequest::admin_change(question, method, path, Value::Null)
        .observed_as(Call::SetDisabled { user: name, disabled })
}

impl ActionDefinition for AddUser {
    fn action(&self) -> Action<'_> {
        let suffix = if self.admin { " as an administrator" } else { "" };
        Action::new(format!("add user {}{suffix}", self.user))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let groups: Vec<String> = self.admin.then(|| ADMINS.to_owned()).into_iter().collect();
        let mut body = json!({ "username": self.user });
        if let Some(password) = &self.password {
            body["password"] = json!(sent_password(password));
        }
        if self.admin {
            body["groups"] = json!(groups);
        }
        let (name, password) = (self.user.clone(), self.password.as_deref().map(plaintext_password));
        let question = admin::AddUser { name, password, profile: json!({}), groups: groups.into_iter().collect() };
        let ask = StepRequest::admin_change(question, Method::POST, "/api/admin/users", body);
        Some(ask.observed_as(Call::AddUser { user: self.user.clone() }))
    }
}

impl ActionDefinition for SetPassword {
    fn action(&self) -> Action<'_> {
        Action::new(format!("set a new password for user {}", self.user))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let (name, password) = (self.user.clone(), Some(plaintext_password(&self.password)));
        let question = admin::EditUser { name, password, profile: json!({}) };
        let ask = StepRequest::admin_change(
            question,
            Method::PATCH,
            user_path(&self.user),
            json!({ "password": sent_password(&self.password) }),
        );
        Some(ask.observed_as(Call::SetPassword { user: self.user.clone(), password: self.password.clone() }))
    }
}

impl ActionDefinition for DisableUser {
    fn action(&self) -> Action<'_> {
        Action::new(format!("disable user {}", self.user))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        Some(set_disabled(&self.user, true))
    }
}

impl ActionDefinition for EnableUser {
    fn action(&self) -> Action<'_> {
        Action::new(format!("enable user {}", self.user))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        Some(set_disabled(&self.user, false))
    }
}

impl ActionDefinition for DeleteUser {
    fn action(&self) -> Action<'_> {
        Action::new(format!("delete user {}", self.user))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let name = self.user.clone();
        let question = admin::DeleteUser { name: name.clone() };
        Some(
            StepRequest::admin_change(question, Method::DELETE, user_path(&name), Value::Null)
                .observed_as(Call::DeleteUser(name)),
        )
    }
}
