//! The link that opens a new node's setup page. Its secret is stored in the node's directory, so creating another
//! link requires read access to that directory.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use subtle::ConstantTimeEq;
use symbolon_base::permissions::describe_write_error;
use symbolon_core::crypto::{Crypto, Secret32, hkdf32};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

/// The file with the secret and the origin of setup links. It exists as long as a directory waits for its first start.
pub const KEY_FILE: &str = "setup.key";
pub const PATH: &str = "/ui/setup";
/// The lifetime of a link, in seconds.
pub(crate) const LINK_LIFETIME_S: u64 = 3600;
/// The length of the proof in a token, in characters. The time at which the link expires precedes the proof.
const PROOF_CHARS: usize = 32;

/// Creates setup links, and verifies their tokens.
pub struct SetupLinkKey {
    secret: Secret32,
    origin: String,
}

/// A directory that waits for its first start. It is locked for this process until this value is dropped.
pub struct SetupLock {
    /// The key that creates and verifies its setup links.
    pub key: SetupLinkKey,
    _lock: File,
}

impl SetupLock {
    /// Locks a directory, and writes a new secret for links to this origin. This invalidates the links of earlier
    /// processes.
    ///
    /// # Errors
    /// A message: the file cannot be written, or another process has locked the directory.
    pub fn acquire(dir: &Path, origin: String, crypto: &Crypto) -> Result<SetupLock, String> {
        let path = dir.join(KEY_FILE);
        let failed = |problem: io::Error| describe_write_error(dir, &path, &problem);
        let key = SetupLinkKey { secret: crypto.bytes(), origin };
        // The file itself is locked, so it is written in place and not replaced.
        let options = OpenOptions::new().create(true).truncate(false).write(true).mode(0o600).open(&path);
        let mut file = options.map_err(failed)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(format!(
                    "{}: another process is already waiting for setup in this directory: stop it first",
                    dir.display()
                ));
            }
            Err(TryLockError::Error(problem)) => return Err(failed(problem)),
        }
        let text = Zeroizing::new(format!("{}\n{}\n", *encode_hex(&key.secret[..]), key.origin));
        file.set_len(0).and_then(|()| file.write_all(text.as_bytes())).map_err(failed)?;
        Ok(SetupLock { key, _lock: file })
    }
}

/// Whether a running server is waiting for setup in this directory. A stopped server leaves the file, but not its lock.
pub fn is_locked(dir: &Path) -> bool {
    File::open(dir.join(KEY_FILE)).is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

impl SetupLinkKey {
    /// The key for setup links to the process that waits in this directory; `None` if no process waits.
    ///
    /// # Errors
    /// A message: the file cannot be read.
    pub fn read(dir: &Path) -> Result<Option<SetupLinkKey>, String> {
        let path = dir.join(KEY_FILE);
        let failed = |problem: io::Error| format!("{}: {problem}", path.display());
        let file = match File::open(&path) {
            Ok(file) => file,
            Err(problem) if problem.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(problem) => return Err(failed(problem)),
        };
        // If the file is not locked, it was left behind by a process that has exited.
        if file.try_lock_shared().is_ok() {
            return Ok(None);
        }
        let text = Zeroizing::new(io::read_to_string(file).map_err(failed)?);
        let mut lines = text.lines();
        let secret = lines.next().and_then(symbolon_core::hex::decode).map(Secret32::new);
        let key = secret.zip(lines.next()).map(|(secret, origin)| SetupLinkKey { secret, origin: origin.to_owned() });
        key.map(Some).ok_or_else(|| format!("{} is incomplete: try again in a moment", path.display()))
    }

    /// A new setup link, whose lifetime starts now.
    pub fn create_link(&self, now: Wall) -> Zeroizing<String> {
        Zeroizing::new(format!("{}{PATH}?token={}", self.origin, *self.derive_token(now.seconds() + LINK_LIFETIME_S)))
    }

    /// Whether this is the token of a link that has not expired.
    pub fn is_valid_token(&self, token: &str, now: Wall) -> bool {
        let Some((expiry, _)) = token.split_at_checked(token.len().saturating_sub(PROOF_CHARS)) else { return false };
        let Ok(expiry) = u64::from_str_radix(expiry, 16) else { return false };
        let is_authentic = bool::from(self.derive_token(expiry).as_bytes().ct_eq(token.as_bytes()));
        is_authentic && now.seconds() < expiry
    }

    fn derive_token(&self, expiry: u64) -> Zeroizing<String> {
        let proof = hkdf32(&self.secret[..], &expiry.to_be_bytes(), b"symbolon setup link v1");
        Zeroizing::new(format!("{expiry:x}{}", *encode_hex(&proof[..PROOF_CHARS / 2])))
    }
}

fn encode_hex(bytes: &[u8]) -> Zeroizing<String> {
    Zeroizing::new(data_encoding::HEXLOWER.encode(bytes))
}
