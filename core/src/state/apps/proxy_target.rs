//! The values of a forward auth app that are written into a reverse proxy's configuration. They are restricted to
//! characters that have no special meaning in any proxy's syntax.

use core::net::{IpAddr, Ipv6Addr};

use crate::config::{MAX_PUBLIC_PATH_BYTES, MAX_PUBLIC_PATHS};
use crate::fault::Invalid;

/// The longest DNS name (RFC 1035, section 2.3.4).
const MAX_HOST_BYTES: usize = 253;

/// An `http` or `https` origin at which a proxy listens, or to which it connects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyOrigin {
    /// Whether the scheme is `https`.
    pub is_tls: bool,
    /// A lower-case DNS name, which may begin with `*.`, or an IP address. An IPv6 address has brackets.
    pub host: String,
    /// The port, which is the scheme's default if the origin has none.
    pub port: u16,
}

impl ProxyOrigin {
    /// Parses an origin, with an optional trailing slash. Returns `None` for any other text.
    pub fn parse(text: &str) -> Option<ProxyOrigin> {
        let (scheme, authority) = text.strip_suffix('/').unwrap_or(text).split_once("://")?;
        let (is_tls, default_port) = match scheme {
            "https" => (true, 443),
            "http" => (false, 80),
            _ => return None,
        };
        // The colons inside a bracketed IPv6 address do not start a port.
        let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
            Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (host, port.parse().ok()?),
            Some(_) => return None,
            None => (authority, default_port),
        };
        let is_label = |label: &str| {
            !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        let is_host = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            Some(address) => address.parse::<Ipv6Addr>().is_ok(),
            None => host.strip_prefix("*.").unwrap_or(host).split('.').all(is_label),
        };
        let is_valid = is_host && host.len() <= MAX_HOST_BYTES && port != 0;
        is_valid.then(|| ProxyOrigin { is_tls, host: host.to_ascii_lowercase(), port })
    }

    /// The domain after `*.`, if the host is a wildcard.
    pub fn wildcard_domain(&self) -> Option<&str> {
        self.host.strip_prefix("*.")
    }

    /// The host, without the brackets of an IPv6 address.
    pub fn bare_host(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    /// The host, if it is an IP address.
    pub fn ip(&self) -> Option<IpAddr> {
        self.bare_host().parse().ok()
    }
}

/// Whether a proxy's configuration can exempt this path from sign-in. A trailing slash makes the path a prefix.
pub fn is_public_path(path: &str) -> bool {
    let is_segment = |segment: &str| {
        !matches!(segment, "" | ".")
            && !segment.contains("..")
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~@".contains(&byte))
    };
    let Some(rest) = path.strip_prefix('/') else { return false };
    let mut segments = rest.strip_suffix('/').unwrap_or(rest).split('/').peekable();
    path.len() <= MAX_PUBLIC_PATH_BYTES && segments.peek() != Some(&".symbolon") && segments.all(is_segment)
}

/// Validates an app's `upstream_url`.
pub(super) fn check_upstream_url(field: &'static str, upstream_url: &Option<String>) -> Result<(), Invalid> {
    let is_upstream = |url| ProxyOrigin::parse(url).is_some_and(|origin| origin.wildcard_domain().is_none());
    if !upstream_url.as_deref().is_none_or(is_upstream) {
        return Err(Invalid::new(field, "must be a URL without a path, such as http://127.0.0.1:8080"));
    }
    Ok(())
}

/// Validates an app's `public_paths`.
pub(super) fn check_public_paths(field: &'static str, public_paths: &[String]) -> Result<(), Invalid> {
    if public_paths.len() > MAX_PUBLIC_PATHS {
        return Err(Invalid::new(field, format!("an app can have at most {MAX_PUBLIC_PATHS} public paths")));
    }
    match public_paths.iter().position(|path| !is_public_path(path)) {
        Some(index) => Err(Invalid::new(
            field,
            format!(
                "entry {} must be a path such as /health or a prefix such as /share/, outside /.symbolon/, with up \
                 to {MAX_PUBLIC_PATH_BYTES} letters, digits and -._~@",
                index + 1
            ),
        )),
        None => Ok(()),
    }
}
