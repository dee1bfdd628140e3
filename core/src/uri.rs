//! Splits and assembles URIs as they are written, and normalizes them for the comparisons that allow it.
//!
//! The `url` crate cannot do this. Its WHATWG parser strips tabs and newlines, reads backslashes as slashes, rewrites
//! numeric hosts and resolves dot segments, and it rejects some values that are already stored. Redirect URIs and
//! issuers are compared as exact strings, and nodes of all versions must agree on validity, pairwise subjects and
//! admission. For the same reason, similar functions here must keep their different handling of malformed input.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode, utf8_percent_encode};

/// Everything except the unreserved characters (RFC 3986, section 2.3).
const ESCAPED_CHARACTERS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Percent-encodes a path segment or a query value. A space becomes `%20`, never a plus sign.
pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED_CHARACTERS).to_string()
}

/// Appends parameters that are already encoded to the query, and leaves the rest of the URI unchanged.
pub fn with_query(uri: &str, query: &str) -> String {
    let (uri, fragment) = uri.split_at(uri.find('#').unwrap_or(uri.len()));
    format!("{uri}{}{query}{fragment}", if uri.contains('?') { '&' } else { '?' })
}

/// The text after the first `?`.
pub fn query(uri: &str) -> Option<&str> {
    Some(uri.split_once('?')?.1)
}

/// The text after `://`, or the whole text if it has no scheme.
pub fn without_scheme(uri: &str) -> &str {
    uri.split_once("://").map_or(uri, |(_, rest)| rest)
}

/// The host and port, with any user information. The scheme is optional.
pub fn authority(uri: &str) -> &str {
    before_path(without_scheme(uri))
}

fn before_path(rest: &str) -> &str {
    rest.split(['/', '?', '#']).next().unwrap_or_default()
}

/// The authority without its port. An IPv6 address keeps its brackets.
pub fn host(uri: &str) -> &str {
    let authority = authority(uri);
    let port = authority.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
    port.map_or(authority, |(host, _)| host)
}

/// Removes the scheme's default port from an authority. Browsers omit it, but some proxies and clients send it.
pub fn without_default_port<'a>(scheme: &str, authority: &'a str) -> &'a str {
    authority.strip_suffix(if scheme == "https" { ":443" } else { ":80" }).unwrap_or(authority)
}

/// The authority of a redirect URI, or else its scheme, for display. A private-use scheme is always included, because
/// it selects the app, and its authority can imitate any website.
pub(crate) fn authority_or_scheme(uri: &str) -> &str {
    let (scheme, rest) = uri.split_once(':').unwrap_or((uri, ""));
    let host = rest.strip_prefix("//").and_then(|rest| rest.split(['/', '?']).next());
    let is_web = UriComponents::parse(uri).is_some_and(|uri| uri.default_port().is_some());
    match host.filter(|host| !host.is_empty()) {
        Some(host) if is_web => host,
        Some(host) => &uri[..scheme.len() + "://".len() + host.len()],
        None => scheme,
    }
}

/// The host and port in the text after a scheme's colon. The host is empty unless the text starts with `//`.
pub(crate) fn host_and_port(rest: &str) -> (&str, Option<&str>) {
    let authority = rest.strip_prefix("//").map_or("", before_path);
    let split = authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']'));
    split.map_or((authority, None), |(host, port)| (host, Some(port)))
}

/// The text after `origin` and an optional port. `None` if the URI has another scheme or host.
pub(crate) fn after_any_port<'a>(uri: &'a str, origin: &str) -> Option<&'a str> {
    let rest = uri.strip_prefix(origin)?;
    let rest = rest.strip_prefix(':').map_or(rest, |port| port.trim_start_matches(|c: char| c.is_ascii_digit()));
    (rest.is_empty() || rest.starts_with(['/', '?'])).then_some(rest)
}

/// The WebAuthn relying party ID and origin of an issuer. `None` if its host is an IP address.
pub(crate) fn domain_and_origin(issuer: &str) -> Option<(String, String)> {
    let (scheme, rest) = issuer.split_once("://")?;
    let (scheme, host_port) = (scheme.to_ascii_lowercase(), rest.split('/').next()?.to_ascii_lowercase());
    let (host, port) =
        host_port.split_once(':').map_or((host_port.as_str(), None), |(host, port)| (host, Some(port)));
    let has_default_port =
        matches!((scheme.as_str(), port), (_, None) | ("https", Some("443")) | ("http", Some("80")));
    // Browsers take a host for an IPv4 address if its last part is a number (URL Standard, section 3.5).
    let last = host.rsplit('.').next().unwrap_or_default();
    let is_domain = !host.starts_with('[') && !last.bytes().all(|byte| byte.is_ascii_digit());
    let origin = format!("{scheme}://{}", if has_default_port { host } else { &host_port });
    is_domain.then(|| (host.to_owned(), origin))
}

