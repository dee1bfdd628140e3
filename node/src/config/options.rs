//! The table of options: the name, type, default and meaning of each, and the setting that it fills.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use symbolon_core::config::MAX_STAY_TTL;
use symbolon_core::config::Registration;
use symbolon_core::crypto::JwsAlgorithm;

use super::{Settings, directory, limits, mail, pages, users};
use crate::callers::Network;

/// One option of the configuration.
pub struct Opt {
    /// `section.key`.
    pub key: &'static str,
    pub kind: OptionKind,
    /// The default as it would be written in an environment variable. `None`: the option is required.
    pub default: Option<&'static str>,
    /// For people, a sentence.
    pub meaning: &'static str,
    /// Stores a checked value in the settings, or returns why the value is invalid.
    pub set: fn(&mut Settings, Given) -> Result<(), String>,
}

impl Opt {
    /// Returns true if a running node applies a new value of this option on SIGHUP. All other options need a restart.
    pub fn reloads(&self) -> bool {
        let section = self.key.split('.').next().unwrap_or_default();
        let alone =
            ["log.level", "link.mode", "link.secret_file", "link.previous_secret_file", "mtls.ca", "mtls.revoked"];
        ["tls", "gossip", "tokens", "users", "clients", "mail"].contains(&section) || alone.contains(&self.key)
    }
}

/// What an option takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionKind {
    Text,
    /// A path, relative to the configuration file; empty for none.
    Path,
    /// `true` or `false`.
    Flag,
    /// A whole number within bounds.
    Number {
        unit: &'static str,
        /// At least.
        min: u64,
        /// At most.
        max: u64,
    },
    /// One of a few words.
    Choice(&'static [&'static str]),
    /// An array of strings; in the environment separated by commas.
    List,
}

/// An option's value, already checked to have the option's type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Given {
    /// Of [`OptionKind::Text`], [`OptionKind::Path`] and [`OptionKind::Choice`].
    Text(String),
    /// Of [`OptionKind::Flag`].
    Flag(bool),
    /// Of [`OptionKind::Number`].
    Number(u64),
    /// Of [`OptionKind::List`].
    List(Vec<String>),
}

impl OptionKind {
    /// For people.
    pub fn describe(self) -> String {
        match self {
            OptionKind::Text => "text".to_owned(),
            OptionKind::Path => "path".to_owned(),
            OptionKind::Flag => "true or false".to_owned(),
            OptionKind::Number { unit, min, max } => format!("whole number of {unit}, {min} to {max}"),
            OptionKind::Choice(words) => format!("one of {}", words.join(", ")),
            OptionKind::List => "array of text".to_owned(),
        }
    }

    /// Parses an option's value from a string, such as that of an environment variable.
    pub fn parse(self, text: &str) -> Result<Given, String> {
        match self {
            OptionKind::Text | OptionKind::Path | OptionKind::Choice(_) => self.check(Given::Text(text.to_owned())),
            OptionKind::Flag => text.parse().map(Given::Flag).map_err(|_| self.expected(text)),
            OptionKind::Number { .. } => {
                text.parse().map(Given::Number).map_err(|_| self.expected(text)).and_then(|given| self.check(given))
            }
            // A list in a variable is written as in the file, or with commas alone.
            OptionKind::List => match serde_json::from_str(text) {
                Ok(items) => Ok(Given::List(items)),
                Err(_) => {
                    let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
                    Ok(Given::List(items.map(str::to_owned).collect()))
                }
            },
        }
    }

    /// Returns the value unchanged if it has this option type.
    pub fn check(self, given: Given) -> Result<Given, String> {
        match (self, given) {
            (OptionKind::Number { min, max, .. }, Given::Number(n)) if !(min..=max).contains(&n) => {
                Err(self.expected(n))
            }
            (OptionKind::Choice(words), Given::Text(text)) if !words.contains(&text.as_str()) => {
                Err(self.expected(format!("{text:?}")))
            }
            (OptionKind::Text | OptionKind::Path | OptionKind::Choice(_), given @ Given::Text(_))
            | (OptionKind::Flag, given @ Given::Flag(_))
            | (OptionKind::Number { .. }, given @ Given::Number(_))
            | (OptionKind::List, given @ Given::List(_)) => Ok(given),
            (_, Given::Text(text)) => Err(self.expected(format!("the text {text:?}"))),
            (_, Given::Flag(flag)) => Err(self.expected(flag)),
            (_, Given::Number(n)) => Err(self.expected(n)),
            (_, Given::List(_)) => Err(self.expected("an array")),
        }
    }

