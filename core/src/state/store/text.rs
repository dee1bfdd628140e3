//! Validates strings and URIs in requests. Each error describes what would be valid.

use crate::config::MAX_ID_BYTES;
use crate::fault::{Invalid, Message};
pub use crate::uri::is_loopback_or_private_scheme;
use crate::uri::{host_and_port, split_scheme};

/// The maximum length of a login name or group name.
pub const MAX_NAME_BYTES: usize = 120;
/// The maximum length of a URI.
pub const MAX_URI_BYTES: usize = 1024;

/// Checks a text of at most `max` bytes on one line.
pub(crate) fn check_text(field: &'static str, text: &str, max: usize) -> Result<(), Invalid> {
    match text.len() <= max && !text.chars().any(char::is_control) {
        true => Ok(()),
        false => {
            Err(Invalid::new(field, format!("must be at most {max} bytes long and contain no control characters")))
        }
    }
}

/// Checks a list: its length, and each of its texts.
pub(crate) fn check_text_list<'a>(
    field: &'static str,
    texts: impl ExactSizeIterator<Item = &'a String>,
    max_entries: usize,
    max_bytes: usize,
) -> Result<(), Invalid> {
    if texts.len() > max_entries {
        return Err(Invalid::new(field, format!("must contain at most {max_entries} entries")));
    }
    texts.into_iter().try_for_each(|text| check_text(field, text, max_bytes))
}

/// Whether an edit is refused for its `size`. A merge of concurrent additions can exceed the limit, so an edit may keep
/// or reduce the `stored` size.
pub(crate) fn exceeds_limit(size: usize, limit: usize, stored: usize) -> bool {
    size > limit.max(stored)
}

/// Like [`check_text_list`], for a list whose merge may exceed `max_entries`. See [`exceeds_limit`].
pub(crate) fn check_edited_list(
    field: &'static str,
    texts: &[String],
    stored: &[String],
    max_entries: usize,
    max_bytes: usize,
) -> Result<(), Invalid> {
    let allowed = if exceeds_limit(texts.len(), max_entries, stored.len()) { max_entries } else { texts.len() };
    check_text_list(field, texts.iter(), allowed, max_bytes)
}

/// Checks a user or group name. Leading and trailing spaces are rejected, because they would make different names
/// look alike.
pub fn check_name(field: &'static str, name: &str) -> Result<(), Invalid> {
    check_text(field, name, MAX_NAME_BYTES)?;
    match name.is_empty() || name.trim() != name {
        true => Err(Invalid::new(
            field,
            format!("must be 1 to {MAX_NAME_BYTES} bytes long, without leading or trailing spaces"),
        )),
        false => Ok(()),
    }
}

/// Checks the name of a new object that has its own URL. Browsers remove dot segments, even encoded ones. A stored
/// object may have such a name, so this is no part of [`check_name`].
pub fn check_path_segment(field: &'static str, name: &str) -> Result<(), Invalid> {
    if !matches!(name, "." | "..") {
        return Ok(());
    }
    let message =
        Message::new("name_is_dot_segment", "{name:?} is reserved in URLs: choose a different name", &[&name]);
    Err(Invalid::with_message(field, message))
}

/// Checks a scope token (RFC 6749, section 3.3).
pub(crate) fn check_scope_token(field: &'static str, name: &str) -> Result<(), Invalid> {
    let is_allowed = |byte: u8| matches!(byte, 0x21 | 0x23..=0x5b | 0x5d..=0x7e);
    if !name.is_empty() && name.len() <= MAX_ID_BYTES && name.bytes().all(is_allowed) {
        return Ok(());
    }
    let problem = format!("must be 1 to {MAX_ID_BYTES} printable ASCII characters other than space, \" and \\");
    Err(Invalid::new(field, problem))
}

/// Schemes that the browser handles itself, so that they never lead to an app.
const FORBIDDEN_SCHEMES: [&str; 8] =
    ["about", "blob", "data", "file", "filesystem", "javascript", "vbscript", "view-source"];
/// Schemes of network protocols, browsers and operating systems. A self-registered client could use them to make a
/// browser contact another service or start a system program.
#[rustfmt::skip]
const SYSTEM_SCHEMES: &[&str] = &[
    "afp", "android-app", "chrome", "content", "dav", "davs", "edge", "facetime", "ftp", "ftps", "gopher", "help",
    "imap", "intent", "itms-services", "jar", "ldap", "ldaps", "livescript", "mailto", "mhtml", "mk", "mocha",
    "nfs", "rdp", "res", "resource", "search", "search-ms", "sftp", "shell", "smb", "sms", "ssh", "tel", "telnet",
    "tftp", "vnc", "webdav", "ws", "wss",
];
/// Prefixes of further system schemes, and of schemes that open a URL in a particular browser.
const SYSTEM_SCHEME_PREFIXES: [&str; 6] =
    ["firefox", "googlechrome", "microsoft-edge", "ms-", "x-apple", "x-safari-"];