/// The components of a URI (RFC 3986, section 3), as written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct UriComponents<'a> {
    pub scheme: &'a str,
    /// The user information with its `@`; usually empty.
    pub user: &'a str,
    /// `None` if the URI has no authority.
    pub host: Option<&'a str>,
    pub port: Option<&'a str>,
    pub path: &'a str,
    /// The query and the fragment, with their delimiters.
    pub suffix: &'a str,
}

impl<'a> UriComponents<'a> {
    /// `None` if the text has no scheme.
    pub fn parse(uri: &'a str) -> Option<UriComponents<'a>> {
        let (scheme, rest) = uri.split_once(':').filter(|(scheme, _)| is_scheme(scheme))?;
        let (rest, suffix) = rest.split_at(rest.find(['?', '#']).unwrap_or(rest.len()));
        let Some(rest) = rest.strip_prefix("//") else {
            return Some(UriComponents { scheme, user: "", host: None, port: None, path: rest, suffix });
        };
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (user, host_port) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
        let split = host_port.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
        let (host, port) = split.map_or((host_port, None), |(host, port)| (host, Some(port)));
        Some(UriComponents { scheme, user, host: Some(host), port, path, suffix })
    }

    /// The default port of the scheme; `None` unless it is http or https.
    pub fn default_port(&self) -> Option<u16> {
        let mut ports = [("https", 443), ("http", 80)].into_iter();
        ports.find(|(scheme, _)| self.scheme.eq_ignore_ascii_case(scheme)).map(|(_, port)| port)
    }
}

/// The normal form of an http or https URL (RFC 3986, sections 6.2.2 and 6.2.3), for comparison only. `None` for any
/// other text. An internationalized host is not converted, because that mapping is not part of RFC 3986.
pub(crate) fn normalize_url(url: &str) -> Option<String> {
    let url = UriComponents::parse(url)?;
    let (default_port, host) = (url.default_port()?, url.host.filter(|host| !host.is_empty())?);
    let address = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')?.parse::<core::net::Ipv6Addr>().ok());
    let host = match address {
        Some(address) => format!("[{address}]"),
        None => normalize_percent_encoding(host)?.to_ascii_lowercase(),
    };
    let port = url.port.filter(|port| !port.is_empty()).map_or(Ok(default_port), str::parse).ok()?;
    let port = if port == default_port { String::new() } else { format!(":{port}") };
    let (path, suffix) =
        (without_dot_segments(&normalize_percent_encoding(url.path)?), normalize_percent_encoding(url.suffix)?);
    Some(format!("{}://{}{host}{port}{path}{suffix}", url.scheme.to_ascii_lowercase(), url.user))
}

/// Whether two strings are identical, or are http or https URLs with the same [normal form](normalize_url). Redirect
/// URIs and the claims of a JWT must not be compared in this way.
pub fn are_equivalent(one: &str, other: &str) -> bool {
    one == other || normalize_url(one).is_some_and(|one| Some(one) == normalize_url(other))
}

/// Decodes unreserved characters, and writes all other escapes in upper case. `None` if an escape is malformed.
fn normalize_percent_encoding(text: &str) -> Option<String> {
    let mut pieces = text.split('%');
    let mut normal = pieces.next()?.to_owned();
    for piece in pieces {
        let byte: [u8; 1] = crate::hex::decode(piece.get(..2)?)?;
        normal.extend(percent_encode(&byte, ESCAPED_CHARACTERS));
        normal.push_str(&piece[2..]);
    }
    Some(normal)
}

/// Resolves `.` and `..` in an absolute path (RFC 3986, section 5.2.4). An empty path becomes `/`.
fn without_dot_segments(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => segments.truncate(segments.len().saturating_sub(1)),
            _ => segments.push(segment),
        }
    }
    if path.ends_with("/.") || path.ends_with("/..") {
        segments.push("");
    }
    format!("/{}", segments.join("/"))
}

/// The normal form of a URL without its query and fragment (RFC 9449, section 4.3).
pub(crate) fn dpop_target(address: &str) -> Option<String> {
    normalize_url(address.split(['?', '#']).next()?)
}

/// The host that identifies a sector. Pairwise subjects are derived from it, so the result must never change.
pub(crate) fn sector_host(address: &str) -> Option<&str> {
    let authority = address.split_once("://")?.1.split(['/', '?']).next()?;
    // The port is not part of a sector. Colons inside brackets belong to an IPv6 address.
    let end = authority.rfind(':').filter(|colon| authority.rfind(']').is_none_or(|bracket| bracket < *colon));
    Some(&authority[..end.unwrap_or(authority.len())])
}

