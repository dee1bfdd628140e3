//! Decides who may read `/metrics` on the main port. They reveal the version, sign-in outcomes and the number of users.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, FromRequestParts, Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use symbolon_base::callers::is_private_address;
use symbolon_base::runtime::task;

use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;

/// Admits a client in a private network, and any caller who may view the admin API.
pub async fn require_monitor(
    State(app): State<Arc<App>>,
    ConnectInfo(client): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    // Behind an undeclared proxy or a gateway, every client on the internet would look private.
    let is_address_known =
        app.trusted_proxies.sees_real_addresses() && task::unlisted_peer().is_none_or(|peer| peer.last_hop.is_none());
    if is_address_known && app.known_address(client.ip()).is_some_and(is_private_address) {
        return next.run(request).await;
    }

    let (mut parts, body) = request.into_parts();
    parts.extensions.insert(Requirement::VIEW);
    match Admin::from_request_parts(&mut parts, &app).await {
        Ok(_) => next.run(Request::from_parts(parts, body)).await,
        Err(error) if error.status == 401 => {
            let remedy = "metrics require an API token here: send one, use the port in health.listen, or connect from \
                          a private network after setting http.direct, http.proxies or http.balancers";
            ApiError::new(401, "unauthorized", remedy).into_response()
        }
        Err(error) => error.into_response(),
    }
}
