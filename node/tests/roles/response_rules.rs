//! The rules that apply to the response of every route: security headers, caching, CORS, escaping and redirects.

use hyper::Method;

use super::Result;
use super::fixture::PROVIDER_SECRET;
use super::table::Route;
use crate::common::TestResponse;
use crate::common::browser::ISSUER;

/// The prefixes of the paths that any web page may read (CORS). None of them uses cookies.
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
const POLICY_DIRECTIVES: [&str; 5] =
    ["default-src 'none'", "script-src 'self'", "base-uri 'none'", "frame-ancestors 'none'", "form-action 'self'"];

/// The URL that a browser opens next, after a redirect or a page that continues automatically.
pub(super) fn next_url(response: &TestResponse) -> Option<String> {
    if let Some(location) = response.headers.get("location") {
        return Some(location.to_str().expect("text").to_owned());
    }

    let text = String::from_utf8_lossy(&response.body);
    let (_, rest) = text.split_once("http-equiv=\"refresh\" content=\"0;url=")?;
    Some(rest.split_once('"')?.0.to_owned())
}

/// `provider` is the only other origin to which a route may redirect.
pub(super) fn check(route: &Route, response: &TestResponse, provider: &str) -> Result<()> {
    let text = String::from_utf8_lossy(&response.body);
    ensure!(response.status < 500, "the node returns {}: {text:.200}", response.status);
    ensure!(!response.header("x-request-id").is_empty(), "the X-Request-Id header is missing");
    ensure!(!text.contains(PROVIDER_SECRET), "the response contains a secret of the settings");

    let is_open =
        CORS_PATHS.iter().any(|path| route.path.starts_with(path)) && route.path != "/.well-known/change-password";
    let allowed = response.header("access-control-allow-origin");
    ensure!(allowed == if is_open { "*" } else { "" }, "Access-Control-Allow-Origin is {allowed:?}");
    ensure!(response.header("access-control-allow-credentials").is_empty(), "other sites may send cookies");

    if let Some(url) = next_url(response) {
        let is_local = url.strip_prefix('/').is_some_and(|path| !path.starts_with(['/', '\\', '\t']));
        let is_known = [ISSUER, provider].iter().any(|it| url.starts_with(&format!("{it}/")));
        ensure!(is_local || is_known, "the browser is redirected to {url}");
    }

    if response.header("content-type").starts_with("text/html") {
        ensure!(!text.contains("<evil"), "the page contains unescaped input");
        check_page_headers(route, response)?;
    }
    Ok(())
}

fn check_page_headers(route: &Route, response: &TestResponse) -> Result<()> {
    let policy = Vec::from_iter(response.header("content-security-policy").split(';').map(str::trim));
    for directive in POLICY_DIRECTIVES {
        ensure!(policy.contains(&directive), "the Content-Security-Policy lacks {directive}");
    }

    for (name, value) in
        [("referrer-policy", "same-origin"), ("x-frame-options", "DENY"), ("x-content-type-options", "nosniff")]
    {
        ensure!(response.header(name) == value, "the page lacks {name}: {value}");
    }

    let caching = response.header("cache-control");
    let is_form_result = route.method == Method::POST || response.status >= 400;
    ensure!(caching == "no-store" || is_form_result && caching == "private, no-cache", "the page is cacheable");
    Ok(())
}
