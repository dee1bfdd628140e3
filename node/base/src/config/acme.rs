//! The options of the section `acme`: certificates that the node orders from a CA by itself (RFC 8555).

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::Settings;
use super::options::{ConfigOption, OptionKind, OptionValue, number};
use crate::formats::urls;

/// The default directory URL.
pub(crate) const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// The page with the subscriber agreement of Let's Encrypt.
const LETS_ENCRYPT_TERMS: &str = "https://letsencrypt.org/repository/";
/// The maximum number of names in one certificate.
pub const MAX_NAMES: usize = 16;
const MAX_PROFILE_BYTES: usize = 64;
/// Top-level domains that are reserved or customary for private networks. No public CA issues certificates for them.
pub const PRIVATE_DOMAINS: &str =
    "alt arpa corp example home internal intranet invalid lan local localdomain localhost onion private svc test";

/// How the CA verifies that the cluster controls a name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ChallengeKind {
    /// A TLS handshake on port 443 (RFC 8737).
    #[default]
    TlsAlpn,
    /// An HTTP request on port 80.
    Http,
    /// A TXT record.
    Dns,
}

/// The section `acme`.
#[derive(Clone, Debug, Default)]
pub struct AcmeSettings {
    pub enabled: bool,
    pub accepts_terms: bool,
    /// In lowercase. After parsing, it contains the issuer's host if no names were given.
    pub names: Vec<String>,
    pub directory: String,
    /// An email address, or empty.
    pub contact: String,
    /// The CA's certificate profile, or empty for its default.
    pub profile: String,
    pub challenge: ChallengeKind,
    /// After parsing, it is set whenever the challenge is HTTP-01.
    pub http_listen: Option<SocketAddr>,
    /// The program and its first arguments.
    pub dns_hook: Vec<String>,
    pub dns_hook_timeout: Duration,
    pub dns_wait: Duration,
    pub ca: Option<PathBuf>,
    pub eab_key_id: String,
    pub eab_secret_file: Option<PathBuf>,
}

