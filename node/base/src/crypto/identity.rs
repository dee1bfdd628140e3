//! Reads and writes the identity file, which contains a node's private keys. `symbolon init` creates it, and it is
//! rewritten only when the operator encrypts or decrypts it. A damaged file is an error and is never replaced.

use std::fmt;
use std::fs::{self, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use sha2::{Digest, Sha256};
use symbolon_core::crypto::{Crypto, Secret32};
use symbolon_core::replica::IdentityKeys;
use zeroize::Zeroizing;

use crate::crypto::password::{MAX_PASSWORD_BYTES, derive_key, new_kdf_params};
use crate::crypto::secret_text;
use crate::files::{inherit_owner, sync_parent_dir};
use crate::permissions::OTHERS_BITS;

const HEADER: &str = "symbolon-identity-v1";
/// The first line of an encrypted identity file. The second line has the key derivation parameters, and the third the
/// ciphertext.
const PROTECTED_HEADER: &str = "symbolon-identity-v2";
const CHECKSUM_BYTES: usize = 8;
/// The longest file that is read, in bytes. A valid one is much shorter.
const MAX_FILE_BYTES: u64 = 4096;
/// The length in bytes below which a key counts as short. An attacker with the disk can guess keys offline.
const MIN_KEY_BYTES: usize = 12;

/// The reason why the identity cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// An error of the file system.
    #[error("node.identity_file: {path}: {source}", path = path.display())]
    Io {
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Users outside the file's group may access the file.
    #[error(
        "node.identity_file: {path} has mode {mode:03o} but contains private keys: run chmod 600 on it",
        path = path.display()
    )]
    Mode {
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The file does not have the content that `init` wrote.
    #[error(
        "node.identity_file: {path} is damaged: restore it from a backup, or create a new node with \
         `symbolon init`",
        path = path.display()
    )]
    Damaged { path: PathBuf },
    /// The file is encrypted, and no key was provided.
    #[error(
        "node.identity_file: {path} is encrypted, but no key was provided: set node.identity_key_file, the systemd \
         credential symbolon-identity-key or the environment variable SYMBOLON_IDENTITY_KEY, or enter the key at a \
         terminal",
        path = path.display()
    )]
    Locked { path: PathBuf },
    /// The file is protected by another key.
    #[error("node.identity_file: {path} cannot be decrypted with the provided key", path = path.display())]
    WrongKey { path: PathBuf },
    /// The key or passphrase cannot be used.
    #[error("invalid key or passphrase: {0}")]
    Key(String),
}

/// The key that protects an identity file: a passphrase, or the content of a file of random letters.
#[derive(Clone)]
pub struct ProtectionKey {
    normalized: Zeroizing<Vec<u8>>,
    /// The key with its file's byte order mark, if there was one. Older builds treated the mark as part of the key.
    raw: Option<Zeroizing<Vec<u8>>>,
}

impl ProtectionKey {
    /// Takes a key as it was typed or read. A byte order mark and trailing line endings, which editors add, are
    /// ignored.
    ///
    /// # Errors
    /// The key is empty or too long, or is not the text that its byte order mark declares.
    pub fn new(bytes: Zeroizing<Vec<u8>>) -> Result<ProtectionKey, IdentityError> {
        let normalized = secret_text::key_material(&bytes).map_err(|error| IdentityError::Key(error.to_string()))?;
        let raw = Zeroizing::new(secret_text::without_line_endings(&bytes).to_vec());
        let raw = Some(raw).filter(|raw| *raw != normalized);
        match (1..=MAX_PASSWORD_BYTES).contains(&normalized.len()) {
            true => Ok(ProtectionKey { normalized, raw }),
            false => Err(IdentityError::Key(format!("must be 1 to {MAX_PASSWORD_BYTES} bytes long"))),
        }
    }

