//! The admin API. Each route requires an administrator's session, an API token, or a request signed by the host's
//! operator; a few also admit the help desk. The response to a change can list the nodes to which it has replicated.

mod access;
mod api_tokens;
pub(super) mod app_passwords;
mod audit;
mod audit_gaps;
pub(super) mod audit_log;
mod audit_users;
pub(super) mod bearer;
pub(super) mod bulk;
mod ca_key;
mod clients;
pub(super) mod cluster_audit;
pub(super) mod conditional;
mod configuration;
mod crud;
pub(super) mod deletions;
mod directory;
pub(super) mod enrolment;
mod filter_scan;
mod groups;
pub(super) mod import;
pub(super) mod import_batches;
pub(super) mod input;
pub(super) mod invitations;
pub(super) mod issuer_url;
mod keys;
mod logos;
mod mail;
mod members;
mod names;
pub(super) mod node_name;
mod nodes;
mod offboarding;
pub(super) mod operator;
mod page;
pub(super) mod policies;
pub(super) mod provisioning;
mod read_only;
mod recovery;
mod routing;
pub(super) mod saml;
pub(super) mod scim_sources;
mod sessions;
pub(super) mod settings;
pub(super) mod settings_probe;
pub(super) mod settings_test;
mod users;
pub(super) mod webhooks;

pub(super) use access::effective_rule;
pub(super) use api_tokens::parse_new_token as token_creation;
pub(super) use groups::delete_group;
pub(super) use nodes::{Peer, peer_info};
pub(super) use recovery::bootstrap_session;
pub(super) use routing::{Requirement, operations, routes};
pub(super) use users::{IssuedLink, create_password_link};

use std::sync::Arc;

use axum::extract::{FromRequestParts, RawPathParams};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::http::request::Parts;
use serde::Serialize;
use symbolon_api::receipt::{self, WithReceipt};
use symbolon_core::admin::{Conditional, OnBehalfOf, Precondition, Principal};
use symbolon_core::fault::Message;
use symbolon_core::login::{AccountFault, Session};
use symbolon_core::request::{Actor, Question, Receipt, Refusal, UserDenial};
use symbolon_core::state::{Activity, Permission, View};

use super::{ApiError, App};
use crate::http::admin::bearer::AuthenticatedToken;
use crate::http::admin::operator::Operator;
use crate::http::admin::routing::{BROWSER_REAUTH_MESSAGE, Routes};
use crate::http::login::session::CallerSession;
use crate::http::middleware::read::WaitParams;
use crate::http::middleware::reply::to_json;

fn declared_routes() -> Routes {
    Routes::new()
        .merge(clients::routes())
        .merge(logos::routes())
        .merge(provisioning::routes())
        .merge(access::routes())
        .merge(crud::routes())
        .merge(users::routes())
        .merge(enrolment::routes())
        .merge(offboarding::routes())
        .merge(groups::routes())
        .merge(names::routes())
        .merge(import::routes())
        .merge(bulk::routes())
        .merge(invitations::routes())
        .merge(directory::routes())
        .merge(keys::routes())
        .merge(saml::routes())
        .merge(api_tokens::routes())
        .merge(scim_sources::routes())
        .merge(app_passwords::routes())
        .merge(nodes::routes())
        .merge(recovery::routes())
        .merge(members::routes())
        .merge(ca_key::routes())
        .merge(sessions::routes())
        .merge(settings::routes())
        .merge(settings_test::routes())
        .merge(configuration::routes())
        .merge(mail::routes())
        .merge(webhooks::routes())
        .merge(audit_log::routes())
}

/// A caller who meets the [`Requirement`] of an admin route: the operator, an API token, or a user with their session.
/// The request's preconditions apply to each of its changes.
#[derive(Clone)]
pub(super) struct Admin(Actor, Option<Arc<Session>>, Vec<Precondition>);

impl FromRequestParts<Arc<App>> for Admin {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Admin, ApiError> {
        let admin = match actor_without_session(parts) {
            Some(actor) => Admin(actor, None, Vec::new()),
            None => Admin::from_session(&CallerSession::from_request_parts(parts, app).await?.0),
        };
        let parameters = RawPathParams::from_request_parts(parts, &()).await.ok();
        let target = parameters.as_ref().and_then(|all| all.iter().next()).map_or("", |(_, value)| value);
        // A route that declares no requirement fails closed: it accepts no API token.
        let (requirement, path) =
            (parts.extensions.get().copied().unwrap_or(Requirement::NO_API_TOKEN), parts.uri.path());
        admin.require(app, path, requirement.permissions(&app.handle.view(), target))?;
        // The console requires a recent sign-in for its most powerful changes, and these routes must not bypass that.
        let is_browser_change = !parts.method.is_safe() && admin.1.as_ref().is_some_and(|session| session.in_browser);
        if let Some(message) = is_browser_change.then_some(BROWSER_REAUTH_MESSAGE).or(requirement.stale_session_error)
        {
            admin.require_recent_sign_in(app, path, message)?;
        }
        // Input is checked after authorization, so that an unauthorized caller always gets the authorization error.
        input::reject_unexpected(parts)?;
        Ok(Admin(admin.0, admin.1, conditional::preconditions(app, parts, target)?))
    }
}

