//! The route with which an administrator rechecks the directory's users immediately.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use hyper::Uri;
use serde_json::{Value, json};
use symbolon_api::directory::{RecheckBody, RecheckResult};
use symbolon_base::runtime::task;
use symbolon_core::login::LoginFault;
use symbolon_core::request::Unavailable;
use symbolon_core::state::Permission;
use tokio::sync::oneshot;

use super::routing::Routes;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::Json;
use crate::middleware::reply::to_json;
use crate::tasks::recheck::RecheckState;

/// The request waits this long for the result. A longer recheck continues in the background.
const RESULT_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) fn routes() -> Routes {
    Routes::new().at("/api/admin/directory/recheck").post(recheck, Requirement::CHANGE, |op| {
        op.summary(
            "Signs out users whose directory account is locked or removed, and updates the groups of the others.",
        )
        .body::<RecheckBody>(json!({ "accept_missing": 0 }))
        .errors(&[404])
        .returns::<RecheckResult>(200)
    })
}

async fn recheck(
    State(app): State<Arc<App>>,
    admin: Admin,
    uri: Uri,
    Json(body): Json<RecheckBody>,
) -> Result<axum::Json<Value>, ApiError> {
    // The body may have arrived late, and the account scan runs before the core authorizes the first change.
    admin.require(&app, uri.path(), &[Permission::Change])?;
    if app.handle.view().directory().is_none() {
        let why = "no directory is configured on this node: set directory.urls and directory.people";
        return Err(ApiError::new(404, "no_directory", why));
    }
    let permit =
        app.component::<RecheckState>().requests.clone().try_acquire_owned().map_err(|_| Unavailable::Busy)?;
    let (sender, result) = oneshot::channel();
    task::spawn(async move {
        // The task owns the permit, because the recheck continues after the request has timed out.
        let _permit = permit;
        sender.send(app.recheck_directory(admin.principal(), body.accept_missing).await).ok();
    });
    match tokio::time::timeout(RESULT_TIMEOUT, result).await {
        Ok(result) => Ok(to_json(result.ok().flatten().ok_or(LoginFault::NotReady)?)),
        Err(_) => Ok(to_json(RecheckResult::default())),
    }
}
