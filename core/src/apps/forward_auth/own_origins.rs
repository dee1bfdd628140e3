//! Lets the pages of an app with `trust_own_origins` call the app's other exact origins.

use super::request::ProxyRequest;
use crate::request::Context;
use crate::state::{Client, SiteOrigin};

/// Whether a page of an origin that the app does not trust writes, or opens a WebSocket.
pub(super) fn is_refused_write(
    on: &Context<'_>,
    app: (&str, &Client),
    site: &SiteOrigin,
    request: &ProxyRequest<'_>,
) -> bool {
    request.is_cross_origin_write(site) && !is_from_trusted_origin(on, app, site, request)
}

/// Whether the request is a CORS preflight from an origin that the app trusts. Browsers send those without cookies.
pub(super) fn is_own_preflight(
    on: &Context<'_>,
    app: (&str, &Client),
    site: &SiteOrigin,
    request: &ProxyRequest<'_>,
) -> bool {
    request.is_preflight
        && matches!(request.method, Some(b"OPTIONS"))
        // Any client can imitate a preflight, so it must not stand for another method or open a WebSocket.
        && !request.overrides_method
        && !request.is_cross_origin_write(site)
        && is_from_trusted_origin(on, app, site, request)
}

fn is_from_trusted_origin(
    on: &Context<'_>,
    (app, client): (&str, &Client),
    site: &SiteOrigin,
    request: &ProxyRequest<'_>,
) -> bool {
    if client.trust_own_origins != Some(true) {
        return false;
    }
    let Some(page) = request.origin.and_then(|origin| SiteOrigin::parse(str::from_utf8(origin).ok()?)) else {
        return false;
    };

    // A wildcard covers unrelated services, and an origin that two apps list may serve the other app's pages.
    let is_own = |origin: &SiteOrigin| on.state.apps_with_origin(origin.as_str()).eq([app]);
    // An attacker on the network can replace a page that is served over `http`.
    let is_as_secure = page.is_secure() || !site.is_secure();
    page != *site && is_as_secure && is_own(&page) && is_own(site)
}
