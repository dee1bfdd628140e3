//! The sessions of users, and the apps that have access to their accounts. Administrators list them, and end one, all of a user, or all in the
//! cluster.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use symbolon_api::sessions::{AuthorizedApp, BrowserSession, RevokedSessions, SessionList};
use symbolon_core::admin::{EndAppAccess, EndListedSession, EndSession, EndSessions, RevokeEverything};
use symbolon_core::oauth::RevokeConsent;
use symbolon_core::state::{ListedApp, ListedSession, MAX_LISTED_PER_USER};

use super::routing::{Routes, describe_action};
use super::users::recovery_warning;
use super::{apply_change, not_found, receipt_response, with_receipt};
use crate::api_schema::response;
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::target::resolve_user;
use crate::commit::{Admin, commit_change};
use crate::login::browsers;
use crate::middleware::error::ApiError;
use crate::middleware::read::{Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;
use crate::session::decode_session_id;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/sessions")
        .delete(end_cluster_sessions, Requirement::CHANGE, |op| {
            op.summary("Revokes all sessions and tokens of all users, and rotates the wrapping keys.")
                .with_receipt(200, response::<RevokedSessions>())
        })
        .at("/api/admin/sessions/{sid}")
        .delete(end_session, Requirement::CHANGE, |op| {
            op.summary("Ends a session by its ID (32 hexadecimal digits).").empty_or_receipt()
        })
        .at("/api/admin/users/{user}/sessions")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists a user's browser sessions and the apps that have access to the account.")
                .errors(&[404])
                .returns::<SessionList>(200)
        })
        .delete(
            end_user_sessions,
            Requirement::CHANGE,
            describe_action(
                "Revokes all sessions of a user, and the API tokens and node invitations that they created.",
            ),
        )
        .at("/api/admin/users/{user}/sessions/{sid}")
        .delete(
            end_listed_session,
            Requirement::CHANGE,
            describe_action("Ends one session of a user. Other sessions are not affected."),
        )
        .at("/api/admin/users/{user}/apps/{client}")
        .delete(remove_access, Requirement::CHANGE, describe_action("Revokes an app's access to a user's account."))
}

async fn list(State(app): State<Arc<App>>, _: Admin, PathParams(user): PathParams) -> Result<Response, ApiError> {
    let (user, view, now) = (resolve_user(&app, user), app.handle.view(), app.now());
    view.user(&user).ok_or_else(|| not_found("user", &user))?;
    let sessions: Vec<_> = view.sessions_of(&user, now).iter().map(render_session).collect();
    let apps = view.apps_of(&user, now).iter().map(render_app).collect();
    Ok(to_json(SessionList { truncated: sessions.len() >= MAX_LISTED_PER_USER, sessions, apps }).into_response())
}

fn render_session(session: &ListedSession) -> BrowserSession {
    let (browser, system) = browsers::browser_and_system(session.browser);
    BrowserSession {
        id: session.id(),
        browser: browser.map(str::to_owned),
        system: system.map(str::to_owned),
        address: session.address.map(|address| address.to_string()),
        since: session.since.seconds(),
        expires: session.expires.seconds(),
    }
}

fn render_app(app: &ListedApp) -> AuthorizedApp {
    AuthorizedApp {
        client_id: app.client.clone(),
        client_name: app.name.clone(),
        since: app.since.seconds(),
        scopes: app.scopes.clone(),
        device: app.is_device,
        stays_connected: app.stays_connected,
    }
}

async fn end_cluster_sessions(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (administrators, receipt) = commit_change(&app, admin, RevokeEverything, &wait.or_brief_wait()).await?;
    Ok(with_receipt(RevokedSessions { administrators }, &receipt))
}

async fn end_session(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(sid): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let sid = parse_session_id(&sid)?;
    let response = apply_change(&app, admin, EndSession { sid, expires: None }, &wait).await?;
    app.notify_logout(sid);
    Ok(response)
}

async fn end_listed_session(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((user, sid)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let sid = parse_session_id(&sid)?;
    let response =
        apply_change(&app, admin, EndListedSession { user: resolve_user(&app, user), sid }, &wait.or_brief_wait())
            .await?;
    app.notify_logout(sid);
    Ok(response)
}

fn parse_session_id(path: &str) -> Result<[u8; 16], ApiError> {
    decode_session_id(path).ok_or_else(|| ApiError::new(400, "invalid", "a session ID must be 32 hexadecimal digits"))
}

async fn end_user_sessions(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(user): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (user, wait) = (resolve_user(&app, user), wait.or_brief_wait());
    let before = app.handle.view();
    let ((), receipt) = commit_change(&app, admin, EndSessions { user: user.clone() }, &wait).await?;
    app.notify_user_logout(&user);
    // This is not an error, because the user may have been added on a node whose changes have not arrived yet.
    let is_unknown = app.handle.view().user(&user).is_none();
    let unknown = is_unknown.then(|| format!("this node has no user named {user:?}: check the spelling"));
    let warning = recovery_warning(&app, &before, &user).or(unknown);
    Ok(receipt_response(&receipt, &wait, warning))
}

async fn remove_access(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((user, client)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (user, wait) = (resolve_user(&app, user), wait.or_brief_wait());
    app.handle.view().user(&user).ok_or_else(|| not_found("user", &user))?;
    apply_change(&app, admin, EndAppAccess(RevokeConsent { user, client }), &wait).await
}