/// The options, in the order of the documentation.
pub(super) const OPTIONS: &[ConfigOption] = &[
    ConfigOption {
        key: "acme.enabled",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether the node obtains and renews a certificate for `acme.names` from an ACME CA. It continues \
                  to use `tls.cert` for peers and all other names.",
        set: |s, v| {
            s.acme.enabled = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "acme.accept_terms",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether you accept the CA's terms of service. Required if `acme.enabled` is true.",
        set: |s, v| {
            s.acme.accepts_terms = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "acme.names",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "DNS names in the certificate, at most 16. Wildcards require the `dns-01` challenge. Defaults to \
                  the host of the issuer URL.",
        set: |s, v| parse_names(v).map(|names| s.acme.names = names),
    },
    ConfigOption {
        key: "acme.directory",
        kind: OptionKind::Text,
        default: Some(LETS_ENCRYPT),
        meaning: "Directory URL of the CA. Defaults to Let's Encrypt.",
        set: |s, v| parse_directory_url(v.into_text()).map(|url| s.acme.directory = url),
    },
    ConfigOption {
        key: "acme.contact",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Email address at which the CA can contact you. Some CAs require one.",
        set: |s, v| parse_contact(v.into_text()).map(|address| s.acme.contact = address),
    },
    ConfigOption {
        key: "acme.profile",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Certificate profile to request, such as `tlsserver` or `shortlived` at Let's Encrypt. If empty, \
                  the CA chooses.",
        set: |s, v| parse_profile(v.into_text()).map(|name| s.acme.profile = name),
    },
    ConfigOption {
        key: "acme.challenge",
        kind: OptionKind::Choice(&["tls-alpn-01", "http-01", "dns-01"]),
        default: Some("tls-alpn-01"),
        meaning: "How the CA validates a name. `tls-alpn-01`: it connects to port 443, which must lead to \
                  `http.listen`. `http-01`: it connects to port 80, which must lead to `acme.http_listen`. \
                  `dns-01`: it looks up a TXT record that `acme.dns_hook` creates.",
        set: |s, v| {
            s.acme.challenge = match v.into_text().as_str() {
                "http-01" => ChallengeKind::Http,
                "dns-01" => ChallengeKind::Dns,
                _ => ChallengeKind::TlsAlpn,
            };
            Ok(())
        },
    },
    ConfigOption {
        key: "acme.http_listen",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "IP address and port on which the node answers `http-01` challenges, and redirects all other \
                  requests to the issuer URL. With `http-01`, defaults to port 80 at the IP address of \
                  `http.listen`.",
        set: |s, v| {
            let text = v.into_text();
            let invalid =
                |_| format!("{text:?} is not a valid IP address and port; expected a value such as 0.0.0.0:80");
            s.acme.http_listen = if text.is_empty() { None } else { Some(text.parse().map_err(invalid)?) };
            Ok(())
        },
    },
    ConfigOption {
        key: "acme.dns_hook",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Program, with optional arguments, that manages TXT records for `dns-01`. The node appends \
                  `present` or `cleanup`, the record's name and its value. It runs without a shell, in the \
                  directory of the configuration file.",
        set: |s, v| {
            s.acme.dns_hook = v.into_list();
            match s.acme.dns_hook.first().is_some_and(String::is_empty) {
                true => Err("the first item must name a program".to_owned()),
                false => Ok(()),
            }
        },
    },
    ConfigOption {
        key: "acme.dns_hook_timeout_s",
        kind: number("seconds", 1, 3600),
        default: Some("120"),
        meaning: "Time after which a call of `acme.dns_hook` is killed and counts as failed.",
        set: |s, v| {
            s.acme.dns_hook_timeout = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "acme.dns_wait_s",
        kind: number("seconds", 0, 3600),
        default: Some("60"),
        meaning: "Time to wait for a new TXT record to reach all authoritative name servers.",
        set: |s, v| {
            s.acme.dns_wait = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "acme.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file with the CA certificates that verify a private ACME server. If empty, the system trust \
                  store is used.",
        set: |s, v| {
            s.acme.ca = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "acme.eab_key_id",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Key ID for external account binding (EAB), if the CA requires it.",
        set: |s, v| {
            s.acme.eab_key_id = v.into_text();
            Ok(())
        },
    },
    ConfigOption {
        key: "acme.eab_secret_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "File containing the base64url-encoded HMAC key for external account binding, with mode 0600.",
        set: |s, v| {
            s.acme.eab_secret_file = v.into_optional_path();
            Ok(())
        },
    },
];

impl AcmeSettings {
    /// Whether the node orders a certificate that is valid for this host.
    pub(crate) fn covers_host(&self, host: &str) -> bool {
        self.enabled && self.names.iter().any(|name| name_matches(name, host))
    }

    /// A page with the CA's terms. For other CAs than Let's Encrypt it is the directory, which links to them.
    pub fn terms_url(&self) -> &str {
        if self.is_lets_encrypt() { LETS_ENCRYPT_TERMS } else { &self.directory }
    }

    /// The CA's name, for pages.
    pub fn ca_name(&self) -> String {
        if self.is_lets_encrypt() { "Let’s Encrypt".to_owned() } else { url_host(&self.directory) }
    }

    fn is_lets_encrypt(&self) -> bool {
        url_host(&self.directory).ends_with(".api.letsencrypt.org")
    }

    /// Why no order can succeed. These problems do not stop the node, because a new member inherits the section
    /// without the hook.
    pub fn blocking_problem(&self) -> Option<String> {
        if self.challenge == ChallengeKind::Dns && self.dns_hook.is_empty() {
            return Some("the dns-01 challenge requires acme.dns_hook: set it on this node and restart".to_owned());
        }
        let private = self.names.iter().find(|name| !is_public_name(name.trim_start_matches("*.")));
        private.filter(|_| self.is_lets_encrypt()).map(|name| {
            format!(
                "Let's Encrypt issues no certificates for the private name {name}: use a public name, or set \
                 acme.directory to a private CA"
            )
        })
    }

    /// Fills in the defaults that depend on other options, and resolves paths against `base`.
    pub(super) fn fill_defaults(&mut self, base: &Path, issuer: &str, listen: SocketAddr) {
        for path in [&mut self.ca, &mut self.eab_secret_file].into_iter().flatten() {
            *path = base.join(&*path);
        }
        if self.names.is_empty() {
            self.names.push(url_host(issuer));
        }
        if self.challenge == ChallengeKind::Http {
            self.http_listen.get_or_insert(SocketAddr::new(listen.ip(), 80));
        }
    }
}

impl Settings {
    /// The file with the ACME account and the retry state, beside the identity.
    pub fn acme_account_file(&self) -> PathBuf {
        self.identity_file.with_extension("acme")
    }

    /// The file with the ACME certificate and its key, beside the identity.
    pub fn acme_certificate_file(&self) -> PathBuf {
        self.identity_file.with_extension("acme.pem")
    }

    /// Whether users and apps see an ACME certificate at the issuer URL, once the first order has succeeded.
    pub fn has_acme_issuer(&self) -> bool {
        self.acme.covers_host(&url_host(&self.issuer))
    }

    /// Problems that appear only when `acme` options are combined with each other, or with other sections.
    pub(super) fn find_acme_conflicts(&self) -> Vec<(&'static str, String)> {
        let (acme, mut problems) = (&self.acme, Vec::new());
        if !acme.enabled {
            return problems;
        }
        if !acme.accepts_terms {
            let message = format!("must be true to use ACME: read the CA's terms at {} first", acme.terms_url());
            problems.push(("acme.accept_terms", message));
        }
        if self.plain {
            let message = "cannot be used with http.plain: let the proxy that terminates TLS obtain the certificate";
            problems.push(("acme.enabled", message.to_owned()));
        }
        let issuer = if self.issuer.is_empty() { &self.address } else { &self.issuer };
        if acme.names.is_empty() && !is_dns_name(&url_host(issuer)) {
            let message = "is required, because the issuer URL has no DNS name: set cluster.issuer to a URL such as \
                           https://id.example.org, or list the names here";
            problems.push(("acme.names", message.to_owned()));
        }
        if acme.challenge != ChallengeKind::Dns && acme.names.iter().any(|name| name.starts_with("*.")) {
            problems.push(("acme.names", "a wildcard requires acme.challenge = \"dns-01\"".to_owned()));
        }
        if acme.eab_key_id.is_empty() != acme.eab_secret_file.is_none() {
            let message = "must be used together with acme.eab_secret_file: set both or neither";
            problems.push(("acme.eab_key_id", message.to_owned()));
        }
        problems
    }
}

/// The host of a URL in lowercase; empty if it has none.
pub fn url_host(url: &str) -> String {
    urls::parsed_host(url).unwrap_or_default().to_ascii_lowercase()
}

/// Whether a name in a certificate, which may be a wildcard, matches a host.
pub(crate) fn name_matches(name: &str, host: &str) -> bool {
    match name.strip_prefix("*.") {
        Some(parent) => host.split_once('.').is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(parent)),
        None => name.eq_ignore_ascii_case(host),
    }
}

/// Whether a public CA could issue a certificate for this host, judging by its form alone.
pub fn is_public_name(host: &str) -> bool {
    let is_private = |domain: &str| PRIVATE_DOMAINS.split(' ').any(|private| private.eq_ignore_ascii_case(domain));
    is_dns_name(host) && host.rsplit_once('.').is_some_and(|(_, domain)| !is_private(domain))
}

fn is_dns_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    name.len() <= 253 && name.split('.').all(is_label) && name.parse::<IpAddr>().is_err()
}

fn parse_names(given: OptionValue) -> Result<Vec<String>, String> {
    let (given, mut names) = (given.into_list(), Vec::new());
    if given.len() > MAX_NAMES {
        return Err(format!("expected at most {MAX_NAMES} names, found {}", given.len()));
    }
    for name in given.iter().map(|name| name.to_ascii_lowercase()) {
        if !is_dns_name(name.strip_prefix("*.").unwrap_or(&name)) {
            return Err(format!("{name:?} is not a valid DNS name; expected a value such as id.example.org"));
        }
        if !names.contains(&name) {
            names.push(name);
        }
    }
    Ok(names)
}

fn parse_directory_url(url: String) -> Result<String, String> {
    let is_https = |uri: hyper::Uri| uri.scheme_str() == Some("https") && uri.host().is_some();
    match url.parse().is_ok_and(is_https) && !url.contains('@') {
        true => Ok(url),
        false => Err(format!("expected an HTTPS URL without credentials, such as {LETS_ENCRYPT}")),
    }
}

/// Whether a text can be the name of a certificate profile.
pub(crate) fn is_profile_name(text: &str) -> bool {
    text.len() <= MAX_PROFILE_BYTES && text.bytes().all(|byte| byte.is_ascii_graphic())
}

fn parse_profile(text: String) -> Result<String, String> {
    match is_profile_name(&text) {
        true => Ok(text),
        false => Err(format!("{text:?} is not a valid profile name; expected a value such as tlsserver")),
    }
}

fn parse_contact(text: String) -> Result<String, String> {
    let address = text.strip_prefix("mailto:").unwrap_or(&text);
    let is_plain = |local: &str| !local.is_empty() && !local.contains([' ', ',', '?', '<']);
    let is_address = address.split_once('@').is_some_and(|(local, domain)| is_plain(local) && is_dns_name(domain));
    match text.is_empty() || is_address {
        true => Ok(address.to_owned()),
        false => Err(format!("{text:?} is not a valid email address; expected a value such as admin@example.org")),
    }
}
