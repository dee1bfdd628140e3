//! The routes of administrators. Each needs the session of an administrator, an API token, or a request that the operator of the machine signed; a
//! few also admit helpers. The answer to a change can say which nodes hold it.

mod access;
mod api_tokens;
pub(super) mod app_passwords;
mod audit;
pub(super) mod bearer;
mod clients;
mod configuration;
mod directory;
pub(super) mod enrolment;
mod failure_scan;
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
pub(super) mod operator;
mod page;
mod plain;
pub(super) mod policies;
mod read_only;
mod recovery;
pub(super) mod saml;
mod sessions;
pub(super) mod settings;
pub(super) mod settings_probe;
pub(super) mod settings_test;
mod token_routes;
pub(super) mod trail;
pub(super) mod trails;
mod users;

pub(super) use access::rule_of;
pub(super) use api_tokens::creation as token_creation;
pub(super) use nodes::{Peer, peer_info};
pub(super) use recovery::bootstrap_session;
pub(super) use users::{MadeLink, link_for};

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::http::request::Parts;
use serde::Serialize;
use symbolon_api::receipt::{self, WithReceipt};
use symbolon_core::admin::OnBehalfOf;
use symbolon_core::ask::{Actor, Question, Receipt, Refusal};
use symbolon_core::login::{AccountFault, Session};
use symbolon_core::state::{Activity, View};

use super::{ApiError, App};
use crate::http::admin::bearer::Bearer;
use crate::http::admin::operator::Operator;
use crate::http::login::session::Signed;
use crate::http::middleware::read::Wait;
use crate::http::middleware::reply::to_json;
use crate::http::middleware::routing::Routes;

pub(super) fn routes() -> Routes {
    Routes::new()
        .merge(clients::routes())
        .merge(logos::routes())
        .merge(access::routes())
        .merge(plain::routes())
        .merge(users::routes())
        .merge(enrolment::routes())
        .merge(groups::routes())
        .merge(names::routes())
        .merge(import::routes())
        .merge(invitations::routes())
        .merge(directory::routes())
        .merge(keys::routes())
        .merge(saml::routes())
        .merge(api_tokens::routes())
        .merge(app_passwords::routes())
        .merge(nodes::routes())
        .merge(recovery::routes())
        .merge(members::routes())
        .merge(sessions::routes())
        .merge(settings::routes())
        .merge(settings_test::routes())
        .merge(configuration::routes())
        .merge(mail::routes())
}

/// The caller of an admin route: an administrator, the operator, or an API token that may use the route.
pub(super) struct Admin(Actor);

impl FromRequestParts<Arc<App>> for Admin {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Admin, ApiError> {
        if let Some(actor) = actor_without_session(parts) {
            return input::check(parts).map(|()| Admin(actor));
        }
        let Signed(session) = Signed::from_request_parts(parts, app).await?;
        let admin = Admin::judged(app, &session, parts.uri.path())?;
        check_recent(app, &session, parts)?;
        input::check(parts)?;
        Ok(admin)
    }
}

/// The operator or the API token, if the middleware has authorized the request for either. Neither needs a recent sign-in.
fn actor_without_session(parts: &Parts) -> Option<Actor> {
    let token = || parts.extensions.get().map(|Bearer(access)| Actor::ApiToken(access.clone()));
    parts.extensions.get::<Operator>().map(|_| Actor::Operator).or_else(token)
}

/// An administrator or a helper. Helpers see users, and make the links with which users set their first or a new
/// password.
pub(super) struct Helper(Admin);

impl FromRequestParts<Arc<App>> for Helper {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Helper, ApiError> {
        if actor_without_session(parts).is_none() {
            let Signed(session) = Signed::from_request_parts(parts, app).await?;
            if app.handle.view().is_helper(&session.user) {
                check_recent(app, &session, parts)?;
                input::check(parts)?;
                return Ok(Helper(Admin::of(&session)));
            }
        }
        Admin::from_request_parts(parts, app).await.map(Helper)
    }
}

/// Refuses a change by the cookie of a browser, unless its sign-in is recent. The console demands that for its most powerful
/// changes, and these routes must be no way around it.
fn check_recent(app: &App, session: &Session, request: &Parts) -> Result<(), ApiError> {
    if request.method.is_safe() || !session.in_browser || session.may_empower(&app.handle.view(), app.now()) {
        return Ok(());
    }
    let (user, path) = (Actor::User(session.user.clone()), request.uri.path().to_owned());
    app.note_refusal(&user, "administer", path, &AccountFault::SignInAgain.to_string());
    let how = "a browser session can make changes only within 15 minutes of a full sign-in, including any second \
         factor: sign in again, or use /api/auth/login";
    Err(ApiError::new(403, "sign_in_again", how))
}

impl Admin {
    /// The user of this session, if they are an administrator now.
    pub(super) fn judged(app: &App, session: &Session, path: &str) -> Result<Admin, ApiError> {
        let admin = Admin::of(session);
        if !app.handle.view().is_admin(&session.user) {
            app.note_refusal(&admin.0, "administer", path.to_owned(), "not an administrator");
            return Err(ApiError::new(
                403,
                "not_an_admin",
                "this request requires membership in the administrators' group",
            ));
        }
        Ok(admin)
    }

    /// The user of this session. The caller has checked what they may do.
    pub(super) fn of(session: &Session) -> Admin {
        Admin(Actor::User(session.user.clone()))
    }
}

pub(super) async fn change<Q, T>(app: &App, admin: Admin, question: Q, wait: &Wait) -> Result<(T, Receipt), ApiError>
where
    Q: Question<Answer = Result<T, Refusal>>,
    T: Send + 'static,
{
    let (actor, subject) = (admin.0.clone(), question.subject());
    let (answer, receipt) = app.ask(admin.0, OnBehalfOf(actor.clone(), question), wait.concern()).await?;
    if let Err(refusal) = &answer
        && Q::is_worth_a_line(&answer)
    {
        app.note_refusal(&actor, Q::NAME, subject, &refusal.to_string());
    }
    Ok((answer?, receipt))
}

/// Makes a change whose only result is the receipt of which nodes hold it.
async fn done<Q>(app: &App, admin: Admin, question: Q, wait: &Wait) -> Result<Response, ApiError>
where
    Q: Question<Answer = Result<(), Refusal>>,
{
    let ((), receipt) = change(app, admin, question, wait).await?;
    Ok(receipt_alone(&receipt, wait, None))
}

fn receipt_alone(receipt: &Receipt, wait: &Wait, warning: Option<String>) -> Response {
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
fn current_view(app: &App) -> Result<Arc<View>, ApiError> {
    let view = Arc::clone(&app.handle.view());
    if !view.may(Activity::Validate) {
        return Err(ApiError::new(503, "unavailable", "this node is not ready").retry());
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
