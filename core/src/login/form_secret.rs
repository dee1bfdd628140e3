//! Encrypts secrets that were entered in a form, so that the form can be displayed again (for example after a test)
//! without the plaintext in the page.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use zeroize::Zeroizing;

use super::{Session, encrypted};
use crate::request::Context;

/// How long an encrypted secret can be submitted.
const LIFETIME: Duration = Duration::from_secs(30 * 60);
/// Each file has its own key, so the nonce is never reused.
const FILE_NONCE: [u8; 12] = [0; 12];

impl Session {
    /// Encrypts a secret for one field, so that any node can decrypt it for this session only. `None` if the secret is
    /// too long or the cluster has no wrapping key yet.
    pub fn seal_form_secret(&self, on: &Context<'_>, field: &str, secret: &str) -> Option<String> {
        let expires = on.now.wall.after(LIFETIME).0.to_be_bytes();
        encrypted::encrypt(
            on,
            &self.encryption_label(field),
            &Zeroizing::new([&expires[..], secret.as_bytes()].concat()),
        )
    }

    /// Decrypts the result of [`Session::seal_form_secret`]. `None` if it has expired, or belongs to another session or
    /// field.
    pub fn open_form_secret(&self, on: &Context<'_>, field: &str, ciphertext: &str) -> Option<Zeroizing<String>> {
        let content = encrypted::decrypt(on, &self.encryption_label(field), ciphertext).ok()?;
        let (expires, secret) = content.split_first_chunk::<8>()?;
        let secret = std::str::from_utf8(secret).ok().filter(|_| on.now.wall.0 < u64::from_be_bytes(*expires))?;
        Some(Zeroizing::new(secret.to_owned()))
    }

    /// Like [`Session::seal_form_secret`], for an uploaded file of any size. A random key encrypts the file, and is
    /// sealed as the secret.
    pub fn seal_form_file(&self, on: &Context<'_>, field: &str, file: &[u8]) -> Option<String> {
        let key = on.crypto.bytes::<32>();
        let sealed_key = self.seal_form_secret(on, field, &Zeroizing::new(URL_SAFE_NO_PAD.encode(&key[..])))?;
        Some(format!("{sealed_key}.{}", URL_SAFE_NO_PAD.encode(on.crypto.aead.seal(&key, &FILE_NONCE, b"", file))))
    }

    /// Decrypts the result of [`Session::seal_form_file`]. `None` if it has expired or was altered, or belongs to
    /// another session or field.
    pub fn open_form_file(&self, on: &Context<'_>, field: &str, ciphertext: &str) -> Option<Zeroizing<Vec<u8>>> {
        let (sealed_key, file) = ciphertext.split_once('.')?;
        let key = Zeroizing::new(URL_SAFE_NO_PAD.decode(&*self.open_form_secret(on, field, sealed_key)?).ok()?);
        on.crypto.aead.open(key.as_slice().try_into().ok()?, &FILE_NONCE, b"", &URL_SAFE_NO_PAD.decode(file).ok()?)
    }

    fn encryption_label(&self, field: &str) -> Vec<u8> {
        [&b"symbolon/form-secret/v1"[..], &self.sid[..], field.as_bytes()].concat()
    }
}
