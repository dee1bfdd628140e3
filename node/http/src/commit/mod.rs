//! Authorizes and commits changes. The admin API, SCIM, forms and the console share this path.

pub mod bearer;
pub(crate) mod conditional;
pub mod confirmation;
mod own_account;
pub mod requirement;
pub(crate) mod target;

use std::sync::Arc;

use axum::extract::{FromRequestParts, RawPathParams};
use hyper::http::request::Parts;
use symbolon_core::admin::{Conditional, OnBehalfOf, Precondition, Principal};
use symbolon_core::fault::Message;
use symbolon_core::login::{AccountFault, Session};
use symbolon_core::request::{Actor, Confirmations, Confirmed, Question, Receipt, Refusal, SideEffect, UserDenial};
use symbolon_core::state::Permission;

use self::bearer::AuthenticatedToken;
use self::confirmation::RequestConfirmations;
use self::requirement::{BROWSER_REAUTH_MESSAGE, Requirement};
use crate::app::App;
use crate::app::audit_events::AuditSubject;
use crate::middleware::error::ApiError;
use crate::middleware::read::WaitParams;
use crate::session::CallerSession;

/// A caller who meets the [`Requirement`] of an admin route: the operator, an API token, or a user with their session.
/// The request's preconditions and confirmations apply to each of its changes.
#[derive(Clone)]
pub struct Admin(pub(crate) Actor, Option<Arc<Session>>, Vec<Precondition>, RequestConfirmations);

impl FromRequestParts<Arc<App>> for Admin {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Admin, ApiError> {
        let admin = match actor_without_session(parts) {
            Some(actor) => Admin::without_session(actor),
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
        reject_unexpected(parts)?;
        let confirmations = RequestConfirmations::from_headers(&parts.headers)?;
        Ok(Admin(admin.0, admin.1, conditional::preconditions(app, parts, target)?, confirmations))
    }
}

/// The operator or the API token, if the middleware has authenticated the request as either.
fn actor_without_session(parts: &Parts) -> Option<Actor> {
    let token = || parts.extensions.get().map(|AuthenticatedToken(access)| Actor::ApiToken(access.clone()));
    parts.extensions.get::<Operator>().map(|_| Actor::Operator).or_else(token)
}

impl Admin {
    /// The user of this session, if they are an administrator now.
    pub fn authorize(app: &App, session: &Session, path: &str) -> Result<Admin, ApiError> {
        let admin = Admin::from_session(session);
        admin.require(app, path, &[Permission::Change]).map(|()| admin)
    }

    /// The user of this session. The core authorizes each of their changes.
    pub fn from_session(session: &Session) -> Admin {
        Admin(Actor::User(session.user.clone()), Some(Arc::new(session.clone())), Vec::new(), Default::default())
    }

    fn without_session(actor: Actor) -> Admin {
        Admin(actor, None, Vec::new(), RequestConfirmations::default())
    }

    /// Replaces the side effects that the caller confirms.
    pub fn with_confirmations(self, confirmations: RequestConfirmations) -> Admin {
        Admin(self.0, self.1, self.2, confirmations)
    }

    /// Confirms a side effect that the submitted page has itself described.
    #[must_use]
    pub fn confirming(mut self, effect: SideEffect) -> Admin {
        self.3.given = self.3.given.with(effect);
        self
    }

    /// The side effects that the caller confirms.
    pub fn confirmed(&self) -> Confirmations {
        self.3.given
    }

    /// A SCIM source's token, if it may provision now.
    pub(crate) fn for_provisioning(app: &App, token: Actor, path: &str) -> Result<Admin, ApiError> {
        let admin = Admin::without_session(token);
        admin.require(app, path, &[Permission::Provision]).map(|()| admin)
    }

    pub(crate) fn principal(&self) -> Principal {
        self.1.clone().map_or_else(|| self.0.clone().into(), Principal::Session)
    }

    /// Checks the caller's current permissions, and records a refusal in the audit log.
    pub(crate) fn require(&self, app: &App, path: &str, needed: &[Permission]) -> Result<(), ApiError> {
        let Err(refusal) = self.principal().require(&app.handle.view(), app.now(), needed) else { return Ok(()) };
        let reason = match &refusal {
            Refusal::Denied(UserDenial::Role) => Message::without_id("not an administrator"),
            other => other.message(),
        };
        app.audit_refusal_message(&self.0, "administer", path.to_owned(), &reason);
        Err(refusal.into())
    }

    /// Refuses a session without a recent, full sign-in. The operator and API tokens need none.
    pub(crate) fn require_recent_sign_in(
        &self,
        app: &App,
        path: &str,
        message: &'static str,
    ) -> Result<(), ApiError> {
        if self.1.as_ref().is_none_or(|session| session.may_grant_privileges(&app.handle.view(), app.now())) {
            return Ok(());
        }
        app.audit_refusal_message(&self.0, "administer", path.to_owned(), &AccountFault::SignInAgain.message());
        Err(ApiError::new(403, "sign_in_again", message))
    }
}

pub async fn commit_change<Q, T>(
    app: &App,
    admin: Admin,
    request: Q,
    wait: &WaitParams,
) -> Result<(T, Receipt), ApiError>
where
    Q: Question<Answer = Result<T, Refusal>>,
    T: Send + 'static,
{
    let (actor, subject) = (admin.0.clone(), AuditSubject::of(&request));
    let request = Confirmed(admin.confirmed(), OnBehalfOf(admin.principal(), request));
    let (answer, receipt) = app.execute(actor.clone(), Conditional(admin.2, request), wait.write_concern()).await?;
    let answer = answer?;
    if let Err(Refusal::ConfirmationRequired(missing)) = &answer {
        admin.3.record_missing(missing);
    }
    if let Err(refusal) = &answer
        && Q::is_audited(&answer)
    {
        app.audit_refusal_message(&actor, Q::NAME, subject, &refusal.message());
    }
    Ok((answer?, receipt))
}

/// Marks a request of the operator.
#[derive(Clone, Copy)]
pub(crate) struct Operator;

/// The error message for a request with input that its route would not read.
#[derive(Clone)]
pub(crate) struct UnexpectedInput(pub(crate) String);

/// Refuses a request that `flag_unexpected` marked. Every extractor that authorizes an admin route calls this.
pub(crate) fn reject_unexpected(parts: &Parts) -> Result<(), ApiError> {
    match parts.extensions.get() {
        Some(UnexpectedInput(problem)) => Err(ApiError::new(400, "invalid", problem.as_str())),
        None => Ok(()),
    }
}
