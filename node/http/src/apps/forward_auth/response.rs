//! The responses for proxies and protected sites. They are plain text, because a site cannot load the issuer's styles.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use hyper::header::{
    AUTHORIZATION, CACHE_CONTROL, COOKIE, HeaderName, HeaderValue, REFERRER_POLICY, RETRY_AFTER, SET_COOKIE,
    WWW_AUTHENTICATE,
};
use hyper::{HeaderMap, StatusCode};
use symbolon_core::apps::forward_auth::{CheckResult, ProxyVerdict, RemoteUser, SiteCookie};

use crate::pages::response::see_other;

const RESULT_HEADER: HeaderName = HeaderName::from_static("symbolon-result");
const REMOTE_USER: HeaderName = HeaderName::from_static("remote-user");
const REMOTE_NAME: HeaderName = HeaderName::from_static("remote-name");
const REMOTE_EMAIL: HeaderName = HeaderName::from_static("remote-email");
const REMOTE_GROUPS: HeaderName = HeaderName::from_static("remote-groups");
const ENVOY_HEADERS_TO_REMOVE: HeaderName = HeaderName::from_static("x-envoy-auth-headers-to-remove");

/// Common spellings that an app may read as identity headers. Envoy sends only listed headers to a check, so the check
/// cannot refuse these.
const IDENTITY_HEADER_ALIASES: &str = "remote_user,remote_name,remote_email,remote_groups,\
    remote.user,remote.name,remote.email,remote.groups,remoteuser,remotename,remoteemail,remotegroups";

/// The result of every check that admits a request without a user. Caddy's configuration recognizes them by it.
const PUBLIC_PATH_RESULT: &str = "public";

/// The response to a check with these request headers.
pub(super) fn check_response(verdict: ProxyVerdict, relays_redirects: bool, request: &HeaderMap) -> Response {
    let result = verdict.result();
    let challenged =
        || with_header(deny_response(result), WWW_AUTHENTICATE, "Basic realm=\"Symbolon\", charset=\"UTF-8\"");
    match verdict {
        ProxyVerdict::Session(user) => with_authorization(allow_response(user, result), request),
        // The app must not receive the app password, so `Authorization` is not passed on.
        ProxyVerdict::AppPassword(user, _) => {
            with_header(allow_response(user, result), ENVOY_HEADERS_TO_REMOVE, "authorization")
        }
        ProxyVerdict::SignIn(cookie, location) => {
            let mut response = with_header(redirect(&location, [cookie]), RESULT_HEADER, result.name());
            if !relays_redirects {
                *response.status_mut() = StatusCode::UNAUTHORIZED;
            }
            response
        }
        ProxyVerdict::Unauthenticated { has_challenge: true } | ProxyVerdict::WrongPassword { .. } => challenged(),
        ProxyVerdict::Unauthenticated { has_challenge: false } | ProxyVerdict::Refused(_) => deny_response(result),
    }
}

/// Admits a request that requires no sign-in, without identity headers.
pub(super) fn allow_public_path(request: &HeaderMap) -> Response {
    with_authorization([(RESULT_HEADER, PUBLIC_PATH_RESULT), (CACHE_CONTROL, "no-store")].into_response(), request)
}

fn with_authorization(mut response: Response, request: &HeaderMap) -> Response {
    response.headers_mut().extend(request.get(AUTHORIZATION).map(|own| (AUTHORIZATION, own.clone())));
    response
}

fn allow_response(RemoteUser { user, name, email, groups, .. }: RemoteUser, result: CheckResult) -> Response {
    let mut headers = HeaderMap::with_capacity(9);
    for (header, text) in [(REMOTE_USER, user), (REMOTE_NAME, name), (REMOTE_EMAIL, email), (REMOTE_GROUPS, groups)] {
        let Ok(value) = HeaderValue::try_from(text.into_bytes()) else { return deny_response(CheckResult::Denied) };
        headers.insert(header, value);
    }
    headers.insert(RESULT_HEADER, HeaderValue::from_static(result.name()));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let mut response = Response::new(Body::empty());
    *response.headers_mut() = headers;
    response
}

