//! Writes the configuration and users file of a live node, in the documented format.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::{Result, anyhow, bail};
use argon2::password_hash::PasswordHasher;
use toml::{Table, Value};

use super::certificates::Certificates;
use super::cluster::{ClusterLayout, NodeConfigError};
use crate::client::ADMINS;
use crate::plan::Span;

/// The name of the administrator who exists in every live run.
pub const USER: &str = "alice";
pub const PASSWORD: &str = "alice123";
/// The simulator's own administrator, which lets plans revoke all of alice's sessions.
pub(super) const OPERATOR: &str = "operator";

/// The directory, ports and issuer URL that go into the configuration of one node.
pub(super) struct NodeLocation<'a> {
    /// The directory of the run. The files of the node are below it, in a directory with the name of the node.
    pub dir: &'a Path,
    pub name: &'a str,
    pub port: u16,
    /// The port at which peers reach the node: its own port, or that of the proxy in front of it.
    pub advertised_port: u16,
    pub issuer: &'a str,
}

/// The configuration as TOML. Without certificates, the node speaks plain HTTP.
pub(super) fn node_toml(
    location: &NodeLocation<'_>,
    layout: &ClusterLayout,
    certificates: Option<&Certificates>,
) -> Result<String> {
    let (ClusterLayout { gossip, tokens, .. }, home) = (layout, location.dir.join(location.name));
    let scheme = if certificates.is_some() { "https" } else { "http" };
    let ca = certificates.map(|files| path_value(&files.ca_file));
    let tls =
        certificates.map(|files| [("cert", path_value(&files.cert_file)), ("key", path_value(&files.key_file))]);
    let sections = [
        ("cluster", toml_table([("name", "demo".into()), ("issuer", location.issuer.into())])),
        (
            "node",
            toml_table([
                ("name", location.name.into()),
                ("data_dir", path_value(&home.join("data"))),
                ("identity_file", path_value(&home.join("identity.key"))),
            ]),
        ),
        (
            "http",
            toml_table([
                ("listen", format!("127.0.0.1:{}", location.port).into()),
                ("address", format!("{scheme}://127.0.0.1:{}", location.advertised_port).into()),
                ("plain", certificates.is_none().into()),
            ]),
        ),
        ("tls", toml_table(tls.into_iter().flatten())),
        (
            "gossip",
            optional_section([
                ("ca", ca),
                ("interval_ms", gossip.interval.map(milliseconds_value)),
                ("heartbeat_ms", gossip.heartbeat.map(milliseconds_value)),
                ("fanout", gossip.fanout.map(|fanout| Value::Integer(fanout as i64))),
                ("round_timeout_ms", gossip.round_timeout.map(milliseconds_value)),
                ("max_clock_drift_ms", gossip.max_clock_drift.map(milliseconds_value)),
                ("remove_horizon_s", seconds_value("gossip.remove-horizon", gossip.remove_horizon)?),
            ]),
        ),
        (
            "tokens",
            optional_section([
                ("access_ttl_s", seconds_value("tokens.access-ttl", tokens.access_ttl)?),
                ("key_lifetime_s", seconds_value("tokens.key-lifetime", tokens.key_lifetime)?),
                ("jwks_max_age_s", seconds_value("tokens.jwks-max-age", tokens.jwks_max_age)?),
                ("codes", Some(Value::try_from(tokens.codes)?)),
            ]),
        ),
        (
            "users",
            toml_table([("file", path_value(&location.dir.join("users.toml"))), ("admin_group", ADMINS.into())]),
        ),
    ];
    let sections = sections.into_iter().filter(|(_, section)| !section.is_empty());
    Ok(toml::to_string(&sections.map(|(name, section)| (name.to_owned(), section.into())).collect::<Table>())?)
}

fn toml_table(fields: impl IntoIterator<Item = (&'static str, Value)>) -> Table {
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Builds a TOML section from the settings that have a value. The others are left out, and keep their defaults.
fn optional_section(fields: impl IntoIterator<Item = (&'static str, Option<Value>)>) -> Table {
    toml_table(fields.into_iter().filter_map(|(name, value)| Some((name, value?))))
}

fn path_value(path: &Path) -> Value {
    path.to_string_lossy().into_owned().into()
}

fn milliseconds_value(span: Span) -> Value {
    Value::Integer(span.ms() as i64)
}

/// A setting in whole seconds, because a node's configuration takes no fractions of them.
fn seconds_value(key: &str, span: Option<Span>) -> Result<Option<Value>> {
    match span {
        Some(span) if span.ms() % 1000 != 0 => {
            bail!(NodeConfigError(format!("{key} = \"{span}\": live mode requires whole seconds for this option")))
        }
        span => Ok(span.map(|span| Value::Integer(span.0.as_secs() as i64))),
    }
}

/// The users file: alice and the operator, both administrators with one password.
pub(super) fn users_toml() -> Result<String> {
    let mut salt = [0; 16];
    aws_lc_rs::rand::fill(&mut salt).map_err(|_| anyhow!("cannot read from the system's random number generator"))?;
    let hash = argon2::Argon2::default()
        .hash_password_with_salt(PASSWORD.as_bytes(), &salt)
        .map_err(|error| anyhow!("cannot hash the password: {error}"))?;
    let user = |name| format!("[[user]]\nname = \"{name}\"\npassword_hash = \"{hash}\"\ngroups = [\"{ADMINS}\"]\n");
    Ok([USER, OPERATOR].map(user).concat())
}

/// Writes a file that only its owner may read.
pub(super) fn write_private(path: &Path, text: &str) -> Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    Ok(file.write_all(text.as_bytes())?)
}