    /// Derives a secret for encrypting other data from this key, using parameters from [`new_kdf_params`].
    ///
    /// # Errors
    /// The parameters are malformed, or cost too much.
    pub fn derive_secret(&self, derivation: &str) -> Result<Secret32, IdentityError> {
        derive_key(&self.normalized, derivation).map_err(IdentityError::Key)
    }

    /// Whether the key is short enough for an attacker with the disk to guess it offline.
    pub fn is_short(&self) -> bool {
        self.normalized.len() < MIN_KEY_BYTES
    }
}

impl fmt::Debug for ProtectionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key")
    }
}

/// Whether the identity file is protected by a key. False for an unreadable file; [`load`] reports that error.
pub fn is_protected(path: &Path) -> bool {
    let mut prefix = [0; PROTECTED_HEADER.len()];
    fs::File::open(path).and_then(|mut file| file.read_exact(&mut prefix)).is_ok()
        && prefix == *PROTECTED_HEADER.as_bytes()
}

/// Whether this is the content of an identity file that is protected by a key.
pub fn is_protected_text(bytes: &[u8]) -> bool {
    bytes.starts_with(PROTECTED_HEADER.as_bytes())
}

/// Reads the identity. The key is used only if the file is protected. The file's group may have access, because that is
/// how a node reads a file that another user owns.
pub fn load(path: &Path, key: Option<&ProtectionKey>, crypto: &Crypto) -> Result<IdentityKeys, IdentityError> {
    let io = |source| IdentityError::Io { path: path.to_owned(), source };
    let metadata = fs::metadata(path).map_err(io)?;
    let mode = metadata.permissions().mode() & 0o777;
    if mode & OTHERS_BITS != 0 {
        return Err(IdentityError::Mode { path: path.to_owned(), mode });
    }
    let bytes = secret_text::read_limited(path, MAX_FILE_BYTES).map_err(io)?;
    parse(path, &bytes.ok_or_else(|| IdentityError::Damaged { path: path.to_owned() })?, key, crypto)
}

/// The identity in the bytes of the file at `path`.
pub fn parse(
    path: &Path,
    bytes: &[u8],
    key: Option<&ProtectionKey>,
    crypto: &Crypto,
) -> Result<IdentityKeys, IdentityError> {
    let damaged = || IdentityError::Damaged { path: path.to_owned() };
    let text = str::from_utf8(bytes).map_err(|_| damaged())?;
    let (head, body) = text.trim_end().rsplit_once('\n').ok_or_else(damaged)?;
    let body = Zeroizing::new(STANDARD_NO_PAD.decode(body).map_err(|_| damaged())?);
    let (body, checksum) = body.split_last_chunk::<CHECKSUM_BYTES>().ok_or_else(damaged)?;
    // The checksum distinguishes a damaged file from a wrong key.
    if checksum != &self::checksum(body) {
        return Err(damaged());
    }
    let derivation = match head.split_once('\n') {
        None if head == HEADER => return IdentityKeys::from_bytes(crypto, body).ok_or_else(damaged),
        Some((PROTECTED_HEADER, derivation)) => derivation,
        _ => return Err(damaged()),
    };
    let key = key.ok_or_else(|| IdentityError::Locked { path: path.to_owned() })?;
    let (nonce, ciphertext) = body.split_first_chunk().ok_or_else(damaged)?;
    // An older build may have encrypted the file with the raw form of the key.
    for candidate in [&key.normalized].into_iter().chain(&key.raw) {
        let derived = derive_key(candidate, derivation).map_err(|_| damaged())?;
        if let Some(plaintext) = crypto.aead.open(&derived, nonce, head.as_bytes(), ciphertext) {
            return IdentityKeys::from_bytes(crypto, &plaintext).ok_or_else(damaged);
        }
    }
    Err(IdentityError::WrongKey { path: path.to_owned() })
}

/// Writes a new identity durably. Fails if the file exists.
pub fn create(path: &Path, keys: &IdentityKeys) -> Result<(), IdentityError> {
    let text = encode_plain(keys);
    write_new(path, text.as_bytes(), 0o600).map_err(|source| IdentityError::Io { path: path.to_owned(), source })
}

