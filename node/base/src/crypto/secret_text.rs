//! Reads secrets that come from editors, pipes and containers. It strips the bytes that those add, and never prints a
//! secret.

use std::fs;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use symbolon_core::text::{self, Undecodable};
use zeroize::Zeroizing;

use crate::crypto::password::MAX_PASSWORD_BYTES;

/// Where Docker mounts secrets.
const DOCKER_SECRETS_DIR: &str = "/run/secrets/";
/// The directory to which the symlinks of a mounted Kubernetes secret point.
const KUBERNETES_DATA_DIR: &str = "..data/";

/// Why a secret file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SecretFileError {
    /// The file cannot be read.
    #[error("{0}")]
    Io(#[from] std::io::Error),
    /// The secret's file is world-readable.
    #[error("has mode {0:03o}, so other users can access the secret: run chmod 600 on it")]
    Mode(u32),
    /// The file is too long to be a secret.
    #[error("is larger than {0} bytes")]
    Long(u64),
    /// The file is not text.
    #[error(transparent)]
    Encoding(#[from] Undecodable),
}

const LINE_ENDINGS: [char; 2] = ['\r', '\n'];

/// The secret in the value of an option. A shell that substitutes a file's contents passes on the byte order mark and
/// the line endings, which are not part of the secret.
pub(crate) fn trim_value(value: &str) -> &str {
    value.strip_prefix('\u{feff}').unwrap_or(value).trim_end_matches(LINE_ENDINGS)
}

/// The text in these bytes, without trailing line endings.
///
/// # Errors
/// The bytes are not text.
pub fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, Undecodable> {
    let mut secret = Zeroizing::new(text::decode(bytes)?.into_owned());
    let length = secret.trim_end_matches(LINE_ENDINGS).len();
    secret.truncate(length);
    Ok(secret)
}

/// The key material in these bytes, without trailing line endings. Unlike a password, a key may be random bytes, which
/// cannot be saved in another encoding without losing what the key protects.
///
/// # Errors
/// The bytes start with a byte order mark, but are not text.
pub(crate) fn key_material(bytes: &[u8]) -> Result<Zeroizing<Vec<u8>>, Undecodable> {
    if text::has_byte_order_mark(bytes) {
        return decode(bytes).map(|key| Zeroizing::new(key.as_bytes().to_vec()));
    }
    Ok(Zeroizing::new(without_line_endings(bytes).to_vec()))
}

pub(crate) fn without_line_endings(mut bytes: &[u8]) -> &[u8] {
    while let [rest @ .., b'\r' | b'\n'] = bytes {
        bytes = rest;
    }
    bytes
}

/// Reads a secret of at most `max_bytes` from a file that only its owner and group may access. A secret mounted into
/// a container may have any mode, because the mode cannot be changed from inside the container.
///
/// # Errors
/// The file cannot be read, is too long, is world-readable, or is not text.
pub fn read(path: &Path, max_bytes: u64) -> Result<Zeroizing<String>, SecretFileError> {
    Ok(decode(&read_raw(path, max_bytes)?)?)
}

/// Reads a password with which this node authenticates to another server.
///
/// # Errors
/// A message: an error of [`read`], or the file is empty.
pub fn read_password(path: &Path) -> Result<Zeroizing<String>, String> {
    let password = read(path, MAX_PASSWORD_BYTES as u64).map_err(|error| error.to_string())?;
    if password.is_empty() { Err("is empty".to_owned()) } else { Ok(password) }
}

/// Reads a secret as [`read`] does, but byte for byte as it was saved.
///
/// # Errors
/// The file cannot be read, is too long, or is world-readable.
pub fn read_raw(path: &Path, max_bytes: u64) -> Result<Zeroizing<Vec<u8>>, SecretFileError> {
    let metadata = fs::metadata(path)?;
    let mode = metadata.permissions().mode() & 0o777;
    // Only regular files are checked, so that a secret can come from a pipe.
    if metadata.is_file() && mode & 0o007 != 0 && !is_container_secret(path, mode) {
        return Err(SecretFileError::Mode(mode));
    }
    read_limited(path, max_bytes)?.ok_or(SecretFileError::Long(max_bytes))
}

/// Reads a file, or returns `None` if it exceeds `max_bytes`. The limit applies while reading, because pipes and
/// devices report a length of zero.
pub(crate) fn read_limited(path: &Path, max_bytes: u64) -> std::io::Result<Option<Zeroizing<Vec<u8>>>> {
    let file = fs::File::open(path)?;
    // A buffer that grows would leave copies of the secret in freed memory.
    let capacity = file.metadata()?.len().max(MAX_PASSWORD_BYTES as u64).min(max_bytes) + 1;
    let mut bytes = Zeroizing::new(Vec::with_capacity(capacity as usize));
    let length = file.take(max_bytes.saturating_add(1)).read_to_end(&mut bytes)?;
    Ok((length as u64 <= max_bytes).then_some(bytes))
}

/// Whether the file is a container secret: it is read-only, or it is where Docker and Kubernetes mount secrets.
fn is_container_secret(path: &Path, mode: u32) -> bool {
    let link_target: Option<PathBuf> = fs::read_link(path).ok();
    mode & 0o222 == 0
        || path.starts_with(DOCKER_SECRETS_DIR)
        || link_target.is_some_and(|target| target.starts_with(KUBERNETES_DATA_DIR))
}
