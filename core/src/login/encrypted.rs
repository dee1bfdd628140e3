//! Encrypts state that a browser carries between sign-in steps, so that any node can handle the next step.
//!
//! Values are encrypted under a subkey of a wrapping key. All nodes share those keys, so a value does not prove which
//! node created it.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use zeroize::Zeroizing;

use crate::codec;
use crate::config::Config;
use crate::crypto::{Aead, Random, Secret32, hkdf32};
use crate::request::Context;
use crate::state::{DataKey, WrappingKey, WrappingKeyId, WrappingKeys};

/// The maximum length of an encoded ciphertext.
const MAX_CIPHERTEXT_CHARS: usize = 8192;
const VERSION: u8 = 1;
const KEY_ID_END: usize = 17;
const NONCE_END: usize = 29;
const TAG_BYTES: usize = 16;
/// The maximum length of a plaintext.
const MAX_PLAINTEXT_BYTES: usize = MAX_CIPHERTEXT_CHARS / 4 * 3 - NONCE_END - TAG_BYTES;

/// Encrypts values after a decision, on the caller's CPU core.
#[derive(Clone)]
pub(crate) struct Encryptor {
    keys: WrappingKeys,
    config: Arc<Config>,
    // Cloning all of `Crypto` would update three more reference counts that all threads share.
    random: Arc<dyn Random>,
    aead: Arc<dyn Aead>,
}

/// Why an encrypted value cannot be decrypted.
#[derive(Debug)]
pub(crate) enum DecryptError {
    /// No node can decrypt the value: it is not genuine, or its key is gone.
    Invalid,
    /// A peer may have the key that is missing here.
    Missing(DataKey),
}

impl Encryptor {
    /// Prepares to encrypt a value of this many bytes. `None` while there is no wrapping key, and for a value that is
    /// too long.
    pub fn new(on: &Context<'_>, bytes: usize) -> Option<Encryptor> {
        let keys =
            Some(&on.state.wrapping).filter(|keys| keys.sealing().is_some() && bytes <= MAX_PLAINTEXT_BYTES)?;
        let (random, aead) = (on.crypto.random.clone(), on.crypto.aead.clone());
        Some(Encryptor { keys: keys.clone(), config: on.state.config.clone(), random, aead })
    }

    /// The cluster whose nodes can decrypt the value.
    pub fn cluster(&self) -> &str {
        &self.config.cluster
    }

    /// Encrypts a value. Decrypting it requires the same label.
    pub fn encrypt(&self, label: &[u8], content: &[u8]) -> String {
        let key = self.keys.sealing().expect("without a key there is no hider");
        let mut out = Vec::with_capacity(NONCE_END + content.len() + TAG_BYTES);
        out.push(VERSION);
        out.extend_from_slice(&key.id.0);
        let mut nonce = [0; NONCE_END - KEY_ID_END];
        self.random.fill(&mut nonce);
        // The associated data binds the ciphertext to the format version, the key ID and this cluster.
        let aad = [&out[..], self.cluster().as_bytes()].concat();
        out.extend_from_slice(&nonce);
        out.extend_from_slice(&self.aead.seal(&derive_subkey(key, label), &nonce, &aad, content));
        URL_SAFE_NO_PAD.encode(out)
    }
}

/// Encrypts a value at once. `None` while there is no wrapping key, and for a value that is too long.
pub(crate) fn encrypt(on: &Context<'_>, label: &[u8], content: &[u8]) -> Option<String> {
    Some(Encryptor::new(on, content.len())?.encrypt(label, content))
}

/// Decrypts a value produced by [`encrypt`] on any node of the cluster.
pub(crate) fn decrypt(on: &Context<'_>, label: &[u8], encrypted: &str) -> Result<Zeroizing<Vec<u8>>, DecryptError> {
    let bytes = Some(encrypted).filter(|encrypted| encrypted.len() <= MAX_CIPHERTEXT_CHARS);
    let bytes = bytes.and_then(|encrypted| URL_SAFE_NO_PAD.decode(encrypted).ok()).ok_or(DecryptError::Invalid)?;
    let (head, rest) =
        bytes.split_at_checked(KEY_ID_END).filter(|(head, _)| head[0] == VERSION).ok_or(DecryptError::Invalid)?;
    let (nonce, content) = rest.split_first_chunk::<{ NONCE_END - KEY_ID_END }>().ok_or(DecryptError::Invalid)?;
    let id = WrappingKeyId(std::array::from_fn(|at| head[1 + at]));
    let Some(key) = on.state.wrapping.get(id) else {
        // Ask peers only for a key that the cluster is known to have, so that arbitrary input cannot trigger lookups.
        let is_known = on.state.wrapping_keys().any(|(known, _)| known == id);
        return Err(if is_known { DecryptError::Missing(DataKey::WrappingKey(id)) } else { DecryptError::Invalid });
    };
    let aad = [head, on.state.config.cluster.as_bytes()].concat();
    on.crypto.aead.open(&derive_subkey(key, label), nonce, &aad, content).ok_or(DecryptError::Invalid)
}

/// Encodes a value as CBOR and encrypts it.
pub(super) fn encrypt_value(on: &Context<'_>, label: &[u8], value: &impl Encode<()>) -> Option<Zeroizing<String>> {
    encrypt(on, label, &Zeroizing::new(codec::to_cbor(value))).map(Zeroizing::new)
}

/// Decrypts and decodes a value produced by [`encrypt_value`].
pub(super) fn decrypt_value<T: for<'b> Decode<'b, ()>>(
    on: &Context<'_>,
    label: &[u8],
    encrypted: &str,
) -> Result<T, DecryptError> {
    codec::from_cbor(&decrypt(on, label, encrypted)?).map_err(|_| DecryptError::Invalid)
}

fn derive_subkey(key: &WrappingKey, label: &[u8]) -> Secret32 {
    // Each label has its own key, so a value that was encrypted for one purpose is invalid for any other.
    hkdf32(&key.secret[..], b"", label)
}
