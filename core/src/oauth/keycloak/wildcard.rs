//! Matches redirect URIs against registered ones that end in `/*`. The text is compared as written, and anything that
//! a browser, proxy or app server could resolve to another path is refused.

use crate::state::text::MAX_URI_BYTES;

/// Escapes of `.`, `/`, `\`, `;` and `%`, and the first digits of the escapes of control characters.
const FORBIDDEN_ESCAPES: [&str; 7] = ["2e", "2f", "5c", "3b", "25", "0", "1"];
/// The parameters of an authorization response. A URI that has one could override the real value.
const RESPONSE_PARAMETERS: [&str; 8] =
    ["code", "state", "iss", "session_state", "response", "error", "error_description", "error_uri"];

/// Whether `uri` is at or below the path of `pattern`, with the same scheme, host and port.
pub(in crate::oauth) fn matches(pattern: &str, uri: &str) -> bool {
    let Some(rest) = pattern.strip_suffix("/*").and_then(|base| uri.strip_prefix(base)) else { return false };
    let is_of_uri = |byte: u8| byte.is_ascii_graphic() && !br##""#<>\"##.contains(&byte);
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let is_reserved =
        |(name, _): &(String, String)| RESPONSE_PARAMETERS.iter().any(|it| name.eq_ignore_ascii_case(it));
    uri.len() <= MAX_URI_BYTES
        && rest.bytes().all(is_of_uri)
        && is_plain_path(path)
        && serde_urlencoded::from_str::<Vec<(String, String)>>(query).is_ok_and(|all| !all.iter().any(is_reserved))
}

/// Whether a path is empty, or absolute and without dot segments, empty segments or escapes that could hide them.
fn is_plain_path(path: &str) -> bool {
    let is_harmless = |escape: &str| {
        let digits = escape.get(..2).filter(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let digits = digits.map(str::to_ascii_lowercase);
        digits.is_some_and(|digits| !FORBIDDEN_ESCAPES.iter().any(|forbidden| digits.starts_with(forbidden)))
    };
    // Java servers ignore the part of a segment after a semicolon.
    let is_dots = |segment: &str| matches!(segment.split(';').next(), Some("." | ".."));
    (path.is_empty() || path.starts_with('/'))
        && !path.contains("//")
        && !path.split('/').any(is_dots)
        && path.split('%').skip(1).all(is_harmless)
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn wildcards_match_only_plain_paths_below_their_prefix() {
        let (site, shop) = ("https://app.example/*", "https://app.example/shop/*");
        for rest in ["", "/", "/cb", "/a/b.html", "/caf%C3%A9", "/a%20b", "?tab=1", "/cb?next=%2F..%2Fa&b"] {
            assert!(matches(site, &format!("https://app.example{rest}")), "{rest}");
            assert!(matches(shop, &format!("https://app.example/shop{rest}")), "{rest}");
        }
        let long = format!("/{}", "a".repeat(1024));
        let hosts = [".other.example/", "@other.example/", ":8443/", "\\@other.example/", "//other.example", "ping"];
        let paths =
            ["/..", "/../a", "/./a", "/..;/a", "/%2e%2E/a", "/..%2fa", "/..%5Ca", "/%252e", "/.\t./a", "/%0a"];
        let others = ["/%2", "/a#b", "/a?code=1", "/a?b&%73tate=1", "/a b", "/é", &long];
        for rest in hosts.iter().chain(&paths).chain(&others) {
            assert!(!matches(site, &format!("https://app.example{rest}")), "{rest}");
            assert!(!matches(shop, &format!("https://app.example/shop{rest}")), "{rest}");
        }
        assert!(!matches(site, "http://app.example/") && !matches("https://app.example/", "https://app.example/a"));
    }
}