/// Rewrites the identity file atomically: protected by the key if one is given, and unprotected otherwise.
pub fn rewrite(
    path: &Path,
    keys: &IdentityKeys,
    key: Option<&ProtectionKey>,
    crypto: &Crypto,
) -> Result<(), IdentityError> {
    let text = match key {
        Some(key) => encode_protected(keys, key, crypto)?,
        None => encode_plain(keys),
    };
    // Check that the new content can be read back before it replaces a working identity file.
    let read = parse(path, text.as_bytes(), key, crypto)?;
    assert!(read.to_bytes() == keys.to_bytes(), "the identity stays the same");
    write_atomically(path, text.as_bytes(), 0o600)
        .map_err(|source| IdentityError::Io { path: path.to_owned(), source })
}

fn encode_plain(keys: &IdentityKeys) -> Zeroizing<String> {
    let body = with_checksum(keys.to_bytes().as_slice());
    Zeroizing::new(format!("{HEADER}\n{}\n", *body))
}

fn encode_protected(
    keys: &IdentityKeys,
    key: &ProtectionKey,
    crypto: &Crypto,
) -> Result<Zeroizing<String>, IdentityError> {
    let derivation = new_kdf_params(crypto);
    let derived = derive_key(&key.normalized, &derivation).map_err(IdentityError::Key)?;
    let (head, nonce) = (format!("{PROTECTED_HEADER}\n{derivation}"), crypto.bytes::<12>());
    let ciphertext = crypto.aead.seal(&derived, &nonce, head.as_bytes(), keys.to_bytes().as_slice());
    let body = with_checksum(&[&nonce[..], &ciphertext].concat());
    Ok(Zeroizing::new(format!("{head}\n{}\n", *body)))
}

fn with_checksum(content: &[u8]) -> Zeroizing<String> {
    let mut body = Zeroizing::new(Vec::with_capacity(content.len() + CHECKSUM_BYTES));
    body.extend_from_slice(content);
    body.extend_from_slice(&checksum(content));
    Zeroizing::new(STANDARD_NO_PAD.encode(&*body))
}

/// Writes a file completely or not at all, and syncs it and its directory. Fails if the file exists.
pub fn write_new(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    // A new secret, such as a CA key, stays with its creator, even in another user's directory.
    let is_public = mode & OTHERS_BITS != 0;
    let temporary = write_temporary(path, bytes, mode, is_public)?;
    // Unlike a rename, a hard link never replaces an existing file.
    let linked = fs::hard_link(&temporary, path);
    fs::remove_file(&temporary)?;
    linked?;
    sync_parent_dir(path)
}

/// Writes a file completely or not at all, and syncs it and its directory. Replaces the file if it exists.
/// If root calls this, the file keeps its owner, and a new one gets the directory's.
pub fn write_atomically(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    fs::rename(write_temporary(path, bytes, mode, true)?, path)?;
    sync_parent_dir(path)
}

/// Writes and syncs a file beside this one, and returns its path.
fn write_temporary(path: &Path, bytes: &[u8], mode: u32, inherits_owner: bool) -> io::Result<PathBuf> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".new");
    let temporary = PathBuf::from(temporary);
    // A crash may have left this name behind, even as a second name of the finished file. So it is removed, and the
    // file behind it is never written.
    match fs::remove_file(&temporary) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
        _ => {}
    }
    let mut file = OpenOptions::new().create_new(true).write(true).mode(mode).open(&temporary)?;
    let owned = if inherits_owner { inherit_owner(&file, &temporary, path, mode) } else { Ok(()) };
    match owned.and_then(|()| file.write_all(bytes)).and_then(|()| file.sync_all()) {
        Ok(()) => Ok(temporary),
        Err(problem) => {
            fs::remove_file(&temporary)?;
            Err(problem)
        }
    }
}

fn checksum(content: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let digest = Sha256::digest(content);
    std::array::from_fn(|i| digest[i])
}
