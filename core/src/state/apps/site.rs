//! The origins that forward auth protects, and the index that finds the app of an origin.
//!
//! An app's profile lists its origins. The index only names candidates, which every read checks against their
//! profiles. Its entries stay until the app is deleted, because a concurrent edit may restore an origin.

use core::fmt::{self, Write};
use core::net::{Ipv4Addr, Ipv6Addr};

use minicbor::{Decode, Encode};
use unicode_normalization::UnicodeNormalization;

use crate::config::MAX_APP_ORIGINS;
use crate::fault::Invalid;
use crate::state::text::exceeds_limit;
use crate::state::{AppProtocol, Client, Collection, CollectionValue, View};
use crate::uri::UriComponents;

/// The limits of a DNS name and its labels (RFC 1035, section 2.3.4).
const MAX_HOST_BYTES: usize = 253;
const MAX_LABEL_BYTES: usize = 63;
/// Longer input is refused without being read.
const MAX_INPUT_BYTES: usize = 1024;
/// Top-level domains in which the public cannot register names, so that a wildcard may cover them.
const PRIVATE_TLDS: [&str; 7] = ["home", "internal", "lan", "local", "localdomain", "localhost", "test"];
/// The length of the hash with which the ID of an [`AppOrigin`] begins.
const ORIGIN_HASH_CHARS: usize = 16;

/// An origin as browsers serialize it (RFC 6454, section 6.2), such as `https://wiki.example.org`. It is never a
/// wildcard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteOrigin(String);

/// Marks an app that has or had an origin. It is stored under the origin's hash and the app's ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AppOrigin {}

/// Why an origin has no app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SiteLookupError {
    /// No app has the origin, or a wildcard that covers it.
    Unregistered,
    /// Several apps registered the origin concurrently. None of them serves it until only one is left.
    Contested,
}

impl CollectionValue for AppOrigin {
    const COLLECTION: Collection = Collection(51);
    const NAME: &'static str = "app_origins";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl AppOrigin {
    /// The ID of the entry for an app's origin or wildcard.
    pub fn id(origin: &str, app: &str) -> String {
        format!("{}{app}", &blake3::hash(origin.as_bytes()).to_hex()[..ORIGIN_HASH_CHARS])
    }
}

impl SiteOrigin {
    /// The origin with this scheme and this value of a `Host` header. `None` unless both are well-formed.
    pub fn new(scheme: &str, authority: &str) -> Option<SiteOrigin> {
        let schemes = [("https", "https", 443), ("http", "http", 80), ("wss", "https", 443), ("ws", "http", 80)];
        let (_, scheme, default_port) = schemes.into_iter().find(|(name, ..)| scheme.eq_ignore_ascii_case(name))?;
        // The colons inside a bracketed IPv6 address do not start a port.
        let (host, port) = match authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')) {
            Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (host, port.parse::<u16>().ok()?),
            Some(_) => return None,
            None => (authority, default_port),
        };
        let mut text = String::with_capacity("https://".len() + authority.len());
        text.extend([scheme, "://"]);
        match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
            Some(address) => write!(text, "[{}]", address.parse::<Ipv6Addr>().ok()?).ok()?,
            None => text.push_str(is_valid_host(host).then_some(host)?),
        }
        // Browsers omit the default port, and origins are compared as text.
        if port != default_port {
            write!(text, ":{port}").ok()?;
        }
        text.make_ascii_lowercase();
        (port != 0).then_some(SiteOrigin(text))
    }

    /// Reads an origin that has no path.
    pub fn parse(origin: &str) -> Option<SiteOrigin> {
        let (scheme, authority) = origin.split_once("://")?;
        SiteOrigin::new(scheme, authority)
    }

    /// The origin of an absolute URL.
    pub(crate) fn from_url(url: &str) -> Option<SiteOrigin> {
        SiteOrigin::new(url.split_once("://")?.0, crate::uri::authority(url))
    }

    /// The origin as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the scheme is `https`.
    pub fn is_secure(&self) -> bool {
        self.0.starts_with("https:")
    }

    /// The port, unless it is the scheme's default.
    pub fn port(&self) -> Option<&str> {
        self.0.rsplit_once(':').map(|(_, port)| port).filter(|port| port.bytes().all(|byte| byte.is_ascii_digit()))
    }

    /// The wildcard that covers this origin. As in certificates, `*` stands for exactly one label.
    pub(super) fn covering_wildcard(&self) -> Option<String> {
        let (scheme, rest) = self.0.split_once("://")?;
        Some([scheme, "://*.", rest.split_once('.')?.1].concat())
    }
}