/// The operator or the API token, if the middleware has authenticated the request as either.
fn actor_without_session(parts: &Parts) -> Option<Actor> {
    let token = || parts.extensions.get().map(|AuthenticatedToken(access)| Actor::ApiToken(access.clone()));
    parts.extensions.get::<Operator>().map(|_| Actor::Operator).or_else(token)
}

impl Admin {
    /// The user of this session, if they are an administrator now.
    pub(super) fn authorize(app: &App, session: &Session, path: &str) -> Result<Admin, ApiError> {
        let admin = Admin::from_session(session);
        admin.require(app, path, &[Permission::Change]).map(|()| admin)
    }

    /// The user of this session. The core authorizes each of their changes.
    pub(super) fn from_session(session: &Session) -> Admin {
        Admin(Actor::User(session.user.clone()), Some(Arc::new(session.clone())), Vec::new())
    }

    /// A SCIM source's token, if it may provision now.
    pub(super) fn for_provisioning(app: &App, token: Actor, path: &str) -> Result<Admin, ApiError> {
        let admin = Admin(token, None, Vec::new());
        admin.require(app, path, &[Permission::Provision]).map(|()| admin)
    }

    fn principal(&self) -> Principal {
        self.1.clone().map_or_else(|| self.0.clone().into(), Principal::Session)
    }

    /// Checks the caller's current permissions, and records a refusal in the audit log.
    fn require(&self, app: &App, path: &str, needed: &[Permission]) -> Result<(), ApiError> {
        let Err(refusal) = self.principal().require(&app.handle.view(), app.now(), needed) else { return Ok(()) };
        let reason = match &refusal {
            Refusal::Denied(UserDenial::Role) => Message::without_id("not an administrator"),
            other => other.message(),
        };
        app.audit_refusal_message(&self.0, "administer", path.to_owned(), &reason);
        Err(refusal.into())
    }

    /// Refuses a session without a recent, full sign-in. The operator and API tokens need none.
    fn require_recent_sign_in(&self, app: &App, path: &str, message: &'static str) -> Result<(), ApiError> {
        if self.1.as_ref().is_none_or(|session| session.may_grant_privileges(&app.handle.view(), app.now())) {
            return Ok(());
        }
        app.audit_refusal_message(&self.0, "administer", path.to_owned(), &AccountFault::SignInAgain.message());
        Err(ApiError::new(403, "sign_in_again", message))
    }
}

pub(super) async fn commit_change<Q, T>(
    app: &App,
    admin: Admin,
    request: Q,
    wait: &WaitParams,
) -> Result<(T, Receipt), ApiError>
where
    Q: Question<Answer = Result<T, Refusal>>,
    T: Send + 'static,
{
    let (actor, subject) = (admin.0.clone(), request.subject());
    let request = OnBehalfOf(admin.principal(), request);
    let (answer, receipt) = app.execute(actor.clone(), Conditional(admin.2, request), wait.write_concern()).await?;
    let answer = answer?;
    if let Err(refusal) = &answer
        && Q::is_worth_a_line(&answer)
    {
        app.audit_refusal_message(&actor, Q::NAME, subject, &refusal.message());
    }
    Ok((answer?, receipt))
}

/// Applies a change whose only result is its replication receipt.
async fn apply_change<Q>(app: &App, admin: Admin, request: Q, wait: &WaitParams) -> Result<Response, ApiError>
where
    Q: Question<Answer = Result<(), Refusal>>,
{
    let ((), receipt) = commit_change(app, admin, request, wait).await?;
    Ok(receipt_response(&receipt, wait, None))
}

fn receipt_response(receipt: &Receipt, wait: &WaitParams, warning: Option<String>) -> Response {
    match wait.wants_receipt() {
        true => with_warning((), receipt, warning),
        false => StatusCode::NO_CONTENT.into_response(),
    }
}

fn render_receipt(receipt: &Receipt) -> receipt::Receipt {
    let &Receipt { changed, ref held_by, peers, concern_met, .. } = receipt;
    let held_by = held_by.iter().map(ToString::to_string).collect();
    let unreplicated_revocation = receipt.is_unreplicated_revocation().then_some(true);
    receipt::Receipt { changed, held_by, peers, concern_met, unreplicated_revocation, warning: None }
}

/// The view for imports and configurations. A node that is behind its peers may lack objects, import markers and
/// ownership records. It would then create what an administrator has deleted, and its export would be incomplete.
fn require_current_view(app: &App) -> Result<Arc<View>, ApiError> {
    let view = Arc::clone(&app.handle.view());
    if !view.may(Activity::Validate) {
        return Err(ApiError::new(503, "unavailable", "this node is not ready").retryable());
    }
    Ok(view)
}

/// Responds with the result of a change and its receipt.
fn with_receipt(result: impl Serialize, receipt: &Receipt) -> Response {
    with_warning(result, receipt, None)
}

/// Like [`with_receipt`], for a change that may have a consequence that requires attention.
fn with_warning(result: impl Serialize, receipt: &Receipt, warning: Option<String>) -> Response {
    to_json(WithReceipt { result, receipt: receipt::Receipt { warning, ..render_receipt(receipt) } }).into_response()
}

fn not_found(what: &'static str, name: &str) -> ApiError {
    Refusal::not_found(what, name).into()
}
