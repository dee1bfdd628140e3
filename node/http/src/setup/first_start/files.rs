//! Makes the files of a new node from the setup form. They are written into a staging directory, which is renamed in
//! one step, and then moved to their places. After an interruption there is either no node yet, or one that the next
//! start finishes.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::Path;

use rcgen::KeyPair;
use symbolon_base::acme::AcmeSection;
use symbolon_base::config::options::{self, OptionValue};
use symbolon_base::config::{self, Settings};
use symbolon_base::crypto::identity::{self, write_atomically, write_new};
use symbolon_base::files::sync_dir;
use symbolon_base::formats::urls::origin_of;
use symbolon_base::permissions::create_node_dir;
use symbolon_base::pki::authority::{CA_KEY_FILE, CertificateAuthority, node_hosts};
use symbolon_base::ports::Clock as _;
use symbolon_base::runtime::clock::SystemClock;
use symbolon_core::replica::IdentityKeys;
use zeroize::Zeroizing;

use super::{CONFIG_FILE, Environment, PendingSetup, format_problems, link};
use crate::setup::new_node::{
    EMPTY_USERS_FILE, InitialConfig, TlsFiles, initial_certificate_validity, users_toml_with_group,
};

/// The staging directory, while its files are being written.
const STAGING_DIR: &str = "setup.new";
/// The directory with the files of a new node, once all of them are complete.
pub(super) const COMMITTED_DIR: &str = "setup.done";

/// Where the users of a new node come from.
pub(super) enum UserSource<'a> {
    Administrator {
        name: &'a str,
        hash: &'a str,
        /// Whether the administrator chose ACME and accepted the CA's terms.
        uses_acme: bool,
        /// The node's own address, if the administrator entered one.
        node_address: Option<&'a str>,
    },
    /// The node joins the cluster of this name, and gets its users from that cluster.
    Invited { cluster: &'a str, invitation: &'a str },
}

fn path_error(path: &Path) -> impl Fn(io::Error) -> String {
    let path = path.display().to_string();
    move |problem| format!("{path}: {problem}")
}

impl PendingSetup {
    /// Creates a cluster CA and a server certificate, unless a certificate exists or the configuration names another
    /// path. Returns true if the node uses its own CA.
    pub(super) fn make_certificate(&self) -> Result<bool, String> {
        let (tls, Settings { tls_cert, tls_key, .. }) = (self.dir.join("tls"), &self.settings);
        let are_default = *tls_cert == tls.join("server.pem") && *tls_key == tls.join("server.key");
        if !are_default || tls_cert.exists() || tls_key.exists() {
            return Ok(are_default && tls.join(CA_KEY_FILE).exists());
        }
        let failed = |problem: rcgen::Error| format!("cannot create the certificate: {problem}");
        let ca = match &self.settings.tls_ca_dir {
            Some(dir) => CertificateAuthority::read_configured(dir)?,
            None => CertificateAuthority::generate_at(SystemClock::default().now().wall).map_err(failed)?,
        };
        let pems = TlsFiles::generate(&ca, &self.settings.node_name, &self.settings).map_err(failed)?;
        let staging = self.dir.join("tls.new");
        recreate_dir(&staging).map_err(path_error(&staging))?;
        pems.files().into_iter().try_for_each(|(name, text, mode)| {
            write_new(&staging.join(name), text.as_bytes(), mode).map_err(path_error(&staging))
        })?;
        fs::set_permissions(&staging, fs::Permissions::from_mode(0o755)).map_err(path_error(&staging))?;
        // The rename also replaces an empty directory, but never one with content.
        fs::rename(&staging, &tls).map_err(path_error(&tls))?;
        Ok(true)
    }

    /// Stages the new node's files, commits them, and moves them into place.
    pub(super) fn create_node(&self, origin: UserSource<'_>, issuer: &str) -> Result<(), String> {
        if self.dir.join(COMMITTED_DIR).exists() {
            // An earlier attempt made the node, but could not move its files to their places.
            return install_staged_files(&self.dir, &self.environment);
        }
        let cluster = match &origin {
            UserSource::Administrator { .. } => &self.settings.cluster_name,
            UserSource::Invited { cluster, .. } => *cluster,
        };
        let mut config = self.config_text(cluster, issuer, &origin);
        if let UserSource::Administrator { uses_acme: true, .. } = origin {
            // This includes the environment's options, so the file names the CA whose terms were accepted.
            let mut section = AcmeSection::from_settings(&self.settings);
            section.set("enabled", true);
            section.set("accept_terms", true);
            config += &section.to_toml();
        }
        let settings = match self.has_config {
            true => self.settings.clone(),
            false => config::parse(&self.dir.join(CONFIG_FILE), &config, self.environment.clone())
                .map_err(format_problems)?,
        };
        let staging = self.dir.join(STAGING_DIR);
        recreate_dir(&staging).map_err(path_error(&staging))?;
        let write = |name: &str, text: &str, mode: u32| {
            write_new(&staging.join(name), text.as_bytes(), mode).map_err(path_error(&staging.join(name)))
        };
        identity::create(&staging.join("identity.key"), &IdentityKeys::generate(&self.crypto))
            .map_err(|e| e.to_string())?;
        match origin {
            UserSource::Administrator { name, hash, .. } => {
                write("users.toml", &users_toml_with_group(name, hash, &settings.admin_group), 0o600)?;
            }
            UserSource::Invited { invitation, .. } => {
                write("users.toml", EMPTY_USERS_FILE, 0o600)?;
                write("identity.invitation", &format!("{}\n", invitation.trim()), 0o600)?;
            }
        }
        if !self.has_config {
            write(CONFIG_FILE, &config, 0o600)?;
        }
        if let Some(certificate) = self.certificate_for(&settings)? {
            write("server.pem", &certificate, 0o644)?;
        }
        // This rename is the commit point: after it, the next start completes an interrupted setup.
        fs::rename(&staging, self.dir.join(COMMITTED_DIR)).map_err(path_error(&staging))?;
        sync_dir(&self.dir).map_err(path_error(&self.dir))?;
        install_staged_files(&self.dir, &self.environment)
    }

