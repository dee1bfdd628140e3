//! The standard proxy variables, which apply to outgoing HTTP requests and never to peers.

use std::collections::BTreeMap;

use hyper::Uri;
use zeroize::Zeroizing;

const HTTP_PROXY: &str = "http_proxy";
const HTTPS_PROXY: &str = "https_proxy";
const ALL_PROXY: &str = "all_proxy";
const NO_PROXY: &str = "no_proxy";

/// The proxy variables that are set. Their values may contain credentials, so they are never printed.
#[derive(Clone, Default)]
pub struct ProxySettings(BTreeMap<String, Zeroizing<String>>);

impl ProxySettings {
    /// Whether this is the name of a proxy variable, in lower or upper case.
    pub fn is_variable(name: &str) -> bool {
        [HTTP_PROXY, HTTPS_PROXY, ALL_PROXY, NO_PROXY]
            .iter()
            .any(|known| name == *known || name == known.to_ascii_uppercase())
    }

    /// The usable proxy variables among these environment variables.
    pub fn from_variables(variables: impl Iterator<Item = (String, String)>) -> ProxySettings {
        let mut proxies = ProxySettings::default();
        for (name, value) in variables.filter(|(name, _)| ProxySettings::is_variable(name)) {
            proxies.set_variable(&name, &value).ok();
        }
        proxies
    }

    /// Stores a variable. An empty one counts as unset.
    ///
    /// # Errors
    /// A warning that the value is ignored. The variables are shared with other programs, so a proxy that only those
    /// can use does not stop the node.
    pub(super) fn set_variable(&mut self, name: &str, value: &str) -> Result<(), String> {
        let value = value.trim();
        if value.is_empty() {
            return Ok(());
        }
        if !name.eq_ignore_ascii_case(NO_PROXY) && !is_http_proxy(value) {
            return Err(format!(
                "the environment variable {name} is ignored: expected an http or https proxy such as \
                 http://proxy.example.org:3128, with special characters in its credentials percent-encoded"
            ));
        }
        self.0.insert(name.to_owned(), Zeroizing::new(value.to_owned()));
        Ok(())
    }

    /// The proxy for `http` URLs; empty if there is none.
    pub(crate) fn http_proxy(&self) -> &str {
        self.effective_proxy(HTTP_PROXY)
    }

    /// The proxy for `https` URLs; empty if there is none.
    pub(crate) fn https_proxy(&self) -> &str {
        self.effective_proxy(HTTPS_PROXY)
    }

    /// The hosts that are reached directly, separated by commas.
    pub(crate) fn no_proxy_hosts(&self) -> &str {
        self.get(NO_PROXY).unwrap_or_default()
    }

    fn effective_proxy(&self, name: &str) -> &str {
        // The matcher applies `*` only to host names, and not to IP addresses.
        let is_disabled = self.no_proxy_hosts().split(',').any(|host| host.trim() == "*");
        self.get(name).or_else(|| self.get(ALL_PROXY)).filter(|_| !is_disabled).unwrap_or_default()
    }

    /// The lowercase spelling takes precedence, as in curl.
    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).or_else(|| self.0.get(&name.to_ascii_uppercase())).map(|value| value.as_str())
    }
}

/// An unescaped `/`, `?`, `#` or `@` in a password would turn a part of it into the host, which is logged.
fn is_http_proxy(value: &str) -> bool {
    let rest = value.strip_prefix("http://").or_else(|| value.strip_prefix("https://")).unwrap_or(value);
    let authority = rest.strip_suffix('/').unwrap_or(rest);
    let host_and_port = authority.split_once('@').map_or(authority, |(_, rest)| rest);
    let is_complete = |uri: Uri| {
        uri.host().is_some_and(|host| !host.is_empty() && (host == host_and_port || uri.port_u16().is_some()))
    };
    !authority.contains(['/', '?', '#']) && !host_and_port.contains('@') && value.parse().is_ok_and(is_complete)
}

impl std::fmt::Debug for ProxySettings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn specific_and_lowercase_variables_take_precedence() {
        let cases: [(&[(&str, &str)], [&str; 2]); 6] = [
            (&[], ["", ""]),
            (&[("HTTPS_PROXY", "a:1")], ["", "a:1"]),
            (&[("ALL_PROXY", "a:1"), ("http_proxy", "b:1")], ["b:1", "a:1"]),
            (&[("https_proxy", "a:1"), ("HTTPS_PROXY", "b:1")], ["", "a:1"]),
            (&[("http_proxy", ""), ("HTTP_PROXY", "b:1")], ["b:1", ""]),
            (&[("all_proxy", "a:1"), ("NO_PROXY", "x, *")], ["", ""]),
        ];
        for (variables, expected) in cases {
            let mut proxies = ProxySettings::default();
            variables.iter().for_each(|(name, value)| proxies.set_variable(name, value).unwrap());
            assert_eq!([proxies.http_proxy(), proxies.https_proxy()], expected, "{variables:?}");
        }
    }

    #[test]
    fn unusable_proxies_are_reported_without_their_credentials() {
        let usable =
            ["proxy", "proxy:3128", "http://proxy/", "https://[::1]:3128", "http://user:hunter2%40@proxy:3128"];
        let unusable = [
            "socks5://user:hunter2@proxy:1080",
            "http://user:12/hunter2@proxy:3128",
            "http://user:12#hunter2@proxy:3128",
            "http://user:x@hunter2@proxy:3128",
            "http://user:hunter2",
            "http://user:hunter2 x@proxy",
            "http://",
        ];
        for value in usable.into_iter().chain(unusable) {
            let mut proxies = ProxySettings::default();
            let outcome = proxies.set_variable("ALL_PROXY", value);
            assert_eq!(
                (outcome.is_ok(), proxies.https_proxy() == value),
                (usable.contains(&value), outcome.is_ok()),
                "{value}"
            );
            assert!(!format!("{outcome:?} {proxies:?}").contains("hunter2"), "{value}");
        }
    }
}
