//! Reads secrets that come from editors, pipes and containers. It strips the bytes that those add, and never prints a
//! secret.

use std::fs;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use zeroize::{Zeroize, Zeroizing};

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
}

/// The secret in these bytes: without a byte order mark and without trailing line endings. Text in UTF-16, as the `>`
/// of PowerShell writes it, becomes UTF-8.
pub fn normalize(bytes: &[u8]) -> Zeroizing<Vec<u8>> {
    let from_utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let mut units: Vec<u16> = bytes.as_chunks().0.iter().map(|pair| unit(*pair)).collect();
        let text = String::from_utf16(&units).map(String::into_bytes);
        units.zeroize();
        text.ok()
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => from_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => from_utf16(rest, u16::from_be_bytes),
        _ => None,
    };
    let mut text =
        Zeroizing::new(text.unwrap_or_else(|| bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).to_vec()));
    while text.last().is_some_and(|byte| b"\r\n".contains(byte)) {
        text.pop();
    }
    text
}

/// Reads a secret of at most `max_bytes` from a file that only its owner and group may access. A secret mounted into
/// a container may have any mode, because the mode cannot be changed from inside the container.
///
/// # Errors
/// The file cannot be read, is too long, or is world-readable.
pub fn read(path: &Path, max_bytes: u64) -> Result<Zeroizing<Vec<u8>>, SecretFileError> {
    Ok(normalize(&read_raw(path, max_bytes)?))
}

/// Reads a password with which this node authenticates to another server.
///
/// # Errors
/// A message: an error of [`read`], or the file contains no text.
pub fn read_password(path: &Path) -> Result<Zeroizing<String>, String> {
    let secret = read(path, MAX_PASSWORD_BYTES as u64).map_err(|error| error.to_string())?;
    match std::str::from_utf8(&secret) {
        Ok("") => Err("is empty".to_owned()),
        Ok(password) if password.contains('\0') => {
            Err("contains NUL bytes, as UTF-16 without a byte order mark does: save it as UTF-8".to_owned())
        }
        Ok(password) => Ok(Zeroizing::new(password.to_owned())),
        Err(_) => Err("is not valid UTF-8".to_owned()),
    }
}

/// Reads a secret as [`read`] does, but byte for byte as it was saved.
///
/// # Errors
/// The errors of [`read`].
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

// Released names.
#[doc(hidden)]
pub use self::{normalize as meant, read_password as password, read_raw as saved};