/// Returns true if any program on the browser's machine could receive this address: a loopback address, or a private-use scheme.
pub fn is_loopback_or_private_scheme(uri: &str) -> bool {
    let Some((scheme, rest)) = split_scheme(uri) else { return true };
    let authority = rest.trim_start_matches('/').split(['/', '?', '#']).next().unwrap_or_default();
    let host = match authority.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None => authority.split(':').next().unwrap_or_default(),
    };
    let host = host.to_ascii_lowercase();
    let is_loopback = || host.parse::<core::net::IpAddr>().is_ok_and(|address| address.is_loopback());
    match scheme.as_str() {
        "https" => false,
        "http" => host == "localhost" || host.ends_with(".localhost") || is_loopback(),
        _ => true,
    }
}

/// The scheme in lowercase, and the text after its colon.
pub(crate) fn split_scheme(uri: &str) -> Option<(String, &str)> {
    let (scheme, rest) = uri.split_once(':').filter(|(scheme, _)| is_scheme(scheme))?;
    Some((scheme.to_ascii_lowercase(), rest))
}

/// Converts the scheme and the host of a web address to lower case, as browsers send them (RFC 3986, section 6.2.2.1). Other addresses stay
/// as they are.
pub(crate) fn with_lowercase_host(uri: &str) -> String {
    let Some((scheme, rest)) = split_scheme(uri).filter(|(scheme, _)| matches!(scheme.as_str(), "https" | "http"))
    else {
        return uri.to_owned();
    };
    let path = rest.strip_prefix("//").and_then(|rest| rest.find(['/', '?', '#']));
    let (host, path) = rest.split_at(path.map_or(rest.len(), |at| at + "//".len()));
    format!("{scheme}:{}{path}", host.to_ascii_lowercase())
}

/// Whether the text is a valid URI scheme (RFC 3986, section 3.1).
fn is_scheme(scheme: &str) -> bool {
    let mut bytes = scheme.bytes();
    bytes.next().is_some_and(|first| first.is_ascii_alphabetic())
        && bytes.all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn components_are_returned_as_written() {
        for (uri, expected_authority, expected_host) in [
            ("https://App.example:443/a?b#c", "App.example:443", "App.example"),
            ("https://[2001:db8:0::1]:8443", "[2001:db8:0::1]:8443", "[2001:db8:0::1]"),
            ("https://[::1]?a", "[::1]", "[::1]"),
            ("app.example:8443/a", "app.example:8443", "app.example"),
            ("https://0x7f.1/", "0x7f.1", "0x7f.1"),
            ("https://a.exa\tmple/", "a.exa\tmple", "a.exa\tmple"),
            ("https://a.example\\b/", "a.example\\b", "a.example\\b"),
        ] {
            assert_eq!((authority(uri), host(uri)), (expected_authority, expected_host));
            assert_eq!(sector_host(uri), uri.contains("://").then_some(expected_host));
        }
    }

    #[test]
    fn assembly_changes_only_what_is_appended() {
        for (uri, expected) in [("app:/../a", "app:/../a?b=1"), ("HTTP://A:80?a=%7e", "HTTP://A:80?a=%7e&b=1")] {
            assert_eq!(with_query(uri, "b=1"), expected);
        }
        assert_eq!(with_query("https://a/#/c?d", "b=1"), "https://a/?b=1#/c?d");
        for (text, expected) in [("aZ0-._~", "aZ0-._~"), ("a b+/%*", "a%20b%2B%2F%25%2A"), ("é", "%C3%A9")] {
            assert_eq!(encode(text), expected);
        }
    }

    #[test]
    fn loopback_matching_accepts_any_port_but_no_other_spelling() {
        for (uri, expected) in [
            ("http://127.0.0.1", Some("")),
            ("http://127.0.0.1:8080/cb?a", Some("/cb?a")),
            ("http://127.0.0.1.example/cb", None),
            ("http://127.0.0.1:80@app.example/cb", None),
            ("http://127.0.0.1\\cb", None),
            ("http://127.0.0.1\n/cb", None),
            ("http://127.1/cb", None),
        ] {
            assert_eq!(after_any_port(uri, "http://127.0.0.1"), expected, "{uri:?}");
        }
    }

    #[test]
    fn dpop_targets_are_normalized_without_query_and_fragment() {
        for (uri, is_same) in [
            ("HTTPS://ID.example:443/token?a#b", true),
            ("https://id.example:80/token", false),
            ("https://id.example/Token", false),
            ("https://id.example/a/../%74oken", true),
            ("https://id.example\\token", false),
            ("https://id.example/to\tken", false),
        ] {
            assert_eq!(dpop_target(uri).as_deref() == Some("https://id.example/token"), is_same, "{uri:?}");
        }
    }
}
