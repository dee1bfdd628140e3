//! Origins as browsers write them (RFC 6454). This module reads no request.

/// The origin of an issuer, as browsers write it (RFC 6454, section 6.1).
pub(crate) fn origin_of(issuer: &str) -> String {
    let issuer = issuer.to_ascii_lowercase();
    let (scheme, rest) = issuer.split_once("://").unwrap_or(("http", &issuer));
    let place = rest.split('/').next().unwrap_or_default();
    format!("{scheme}://{}", without_usual_port(scheme, place))
}

/// Browsers leave out the default port of a scheme, and some proxies and programs write it.
pub(crate) fn without_usual_port<'a>(scheme: &str, place: &'a str) -> &'a str {
    let usual = if scheme == "https" { ":443" } else { ":80" };
    place.strip_suffix(usual).unwrap_or(place)
}
