//! Decides which requests require no sign-in: those for public paths, those that match a bypass entry, and preflights
//! between an app's origins. This is for proxies that check every request.

use super::check::site_of_app;
use super::own_origins::{is_own_preflight, is_refused_write};
use super::request::ProxyRequest;
use crate::request::Context;
use crate::state::{AppRule, BypassAddress, BypassRequest, Client, SiteOrigin, View, covers_path};

/// An app may resolve a path that contains one of these, in any case, to another path than the proxy sees. Such a path
/// is never public, and neither is one with a control character.
pub const AMBIGUOUS_PATH_PARTS: &[&str] =
    &["..", "//", ";", "#", "\\", "%23", "%25", "%2e", "%2f", "%3b", "%3f", "%5c", "%0", "%1", "%c0", "%c1", "%u"];

/// Why a request is admitted without an identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exemption {
    /// The path is one of the app's `public_paths`.
    PublicPath,
    /// One of the app's `bypass` entries matches.
    Bypass,
    /// The request is a CORS preflight from another origin of an app with `trust_own_origins`.
    Preflight,
}

impl Exemption {
    /// The stable name in metrics and explanations.
    pub fn name(self) -> &'static str {
        match self {
            Exemption::PublicPath => "public",
            Exemption::Bypass => "bypass",
            Exemption::Preflight => "preflight",
        }
    }
}

/// Whether a request is for one of the app's public paths.
pub fn is_public<'a>(on: &Context<'_>, app: &str, headers: impl Iterator<Item = (&'a str, &'a [u8])>) -> bool {
    let Some(request) = ProxyRequest::read(headers) else { return false };
    let Ok((site, client)) = site_of_app(on, app, &request) else { return false };
    exemption(on, (app, client), &site, &request, None) == Some(Exemption::PublicPath)
}

/// Why the proxy may forward a request without a user. `address` is the client's, if a trusted proxy reported it.
pub(super) fn exemption(
    on: &Context<'_>,
    (app, client): (&str, &Client),
    site: &SiteOrigin,
    request: &ProxyRequest<'_>,
    address: Option<BypassAddress>,
) -> Option<Exemption> {
    let path = request_path(request).filter(|_| !request.has_identity_header)?;
    if client.public_paths.iter().any(|public| covers_path(public, path)) && !is_ambiguous_path(path) {
        return Some(Exemption::PublicPath);
    }

    let exemption = if is_own_preflight(on, (app, client), site, request) {
        Exemption::Preflight
    } else if matches_bypass_entry(client, request, address) {
        Exemption::Bypass
    } else {
        return None;
    };

    let applies = request.method.is_some()
        && !is_disabled(on.state, app)
        // Any page that a browser in a listed network opens could otherwise write to the app.
        && !is_refused_write(on, (app, client), site, request)
        // An exempt request keeps its `Authorization` header, and the app must not receive an app password.
        && request.app_password().is_none();
    applies.then_some(exemption)
}

fn matches_bypass_entry(client: &Client, request: &ProxyRequest<'_>, address: Option<BypassAddress>) -> bool {
    // Most apps have no entries, and their checks need not scan the path.
    if client.bypass.is_empty() {
        return false;
    }

    let request = bypass_request(request, address);
    client.bypass.iter().any(|entry| request.mismatch(entry).is_none())
}

/// The properties of a request on which the proxy and the app certainly agree.
pub(super) fn bypass_request<'a>(request: &ProxyRequest<'a>, address: Option<BypassAddress>) -> BypassRequest<'a> {
    BypassRequest {
        method: request.method.filter(|_| !request.overrides_method),
        path: request_path(request).filter(|path| !is_ambiguous_path(path)),
        address,
    }
}

/// Whether one of the app's concurrent access rules admits no users, or is unreadable.
pub(super) fn is_disabled(view: &View, app: &str) -> bool {
    let admits_no_users = |rule: &AppRule| rule.groups.as_ref().is_some_and(|groups| groups.is_empty());
    view.app_rules(app).into_iter().any(|rule| rule.is_none_or(admits_no_users))
}

fn request_path<'a>(request: &ProxyRequest<'a>) -> Option<&'a [u8]> {
    request.uri?.split(|byte| *byte == b'?').next().filter(|path| path.starts_with(b"/"))
}

fn is_ambiguous_path(path: &[u8]) -> bool {
    let contains = |part: &&str| path.windows(part.len()).any(|window| window.eq_ignore_ascii_case(part.as_bytes()));
    path.iter().any(u8::is_ascii_control) || AMBIGUOUS_PATH_PARTS.iter().any(contains)
}