impl fmt::Display for SiteOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Whether a host is a DNS name without a trailing dot, or an IPv4 address. Each host has one spelling apart from case,
/// so that no other spelling of a registered host falls to a wildcard.
fn is_valid_host(host: &str) -> bool {
    let is_label = |label: &[u8]| {
        (1..=MAX_LABEL_BYTES).contains(&label.len())
            && label.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };
    match has_numeric_last_label(host) {
        true => host.parse::<Ipv4Addr>().is_ok(),
        false => host.len() <= MAX_HOST_BYTES && host.as_bytes().split(|byte| *byte == b'.').all(is_label),
    }
}

/// Browsers read a host as an IPv4 address if its last label is a number.
fn has_numeric_last_label(host: &str) -> bool {
    host.bytes().rev().take_while(|byte| *byte != b'.').all(|byte| byte.is_ascii_digit())
}

/// Converts an internationalized host to its ASCII form (RFC 5891, section 4.4).
fn ascii_host(host: &str) -> Option<String> {
    let host: String = host.nfkc().flat_map(char::to_lowercase).nfc().collect();
    let encoded = |label: &str| {
        if label.is_ascii() {
            return Some(label.to_owned());
        }
        let is_visible = !label.contains(|letter: char| letter.is_control() || letter.is_whitespace());
        Some(format!("xn--{}", idna::punycode::encode_str(label).filter(|_| is_visible)?))
    };
    // IDNA also treats the ideographic full stop as a label separator (RFC 3490, section 3.1).
    let labels = host.strip_suffix('.').unwrap_or(&host).split(['.', '\u{3002}']);
    Some(labels.map(encoded).collect::<Option<Vec<_>>>()?.join("."))
}

/// The stored form of an origin or wildcard that an administrator typed. The default scheme is `https`.
///
/// # Errors
/// If the text is not an origin, or is a wildcard for a public top-level domain.
pub fn normalized_origin(typed: &str) -> Result<String, Invalid> {
    let shown: String = typed.chars().take(MAX_HOST_BYTES).collect();
    let refuse = |problem: String| Invalid::new("origins", problem);
    let malformed =
        || refuse(format!("{shown:?} is not an origin such as https://wiki.example.org or https://*.home.example"));
    let typed = Some(typed.trim()).filter(|typed| typed.len() <= MAX_INPUT_BYTES).ok_or_else(malformed)?;
    let url = if typed.contains("://") { typed.to_owned() } else { format!("https://{typed}") };
    let url = UriComponents::parse(&url).filter(|url| url.default_port().is_some() && url.user.is_empty());
    let (url, host) = url.and_then(|url| Some((url, url.host?))).ok_or_else(malformed)?;
    if !matches!(url.path, "" | "/") || !url.suffix.is_empty() {
        return Err(refuse(format!(
            "forward auth protects a whole origin: remove the path and query from {shown:?}"
        )));
    }
    let (is_wildcard, host) = host.strip_prefix("*.").map_or((false, host), |domain| (true, domain));
    let host = ascii_host(host).ok_or_else(malformed)?;
    let authority = url.port.map_or_else(|| host.clone(), |port| format!("{host}:{port}"));
    let SiteOrigin(origin) = SiteOrigin::new(url.scheme, &authority).ok_or_else(malformed)?;
    if !is_wildcard {
        return Ok(origin);
    }
    let host = crate::uri::host(&origin);
    // An IP address has no subdomains for a wildcard to match.
    if host.starts_with('[') || has_numeric_last_label(host) {
        return Err(malformed());
    }
    if !host.contains('.') && !PRIVATE_TLDS.contains(&host) {
        return Err(refuse(format!("{shown:?} covers a whole top-level domain: use a domain that you control")));
    }
    Ok(origin.replacen("://", "://*.", 1))
}