/// The request's cookies without Symbolon's, for a proxy that can replace a header but not edit it.
pub(super) fn app_cookies(request: &HeaderMap) -> Option<HeaderValue> {
    let pairs = request.get_all(COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let is_own = |pair: &[u8]| pair.strip_prefix(b"__Host-").unwrap_or(pair).starts_with(b"symbolon_");
    let kept: Vec<&[u8]> = pairs.map(<[u8]>::trim_ascii).filter(|pair| !pair.is_empty() && !is_own(pair)).collect();
    HeaderValue::from_bytes(&kept.join(&b"; "[..])).ok().filter(|_| !kept.is_empty())
}

/// Lists the request headers that Envoy must remove. It keeps the client's value of a header that a response lacks.
pub(super) fn list_envoy_removals(response: &mut HeaderMap) {
    let mut names = IDENTITY_HEADER_ALIASES.to_owned();
    for name in [REMOTE_USER, REMOTE_NAME, REMOTE_EMAIL, REMOTE_GROUPS, COOKIE] {
        if !response.contains_key(&name) {
            names.extend([",", name.as_str()]);
        }
    }
    if let Some(listed) = response.get(ENVOY_HEADERS_TO_REMOVE).and_then(|listed| listed.to_str().ok()) {
        names.extend([",", listed]);
    }
    response.insert(ENVOY_HEADERS_TO_REMOVE, HeaderValue::try_from(names).expect("header names are ASCII"));
}

/// The response for a path below `/.symbolon/` that does not exist.
pub(super) fn unknown_site_path() -> Response {
    let text = "Below /.symbolon/, only GET sign-in, GET callback, and GET or POST logout exist.\n";
    (StatusCode::NOT_FOUND, [(CACHE_CONTROL, "no-store")], text).into_response()
}

/// Refuses a request for `/.symbolon/` whose response the proxy could not relay.
pub(super) fn deny_unrouted_site_path() -> Response {
    let text = "This endpoint cannot serve /.symbolon/. The proxy must route that path to a node, unchecked.\n";
    deny_response(CheckResult::BadRequest).map(|_| Body::from(text))
}

/// A redirect that sets cookies on the site.
pub(super) fn redirect(location: &str, cookies: impl IntoIterator<Item = SiteCookie>) -> Response {
    let mut response = with_header(see_other(location), REFERRER_POLICY, "no-referrer");
    for SiteCookie { name, value, max_age_s, is_secure } in cookies {
        let max_age = max_age_s.map(|seconds| format!("; Max-Age={seconds}")).unwrap_or_default();
        let secure = if is_secure { "; Secure" } else { "" };
        let text = format!("{name}={value}; HttpOnly; SameSite=Lax{secure}; Path=/{max_age}");
        let mut cookie = HeaderValue::try_from(text).expect("names and values are base64url");
        cookie.set_sensitive(true);
        response.headers_mut().append(SET_COOKIE, cookie);
    }
    response
}

/// Every refusal is 401, 403 or 503, because nginx treats any other status as a failure of the node.
pub(super) fn deny_response(result: CheckResult) -> Response {
    let status = match result {
        CheckResult::Unauthenticated | CheckResult::WrongPassword => StatusCode::UNAUTHORIZED,
        CheckResult::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::FORBIDDEN,
    };
    let headers = [(RESULT_HEADER, result.name()), (CACHE_CONTROL, "no-store")];
    let response = (status, headers, format!("{}\n", explanation(result))).into_response();
    if result == CheckResult::Unavailable { with_header(response, RETRY_AFTER, "1") } else { response }
}

pub(super) fn explanation(result: CheckResult) -> &'static str {
    match result {
        CheckResult::Session | CheckResult::AppPassword | CheckResult::SignIn | CheckResult::Unauthenticated => {
            "Sign in with a browser, or send your username and an app password with Basic authentication."
        }
        CheckResult::WrongPassword => "The app password is not valid for this app, or its user may not use the app.",
        CheckResult::Denied => "You are not allowed to use this app. Reload the page to see why.",
        CheckResult::CrossOrigin => "Pages of other origins may not change data or open WebSockets on this site.",
        CheckResult::ForgedHeader => {
            "The request must not contain Remote-User, Remote-Name, Remote-Email or Remote-Groups, in any spelling."
        }
        CheckResult::UnknownApp => "No forward auth app has this ID. Correct the URL in the proxy's configuration.",
        CheckResult::WrongSite => {
            "The scheme, host and port that the proxy sent are not an origin of this app. Add the origin to the app, \
             or correct X-Forwarded-Proto and X-Forwarded-Host. If a tunnel terminates TLS, print the proxy's \
             configuration with --behind-tunnel."
        }
        CheckResult::UnknownHost => {
            "No forward auth app has this host name. Add one with `symbolon app add NAME URL protect=true`."
        }
        CheckResult::HostConflict => {
            "Several apps have this host name. Find them with `symbolon status`, and give each its own host name or \
             its own proxy configuration."
        }
        CheckResult::RetiredHost => {
            "This host no longer belongs to an app. Add it to one, or let a wildcard cover it with \
             `symbolon app release-host HOST`."
        }
        CheckResult::OriginConflict => {
            "Several apps have this origin. Find them with `symbolon app list`, and remove it from all but one."
        }
        CheckResult::BadRequest => {
            "The request is malformed. The proxy must send X-Forwarded-Proto, X-Forwarded-Host, X-Forwarded-Method \
             and X-Forwarded-Uri once each, and Authorization and Origin at most once. A proxy that sends \
             X-Original-URL must call /forward-auth/APP/ingress/HOST, and Envoy Gateway /forward-auth/APP/envoy."
        }
        CheckResult::Unavailable => "The sign-in server is temporarily unavailable. Try again in a few seconds.",
    }
}

fn with_header(mut response: Response, name: HeaderName, value: &'static str) -> Response {
    response.headers_mut().insert(name, HeaderValue::from_static(value));
    response
}