    /// The message about a value that is not of this kind.
    pub fn expected(self, found: impl std::fmt::Display) -> String {
        format!("expected {}, found {found}", self.describe())
    }
}

impl Given {
    pub(super) fn text(self) -> String {
        match self {
            Given::Text(text) => text,
            other => unreachable!("checked by the kind of the option: {other:?}"),
        }
    }

    fn path(self) -> PathBuf {
        self.text().into()
    }

    pub(super) fn maybe_path(self) -> Option<PathBuf> {
        Some(self.path()).filter(|path| !path.as_os_str().is_empty())
    }

    pub(super) fn flag(self) -> bool {
        match self {
            Given::Flag(flag) => flag,
            other => unreachable!("checked by the kind of the option: {other:?}"),
        }
    }

    fn number(self) -> u64 {
        match self {
            Given::Number(n) => n,
            other => unreachable!("checked by the kind of the option: {other:?}"),
        }
    }

    pub(super) fn count(self) -> usize {
        usize::try_from(self.number()).unwrap_or(usize::MAX)
    }

    pub(super) fn millis(self) -> Duration {
        Duration::from_millis(self.number())
    }

    pub(super) fn seconds(self) -> Duration {
        Duration::from_secs(self.number())
    }

    pub(super) fn list(self) -> Vec<String> {
        match self {
            Given::List(list) => list,
            other => unreachable!("checked by the kind of the option: {other:?}"),
        }
    }
}

pub(super) const DAY_S: u64 = 24 * 3600;

pub(super) const fn number(unit: &'static str, min: u64, max: u64) -> OptionKind {
    OptionKind::Number { unit, min, max }
}

/// All options, in the order of the documentation.
pub fn all() -> impl Iterator<Item = &'static Opt> + Clone {
    OPTIONS
        .iter()
        .chain(users::OPTIONS)
        .chain(limits::OPTIONS)
        .chain(pages::OPTIONS)
        .chain(mail::OPTIONS)
        .chain(directory::OPTIONS)
}

