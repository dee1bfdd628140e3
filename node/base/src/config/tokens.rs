//! The options of the sections `tokens`, `clients` and `outgoing`: which tokens apps get, and what apps may do.

use std::collections::BTreeSet;

use symbolon_core::config::{MAX_STAY_TTL, Registration};
use symbolon_core::crypto::JwsAlgorithm;

use super::options::{ConfigOption, DAY_S, OptionKind, number};

/// The options, in the order of the documentation.
pub(super) const OPTIONS: &[ConfigOption] = &[
    ConfigOption {
        key: "tokens.access_ttl_s",
        kind: number("seconds", 1, DAY_S),
        default: Some("600"),
        meaning: "Lifetime of access tokens, unless the client overrides it.",
        set: |s, v| {
            s.tokens.access_ttl = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "tokens.session_ttl_s",
        kind: number("seconds", 60, 30 * DAY_S),
        default: Some("28800"),
        meaning: "Lifetime of sessions.",
        set: |s, v| {
            s.tokens.session_ttl = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "tokens.stay_ttl_s",
        kind: number("seconds", 0, MAX_STAY_TTL.as_secs()),
        default: Some("2505600"),
        meaning: "Lifetime of sessions for users who select \"Stay signed in\". Set it to 0 to remove the checkbox \
                  from the sign-in page.",
        set: |s, v| {
            s.tokens.stay_ttl = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "tokens.key_lifetime_s",
        kind: number("seconds", 60, 3650 * DAY_S),
        default: Some("2592000"),
        meaning: "Age at which a signing key gets a successor. The successor signs 25 hours later, or after \
                  half of this time if that is shorter.",
        set: |s, v| {
            s.tokens.key_lifetime = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "tokens.jwks_max_age_s",
        kind: number("seconds", 0, DAY_S),
        default: Some("60"),
        meaning: "How long clients may cache the JWKS. A rotated key is published for at least this long \
                  before it is used for signing.",
        set: |s, v| {
            s.tokens.jwks_max_age = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "tokens.password_login",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "ID of the client for which `/api/login` issues tokens in exchange for a username and password. If \
                  empty, the endpoint is disabled.",
        set: |s, v| {
            s.tokens.password_login = v.into_text();
            Ok(())
        },
    },
    ConfigOption {
        key: "tokens.id_token_algorithms",
        kind: OptionKind::List,
        default: Some("ES256,RS256"),
        meaning: "Signing algorithms available for ID tokens. ES256 is required. RS256 and EdDSA are for clients \
                  that do not support ES256, and ML-DSA-44 provides post-quantum signatures.",
        set: |s, v| parse_algorithms(&v.into_list()).map(|algorithms| s.tokens.id_token_algorithms = algorithms),
    },
    ConfigOption {
        key: "tokens.codes",
        kind: OptionKind::Choice(&["eventual", "strict"]),
        default: Some("eventual"),
        meaning: "How nodes ensure that an authorization code is used only once. `eventual`: any node issues tokens \
                  immediately, and if a code is used twice, the tokens issued for both uses are revoked once the nodes \
                  sync. `strict`: tokens are issued only after a quorum of nodes has recorded the use.",
        set: |s, v| {
            s.tokens.strict_codes = v.into_text() == "strict";
            Ok(())
        },
    },
    ConfigOption {
        key: "clients.registration",
        kind: OptionKind::Choice(&["off", "token", "open"]),
        default: Some("off"),
        meaning: "Access to dynamic client registration. `off`: only administrators can create apps. `token`: \
                  registration requires an access token with the scope `register_clients`. `open`: registration \
                  requires no authentication.",
        set: |s, v| {
            s.registration = match v.into_text().as_str() {
                "open" => Registration::Open,
                "token" => Registration::Token,
                _ => Registration::Off,
            };
            Ok(())
        },
    },
    ConfigOption {
        key: "outgoing.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file with the CA certificates used to verify external servers, such as those that host an \
                  app's JWKS. Defaults to the system trust store.",
        set: |s, v| {
            s.outgoing_ca = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "outgoing.private_addresses",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Allow requests to private and loopback addresses in the URLs of apps that registered themselves. \
                  Such an app can then reach your internal network (SSRF). URLs that an administrator configured \
                  may always be private.",
        set: |s, v| {
            s.calls_private_addresses = v.into_bool();
            Ok(())
        },
    },
];

/// Parses the names of signing algorithms, which must include ES256.
fn parse_algorithms(names: &[String]) -> Result<BTreeSet<JwsAlgorithm>, String> {
    let known = || JwsAlgorithm::ALL.map(JwsAlgorithm::name).join(", ");
    let parse = |name: &String| {
        JwsAlgorithm::parse(name)
            .ok_or_else(|| format!("{name:?} is not a supported algorithm; expected one of {}", known()))
    };
    let algorithms = names.iter().map(parse).collect::<Result<BTreeSet<_>, _>>()?;
    match algorithms.contains(&JwsAlgorithm::Es256) {
        true => Ok(algorithms),
        false => Err("must include ES256, the default signing algorithm".to_owned()),
    }
}