    /// The configuration of the node. Options of `http` that the environment sets are written into it, too, because commands of another user on
    /// this machine do not have this environment.
    fn config_text(&self, cluster: &str, issuer: &str, origin: &UserSource<'_>) -> String {
        let Settings { node_name, listen, address, .. } = &self.settings;
        let issuer_origin = origin_of(issuer);
        let address = match origin {
            UserSource::Administrator { node_address: Some(entered), .. } => Some(*entered),
            _ if self.is_set("http.address") => Some(&**address),
            // A single node can use the issuer's origin. Inviting a second node offers to correct that.
            UserSource::Administrator { .. } => listen.ip().is_unspecified().then_some(&*issuer_origin),
            UserSource::Invited { .. } => None,
        };
        let http = http_config_lines(&self.settings);
        InitialConfig { cluster, issuer: Some(issuer), name: node_name, listen: *listen, address, http: &http }
            .to_toml()
    }

    /// A new certificate from the node's own CA, if the current one does not cover all of the node's hosts.
    fn certificate_for(&self, settings: &Settings) -> Result<Option<String>, String> {
        let (tls, known) = (self.dir.join("tls"), node_hosts(&self.settings));
        let is_ours = settings.tls_cert == tls.join("server.pem") && tls.join(CA_KEY_FILE).exists();
        if !is_ours || node_hosts(settings).iter().all(|host| known.contains(host)) {
            return Ok(None);
        }
        let failed = |problem: rcgen::Error| format!("cannot create the certificate: {problem}");
        let key = Zeroizing::new(fs::read_to_string(&settings.tls_key).map_err(path_error(&settings.tls_key))?);
        let pair = KeyPair::from_pem(&key).map_err(failed)?;
        let ca = CertificateAuthority::read(&tls)?;
        ca.issue(&settings.node_name, node_hosts(settings), &pair, initial_certificate_validity())
            .map(Some)
            .map_err(failed)
    }
}

/// Options of the section `http` that differ from their defaults, as lines.
fn http_config_lines(settings: &Settings) -> String {
    let lines = options::all().filter_map(|option| {
        let name = option.key.strip_prefix("http.").filter(|name| !["listen", "address"].contains(name))?;
        let given = settings.given.get(option.key)?;
        let default = option.default.and_then(|default| option.kind.parse(default).ok());
        let value = match given {
            OptionValue::Text(text) => toml::Value::String(text.clone()),
            OptionValue::Flag(flag) => toml::Value::Boolean(*flag),
            OptionValue::Number(number) => toml::Value::Integer(i64::try_from(*number).ok()?),
            OptionValue::List(items) => toml::Value::from(items.clone()),
        };
        (Some(given) != default.as_ref()).then(|| format!("{name} = {value}\n"))
    });
    lines.collect()
}

/// Makes an empty directory that only its owner can read, replacing whatever an interrupted process left.
fn recreate_dir(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(problem) if problem.kind() != io::ErrorKind::NotFound => return Err(problem),
        _ => {}
    }
    DirBuilder::new().mode(0o700).create(path)
}

/// Moves the staged files of a new node, if any, to their final paths. The identity comes last.
pub(super) fn install_staged_files(dir: &Path, environment: &Environment) -> Result<(), String> {
    let committed = dir.join(COMMITTED_DIR);
    if !committed.exists() {
        return Ok(());
    }
    let path = dir.join(CONFIG_FILE);
    move_into_place(&committed.join(CONFIG_FILE), &path)?;
    let settings = config::read(&path, environment.clone()).map_err(format_problems)?;
    move_into_place(&committed.join("server.pem"), &settings.tls_cert)?;
    if let Some(users) = &settings.users_file {
        move_into_place(&committed.join("users.toml"), users)?;
    }
    move_into_place(&committed.join("identity.invitation"), &settings.invitation_file())?;
    move_into_place(&committed.join("identity.key"), &settings.identity_file)?;
    // The new names are synced to the disk before the old ones are removed.
    sync_dir(dir).map_err(path_error(dir))?;
    match fs::remove_file(dir.join(link::KEY_FILE)) {
        Err(problem) if problem.kind() != io::ErrorKind::NotFound => return Err(path_error(dir)(problem)),
        _ => {}
    }
    fs::remove_dir_all(&committed).map_err(path_error(&committed))
}

/// Moves a file from the staging directory to its final path, unless it was moved already. Only a certificate may
/// overwrite another file.
fn move_into_place(from: &Path, to: &Path) -> Result<(), String> {
    if !from.exists() {
        return Ok(());
    }
    if let Some(parent) = to.parent() {
        create_node_dir(parent).map_err(path_error(parent))?;
    }
    let is_certificate = from.ends_with("server.pem");
    if (is_certificate || !to.exists()) && fs::rename(from, to).is_ok() {
        return Ok(());
    }
    // The destination is on another volume, or exists already.
    let bytes = Zeroizing::new(fs::read(from).map_err(path_error(from))?);
    if fs::read(to).is_ok_and(|existing| existing == *bytes) {
        return Ok(());
    }
    let mode = fs::metadata(from).map_err(path_error(from))?.permissions().mode() & 0o777;
    let written = if is_certificate { write_atomically(to, &bytes, mode) } else { write_new(to, &bytes, mode) };
    written.map_err(path_error(to))
}