/// All options except those that are defined in a source file of their own.
const OPTIONS: &[Opt] = &[
    Opt {
        key: "cluster.name",
        kind: OptionKind::Text,
        default: Some("symbolon"),
        meaning: "The cluster's name, the same on every node. Frames of another cluster are refused.",
        set: |s, v| filled(v.text()).map(|text| s.cluster_name = text),
    },
    Opt {
        key: "cluster.issuer",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The issuer identifier (RFC 8414), the same on every node. Empty: http.address, which suits a lone node. In the environment `SYMBOLON_ISSUER` is enough.",
        set: |s, v| origin(v.text(), true).map(|text| s.issuer = text),
    },
    Opt {
        key: "node.name",
        kind: OptionKind::Text,
        default: Some("n1"),
        meaning: "A name for people, in logs, statistics and the node's record.",
        set: |s, v| filled(v.text()).map(|text| s.node_name = text),
    },
    Opt {
        key: "node.data_dir",
        kind: OptionKind::Path,
        default: Some("data"),
        meaning: "Where the database lies. Each node has one of its own.",
        set: |s, v| {
            s.data_dir = v.path();
            Ok(())
        },
    },
    Opt {
        key: "node.identity_file",
        kind: OptionKind::Path,
        default: Some("identity.key"),
        meaning: "The node's private identity, of mode 0600, made by `symbolon init`. Whoever has it is this node.",
        set: |s, v| filled(v.text()).map(|text| s.identity_file = text.into()),
    },
    Opt {
        key: "node.identity_key_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "The key of an identity that `symbolon identity protect` protects, best on another disk. Empty: the systemd credential `symbolon-identity-key`, the variable `SYMBOLON_IDENTITY_KEY`, or the terminal.",
        set: |s, v| {
            s.identity_key_file = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "http.listen",
        kind: OptionKind::Text,
        default: Some("127.0.0.1:8080"),
        meaning: "The IP address and port to listen on.",
        set: |s, v| {
            let text = v.text();
            s.listen = text.parse().map_err(|_| format!("{text:?} is no address such as 127.0.0.1:8080"))?;
            Ok(())
        },
    },
    Opt {
        key: "http.address",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The origin at which peers and browsers reach this node. Empty: made of http.listen, unless that is 0.0.0.0.",
        set: |s, v| origin(v.text(), false).map(|text| s.address = text),
    },
    Opt {
        key: "http.plain",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Plain HTTP instead of TLS: on loopback only, unless http.allow_plain is set.",
        set: |s, v| {
            s.plain = v.flag();
            Ok(())
        },
    },
    Opt {
        key: "http.allow_plain",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Allows plain HTTP on other addresses, for a proxy in front that speaks TLS.",
        set: |s, v| {
            s.allow_plain = v.flag();
            Ok(())
        },
    },
    Opt {
        key: "http.balancers",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "The load balancers in front, as addresses or networks such as `10.0.0.0/8`. Each of their connections has to begin with a PROXY header (version 1 or 2) that names the caller. Connections of others must not.",
        set: |s, v| networks(v).map(|networks| s.callers.balancers = networks),
    },
    Opt {
        key: "http.proxies",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "The proxies in front that end TLS, as addresses or networks. Callers are those whom they name in `X-Forwarded-For`. Whoever is in such a network can name anybody, so it holds proxies alone.",
        set: |s, v| networks(v).map(|networks| s.callers.proxies = networks),
    },
    Opt {
        key: "http.direct",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether all callers reach this node without a proxy. With this, with `balancers` or with `proxies`, wrong passwords are also counted by the address of the caller.",
        set: |s, v| {
            s.callers.are_direct = v.flag();
            Ok(())
        },
    },
    Opt {
        key: "http.drain_s",
        kind: number("seconds", 0, 3600),
        default: Some("0"),
        meaning: "On SIGTERM, `/readyz` says 503 for so long before the node stops to take connections, so that load balancers send callers elsewhere first.",
        set: |s, v| {
            s.drain = v.seconds();
            Ok(())
        },
    },
    Opt {
        key: "tls.cert",
        kind: OptionKind::Path,
        default: Some("tls/server.pem"),
        meaning: "The certificate chain, PEM, the server's own first.",
        set: |s, v| {
            s.tls_cert = v.path();
            Ok(())
        },
    },
    Opt {
        key: "tls.key",
        kind: OptionKind::Path,
        default: Some("tls/server.key"),
        meaning: "The private key of the certificate, PEM (PKCS#8).",
        set: |s, v| {
            s.tls_key = v.path();
            Ok(())
        },
    },
    Opt {
        key: "mtls.listen",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The IP address and port at which clients may show a certificate (RFC 8705), beside http.listen; the certificate of the server is the same. Empty: nowhere.",
        set: |s, v| {
            let text = v.text();
            let address = || text.parse().map_err(|_| format!("{text:?} is no address such as 127.0.0.1:8444"));
            s.mtls_listen = if text.is_empty() { None } else { Some(address()?) };
            Ok(())
        },
    },
    Opt {
        key: "mtls.address",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The origin at which clients reach that port, the same on every node. Empty: the host of the issuer, with the port of mtls.listen.",
        set: |s, v| origin(v.text(), false).map(|text| s.mtls_address = text),
    },
    Opt {
        key: "mtls.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file of the CAs that vouch for the names in certificates of clients, for `tls_client_auth`.",
        set: |s, v| {
            s.mtls_ca = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "mtls.revoked",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file of the revocation lists (X509 CRL) of those CAs. It is taken up as soon as it changes, also for connections that are open.",
        set: |s, v| {
            s.mtls_revoked = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "gossip.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "The certificates, PEM, that sign the TLS certificates of peers. Empty: any certificate counts, since frames between nodes are signed and encrypted by themselves.",
        set: |s, v| {
            s.gossip_ca = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "gossip.interval_ms",
        kind: number("milliseconds", 50, 3_600_000),
        default: Some("2000"),
        meaning: "Between two rounds of the idle schedule. Local changes do not wait for it.",
        set: |s, v| {
            s.gossip.interval = v.millis();
            Ok(())
        },
    },
    Opt {
        key: "gossip.heartbeat_ms",
        kind: number("milliseconds", 50, 3_600_000),
        default: Some("30000"),
        meaning: "A peer that is known to be equal is still asked this often.",
        set: |s, v| {
            s.gossip.heartbeat = v.millis();
            Ok(())
        },
    },
    Opt {
        key: "gossip.fanout",
        kind: number("peers", 1, 64),
        default: Some("3"),
        meaning: "Peers spoken to in one round of the schedule.",
        set: |s, v| {
            s.gossip.fanout = v.count();
            Ok(())
        },
    },
    Opt {
        key: "gossip.debounce_ms",
        kind: number("milliseconds", 0, 10_000),
        default: Some("5"),
        meaning: "A local change waits this long for company before it is pushed.",
        set: |s, v| {
            s.gossip.debounce = v.millis();
            Ok(())
        },
    },
    Opt {
        key: "gossip.round_timeout_ms",
        kind: number("milliseconds", 100, 600_000),
        default: Some("5000"),
        meaning: "How long a round may take before it counts as failed.",
        set: |s, v| {
            s.gossip.round_timeout = v.millis();
            Ok(())
        },
    },
    Opt {
        key: "gossip.max_clock_drift_ms",
        kind: number("milliseconds", 100, 600_000),
        default: Some("10000"),
        meaning: "Peers whose clocks differ by more are refused.",
        set: |s, v| {
            s.gossip.max_clock_drift = v.millis();
            Ok(())
        },
    },
    Opt {
        key: "gossip.remove_horizon_s",
        kind: number("seconds", 60, 3650 * DAY_S),
        default: Some("2592000"),
        meaning: "A removed entry that not every peer acknowledged is forgotten after this; nothing comes back by it.",
        set: |s, v| {
            s.gossip.remove_horizon = v.seconds();
            Ok(())
        },
    },
    Opt {
        key: "gossip.allowed_nodes",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Nodes that may speak, by their ids, their names, or the hosts of their addresses. Empty: every pinned peer.",
        set: |s, v| {
            s.allowed_nodes = v.list().into_iter().collect();
            Ok(())
        },
    },
    Opt {
        key: "gossip.kerberos_realm",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The Kerberos realm whose tickets bring new nodes in, from hosts that gossip.allowed_nodes or the directory names. Only in builds with the feature `kerberos`. Empty: none does.",
        set: |s, v| {
            s.gossip.kerberos_realm = v.text();
            Ok(())
        },
    },
    Opt {
        key: "kubernetes.account",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The service account, as NAMESPACE/NAME, whose pods may join this cluster by a token of theirs. Every pod also needs link.secret_file. Empty: none may.",
        set: |s, v| {
            let account = v.text();
            let parts: Vec<&str> = account.split('/').collect();
            if !account.is_empty() && (parts.len() != 2 || parts.contains(&"")) {
                return Err(format!("takes NAMESPACE/NAME, such as auth/symbolon, not {account:?}"));
            }
            s.kubernetes_account = account;
            Ok(())
        },
    },
    Opt {
        key: "kubernetes.token_file",
        kind: OptionKind::Path,
        default: Some("/var/run/secrets/symbolon/token"),
        meaning: "The token with which this node joins as a pod, from a projected volume with the audience `symbolon`.",
        set: |s, v| {
            s.kubernetes_token_file = v.path();
            Ok(())
        },
    },
    Opt {
        key: "link.listen",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The IP address and port of the replica link, on which members alone speak with each other. Empty: nobody can call this node there. It still calls members that have such a port, and speaks over HTTP with all others.",
        set: |s, v| s.link.set_listen(&v.text()),
    },
    Opt {
        key: "link.address",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The host and port at which other members reach that port. Empty: the host of http.address, with the port of link.listen.",
        set: |s, v| s.link.set_address(v.text()),
    },
    Opt {
        key: "link.mode",
        kind: OptionKind::Choice(&["off", "permissive", "required"]),
        default: Some("off"),
        meaning: "Whether members prove a secret that they share, beside their identities. off: no. permissive: they do, and take members that show none. required: they take nobody without it.",
        set: |s, v| {
            s.link.set_mode(&v.text());
            Ok(())
        },
    },
    Opt {
        key: "link.secret_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "The file with that secret, of mode 0600: what `symbolon cluster secret` prints. The secret itself can be given in the environment, as `SYMBOLON_LINK__SECRET`, and never here.",
        set: |s, v| {
            s.link.secret_file = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "link.previous_secret_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "The file with another secret that is taken too, while the secret changes. In the environment: `SYMBOLON_LINK__PREVIOUS_SECRET`.",
        set: |s, v| {
            s.link.previous_secret_file = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "tokens.access_ttl_s",
        kind: number("seconds", 1, DAY_S),
        default: Some("600"),
        meaning: "Lifetime of access tokens, unless the client has one of its own.",
        set: |s, v| {
            s.tokens.access_ttl = v.seconds();
            Ok(())
        },
    },
    Opt {
        key: "tokens.session_ttl_s",
        kind: number("seconds", 60, 30 * DAY_S),
        default: Some("28800"),
        meaning: "Lifetime of sessions.",
        set: |s, v| {
            s.tokens.session_ttl = v.seconds();
            Ok(())
        },
    },
    Opt {
        key: "tokens.stay_ttl_s",
        kind: number("seconds", 0, MAX_STAY_TTL.as_secs()),
        default: Some("2505600"),
        meaning: "Lifetime of the sessions of people who tick \"Stay signed in\". With 0 the sign-in page has no such box.",
        set: |s, v| {
            s.tokens.stay_ttl = v.seconds();
            Ok(())
        },
    },
    Opt {
        key: "tokens.key_lifetime_s",
        kind: number("seconds", 60, 3650 * DAY_S),
        default: Some("2592000"),
        meaning: "Age at which a signing key is succeeded by the next.",
        set: |s, v| {
            s.tokens.key_lifetime = v.seconds();
            Ok(())
        },
    },
    Opt {
        key: "tokens.jwks_max_age_s",
        kind: number("seconds", 0, DAY_S),
        default: Some("60"),
        meaning: "How long others may cache the JWKS. A rotated key waits this long before it signs.",
        set: |s, v| {
            s.tokens.jwks_max_age = v.seconds();
            Ok(())
        },
    },
    Opt {
        key: "tokens.password_login",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The id of the client whose tokens people get at /api/login, for user name and password alone. Empty: they get none.",
        set: |s, v| {
            s.tokens.password_login = v.text();
            Ok(())
        },
    },
    Opt {
        key: "tokens.id_token_algorithms",
        kind: OptionKind::List,
        default: Some("ES256,RS256"),
        meaning: "Algorithms that ID tokens can be signed with. ES256 is always there. RS256 and EdDSA are for clients that know no ES256, and ML-DSA-44 for those who prepare for quantum computers.",
        set: |s, v| algorithms(&v.list()).map(|algorithms| s.tokens.id_token_algorithms = algorithms),
    },
    Opt {
        key: "tokens.codes",
        kind: OptionKind::Choice(&["eventual", "strict"]),
        default: Some("eventual"),
        meaning: "How a code is used once. eventual: any node gives tokens at once, and two uses void each other when their nodes hear of them. strict: only once a majority of all nodes knows of the use.",
        set: |s, v| {
            s.tokens.strict_codes = v.text() == "strict";
            Ok(())
        },
    },
    Opt {
        key: "clients.registration",
        kind: OptionKind::Choice(&["off", "token", "open"]),
        default: Some("off"),
        meaning: "Who may register apps beside administrators: nobody, whoever has an access token with the scope `register_clients`, or anybody.",
        set: |s, v| {
            s.registration = match v.text().as_str() {
                "open" => Registration::Open,
                "token" => Registration::Token,
                _ => Registration::Off,
            };
            Ok(())
        },
    },
    Opt {
        key: "outgoing.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file of the CAs by which servers of others are known, such as those where apps publish their keys; by default those of the system.",
        set: |s, v| {
            s.outgoing_ca = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "outgoing.private_addresses",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether the node also calls private and loopback addresses that apps name. Only where no app registers itself, or for tests: whoever registers one could reach your network.",
        set: |s, v| {
            s.calls_private_addresses = v.flag();
            Ok(())
        },
    },
];

/// The option of this name.
pub fn find(key: &str) -> Option<&'static Opt> {
    all().find(|option| option.key == key)
}

pub(super) fn filled(text: String) -> Result<String, String> {
    if text.is_empty() { Err("must not be empty".to_owned()) } else { Ok(text) }
}

/// Parses the names of signing algorithms, which must include ES256.
fn algorithms(names: &[String]) -> Result<BTreeSet<JwsAlgorithm>, String> {
    let known = || JwsAlgorithm::ALL.map(JwsAlgorithm::name).join(", ");
    let parse = |name: &String| {
        JwsAlgorithm::parse(name).ok_or_else(|| format!("{name:?} is no algorithm here; there are {}", known()))
    };
    let algorithms = names.iter().map(parse).collect::<Result<BTreeSet<_>, _>>()?;
    match algorithms.contains(&JwsAlgorithm::Es256) {
        true => Ok(algorithms),
        false => Err("must name ES256, which signs for all clients that ask for nothing else".to_owned()),
    }
}

fn networks(given: Given) -> Result<Vec<Network>, String> {
    let wrong = |text: &str| format!("{text:?} is no address, and no network such as 10.0.0.0/8");
    given.list().into_iter().map(|text| Network::parse(&text).ok_or_else(|| wrong(&text))).collect()
}

/// Checks an origin, or, if `path` is true, an issuer, which may have a path.
fn origin(text: String, path: bool) -> Result<String, String> {
    if text.is_empty() {
        return Ok(text);
    }
    let wrong = || format!("{text:?} is no origin such as https://10.0.0.1:8443");
    let uri: hyper::Uri = text.parse().map_err(|_| wrong())?;
    let is_http = matches!(uri.scheme_str(), Some("http" | "https"));
    if !is_http || uri.authority().is_none() || uri.query().is_some() || (!path && uri.path() != "/") {
        return Err(wrong());
    }
    Ok(text.trim_end_matches('/').to_owned())
}
