//! Origins, hosts and paths of URLs, for the server and the command line.
//!
//! Only [`csp_origin`] uses the `url` crate, because its result must match what a browser parses. The other functions
//! handle values that are stored, compared exactly or already accepted in configuration, which that crate would
//! rewrite or reject (see [`symbolon_core::uri`]). Hosts to connect to are parsed by [`Uri`], as in the HTTP client.

use hyper::Uri;
use symbolon_core::uri::{are_equivalent, authority, host, without_default_port, without_scheme};
use url::{Host, Url};

/// The origin of an https URL, if none of its characters has a meaning in a `Content-Security-Policy`.
pub fn csp_origin(address: &str) -> Option<String> {
    // Check the text first: the parser strips tabs and newlines, and reads backslashes as slashes.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-.:[]".contains(&byte);
    if !address.starts_with("https://") || !authority(address).bytes().all(is_plain) {
        return None;
    }
    let url = Url::parse(address).ok()?;
    // The parser also rewrites numeric hosts such as `0x7f.1`, and skips extra slashes before the host.
    let is_as_written = match url.host()? {
        Host::Ipv6(_) => host(address).starts_with('['),
        parsed => parsed.to_string().eq_ignore_ascii_case(host(address)),
    };
    is_as_written.then(|| url.origin().ascii_serialization())
}

/// The origin of an issuer, as browsers write it (RFC 6454, section 6.1).
pub fn origin_of(issuer: &str) -> String {
    let issuer = issuer.to_ascii_lowercase();
    let (scheme, rest) = issuer.split_once("://").unwrap_or(("http", &issuer));
    let host_port = rest.split('/').next().unwrap_or_default();
    format!("{scheme}://{}", without_default_port(scheme, host_port))
}

/// The name of a site that has no configured name: the issuer's host and port, unless the host identifies nothing.
pub fn default_site_name(issuer: &str) -> &str {
    if host(issuer) == "localhost" { "Symbolon" } else { authority(issuer) }
}

/// The scheme and authority of a URL, unchanged.
pub fn origin_as_written(address: &str) -> Option<String> {
    Some(format!("{}://{}", address.split_once("://")?.0, authority(address)))
}

/// Whether an `Origin` header and a `Host` header name the same host and port.
pub fn matches_host(origin: &str, host: &str) -> bool {
    let Some((scheme, _)) = origin.split_once("://") else { return false };
    !host.is_empty() && is_same_origin(origin, &format!("{scheme}://{host}"))
}

/// Whether two texts are origins with the same scheme, host and port (RFC 6454, section 5).
pub fn is_same_origin(one: &str, other: &str) -> bool {
    let is_origin = |text: &str| origin_as_written(text).as_deref() == Some(text);
    is_origin(one) && is_origin(other) && are_equivalent(one, other)
}

/// The host of a valid URL. An IPv6 address keeps its brackets.
pub(crate) fn parsed_host(address: &str) -> Option<String> {
    Some(address.parse::<Uri>().ok()?.host()?.to_owned())
}

/// Removes the brackets around an IPv6 address.
pub fn without_brackets(host: &str) -> &str {
    host.trim_start_matches('[').trim_end_matches(']')
}

/// Joins the parts of an origin, and puts an IPv6 address in brackets.
pub(crate) fn join_origin(scheme: &str, host: &str, port: impl std::fmt::Display) -> String {
    if host.contains(':') { format!("{scheme}://[{host}]:{port}") } else { format!("{scheme}://{host}:{port}") }
}

/// Adds `https://` to an address without a scheme.
pub fn with_default_scheme(address: &str) -> String {
    if address.contains("://") { address.to_owned() } else { format!("https://{address}") }
}

/// Lowercases the scheme and host of an address, so that it is registered as browsers send it.
pub fn with_lowercase_host(address: &str) -> String {
    let host = address.find("://").map_or(0, |at| at + "://".len());
    let path = address[host..].find('/').map_or(address.len(), |at| host + at);
    address[..path].to_ascii_lowercase() + &address[path..]
}

/// The path of an issuer without its leading slash.
pub fn issuer_path(issuer: &str) -> Option<&str> {
    Some(without_scheme(issuer).split_once('/')?.1)
}

/// The prefix of all paths under an issuer, such as `/auth`. It is empty if the issuer has no path.
pub fn path_prefix(issuer: &str) -> String {
    let path = issuer_path(issuer).filter(|path| !path.is_empty());
    path.map(|path| format!("/{}", path.trim_end_matches('/'))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csp_origins_exclude_hosts_that_the_parser_would_rewrite() {
        for (address, expected) in [
            ("https://CDN.example:443/logo.png", Some("https://cdn.example")),
            ("https://cdn.example:8443?logo", Some("https://cdn.example:8443")),
            ("https://xn--bcher-kva.example/", Some("https://xn--bcher-kva.example")),
            ("https://192.0.2.1/", Some("https://192.0.2.1")),
            ("https://[2001:db8:0::1]/", Some("https://[2001:db8::1]")),
            ("http://cdn.example/", None),
            ("https://cdn.exa\tmple/", None),
            ("https://cdn.example\n/", None),
            ("https://cdn.example\\logo.png", None),
            ("https:///cdn.example/", None),
            ("https:///[::1]/", None),
            ("https://user@cdn.example/", None),
            ("https://cdn.example;sandbox/", None),
            ("https://*.example/", None),
            ("https://0x7f.1/", None),
            ("https://2130706433/", None),
        ] {
            assert_eq!(csp_origin(address).as_deref(), expected, "{address:?}");
        }
    }

    #[test]
    fn issuers_split_into_origin_host_and_prefix() {
        for (issuer, origin, host, prefix) in [
            ("https://ID.example:443/Auth/", "https://id.example", "ID.example", "/Auth"),
            ("http://id.example:443/", "http://id.example:443", "id.example", ""),
            ("https://[2001:db8:0::1]:8443", "https://[2001:db8:0::1]:8443", "[2001:db8:0::1]", ""),
            ("http://127.1/a/../b", "http://127.1", "127.1", "/a/../b"),
        ] {
            assert_eq!(origin_of(issuer), origin);
            assert_eq!(parsed_host(issuer).as_deref(), Some(host));
            assert_eq!(path_prefix(issuer), prefix);
        }
    }

    #[test]
    fn origins_are_compared_by_scheme_host_and_port() {
        for (one, other, expected) in [
            ("https://id.example", "HTTPS://ID.example:443", true),
            ("https://[2001:db8::1]:8443", "https://[2001:DB8:0::1]:8443", true),
            ("https://id.example", "http://id.example", false),
            ("https://id.example", "https://id.example:8443", false),
            ("https://id.example", "https://id.example.", false),
            ("https://id.example", "https://id.example/", false),
            ("https://id.example", "https://evil.example@id.example", false),
            ("null", "null", false),
        ] {
            assert_eq!(is_same_origin(one, other), expected, "{one} and {other}");
        }
    }

    #[test]
    fn an_origin_matches_only_its_own_host_and_port() {
        for (origin, host, expected) in [
            ("https://id.example", "ID.example:443", true),
            ("https://id.example", "id.example:80", false),
            ("https://id.exa\tmple", "id.example", false),
            ("http://127.1", "127.0.0.1", false),
            ("https://", "", false),
            ("null", "null", false),
        ] {
            assert_eq!(matches_host(origin, host), expected, "{origin:?}");
        }
    }
}
