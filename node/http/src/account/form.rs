//! Extracts a form that was submitted from the account pages, together with the signed-in user.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, FromRequest, FromRequestParts, Request};
use axum::response::{IntoResponse, Response};
use symbolon_core::oauth::Form;

use super::AccountOwner;
use crate::app::App;
use crate::login::shown_user;
use crate::login::sign_in_pages::MAX_APP_REQUEST_BYTES;
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read;
use crate::pages::PageContext;

/// A form from one of this server's pages that was shown to the user who is signed in now.
pub(super) struct AccountForm(pub(super) AccountOwner, pub(super) Form);

impl FromRequest<Arc<App>> for AccountForm {
    type Rejection = Response;

    async fn from_request(request: Request, app: &Arc<App>) -> Result<AccountForm, Response> {
        let (mut parts, body) = request.into_parts();
        let peer = ConnectInfo::<SocketAddr>::from_request_parts(&mut parts, app).await;
        let ConnectInfo(peer) = peer.map_err(IntoResponse::into_response)?;
        SameOrigin::from_request_parts(&mut parts, app).await.map_err(IntoResponse::into_response)?;
        let owner =
            AccountOwner::find(PageContext::new(app, &parts.headers, &parts.uri), peer, &parts.headers).await?;
        let body =
            read::body(body, MAX_APP_REQUEST_BYTES).await.map_err(|unread| ApiError::from(unread).into_response())?;
        let form = Form::parse(&body);
        let form = form.map_err(|error| ApiError::new(400, "invalid", error.description).into_response())?;
        // A different user may have signed in since the form was shown, for example in another tab.
        match shown_user::mismatch_page(&owner.app, form.get(shown_user::SHOWN_USER_FIELD), &owner.session.user) {
            Some(refusal) => Err(refusal),
            None => Ok(AccountForm(owner, form)),
        }
    }
}
