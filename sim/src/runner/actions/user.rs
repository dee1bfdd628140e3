//! Actions with which operators manage users.

use serde_json::json;
use symbolon_core::admin::{self, Password};

use super::{Action, ActionDefinition};
use crate::client::{ADMINS, Call};
use crate::plan::action::{AddUser, DeleteUser, DisableUser, EnableUser, SetPassword, sent_password};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

fn plaintext_password(password: &str) -> Password {
    Password::Plain(sent_password(password).into())
}

fn set_disabled(user: &str, disabled: bool) -> StepRequest {
    StepRequest::admin(admin::SetDisabled { name: user.into(), disabled })
        .observed_as(Call::SetDisabled { user: user.into(), disabled })
}

impl ActionDefinition for AddUser {
    fn action(&self) -> Action<'_> {
        let suffix = if self.admin { " as an administrator" } else { "" };
        Action::new(format!("add user {}{suffix}", self.user))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let ask = StepRequest::admin(admin::AddUser {
            name: self.user.clone(),
            password: self.password.as_deref().map(plaintext_password),
            profile: json!({}),
            groups: self.admin.then(|| ADMINS.to_owned()).into_iter().collect(),
        });
        Some(ask.observed_as(Call::AddUser { user: self.user.clone() }))
    }
}

impl ActionDefinition for SetPassword {
    fn action(&self) -> Action<'_> {
        Action::new(format!("set a new password for user {}", self.user))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let password = Some(plaintext_password(&self.password));
        let ask = StepRequest::admin(admin::EditUser { name: self.user.clone(), password, profile: json!({}) });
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
        let ask = StepRequest::admin(admin::DeleteUser { name: self.user.clone() });
        Some(ask.observed_as(Call::DeleteUser(self.user.clone())))
    }
}
