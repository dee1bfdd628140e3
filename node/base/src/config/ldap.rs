//! The options of the section `ldap`: the LDAP server for apps. The section `directory` configures the LDAP client.

use std::net::SocketAddr;
use std::time::Duration;

use symbolon_core::config::MAX_ID_BYTES;

use super::options::{ConfigOption, DAY_S, OptionKind, OptionValue, number};
use crate::formats::urls;

/// The settings of the LDAP server.
#[derive(Clone, Debug, Default)]
pub struct LdapSettings {
    pub listen: Option<SocketAddr>,
    pub starttls_listen: Option<SocketAddr>,
    /// The URL for apps; empty if the server is disabled.
    pub url: String,
    pub allow_tls12: bool,
    pub allow_plain: bool,
    pub publish_base_dns: bool,
    pub publish_schema: bool,
    pub connections: usize,
    pub idle_timeout: Duration,
}

/// The options, in the order of the documentation.
pub(super) const OPTIONS: &[ConfigOption] = &[
    ConfigOption {
        key: "ldap.listen",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "IP address and port on which apps connect with LDAP over TLS (LDAPS), such as `0.0.0.0:6636`. It \
                  uses the same certificates as `http.listen`. If empty, LDAPS is disabled.",
        set: |s, v| parse_address(v).map(|address| s.ldap.listen = address),
    },
    ConfigOption {
        key: "ldap.starttls_listen",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "IP address and port on which apps connect with LDAP and then use StartTLS, such as \
                  `0.0.0.0:3389`. If empty, this port is disabled.",
        set: |s, v| parse_address(v).map(|address| s.ldap.starttls_listen = address),
    },
    ConfigOption {
        key: "ldap.url",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "URL at which apps reach this node's LDAP server, such as `ldaps://ldap.example.org:636`. It \
                  appears in the settings of LDAP apps. Defaults to the host of `http.address` with the port of \
                  `ldap.listen`, or else of `ldap.starttls_listen`.",
        set: |s, v| parse_url(v.into_text()).map(|url| s.ldap.url = url),
    },
    ConfigOption {
        key: "ldap.allow_tls12",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Accept TLS 1.2 on the LDAP ports, for appliances that do not support TLS 1.3.",
        set: |s, v| {
            s.ldap.allow_tls12 = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "ldap.allow_plain",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Accept binds without TLS on `ldap.starttls_listen`. Passwords are then sent unencrypted, so set \
                  this only if a proxy terminates TLS or the connections never leave the machine.",
        set: |s, v| {
            s.ldap.allow_plain = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "ldap.publish_base_dns",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "List the base DNs of all LDAP apps before a bind, for clients that detect their base DN. This \
                  reveals the apps' IDs to anonymous clients.",
        set: |s, v| {
            s.ldap.publish_base_dns = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "ldap.publish_schema",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Publish the schema at `cn=Subschema`, for LDAP browsers. Some libraries then refuse to request \
                  attributes that the schema lacks.",
        set: |s, v| {
            s.ldap.publish_schema = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "ldap.connections",
        kind: number("connections", 1, 100_000),
        default: Some("256"),
        meaning: "Maximum number of open connections on each LDAP port. At the limit, a new connection replaces an \
                  idle one from the network with the most connections.",
        set: |s, v| {
            s.ldap.connections = v.into_usize();
            Ok(())
        },
    },
    ConfigOption {
        key: "ldap.idle_timeout_s",
        kind: number("seconds", 1, DAY_S),
        default: Some("900"),
        meaning: "Time after which an LDAP connection is closed if no complete request has arrived.",
        set: |s, v| {
            s.ldap.idle_timeout = v.into_seconds();
            Ok(())
        },
    },
];

fn parse_address(value: OptionValue) -> Result<Option<SocketAddr>, String> {
    let text = value.into_text();
    let invalid = |_| format!("{text:?} is not a valid IP address and port; expected a value such as 0.0.0.0:6636");
    if text.is_empty() { Ok(None) } else { text.parse().map(Some).map_err(invalid) }
}

fn parse_url(text: String) -> Result<String, String> {
    let authority = text.strip_prefix("ldaps://").or_else(|| text.strip_prefix("ldap://")).unwrap_or_default();
    let is_plain = authority.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte));
    let has_host = url::Url::parse(&text).is_ok_and(|url| url.has_host());
    match text.is_empty() || !authority.is_empty() && is_plain && has_host && text.len() <= MAX_ID_BYTES {
        true => Ok(text),
        false => {
            Err(format!("{text:?} is not a valid LDAP URL; expected a value such as ldaps://ldap.example.org:636"))
        }
    }
}

impl LdapSettings {
    /// The number of ports.
    pub fn port_count(&self) -> usize {
        self.listen.iter().chain(&self.starttls_listen).count()
    }

    /// Fills in the default URL from the node's origin.
    pub(super) fn fill_default_url(&mut self, origin: &str) {
        let (scheme, listen) = match (self.listen, self.starttls_listen) {
            (Some(listen), _) => ("ldaps", listen),
            (None, Some(listen)) => ("ldap", listen),
            (None, None) => return self.url.clear(),
        };
        if self.url.is_empty() {
            let host = urls::parsed_host(origin).unwrap_or_else(|| listen.ip().to_string());
            self.url = format!("{scheme}://{host}:{}", listen.port());
        }
    }

    /// The options that cannot work on a node without a certificate.
    pub(super) fn find_conflicts(&self, is_plain: bool) -> Option<(&'static str, String)> {
        let key = match (self.listen, self.starttls_listen) {
            (Some(_), _) => "ldap.listen",
            (None, Some(_)) if !self.allow_plain => "ldap.starttls_listen",
            (None, _) => return None,
        };
        let message = "requires a certificate, but http.plain is set: set tls.cert and tls.key instead, or use \
                       ldap.starttls_listen with ldap.allow_plain = true behind a proxy that terminates TLS";
        is_plain.then(|| (key, message.to_owned()))
    }

    pub(super) fn plaintext_warning(&self) -> Option<&'static str> {
        let is_exposed = self.allow_plain && self.starttls_listen.is_some_and(|listen| !listen.ip().is_loopback());
        is_exposed.then_some("ldap.allow_plain is set, so apps may send passwords to this node without encryption")
    }
}
