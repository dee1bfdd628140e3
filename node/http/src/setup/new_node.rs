//! Generates the files of a new node, for `symbolon init` and the setup page. It never overwrites a file.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use symbolon_base::config::Settings;
use symbolon_base::pki::authority::{self, CertificateAuthority, Validity};
use symbolon_base::ports::Clock as _;
use symbolon_base::runtime::clock::SystemClock;
use zeroize::Zeroizing;

/// The default name of a cluster.
pub const DEFAULT_CLUSTER_NAME: &str = "symbolon";
/// The users file of a node that will join.
pub const EMPTY_USERS_FILE: &str =
    "# This node receives its users from the cluster. Users listed here are imported when the node starts.\n";

/// Values for the configuration of a new node.
pub struct InitialConfig<'a> {
    pub cluster: &'a str,
    /// The issuer identifier, if it is not the node's own address.
    pub issuer: Option<&'a str>,
    /// The node's name.
    pub name: &'a str,
    /// Where it listens.
    pub listen: SocketAddr,
    /// The address at which others reach the node, if it differs from the listen address.
    pub address: Option<&'a str>,
    /// Further lines of the section `http`.
    pub http: &'a str,
}

impl InitialConfig<'_> {
    /// The file `symbolon.toml`.
    pub fn to_toml(&self) -> String {
        let text = |value: &str| toml::Value::String(value.to_owned()).to_string();
        let issuer = match self.issuer {
            Some(issuer) => format!("issuer = {}", text(issuer)),
            None => "# The issuer URL shared by all nodes. Defaults to this node's address, for a single node.\n\
                 # issuer = \"https://id.example.org\""
                .to_owned(),
        };
        let address = match self.address {
            Some(address) => {
                format!("# The URL at which peers and browsers reach this node.\naddress = {}\n", text(address))
            }
            None => String::new(),
        };
        format!(
            "# Symbolon node configuration. For all options, see docs/reference/configuration.md or `symbolon \
             config docs`.\n\
             # Paths are relative to this file. Environment variables such as SYMBOLON_HTTP__LISTEN override it.\n\
             \n\
             [cluster]\n\
             # Must be the same on every node. Messages from other clusters are rejected.\n\
             name = {cluster}\n\
             {issuer}\n\
             \n\
             [node]\n\
             # Display name, used in logs and statistics.\n\
             name = {name}\n\
             # The database directory and the node's private keys. Back up both.\n\
             data_dir = \"data\"\n\
             identity_file = \"identity.key\"\n\
             \n\
             [http]\n\
             listen = {listen}\n\
             {address}{http}\n\
             [tls]\n\
             # Signed by a private CA by default. Replace these files to use your own certificate.\n\
             cert = \"tls/server.pem\"\n\
             key = \"tls/server.key\"\n\
             \n\
             [gossip]\n\
             # Optional CA certificate for verifying peers. Messages between nodes are always signed and \
             encrypted.\n\
             # ca = \"tls/ca.pem\"\n\
             \n\
             [users]\n\
             file = \"users.toml\"\n\
             admin_group = \"admins\"\n",
            cluster = text(self.cluster),
            name = text(self.name),
            listen = text(&self.listen.to_string()),
            http = self.http,
        )
    }
}

/// The users file with an administrator.
pub fn users_toml(name: &str, hash: &str) -> String {
    users_toml_with_group(name, hash, "admins")
}

/// The users file with one member of `admin_group`.
pub(super) fn users_toml_with_group(name: &str, hash: &str, admin_group: &str) -> String {
    format!(
        "# The first users of the cluster. Each is imported once, so editing or removing an entry later has no effect:\n\
         # use `symbolon user set` or `symbolon user delete` instead. To add a user, append an entry with a hash from\n\
         # `symbolon user hash`, then restart the node or send it SIGHUP.\n\n\
         [[user]]\nname = {}\npassword_hash = \"{hash}\"\ngroups = [{}]\n",
        toml::Value::from(name),
        toml::Value::from(admin_group)
    )
}

/// The validity of a new node's certificate, which the node renews by itself.
pub(super) fn initial_certificate_validity() -> Validity {
    authority::validity_from_now(SystemClock::default().now().wall, authority::LIFETIME)
}

/// A new node's CA and server certificates and their keys, in PEM.
pub struct TlsFiles {
    pub ca_cert: String,
    pub ca_key: Zeroizing<String>,
    /// The certificate of the server.
    pub cert: String,
    pub key: Zeroizing<String>,
}

impl TlsFiles {
    /// Makes a certificate for the node's own addresses and the issuer: P-256, valid for one year.
    ///
    /// # Errors
    /// An error of `rcgen`.
    pub fn generate(ca: &CertificateAuthority, name: &str, settings: &Settings) -> Result<TlsFiles, rcgen::Error> {
        let pair = authority::new_key()?;
        let cert = ca.issue(name, authority::node_hosts(settings), &pair, initial_certificate_validity())?;
        let (ca_cert, ca_key) = (ca.certificate.clone(), ca.key());
        Ok(TlsFiles { ca_key, ca_cert, cert, key: Zeroizing::new(pair.serialize_pem()) })
    }

    /// The four files in the directory `tls`, with their modes.
    pub fn files(&self) -> [(&'static str, &str, u32); 4] {
        [
            ("ca.pem", &self.ca_cert, 0o644),
            ("ca.key", &self.ca_key, 0o600),
            ("server.pem", &self.cert, 0o644),
            ("server.key", &self.key, 0o600),
        ]
    }
}

/// Finds an entry that prevents using a directory for a new node. It ignores `lost+found`, which ext4 creates in each
/// volume, the remains of an attempt that was interrupted before it had an identity, and the names in `allowed`.
pub fn conflicting_entry(dir: &Path, allowed: &[&str]) -> Option<PathBuf> {
    let entries = fs::read_dir(dir).ok()?;
    entries.flatten().map(|entry| entry.path()).find(|path| {
        let is_temporary = path.extension().is_some_and(|extension| extension == "new");
        let is_known = ["lost+found"].iter().chain(allowed).any(|name| path.ends_with(name));
        let is_empty_tls = path.ends_with("tls") && path.is_dir() && conflicting_entry(path, &[]).is_none();
        !is_temporary && !is_known && !is_empty_tls
    })
}
