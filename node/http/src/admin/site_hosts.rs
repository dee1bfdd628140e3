//! Admin routes that list and release retired forward auth hosts, and the status warnings about shared host names.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use symbolon_api::readiness::Condition;
use symbolon_api::retired_hosts::{PATH, RetiredHost};
use symbolon_core::admin::{ReleaseHost, shared_host_warnings};
use symbolon_core::state::View;

use super::apply_change;
use super::page::Page;
use super::routing::Routes;
use crate::api_schema::response;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::{Params, PathParams, WaitParams};

pub(super) fn routes() -> Routes {
    Routes::new()
        .at(PATH)
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists the forward auth hosts that have lost their app and await a release.")
                .paginated("hosts", response::<RetiredHost>())
        })
        .at("/api/admin/retired-hosts/{host}")
        .delete(release, Requirement::CHANGE, |op| {
            op.summary("Releases a retired host, so that a wildcard can cover it.").empty_or_receipt()
        })
}

async fn list(State(app): State<Arc<App>>, _: Admin, page: Page) -> Response {
    let view = app.handle.view();
    let hosts = view.retired_hosts(&page.query.after).map(|retired| RetiredHost {
        host: retired.host.to_owned(),
        former_app: retired.former_app.to_owned(),
        wildcard_app: retired.wildcard_app.map(str::to_owned),
    });
    page.respond("hosts", hosts)
}

async fn release(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(host): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, ReleaseHost { host }, &wait).await
}

pub(super) fn warnings(view: &View) -> Vec<Condition> {
    let warnings = shared_host_warnings(view, None).into_iter();
    warnings.map(|warning| Condition { name: "shared_host".into(), detail: warning.text }).collect()
}