/// Schemes with such a prefix that Windows assigns to apps for their redirect URIs.
const WINDOWS_APP_SCHEMES: [&str; 2] = ["ms-app", "ms-appx-web"];
/// An example of a public address, for error messages.
const EXAMPLE_URI: &str = "https://app.example/callback";

/// Checks a redirect URI: a web address, or a private-use scheme of an app. RFC 8252, section 7.1, asks for a dot in such a
/// scheme, but many apps have none. Only an administrator may register a system scheme. A fragment is never allowed (RFC 6749, section 3.1.2).
pub(crate) fn check_redirect_uri(field: &'static str, uri: &str, by_admin: bool) -> Result<(), Invalid> {
    let refuse = |problem: &str| Err(Invalid::new(field, format!("{uri:?}: {problem}")));
    check_uri_characters(field, uri)?;
    if uri.contains('#') {
        return refuse("a redirect URI must not contain a fragment (RFC 6749, section 3.1.2)");
    }
    if uri.contains('*') {
        return refuse(
            "wildcards are not supported: list each redirect URI exactly as the app sends it, separated by commas",
        );
    }
    let Some((scheme, rest)) = split_scheme(uri) else {
        return refuse(&format!("must be an absolute URI, such as {EXAMPLE_URI}"));
    };
    if matches!(scheme.as_str(), "https" | "http") {
        return check_host(rest).or_else(&refuse);
    }
    if FORBIDDEN_SCHEMES.contains(&scheme.as_str()) {
        return refuse(&format!("the scheme {scheme} is not allowed: use https, http or the app's custom scheme"));
    }
    if !by_admin && is_system_scheme(&scheme) {
        return refuse(
            "this scheme is reserved for browsers and operating systems: use https, http or the app's own scheme, \
             such as com.example.app",
        );
    }
    match rest.split(['/', '?']).next().unwrap_or_default() {
        "" if rest.is_empty() => refuse("the URI has no host or path after the scheme"),
        // In `localhost:8080/callback`, the host would otherwise pass as a custom scheme.
        port if !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit()) => {
            refuse("the URI has no scheme: add https:// or http:// before the host")
        }
        _ => Ok(()),
    }
}

/// A scheme with a dot is a reversed domain name, and so belongs to an app. A single letter is a Windows drive.
fn is_system_scheme(scheme: &str) -> bool {
    let has_prefix = SYSTEM_SCHEME_PREFIXES.iter().any(|prefix| scheme.starts_with(prefix));
    let is_listed = SYSTEM_SCHEMES.contains(&scheme) || has_prefix && !WINDOWS_APP_SCHEMES.contains(&scheme);
    scheme.len() == 1 || is_listed && !scheme.contains('.')
}

/// Checks a URL that pages link to or nodes fetch. It must use HTTPS, except on loopback, so that its content cannot
/// be altered in transit.
pub(crate) fn check_https_url(field: &'static str, address: &str) -> Result<(), Invalid> {
    let refuse = |problem: &str| Err(Invalid::new(field, format!("{address:?}: {problem}")));
    check_uri_characters(field, address)?;
    match split_scheme(address) {
        Some((scheme, rest)) if scheme == "https" || scheme == "http" && is_loopback_or_private_scheme(address) => {
            check_host(rest).or_else(&refuse)
        }
        _ => {
            refuse("must be an https URL, such as https://app.example/ (http is allowed only for loopback addresses)")
        }
    }
}

/// Checks a back-channel logout URI that an administrator sets. It may use plain HTTP, as apps in a private network do.
pub(crate) fn check_logout_uri(field: &'static str, uri: &str) -> Result<(), Invalid> {
    match split_scheme(uri) {
        Some((scheme, rest)) if scheme == "http" => {
            check_uri_characters(field, uri)?;
            check_host(rest).map_err(|problem| Invalid::new(field, format!("{uri:?}: {problem}")))
        }
        _ => check_https_url(field, uri),
    }
}

fn check_uri_characters(field: &'static str, uri: &str) -> Result<(), Invalid> {
    let is_allowed = |byte: u8| byte.is_ascii_graphic() && !br#""<>\^`{|}"#.contains(&byte);
    if uri.len() > MAX_URI_BYTES {
        return Err(Invalid::new(field, format!("each URI must be at most {MAX_URI_BYTES} bytes long")));
    }
    match uri.bytes().all(is_allowed) {
        true => Ok(()),
        false => {
            let problem = "the URI contains a character that is not allowed: percent-encode spaces, special \
                 characters and non-ASCII characters";
            Err(Invalid::new(field, format!("{uri:?}: {problem}")))
        }
    }
}

/// Checks that a host, and perhaps a port, follows the scheme of a web address.
fn check_host(rest: &str) -> Result<(), &'static str> {
    let (host, port) = host_and_port(rest);
    match host {
        // In `https://app.example@evil.example`, a reader could mistake the username for the host.
        named if named.contains('@') => Err("the URI must not contain a username before the host"),
        "" => Err("the URI must include a host, as in https://app.example/callback"),
        _ if port.is_some_and(|port| port.parse::<u16>().is_err()) => {
            Err("the port must be a number no greater than 65535")
        }
        _ => Ok(()),
    }
}
