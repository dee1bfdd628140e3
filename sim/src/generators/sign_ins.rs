//! The requests with which scripted plans create users and apps, and obtain their credentials.

use crate::plan::StepAction;
use crate::plan::action::{AddUser, Auth, Authorize, CreateClient, Login, Token};

/// Adds an administrator, who can also create links.
pub(super) fn add_user(user: &str, password: &str) -> StepAction {
    AddUser { user: user.into(), password: Some(password.into()), admin: true }.into()
}

pub(super) fn create_app(client: &str) -> StepAction {
    CreateClient { client: client.into(), ..CreateClient::default() }.into()
}

pub(super) fn create_app_with_consent(client: &str) -> StepAction {
    let auth = Auth::ClientSecretPost;
    CreateClient { client: client.into(), auth, app: true, asks: true, ..CreateClient::default() }.into()
}

pub(super) fn create_device_app(client: &str) -> StepAction {
    CreateClient { client: client.into(), devices: true, ..CreateClient::default() }.into()
}

/// Registers a client that requests tokens for itself.
pub(super) fn create_service(client: &str) -> StepAction {
    CreateClient { client: client.into(), auth: Auth::ClientSecretPost, ..CreateClient::default() }.into()
}

pub(super) fn login(user: &str, password: &str, session: &str) -> StepAction {
    Login { user: user.into(), password: password.into(), name: Some(session.into()) }.into()
}

pub(super) fn authorize(code: &str, client: &str, session: &str) -> StepAction {
    Authorize { code: code.into(), client: client.into(), session: session.into(), allows: true, offline: false }
        .into()
}

pub(super) fn request_token(token: &str, client: &str) -> StepAction {
    Token { token: token.into(), client: client.into(), scope: None }.into()
}

/// Requests a code, which fails if the user is asked for consent.
pub(super) fn rely_on_consent(code: &str, client: &str, session: &str) -> StepAction {
    Authorize { code: code.into(), client: client.into(), session: session.into(), allows: false, offline: false }
        .into()
}
