//! Matches redirect URIs against registered ones that end in `/*`. The text is compared as written, and anything that
//! a browser, proxy or app server could resolve to another path is refused.

use crate::state::text::MAX_URI_BYTES;
use crate::uri::after_any_port;

const LOOPBACK_ORIGINS: [&str; 3] = ["http://127.0.0.1", "http://[::1]", "http://localhost"];
/// Escapes of `.`, `/`, `\`, `;` and `%`, and the first digits of the escapes of control characters.
const FORBIDDEN_ESCAPES: [&str; 7] = ["2e", "2f", "5c", "3b", "25", "0", "1"];
/// The parameters of an authorization response. A URI that has one could override the real value.
const RESPONSE_PARAMETERS: [&str; 8] =
    ["code", "state", "iss", "session_state", "response", "error", "error_description", "error_uri"];

/// Whether `uri` is at or below the path of `pattern`, with the same scheme, host and port. A loopback pattern without
/// a port matches any port. A fragment may follow a path, because keycloak-js sends the page's whole URL.
pub(in crate::oauth) fn matches(pattern: &str, uri: &str) -> bool {
    let Some(rest) = pattern.strip_suffix("/*").and_then(|base| strip_base_url(uri, base)) else { return false };
    let is_of_uri = |byte: u8| byte.is_ascii_graphic() && !br##""#<>\"##.contains(&byte);
    let (rest, fragment) = rest.split_once('#').filter(|(rest, _)| !rest.is_empty()).unwrap_or((rest, ""));
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    uri.len() <= MAX_URI_BYTES
        && rest.bytes().chain(fragment.bytes()).all(is_of_uri)
        && is_unambiguous_path(path)
        && !has_response_parameter(query)
}

/// The URI to which an authorization response is added. A fragment that could override the response is removed. It is
/// not refused, because older versions of keycloak-js leave the previous response's `iss` there.
pub(in crate::oauth) fn response_redirect_uri(uri: &str) -> &str {
    match uri.split_once('#') {
        Some((target, fragment)) if fragment.is_empty() || has_response_parameter(&fragment.replace('?', "&")) => {
            target
        }
        _ => uri,
    }
}

fn strip_base_url<'a>(uri: &'a str, base: &str) -> Option<&'a str> {
    let on_any_port = |origin: &&str| {
        let path = base.strip_prefix(*origin).filter(|path| path.is_empty() || path.starts_with('/'))?;
        after_any_port(uri, origin)?.strip_prefix(path)
    };
    LOOPBACK_ORIGINS.iter().find_map(on_any_port).or_else(|| uri.strip_prefix(base))
}

fn has_response_parameter(parameters: &str) -> bool {
    let is_reserved =
        |(name, _): &(String, String)| RESPONSE_PARAMETERS.iter().any(|it| name.eq_ignore_ascii_case(it));
    // Parameters that cannot be parsed count as a match, because the app might read them differently.
    serde_urlencoded::from_str::<Vec<(String, String)>>(parameters).ok().is_none_or(|all| all.iter().any(is_reserved))
}

/// Whether a path is empty, or absolute and without dot segments, empty segments or escapes that could hide them.
fn is_unambiguous_path(path: &str) -> bool {
    let is_harmless = |escape: &str| {
        let digits = escape.get(..2).filter(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let digits = digits.map(str::to_ascii_lowercase);
        digits.is_some_and(|digits| !FORBIDDEN_ESCAPES.iter().any(|forbidden| digits.starts_with(forbidden)))
    };
    // Java servers ignore the part of a segment after a semicolon.
    let is_dots = |segment: &str| matches!(segment.split(';').next(), Some("." | ".."));
    // Without a leading slash, the text could extend the registered host name or its last path segment.
    (path.is_empty() || path.starts_with('/'))
        && !path.contains("//")
        && !path.split('/').any(is_dots)
        && path.split('%').skip(1).all(is_harmless)
}

#[cfg(test)]
mod tests {
    use super::{matches, response_redirect_uri};

    #[test]
    fn wildcards_match_only_plain_paths_below_their_prefix() {
        let (site, shop) = ("https://app.example/*", "https://app.example/shop/*");
        for rest in ["", "/", "/cb", "/a/b.html", "/caf%C3%A9", "/a%20b", "?tab=1", "/cb?next=%2F..%2Fa&b", "/#/a?b"]
        {
            assert!(matches(site, &format!("https://app.example{rest}")), "{rest}");
            assert!(matches(shop, &format!("https://app.example/shop{rest}")), "{rest}");
        }
        let long = format!("/{}", "a".repeat(1024));
        let hosts = [".other.example/", "@other.example/", ":8443/", "\\@other.example/", "//other.example", "ping"];
        let paths =
            ["/..", "/../a", "/./a", "/..;/a", "/%2e%2E/a", "/..%2fa", "/..%5Ca", "/%252e", "/.\t./a", "/%0a"];
        let others = ["/%2", "#a", "/a#b#c", "/..#a", "/a# b", "/a?code=1", "/a?b&%73tate=1", "/a b", "/é", &long];
        for rest in hosts.iter().chain(&paths).chain(&others) {
            assert!(!matches(site, &format!("https://app.example{rest}")), "{rest}");
            assert!(!matches(shop, &format!("https://app.example/shop{rest}")), "{rest}");
        }
        assert!(!matches(site, "http://app.example/") && !matches("https://app.example/", "https://app.example/a"));
    }

    #[test]
    fn only_loopback_patterns_without_a_port_match_any_port() {
        for (pattern, uri, expected) in [
            ("http://localhost/*", "http://localhost:4200/cb", true),
            ("http://127.0.0.1/app/*", "http://127.0.0.1:8/app/cb", true),
            ("http://127.0.0.1/app/*", "http://127.0.0.1:8/apps", false),
            ("http://localhost/*", "http://localhost:80@other.example/", false),
            ("http://localhost/*", "http://localhost.other.example/", false),
            ("http://localhost:3000/*", "http://localhost:3000/cb", true),
            ("http://localhost:3000/*", "http://localhost:30001/cb", false),
            ("http://app.example/*", "http://app.example:8080/", false),
        ] {
            assert_eq!(matches(pattern, uri), expected, "{pattern} {uri}");
        }
    }

    #[test]
    fn fragments_cannot_override_the_response() {
        for (fragment, kept) in
            [("#/a?b=1", "#/a?b=1"), ("#", ""), ("#iss=a", ""), ("#/a&%63ode=1", ""), ("#/?state", "")]
        {
            assert_eq!(
                response_redirect_uri(&format!("https://a.example/{fragment}")),
                format!("https://a.example/{kept}")
            );
        }
    }
}
