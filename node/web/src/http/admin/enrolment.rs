//! Enrolment links, which let a user set up a required second factor after the grace period or a reset.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_api::users::PasswordLink;
use symbolon_core::login::{LoginFault, MakeEnrolmentLink};

use super::routing::{Requirement, Routes};
use super::users::resolve_user;
use super::{Admin, IssuedLink, commit_change};
use crate::http::middleware::error::no_store;
use crate::http::middleware::read::{PathParams, WaitParams};
use crate::http::middleware::reply::to_json;
use crate::http::{ApiError, App};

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
    let link = PasswordLink { username, link: address, expires: expires.seconds(), mailed_to };
    let mut response = (StatusCode::CREATED, to_json(link)).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

/// Makes an enrolment link. It is never emailed, because access to the mailbox already allows a password reset.
pub(in crate::http) async fn enrolment_link_for(app: &App, admin: Admin, user: &str) -> Result<IssuedLink, ApiError> {
    let question = MakeEnrolmentLink { user: user.to_owned(), maker: admin.0.clone() };
    let (link, _) = commit_change(app, admin, question, &WaitParams::default()).await?;
    let link = link.ok_or(LoginFault::NotReady)?;
    Ok(IssuedLink { address: Some(link.address), expires: link.expires, mailed_to: None })
}
