//! The options of the section `link`: the dedicated port for traffic between cluster members, and the sources of its
//! shared secrets.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use hyper::http::uri::Authority;
use symbolon_core::link::{InvalidSecret, Secret, SecretMode, Secrets};

use crate::crypto::secret_text;
use crate::formats::urls;

/// The longest secret that is read, in bytes.
pub const MAX_SECRET_BYTES: u64 = 4096;

#[derive(Clone, Debug, Default)]
pub struct LinkSettings {
    pub listen: Option<SocketAddr>,
    pub address: String,
    pub mode: SecretMode,
    pub secret_file: Option<PathBuf>,
    pub previous_secret_file: Option<PathBuf>,
    /// The secrets from environment variables, which take precedence over the files.
    pub(super) secret: Option<Secret>,
    pub(super) previous_secret: Option<Secret>,
}

/// Why the secrets of the link cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The file cannot be used.
    #[error("{key}: {path}: {flaw}", path = path.display())]
    File {
        /// The configuration key that names the secret's file.
        key: &'static str,
        path: PathBuf,
        flaw: secret_text::SecretFileError,
    },
    /// The file does not contain a valid secret.
    #[error("{key}: {path}: {flaw}", path = path.display())]
    Secret {
        /// The configuration key that names the secret's file.
        key: &'static str,
        path: PathBuf,
        flaw: InvalidSecret,
    },
    /// The secrets conflict with each other or with the mode.
    #[error("link.mode, link.secret_file and link.previous_secret_file: {0}")]
    Together(InvalidSecret),
}

impl LinkSettings {
    /// Reads the secrets.
    ///
    /// # Errors
    /// A file that cannot be read, or that others can read; a short secret; secrets that contradict each other. These
    /// are errors even while the mode is off.
    pub fn load_secrets(&self) -> Result<Secrets, SecretError> {
        let read = |from_env: &Option<Secret>, key, path: &Option<PathBuf>| match (from_env, path) {
            (Some(secret), _) => Ok(Some(secret.clone())),
            (None, Some(path)) => read_secret_file(key, path).map(Some),
            (None, None) => Ok(None),
        };
        let current = read(&self.secret, "link.secret_file", &self.secret_file)?;
        let previous = read(&self.previous_secret, "link.previous_secret_file", &self.previous_secret_file)?;
        Secrets::new(self.mode, current, previous).map_err(SecretError::Together)
    }

    pub(super) fn set_listen(&mut self, text: &str) -> Result<(), String> {
        let address = || {
            text.parse().map_err(|_| {
                format!("{text:?} is not a valid IP address and port; expected a value such as 127.0.0.1:8445")
            })
        };
        self.listen = if text.is_empty() { None } else { Some(address()?) };
        Ok(())
    }

    pub(super) fn set_address(&mut self, text: String) -> Result<(), String> {
        let authority = text.parse::<Authority>().ok();
        let is_valid = authority.is_some_and(|authority| authority.port_u16().is_some() && !text.contains('@'));
        if !text.is_empty() && !is_valid {
            return Err(format!("{text:?} is not a valid host and port; expected a value such as 10.0.0.1:8445"));
        }
        self.address = text;
        Ok(())
    }

    pub(super) fn set_mode(&mut self, mode: &str) {
        self.mode = match mode {
            "required" => SecretMode::Required,
            "permissive" => SecretMode::Permissive,
            _ => SecretMode::Off,
        };
    }

    /// Takes a secret from an environment variable. Messages about it never contain the secret.
    pub(super) fn set_secret(&mut self, name: &str, value: &str) -> Option<Result<(), String>> {
        let authority = match name {
            "link.secret" => &mut self.secret,
            "link.previous_secret" => &mut self.previous_secret,
            _ => return None,
        };
        let secret =
            Secret::new(secret_text::trim_value(value).trim_ascii().as_bytes()).map_err(|error| error.to_string());
        Some(secret.map(|secret| *authority = Some(secret)))
    }

    /// Fills in the address at which peers reach the link port, from the node's origin.
    pub(super) fn fill_default_address(&mut self, origin: &str) {
        let Some(listen) = self.listen else { return self.address.clear() };
        if self.address.is_empty() {
            let host = urls::parsed_host(origin);
            let host = host.unwrap_or_else(|| listen.ip().to_string());
            self.address = format!("{host}:{}", listen.port());
        }
    }

    /// The settings after a reload. A running node applies everything but the port.
    pub(super) fn after_reload(&self, new: LinkSettings) -> LinkSettings {
        LinkSettings { listen: self.listen, address: self.address.clone(), ..new }
    }
}

fn read_secret_file(key: &'static str, path: &Path) -> Result<Secret, SecretError> {
    let bytes = secret_text::read_raw(path, MAX_SECRET_BYTES).and_then(|raw| Ok(secret_text::key_material(&raw)?));
    let bytes = bytes.map_err(|error| SecretError::File { key, path: path.to_owned(), flaw: error })?;
    Secret::new(bytes.trim_ascii()).map_err(|error| SecretError::Secret { key, path: path.to_owned(), flaw: error })
}
