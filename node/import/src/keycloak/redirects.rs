//! Converts a client's URLs. Keycloak allows relative URLs and any prefix; Symbolon allows `*` only as the last path
//! segment of a web address.

use std::collections::BTreeSet;

use url::{Host, Url};

use super::model::{Client, non_empty};

/// The node's limits for one list.
const MAX_URIS: usize = 128;
const MAX_URI_BYTES: usize = 1024;
/// Schemes that the node refuses, because browsers open them without an app.
const BROWSER_SCHEMES: [&str; 8] =
    ["about", "blob", "data", "file", "filesystem", "javascript", "vbscript", "view-source"];

#[derive(Default)]
pub(crate) struct ConvertedRedirects {
    /// URIs and patterns that match nothing that Keycloak would reject.
    pub uris: BTreeSet<String>,
    /// Entries that were narrowed or left out.
    pub unmatched: Vec<String>,
}

pub(crate) fn convert_redirects<'a>(client: &Client, entries: impl Iterator<Item = &'a str>) -> ConvertedRedirects {
    let mut redirects = ConvertedRedirects::default();
    for entry in entries.map(str::trim).filter(|entry| !entry.is_empty()) {
        let entry = without_open_port(absolute_url(client, entry));
        let uri = match entry.strip_suffix('*') {
            Some(prefix) => Some(format!("{}/", prefix.strip_suffix('/').unwrap_or(prefix)))
                .filter(|prefix| is_web_url(prefix, true) && !prefix.contains('?'))
                .map(|prefix| prefix + "*"),
            None => parse(&entry).map(|_| entry.clone()),
        };
        let uri = uri.filter(|uri| uri.len() <= MAX_URI_BYTES && redirects.uris.len() < MAX_URIS);
        if uri.as_ref() != Some(&entry) {
            redirects.unmatched.push(entry);
        }
        redirects.uris.extend(uri);
    }
    redirects
}

/// The value of the claim `allowed-origins`, if the client has that claim.
pub(crate) fn web_origins(client: &Client) -> Result<Option<BTreeSet<String>>, &'static str> {
    let origin = |uri: &str| {
        let is_web = uri.starts_with("http://") || uri.starts_with("https://");
        is_web.then(|| Vec::from_iter(uri.split('/').take(3)).join("/"))
    };
    let mut origins: BTreeSet<String> = match &client.web_origins {
        Some(listed) => listed.iter().filter(|origin| !origin.trim().is_empty()).cloned().collect(),
        None => client.redirect_uris.iter().filter_map(|uri| origin(uri)).collect(),
    };
    if origins.is_empty() {
        return Ok(None);
    }
    if origins.remove("+") {
        let uris = Vec::from_iter(client.redirect_uris.iter().map(|uri| absolute_url(client, uri)));
        if uris.iter().any(|uri| uri.starts_with(['/', '$'])) {
            return Err("it depends on a URL that is not in the export");
        }
        origins.extend(uris.iter().filter_map(|uri| origin(uri)));
    }
    Ok(Some(origins))
}

/// Rewrites `http://localhost:*` to `http://localhost/*`, which matches any port.
fn without_open_port(entry: String) -> String {
    match entry.strip_suffix(":*") {
        Some(origin @ ("http://localhost" | "http://127.0.0.1" | "http://[::1]")) => format!("{origin}/*"),
        _ => entry,
    }
}

/// Resolves a path against the client's root URL.
pub fn absolute_url(client: &Client, url: &str) -> String {
    match non_empty(client.root_url.as_ref()) {
        Some(root) if url.starts_with('/') => format!("{}{url}", root.trim_end_matches('/')),
        _ => url.to_owned(),
    }
}

fn parse(text: &str) -> Option<Url> {
    let is_allowed = |byte: u8| byte.is_ascii_graphic() && !br#""<>\^`{|}*#"#.contains(&byte);
    let url = Url::parse(text).ok().filter(|_| text.len() <= MAX_URI_BYTES && text.bytes().all(is_allowed))?;
    let rest = text.split_once(':')?.1;
    let is_valid = match url.scheme() {
        "http" | "https" => {
            let authority = rest.strip_prefix("//")?.split(['/', '?']).next()?;
            !authority.is_empty() && !authority.contains('@') && !authority.ends_with(':')
        }
        // `host:8080` parses as a scheme and a path.
        scheme => !BROWSER_SCHEMES.contains(&scheme) && !matches!(rest.bytes().next(), None | Some(b'0'..=b'9')),
    };
    is_valid.then_some(url)
}

/// Whether the URI leads to an app on the user's own device.
pub(crate) fn is_native_app_uri(text: &str) -> bool {
    parse(text.trim_end_matches('*')).is_some_and(|url| match (url.scheme(), url.host()) {
        ("https", _) => false,
        ("http", Some(Host::Domain(host))) => host == "localhost" || host.ends_with(".localhost"),
        ("http", Some(Host::Ipv4(address))) => address.is_loopback(),
        ("http", Some(Host::Ipv6(address))) => address.is_loopback(),
        _ => true,
    })
}

/// Whether this is an https URL, or an http URL that is on a loopback address or is allowed by `plain`.
pub(crate) fn is_web_url(text: &str, plain: bool) -> bool {
    parse(text)
        .is_some_and(|url| url.scheme() == "https" || url.scheme() == "http" && (plain || is_native_app_uri(text)))
}
