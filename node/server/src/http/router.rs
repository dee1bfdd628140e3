//! Combines the routes of all modules into one router.

use std::sync::Arc;

use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state};
use hyper::Method;
use symbolon_http::account::{self, sign_in_methods};
use symbolon_http::admin::{self, input, operator};
use symbolon_http::app::App;
use symbolon_http::commit::bearer;
use symbolon_http::login::{self, forgot, interrupted_form, link, second_factor, session, sign_in_pages, upstream};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::routing::{Routes, get};
use symbolon_http::oauth::{device, keycloak, password_login, public, register};
use symbolon_http::ops::{self, ca_certificate};
use symbolon_http::pages::{self, branding};
use symbolon_http::peer::{gossip, join, kerberos, pod, query, secret, tls_version};
use symbolon_http::{apps, openapi, scim, well_known};

use crate::http::assets::{publish_asset_version, serve_asset};

/// The method and the path pattern of every route that a node serves.
pub fn route_list() -> Vec<(Method, String)> {
    routes(None).into_list()
}

/// Everything that callers reach.
pub(super) fn routes(app: Option<&Arc<App>>) -> Routes {
    Routes::new()
        .merge(public::routes(app))
        .merge(keycloak::routes())
        .merge(register::routes())
        .merge(session::routes())
        .merge(sign_in_pages::routes())
        .route("/ui/assets/{name}", get(serve_asset))
        .merge(forgot::routes())
        .merge(upstream::routes())
        .merge(login::kerberos::routes())
        .merge(branding::routes())
        .merge(pages::app_logos::routes())
        .merge(ca_certificate::routes())
        .merge(second_factor::routes())
        .merge(
            account::routes()
                .merge(symbolon_console::routes())
                .wrap(app, |routes, app| routes.layer(from_fn_with_state(app, interrupted_form::preserve))),
        )
        .merge(symbolon_console::resume_routes())
        .merge(link::routes())
        .merge(login::invitation::routes())
        .merge(sign_in_methods::routes())
        .merge(password_login::routes())
        .merge(device::routes())
        .merge(apps::routes())
        .merge(scim::routes())
        .merge(admin::routes().wrap(app, |routes, app| {
            routes
                .layer(from_fn(input::flag_unexpected))
                .layer(from_fn_with_state(app.clone(), bearer::check_api_token))
                .layer(from_fn_with_state(app, operator::check_operator_signature))
        }))
        .merge(gossip::routes())
        .merge(
            gossip::frame_routes()
                .merge(join::routes())
                .merge(query::routes())
                .merge(kerberos::routes())
                .merge(pod::routes())
                .wrap(app, |routes, app| {
                    routes
                        .layer(from_fn_with_state(app, secret::require_link_secret))
                        .layer(from_fn(tls_version::require_tls13))
                }),
        )
        .merge(well_known::routes())
        .merge(ops::routes())
        .merge(ops::metrics_route().wrap(app, |routes, app| {
            routes
                .layer(from_fn_with_state(app.clone(), ops::metrics_access::require_monitor))
                .layer(from_fn_with_state(app, bearer::check_api_token))
        }))
        .merge(openapi::routes())
}

/// Builds the router, with fallbacks for unknown paths and methods.
pub(super) fn build_router(routes: Routes, app: &Arc<App>) -> Router {
    publish_asset_version();
    routes
        .into_router()
        .fallback(|| async { ApiError::new(404, "not_found", "no resource exists at this path") })
        .method_not_allowed_fallback(|| async {
            ApiError::new(405, "method_not_allowed", "this method is not allowed for this path: see the Allow header")
        })
        .with_state(app.clone())
}
