//! Rules for every HTTP response: security headers, caching, CORS, escaping and redirects.

use anyhow::{Result, ensure};
use hyper::Method;

use super::cookie_rules::SetCookie;
use super::http::HttpRequest;
use super::page::Page;

/// The beginning of every secret that operations save in the settings. No response may contain it.
const SETTINGS_SECRET: &str = "write-only-secret";

/// The paths that any web page may read (CORS). None of them uses cookies.
const CORS_PATHS: [&str; 9] = [
    "/token",
    "/revoke",
    "/userinfo",
    "/par",
    "/device_authorization",
    "/register",
    "/jwks",
    "/api/pkeys",
    "/.well-known/",
];
/// The suffixes of the cross-origin paths that operations request under a Keycloak realm's URL.
const REALM_CROSS_ORIGIN: [&str; 4] = ["/token", "/openid-configuration", "/logout", "/realms/acme"];
/// Parts of a JSON response that mark it as containing a secret or a user's claims.
const SECRET_MARKERS: [&str; 9] = [
    "\"symbolon_api_",
    "\"access_token\":",
    "\"refresh\":",
    "\"client_secret\":\"",
    "\"device_code\":",
    "\"request_uri\":",
    "\"link\":\"",
    "\"active\":",
    "\"challenge\":",
];
/// The HTML that surrounds a secret on a page: a link, recovery codes, a TOTP key, a client secret, and an API token.
const SECRETS_ON_PAGES: [&str; 5] =
    ["symbolon_api_", "issuer.example/ui/link/", "id=\"codes\"", "otpauth:", "Client secret</dt>"];

pub(crate) fn check_response(request: &HttpRequest, page: &Page) -> Result<()> {
    ensure!(page.status < 500 || page.status == 503, "the node returned a server error");
    ensure!(!page.header("date").is_empty(), "the Date header is missing");
    ensure!(!page.header("x-request-id").is_empty(), "the X-Request-Id header is missing");
    ensure!(!page.text.contains(SETTINGS_SECRET), "the response contains a secret of the settings");
    let cookies = SetCookie::parse_all(page)?;
    cookies.iter().try_for_each(SetCookie::check)?;
    let markers: &[&str] = if page.is_html() { &SECRETS_ON_PAGES } else { &SECRET_MARKERS };
    let has_secret = request.path != "/api/openapi.json" && markers.iter().any(|marker| page.text.contains(marker));
    let is_private = request.path == "/userinfo" && request.method != Method::OPTIONS;
    if has_secret
        || is_private
        || cookies.iter().any(|cookie| !cookie.value.is_empty())
        || page.header("location").contains("code=")
    {
        ensure!(page.header("cache-control") == "no-store", "a response that contains a secret is cacheable");
    }
    check_cors(request, page)?;
    if let Some(address) = page.next_url() {
        check_destination(&address)?;
    }
    if page.is_html() {
        check_page(request, page)?;
    }
    Ok(())
}

fn check_cors(request: &HttpRequest, page: &Page) -> Result<()> {
    // A node with an unconfirmed database treats every realm as one that it may serve.
    if page.status == 503 && request.path.contains("/realms/") {
        return Ok(());
    }
    let is_open =
        CORS_PATHS.iter().any(|path| request.path.starts_with(path)) && !request.path.contains("change-password");
    let is_of_realm = request.path.contains("/realms/acme") && page.status != 404;
    let is_open = is_open || is_of_realm && REALM_CROSS_ORIGIN.iter().any(|end| request.path.ends_with(end));
    let allowed = page.header("access-control-allow-origin");
    ensure!(
        page.header("access-control-allow-credentials").is_empty(),
        "the CORS headers allow other sites to send cookies"
    );
    ensure!(is_open || allowed.is_empty(), "the CORS headers allow other sites to read the response");
    ensure!(!is_open || allowed == "*", "the CORS headers prevent browser apps from reading the response");
    Ok(())
}

/// Checks that a redirect leads only to the node or a registered URI. Operations never register a host whose name
/// contains `evil`.
fn check_destination(address: &str) -> Result<()> {
    let before_query = address.split(['?', '#']).next().unwrap_or_default();
    let is_allowed = match before_query.strip_prefix('/') {
        Some(path) => !path.starts_with(['/', '\\', '\t']),
        None => before_query.starts_with("https://") && !before_query.contains("evil"),
    };
    ensure!(is_allowed, "the browser was redirected to {before_query}, which is not registered");
    Ok(())
}

fn check_page(request: &HttpRequest, page: &Page) -> Result<()> {
    let policy: Vec<&str> = page.header("content-security-policy").split(';').map(str::trim).collect();
    for directive in ["default-src 'none'", "script-src 'self'", "base-uri 'none'", "frame-ancestors 'none'"] {
        ensure!(policy.contains(&directive), "the Content-Security-Policy lacks {directive}");
    }
    // Only the pages for `response_mode=form_post` and for SAML responses have a form that leads to an app.
    let is_saml_response = request.path.starts_with("/saml/") && page.text.contains("name=\"SAMLResponse\"");
    let posts_to_app = request.path.starts_with("/authorize?") && request.path.contains("response_mode=form_post");
    let posts_to_app = posts_to_app || is_saml_response;
    ensure!(
        posts_to_app || policy.contains(&"form-action 'self'"),
        "the page allows forms to be submitted to other sites"
    );
    let referrer = page.header("referrer-policy");
    ensure!(referrer == "same-origin" || posts_to_app && referrer == "strict-origin", "the Referrer-Policy is wrong");
    ensure!(page.header("x-frame-options") == "DENY", "the page can be embedded in a frame");
    ensure!(page.header("x-content-type-options") == "nosniff", "the page lacks X-Content-Type-Options");
    let caching = page.header("cache-control");
    let is_form_result = request.method == Method::POST || page.status >= 400;
    ensure!(caching == "no-store" || is_form_result && caching == "private, no-cache", "the page is cacheable");
    ensure!(!page.text.contains("<evil"), "the page contains unescaped input");
    Ok(())
}
