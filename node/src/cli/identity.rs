//! `symbolon identity`: encrypts the identity file with a key that is stored elsewhere. All commands that need the
//! identity look up that key here.

use std::io::{IsTerminal, stdin};
use std::path::{Path, PathBuf};

use symbolon_core::replica::IdentityKeys;
use zeroize::Zeroizing;

use super::node_user::{with_settings, write_configured};
use super::{Failure, env_var, live, print, prompt_for_password};
use symbolon_server::config::Settings;
use symbolon_server::crypto::identity::{self, ProtectionKey};
use symbolon_server::crypto::{password, provider as crypto, secret_text};
use symbolon_server::storage::privileges::as_caller;

/// The name of the systemd credential.
const SYSTEMD_CREDENTIAL: &str = "symbolon-identity-key";
/// The environment variable that holds the key that protects the identity file.
const KEY_ENV_VAR: &str = "SYMBOLON_IDENTITY_KEY";

#[derive(clap::Subcommand)]
pub(super) enum IdentityCommand {
    /// Encrypt the identity file, or change its encryption key.
    ///
    /// The key is then required to start the node and to run local commands.
    Protect {
        /// Read the new key from this file instead of prompting for it.
        #[arg(long, value_name = "FILE")]
        key_file: Option<PathBuf>,
    },
    /// Decrypt the identity file, and store it unencrypted.
    Unprotect,
}

/// Adds the identity file's protection key to the settings, if the file is protected.
pub(super) fn with_identity_key(mut settings: Settings) -> Result<Settings, Failure> {
    if identity::is_protected(&settings.identity_file) {
        settings.identity_key = find_key(&settings)?;
    }
    Ok(settings)
}

/// Parses the content of an identity file, which may not be at its final path yet.
pub(super) fn parse_identity(bytes: &[u8], settings: &Settings) -> Result<IdentityKeys, Failure> {
    let key = if identity::is_protected_text(bytes) { find_key(settings)? } else { None };
    let keys = identity::parse(&settings.identity_file, bytes, key.as_ref(), &crypto::production());
    keys.map_err(|problem| Failure::Failed(problem.to_string()))
}

/// Looks for the identity file's protection key. `None` if there is none: loading the identity then reports what is
/// missing.
fn find_key(settings: &Settings) -> Result<Option<ProtectionKey>, Failure> {
    if let Some(path) = &settings.identity_key_file {
        return read_key_file("node.identity_key_file", path).map(Some);
    }
    let credential = env_var("CREDENTIALS_DIRECTORY").map(|directory| Path::new(&directory).join(SYSTEMD_CREDENTIAL));
    if let Some(path) = credential.filter(|path| as_caller(|| path.exists())) {
        return as_caller(|| read_key_file(SYSTEMD_CREDENTIAL, &path)).map(Some);
    }
    if let Some(text) = env_var(KEY_ENV_VAR) {
        return parse_protection_key(KEY_ENV_VAR, text.into_bytes().into()).map(Some);
    }
    stdin().is_terminal().then(|| prompt_key(&format!("Key for {}", settings.identity_file.display()))).transpose()
}

fn read_key_file(name: &str, path: &Path) -> Result<ProtectionKey, Failure> {
    let bytes = secret_text::read_raw(path, password::MAX_PASSWORD_BYTES as u64);
    let source = format!("{name}: {}", path.display());
    parse_protection_key(&source, bytes.map_err(|error| Failure::Usage(format!("{source}: {error}")))?)
}

fn prompt_key(prompt: &str) -> Result<ProtectionKey, Failure> {
    let mut typed = prompt_for_password(prompt)?;
    parse_protection_key("the entered key", std::mem::take(&mut *typed).into_bytes().into())
}

fn parse_protection_key(name: &str, bytes: Zeroizing<Vec<u8>>) -> Result<ProtectionKey, Failure> {
    ProtectionKey::new(bytes).map_err(|e| Failure::Usage(format!("{name}: {e}")))
}

pub(super) fn run(command: IdentityCommand, globals: &live::GlobalArgs) -> Result<(), Failure> {
    with_settings(&globals.config_path()?, |settings| rewrite_identity(command, settings))
}

fn rewrite_identity(command: IdentityCommand, settings: Settings) -> Result<(), Failure> {
    let failed = |e: identity::IdentityError| Failure::Failed(e.to_string());
    let (settings, crypto) = (with_identity_key(settings)?, crypto::production());
    let path = &settings.identity_file;
    let keys = identity::load(path, settings.identity_key.as_ref(), &crypto).map_err(failed)?;
    let (new, message) = match command {
        IdentityCommand::Unprotect => (None, "is now unencrypted: anyone who can read it can impersonate this node"),
        IdentityCommand::Protect { key_file } => (
            Some(new_passphrase(key_file.as_deref(), "New key")?),
            "is now encrypted: test the key with `symbolon config check` before you restart the node",
        ),
    };
    write_configured(&settings.file, path, || identity::rewrite(path, &keys, new.as_ref(), &crypto))
        .map_err(failed)?;
    print(&format!("{} {message}\n", path.display()))
}

/// Obtains a new encryption key from `--key-file` or a prompt, and rejects one that is too short.
pub(super) fn new_passphrase(key_file: Option<&Path>, prompt: &str) -> Result<ProtectionKey, Failure> {
    let key = match key_file {
        Some(path) => as_caller(|| read_key_file("--key-file", path))?,
        None => prompt_new_key(prompt)?,
    };
    match key.is_short() {
        true => Err(Failure::Usage("the key is too short to resist guessing: use at least 12 bytes".into())),
        false => Ok(key),
    }
}

/// Obtains an existing file's key from `--key-file` or a prompt.
pub(super) fn existing_passphrase(key_file: Option<&Path>, prompt: &str) -> Result<ProtectionKey, Failure> {
    key_file.map_or_else(|| prompt_key(prompt), |path| read_key_file("--key-file", path))
}

/// Prompts for a new key, twice at a terminal, so that a typo does not make the file unreadable.
fn prompt_new_key(prompt: &str) -> Result<ProtectionKey, Failure> {
    let first = prompt_for_password(prompt)?;
    if stdin().is_terminal() && first != prompt_for_password("Repeat to confirm")? {
        return Err(Failure::Usage("the two entries do not match; nothing was changed".into()));
    }
    parse_protection_key("the new key", first.as_bytes().to_vec().into())
}
