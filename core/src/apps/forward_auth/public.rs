//! Matches requests against an app's public paths, which require no sign-in. This is for proxies that check every
//! request.

use super::check::site_of_app;
use super::request::ProxyRequest;
use crate::mutants::{Mutant, enforce};
use crate::request::Context;

/// An app may resolve a path that contains one of these, in any case, to another path than the proxy sees. Such a path
/// is never public, and neither is one with a control character.
pub const AMBIGUOUS_PATH_PARTS: &[&str] =
    &["..", "//", ";", "#", "\\", "%23", "%25", "%2e", "%2f", "%3b", "%3f", "%5c", "%0", "%1", "%c0", "%c1", "%u"];

/// Whether the proxy may forward a request without a user. If not, [`check`](super::check()) decides.
pub fn is_public<'a>(on: &Context<'_>, app: &str, headers: impl Iterator<Item = (&'a str, &'a [u8])>) -> bool {
    let Some(request) = ProxyRequest::read(headers) else { return false };
    let Some(path) = request.uri.and_then(|uri| uri.split(|byte| *byte == b'?').next()) else { return false };
    let covers = |public: &String| {
        path.strip_prefix(public.as_bytes()).is_some_and(|rest| rest.is_empty() || public.ends_with('/'))
    };
    site_of_app(on, app, &request).is_ok_and(|(_, client)| client.public_paths.iter().any(covers))
        && !request.has_identity_header
        && enforce(Mutant::AmbiguousPathPublic, !is_ambiguous_path(path))
}

fn is_ambiguous_path(path: &[u8]) -> bool {
    let contains = |part: &&str| path.windows(part.len()).any(|window| window.eq_ignore_ascii_case(part.as_bytes()));
    path.iter().any(u8::is_ascii_control) || AMBIGUOUS_PATH_PARTS.iter().any(contains)
}
