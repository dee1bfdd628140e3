//! Reads and sets cookies.

use hyper::HeaderMap;
use hyper::header::{COOKIE, HeaderValue};
use symbolon_base::formats::headers::split_header;
use zeroize::Zeroizing;

use crate::app::App;

pub(crate) fn find_cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let pairs = split_header(headers, COOKIE, b';');
    pairs.filter_map(|pair| pair.split_once('=')).find(|(key, _)| *key == name).map(|(_, value)| value)
}

impl App {
    /// The name of a cookie, with the `__Host-` prefix if this node terminates TLS itself.
    pub(crate) fn cookie_name(&self, name: &str) -> String {
        if self.over_tls { with_host_prefix(name) } else { name.to_owned() }
    }

    /// Reads a cookie. Behind a proxy that terminates TLS, the `__Host-` prefix is optional, because a node that
    /// serves TLS itself may have set the cookie. A node that serves TLS requires the prefix, because other hosts in
    /// the same domain can set a cookie without it.
    pub(crate) fn read_cookie(&self, headers: &HeaderMap, name: &str) -> Option<Zeroizing<String>> {
        let own = find_cookie(headers, &self.cookie_name(name));
        let found = own.or_else(|| if self.over_tls { None } else { find_cookie(headers, &with_host_prefix(name)) });
        found.map(|value| Zeroizing::new(value.to_owned()))
    }

    /// The header that sets a cookie, or deletes it if `max_age_s` is 0.
    pub(crate) fn set_cookie(&self, name: &str, value: &str, same_site: &str, max_age_s: u64) -> HeaderValue {
        self.cookie_header(name, value, same_site, Some(max_age_s))
    }

    /// Like [`App::set_cookie`]. Without `max_age_s`, the cookie ends with the browser.
    pub(crate) fn cookie_header(
        &self,
        name: &str,
        value: &str,
        same_site: &str,
        max_age_s: Option<u64>,
    ) -> HeaderValue {
        let max_age = max_age_s.map(|seconds| format!("; Max-Age={seconds}")).unwrap_or_default();
        let is_https = self.origin.starts_with("https://");
        let secure = if self.over_tls || is_https { "; Secure" } else { "" };
        let text = format!("{name}={value}; HttpOnly; SameSite={same_site}{secure}; Path=/{max_age}");
        let mut cookie = HeaderValue::try_from(&*Zeroizing::new(text)).expect("a sealed cookie is base64url");
        cookie.set_sensitive(true);
        cookie
    }
}

/// Browsers accept a cookie with this prefix only over TLS, and only for the exact host (RFC 6265bis, section
/// 4.1.3.2).
fn with_host_prefix(name: &str) -> String {
    format!("__Host-{name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn non_ascii_cookie_does_not_hide_or_replace_another() {
        let line = HeaderValue::from_bytes(b"city=K\xf6ln; \xc2\xa0id=other; id=own; name=Zo\xc3\xab").unwrap();
        let mut headers = HeaderMap::new();
        headers.insert(COOKIE, line);
        assert_eq!(find_cookie(&headers, "id"), Some("own"));
        assert_eq!(find_cookie(&headers, "name"), None);
    }
}
