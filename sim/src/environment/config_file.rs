//! The configuration file of the nodes that run the mixed workload. The production parser reads it.

use std::path::Path;

use symbolon_core::config::{Config, TokenConfig};
use symbolon_server::config::{self, Settings};

const CONFIG_TOML: &str = r#"
cluster = { name = "whole", issuer = "https://issuer.example" }
http = { plain = true }
users = { helper_group = "helpers" }
clients = { registration = "token" }
tokens = { password_login = "wiki" }

[[upstream]]
name = "sso"
issuer = "https://sso.example"
client_id = "symbolon"
new_users = true
trust_email = true
groups = ["support = helpers", "operators = admins"]
"#;

/// A node's settings, with further environment variables.
pub(crate) fn parse_settings(node: &str, extra_env: &[(&str, &str)]) -> Settings {
    let own = [("SYMBOLON_NODE__NAME", node), ("SYMBOLON_UPSTREAM__SSO__CLIENT_SECRET", "a secret")];
    let environment = own.iter().chain(extra_env).map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    config::parse(Path::new("symbolon.toml"), CONFIG_TOML, environment).expect("the configuration is valid")
}

/// Takes what the file sets from `settings`, and what a plan varies or the simulator replaces from `planned`.
pub(crate) fn merge_with_planned(settings: &Settings, planned: Config) -> Config {
    let Config { address, link_address, gossip, tokens, cluster_key, directory, certificates_at, .. } = planned;
    let read = settings.replica_config(planned.users, None);
    let tokens = TokenConfig { password_login: read.tokens.password_login.clone(), ..tokens };
    Config { address, link_address, gossip, tokens, cluster_key, directory, certificates_at, ..read }
}
