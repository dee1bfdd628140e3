//! The sections of the account page that list the user's sessions and the apps with access, and that end them.

use axum::response::{IntoResponse, Response};
use symbolon_core::admin::{EndListedSession, EndOwnSessions};
use symbolon_core::login::Session;
use symbolon_core::oauth::RevokeConsent;
use symbolon_core::state::{ListedApp, ListedSession, Scope, View};
use symbolon_core::time::Wall;

use super::form::AccountForm;
use super::{AccountOwner, EarlyResponse};
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::login::browsers;
use crate::login::consent::{describe_scope, scope_order};
use crate::login::sign_out::finish_sign_out;
use crate::middleware::error::ApiError;
use crate::middleware::routing::{Routes, post};
use crate::pages::app_logos;
use crate::pages::dates::{date_element, time_element};
use crate::pages::problem::unavailable_page;
use crate::pages::response::see_other;
use crate::session::decode_session_id;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/account/sign-out", post(sign_out_everywhere))
        .route("/ui/account/sessions/end", post(end_session))
        .route("/ui/account/apps/remove", post(revoke_app_access))
}

/// A browser in which the user is signed in.
pub struct SessionRow<'a> {
    pub id: String,
    pub browser: SafeHtml<'a>,
    pub address: Option<String>,
    pub since: SafeHtml<'a>,
    pub(super) is_this: bool,
    /// The names of the devices that signing this session out disconnects.
    pub(super) devices: Vec<String>,
}

/// An app that has access to the account.
pub struct AuthorizedAppRow<'a> {
    pub id: String,
    pub name: String,
    pub since: SafeHtml<'a>,
    pub may: Vec<SafeHtml<'a>>,
    pub(super) logo: Option<String>,
}

impl AccountOwner {
    /// The user's sessions. This browser's session comes first, even if the stored list lacks it.
    pub(super) fn sessions(&self, view: &View, now: Wall) -> Vec<SessionRow<'_>> {
        let (text, current) = (&*self.app.text, &self.session);
        let mut listed = view.sessions_of(&current.user, now);
        if listed.iter().all(|session| session.sid != current.sid) {
            listed.push(self.place.to_listed_session(current));
        }
        listed.sort_by_key(|session| session.sid != current.sid);

        let row = |session: &ListedSession| SessionRow {
            devices: view.sign_out_effects(&current.user, session.sid, now).disconnected_devices,
            ..session_row(text, session, current)
        };
        listed.iter().map(row).collect()
    }
}

/// A session for a list that is shown to the owner of the session `current`.
pub fn session_row<'a>(text: &'a Texts, session: &ListedSession, current: &Session) -> SessionRow<'a> {
    SessionRow {
        id: session.id(),
        browser: browsers::describe(text, session.browser),
        address: session.address.map(|address| address.to_string()),
        since: time_element(text, session.since),
        is_this: session.sid == current.sid,
        devices: Vec::new(),
    }
}

/// The apps that have access to an account, each with its scopes in words.
pub fn authorized_app_rows<'a>(text: &'a Texts, view: &View, user: &str, now: Wall) -> Vec<AuthorizedAppRow<'a>> {
    let may = |scope: &String| {
        let description = view.get::<Scope>(scope).map(|scope| scope.description.as_str()).unwrap_or_default();
        describe_scope(text, scope, description).0
    };
    let shown = view.apps_of(user, now).into_iter().map(|app| {
        let ListedApp { client, name, since, mut scopes, is_device, stays_connected, .. } = app;
        // The last item describes this scope, also for an app that required no consent.
        if stays_connected {
            scopes.remove("offline_access");
        }
        let mut scopes: Vec<&String> = scopes.iter().collect();
        scopes.sort_by_key(|name| scope_order(name));
        let device = is_device.then(|| text.apps.device());
        let offline = stays_connected.then(|| text.apps.stays_connected());
        let may = device.into_iter().chain(scopes.into_iter().map(may)).chain(offline).collect();
        let logo = app_logos::user_facing_logo_url(view, &client);
        AuthorizedAppRow { id: client, name, since: date_element(text, since), may, logo }
    });
    shown.collect()
}

async fn sign_out_everywhere(
    AccountForm(AccountOwner { app, session, .. }, _): AccountForm,
) -> Result<Response, EarlyResponse> {
    let request = EndOwnSessions { user: session.user.clone() };
    match app.revoke_own_access(&session.user, request).await {
        Ok((Ok(()), _)) => {
            app.notify_user_logout(&session.user);
            Ok(finish_sign_out(&app, Some(session), None).await)
        }
        Ok((Err(refusal), _)) => Err(ApiError::from(refusal).into_response()),
        Err(unavailable) => Err(unavailable_page(&app, &unavailable.to_string())),
    }
}

/// Signs another browser out. No recent sign-in is required, so that a user who has lost a device can act quickly.
async fn end_session(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let (app, user) = (&owner.app, &owner.session.user);
    let already_ended = || owner.show_error(app.text.sessions.already_over());
    let sid = decode_session_id(form.get("end").unwrap_or_default()).ok_or_else(already_ended)?;
    let request = EndListedSession { user: user.clone(), sid };
    match app.revoke_own_access(user, request).await {
        Ok((Ok(()), _)) => {
            app.notify_logout(sid);
            Ok(see_other(&format!("{}/ui/account?done=session-ended", app.site().root)))
        }
        Ok((Err(_), _)) => Err(already_ended()),
        Err(unavailable) => Err(unavailable_page(app, &unavailable.to_string())),
    }
}

/// Revokes an app's access to the account. No recent sign-in is required, because this grants nothing.
async fn revoke_app_access(
    AccountForm(AccountOwner { app, session, .. }, form): AccountForm,
) -> Result<Response, EarlyResponse> {
    let request =
        RevokeConsent { user: session.user.clone(), client: form.get("remove").unwrap_or_default().to_owned() };
    match app.revoke_own_access(&session.user, request).await {
        Ok(_) => Ok(see_other(&format!("{}/ui/account?done=app-removed", app.site().root))),
        Err(unavailable) => Err(unavailable_page(&app, &unavailable.to_string())),
    }
}