impl View {
    /// The ID of the app that protects a site: the one with that origin, or else with its wildcard. A wildcard
    /// never covers the issuer.
    ///
    /// # Errors
    /// If no app or more than one has the origin.
    pub fn app_at_site(&self, site: &SiteOrigin) -> Result<&str, SiteLookupError> {
        let owner = |origin: &str| {
            let mut owners = self.apps_with_origin(origin);
            let first = owners.next()?;
            Some(if owners.next().is_some() { Err(SiteLookupError::Contested) } else { Ok(first) })
        };
        let by_wildcard = || owner(&site.covering_wildcard()?).filter(|_| !self.is_issuer_origin(site));
        let found = owner(site.as_str()).or_else(by_wildcard);
        found.unwrap_or(Err(SiteLookupError::Unregistered))
    }

    /// The IDs of the apps that list exactly this normalized origin or wildcard.
    pub(crate) fn apps_with_origin<'a>(&'a self, origin: &str) -> impl Iterator<Item = &'a str> {
        let hash = blake3::hash(origin.as_bytes()).to_hex();
        let entries = self.ids(AppOrigin::COLLECTION, &hash[..ORIGIN_HASH_CHARS]);
        let candidates = entries.map_while(move |id| id.strip_prefix(&hash[..ORIGIN_HASH_CHARS]));
        let has_origin = move |app: &Client| app.origins.iter().any(|own| own == origin);
        candidates.filter(move |id| self.app_using(AppProtocol::ForwardAuth, id).is_some_and(has_origin))
    }

    /// The IDs of all index entries of an app. This reads the whole index.
    pub(crate) fn origin_entries<'a>(&'a self, app: &'a str) -> impl Iterator<Item = &'a str> {
        self.ids(AppOrigin::COLLECTION, "").map(|id| &**id).filter(move |id| id.get(ORIGIN_HASH_CHARS..) == Some(app))
    }

    /// Whether the cluster has a forward auth app.
    pub fn has_forward_auth_apps(&self) -> bool {
        self.ids(AppOrigin::COLLECTION, "").next().is_some()
    }

    pub(super) fn is_issuer_origin(&self, site: &SiteOrigin) -> bool {
        SiteOrigin::from_url(&self.config.issuer).as_ref() == Some(site)
    }

    /// Normalizes the origins that an administrator gives an app, and removes duplicates. The app's `known` origins are
    /// not checked again, so that a conflict does not block other edits.
    pub(crate) fn validate_origins(
        &self,
        id: &str,
        typed: &[String],
        known: &[String],
    ) -> Result<Vec<String>, Invalid> {
        let refuse = |problem: String| Err(Invalid::new("origins", problem));
        if typed.is_empty() || exceeds_limit(typed.len(), MAX_APP_ORIGINS, known.len()) {
            return refuse(format!("must list 1 to {MAX_APP_ORIGINS} origins, such as https://wiki.example.org"));
        }
        let mut origins = Vec::new();
        for typed in typed {
            let origin = normalized_origin(typed)?;
            if !known.contains(&origin) {
                if SiteOrigin::parse(&origin).is_some_and(|site| self.is_issuer_origin(&site)) {
                    return refuse(format!("{origin} is the origin of this server: give the app its own host name"));
                }
                if let Some(app) = self.apps_with_origin(&origin).find(|other| *other != id) {
                    return refuse(format!("{origin} already belongs to the app {app}: remove it there first"));
                }
            }
            if !origins.contains(&origin) {
                origins.push(origin);
            }
        }
        Ok(origins)
    }
}
