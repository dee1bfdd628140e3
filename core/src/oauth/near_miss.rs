//! Diagnoses URLs that almost match, such as a redirect URI with an extra trailing slash. The result only improves an
//! error message, and never makes a URL acceptable.

use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::state::name::is_invisible;
use crate::state::text::MAX_URI_BYTES;
use crate::uri::{UriComponents, are_equivalent};

const LOOPBACK_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];

/// The only difference between two URLs. Smaller differences come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NearMiss {
    Whitespace,
    TrailingSlash,
    PercentEncoding,
    Case,
    DefaultPort,
    /// The URLs have the same normal form, but none of the other variants describes their difference.
    OtherEquivalent,
    Punycode,
    Loopback,
    Scheme,
    Port,
    Query,
}

/// An error message, followed by the description of an `Option<NearMiss>`. It is a macro because many errors carry a
/// `&'static str`.
macro_rules! explained {
    ($message:literal, $near_miss:expr) => {
        explained!($message, ": ", $near_miss)
    };
    ($message:literal, $join:literal, $near_miss:expr) => {{
        use $crate::oauth::near_miss::NearMiss::*;
        match $near_miss {
            None => $message,
            Some(Whitespace) => {
                concat!(
                    $message,
                    $join,
                    "it differs from the expected URL only by whitespace or invisible characters"
                )
            }
            Some(TrailingSlash) => {
                concat!($message, $join, "it differs from the expected URL only by a trailing slash")
            }
            Some(PercentEncoding) => {
                concat!($message, $join, "it differs from the expected URL only in percent-encoding")
            }
            Some(Case) => concat!($message, $join, "it differs from the expected URL only in letter case"),
            Some(DefaultPort) => {
                concat!($message, $join, "it differs from the expected URL only by an explicit default port")
            }
            Some(OtherEquivalent) => {
                concat!($message, $join, "it is equivalent to the expected URL but not identical")
            }
            Some(Punycode) => {
                concat!($message, $join, "it differs from the expected URL only in the Punycode encoding of the host")
            }
            Some(Loopback) => {
                concat!($message, $join, "it differs from the expected URL only in the name of the loopback host")
            }
            Some(Scheme) => {
                concat!($message, $join, "it differs from the expected URL only in the scheme (http or https)")
            }
            Some(Port) => concat!($message, $join, "it differs from the expected URL only in the port"),
            Some(Query) => concat!($message, $join, "it differs from the expected URL only in the query or fragment"),
        }
    }};
}
pub(crate) use explained;

impl NearMiss {
    /// The smallest difference between a URL and any of the expected ones; `None` if it resembles none of them.
    pub(crate) fn find_closest(
        expected: impl IntoIterator<Item = impl AsRef<str>>,
        received: &str,
    ) -> Option<NearMiss> {
        expected.into_iter().filter_map(|expected| NearMiss::between(expected.as_ref(), received)).min()
    }

    /// Like [`NearMiss::between`], for the `aud` claim, which is a string or an array.
    pub(crate) fn in_audience(expected: &str, audience: Option<&Value>) -> Option<NearMiss> {
        let names = audience.map(|names| names.as_array().map_or(std::slice::from_ref(names), Vec::as_slice))?;
        let names = || names.iter().filter_map(Value::as_str);
        NearMiss::find_closest(names(), expected).filter(|_| names().all(|name| name != expected))
    }

    /// `None` if the URLs are identical, or differ in more than one way.
    pub fn between(one: &str, other: &str) -> Option<NearMiss> {
        if one == other || one.len().max(other.len()) > 2 * MAX_URI_BYTES {
            return None;
        }
        let is_visible = |char: &char| !char.is_whitespace() && !is_invisible(*char);
        if one.chars().filter(is_visible).eq(other.chars().filter(is_visible)) {
            return Some(NearMiss::Whitespace);
        }
        // A URL that was encoded twice has no components.
        if percent_decode_str(one).eq(percent_decode_str(other)) {
            return Some(NearMiss::PercentEncoding);
        }
        let (a, b) = (UriComponents::parse(one)?, UriComponents::parse(other)?);
        let (host, other_host) = (a.host.unwrap_or_default(), b.host.unwrap_or_default());
        let only_host = UriComponents { host: b.host, ..a } == b;
        let only_port = UriComponents { port: b.port, ..a } == b;
        let only_path = UriComponents { path: b.path, ..a } == b;
        let only_scheme = UriComponents { scheme: b.scheme, ..a } == b;
        let only_suffix = UriComponents { suffix: b.suffix, ..a } == b;
        Some(match () {
            () if only_path && a.path.trim_end_matches('/') == b.path.trim_end_matches('/') => {
                NearMiss::TrailingSlash
            }
            () if one.eq_ignore_ascii_case(other) => NearMiss::Case,
            () if are_equivalent(one, other) => {
                [NearMiss::OtherEquivalent, NearMiss::DefaultPort][usize::from(only_port)]
            }
            () if only_host && (looks_like_punycode(host, other_host) || looks_like_punycode(other_host, host)) => {
                NearMiss::Punycode
            }
            () if only_host && LOOPBACK_HOSTS.contains(&host) && LOOPBACK_HOSTS.contains(&other_host) => {
                NearMiss::Loopback
            }
            () if only_scheme && a.default_port().and(b.default_port()).is_some() => NearMiss::Scheme,
            () if only_port => NearMiss::Port,
            () if only_suffix => NearMiss::Query,
            () => return None,
        })
    }
}

/// Whether `ascii` looks like the Punycode form of the host `unicode`: an encoded label repeats the ASCII characters of
/// the original before its last hyphen (RFC 3492, section 3.1).
fn looks_like_punycode(ascii: &str, unicode: &str) -> bool {
    let fits = |(encoded, label): (&str, &str)| match encoded.strip_prefix("xn--").filter(|_| !label.is_ascii()) {
        Some(encoded) => {
            let basic = encoded.rsplit_once('-').map_or("", |(basic, _)| basic);
            basic.chars().eq(label.chars().filter(char::is_ascii))
        }
        None => encoded == label,
    };
    ascii.split('.').count() == unicode.split('.').count() && ascii.split('.').zip(unicode.split('.')).all(fits)
}
