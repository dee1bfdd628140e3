//! Enrolment links, which let a user set up a required second factor after the grace period or a reset.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_api::users::PasswordLink;
use symbolon_core::login::{LoginFault, MakeEnrolmentLink};

use super::IssuedLink;
use super::routing::Routes;
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::target::resolve_user;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::read::{PathParams, WaitParams};
use crate::middleware::reply::to_json;

pub(super) fn routes() -> Routes {
    Routes::new().at("/api/admin/users/{name}/enrollment-link").post(create, Requirement::CHANGE, |op| {
        op.summary(
            "Creates a single-use link, valid for one day, that lets a user set up the second factor that a \
                 policy requires. The user still has to sign in.",
        )
        .errors(&[404])
        .returns::<PasswordLink>(201)
    })
}

async fn create(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
) -> Result<Response, ApiError> {
    let username = resolve_user(&app, name);
    let IssuedLink { address, expires, mailed_to } = enrolment_link_for(&app, admin, &username).await?;
    let link = PasswordLink { username, link: address, expires: expires.seconds(), mailed_to, warning: None };
    let mut response = (StatusCode::CREATED, to_json(link)).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

/// Makes an enrolment link. It is never emailed, because access to the mailbox already allows a password reset.
pub async fn enrolment_link_for(app: &App, admin: Admin, user: &str) -> Result<IssuedLink, ApiError> {
    let question = MakeEnrolmentLink { user: user.to_owned(), maker: admin.0.clone() };
    let (link, _) = commit_change(app, admin, question, &WaitParams::default()).await?;
    let link = link.ok_or(LoginFault::NotReady)?;
    Ok(IssuedLink { address: Some(link.address), expires: link.expires, mailed_to: None })
}
