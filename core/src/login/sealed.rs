//! Hidden values: encrypted data that a browser carries from one step to the next, so that any node can continue. They are encrypted under a subkey
//! of a wrapping key. All nodes have the wrapping keys, so nothing here proves which node hid a value.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use zeroize::Zeroizing;

use crate::ask::Context;
use crate::codec;
use crate::config::Config;
use crate::crypto::{Crypto, Secret32, hkdf32};
use crate::state::{DataKey, WrappingKey, WrappingKeyId, WrappingKeys};

/// Characters of a hidden value.
const MAX_CHARS: usize = 8192;
const VERSION: u8 = 1;
const KEY_ID_END: usize = 17;
const NONCE_END: usize = 29;
const TAG_BYTES: usize = 16;
/// Bytes of the longest value that can be hidden.
const MAX_BYTES: usize = MAX_CHARS / 4 * 3 - NONCE_END - TAG_BYTES;

/// Encrypts values after a decision, on the caller's CPU core.
#[derive(Clone)]
pub(crate) struct Hider {
    keys: WrappingKeys,
    config: Arc<Config>,
    crypto: Crypto,
}

/// Why an encrypted value cannot be decrypted.
#[derive(Debug)]
pub(crate) enum UnsealFault {
    /// No node can decrypt the value: it is not genuine, or its key is gone.
    Void,
    /// A peer may have the key that is missing here.
    Missing(DataKey),
}

impl Hider {
    /// Prepares to encrypt a value of this many bytes. `None` while there is no wrapping key, and for a value that is
    /// too long.
    pub fn new(on: &Context<'_>, bytes: usize) -> Option<Hider> {
        let keys = Some(&on.state.wrapping).filter(|keys| keys.sealing().is_some() && bytes <= MAX_BYTES)?;
        Some(Hider { keys: keys.clone(), config: on.state.config.clone(), crypto: on.crypto.clone() })
    }

    /// The cluster whose nodes can decrypt the value.
    pub fn cluster(&self) -> &str {
        &self.config.cluster
    }

    /// Encrypts a value. Decrypting it requires the same label.
    pub fn hide(&self, label: &[u8], content: &[u8]) -> String {
        let key = self.keys.sealing().expect("without a key there is no hider");
        let mut out = Vec::with_capacity(NONCE_END + content.len() + TAG_BYTES);
        out.push(VERSION);
        out.extend_from_slice(&key.id.0);
        let nonce = *self.crypto.bytes::<12>();
        let aad = [&out[..], self.cluster().as_bytes()].concat();
        out.extend_from_slice(&nonce);
        out.extend_from_slice(&self.crypto.aead.seal(&subkey(key, label), &nonce, &aad, content));
        URL_SAFE_NO_PAD.encode(out)
    }
}

/// Encrypts a value at once. `None` while there is no wrapping key, and for a value that is too long.
pub(crate) fn hide(on: &Context<'_>, label: &[u8], content: &[u8]) -> Option<String> {
    Some(Hider::new(on, content.len())?.hide(label, content))
}

/// Decrypts what [`hide`] encrypted, on any node of the cluster.
pub(crate) fn show(on: &Context<'_>, label: &[u8], hidden: &str) -> Result<Zeroizing<Vec<u8>>, UnsealFault> {
    let bytes = Some(hidden).filter(|hidden| hidden.len() <= MAX_CHARS);
    let bytes = bytes.and_then(|hidden| URL_SAFE_NO_PAD.decode(hidden).ok()).ok_or(UnsealFault::Void)?;
    let (head, rest) =
        bytes.split_at_checked(KEY_ID_END).filter(|(head, _)| head[0] == VERSION).ok_or(UnsealFault::Void)?;
    let (nonce, content) = rest.split_first_chunk::<{ NONCE_END - KEY_ID_END }>().ok_or(UnsealFault::Void)?;
    let id = WrappingKeyId(std::array::from_fn(|at| head[1 + at]));
    let Some(key) = on.state.wrapping.get(id) else {
        let is_known = on.state.wrapping_keys().any(|(known, _)| known == id);
        return Err(if is_known { UnsealFault::Missing(DataKey::WrappingKey(id)) } else { UnsealFault::Void });
    };
    let aad = [head, on.state.config.cluster.as_bytes()].concat();
    on.crypto.aead.open(&subkey(key, label), nonce, &aad, content).ok_or(UnsealFault::Void)
}

/// Encodes a value as CBOR and encrypts it.
pub(super) fn hide_value(on: &Context<'_>, label: &[u8], value: &impl Encode<()>) -> Option<Zeroizing<String>> {
    hide(on, label, &Zeroizing::new(codec::bytes_of(value))).map(Zeroizing::new)
}

/// Shows what [`hide_value`] hid.
pub(super) fn show_value<T: for<'b> Decode<'b, ()>>(
    on: &Context<'_>,
    label: &[u8],
    hidden: &str,
) -> Result<T, UnsealFault> {
    codec::value_of(&show(on, label, hidden)?).map_err(|_| UnsealFault::Void)
}

fn subkey(key: &WrappingKey, label: &[u8]) -> Secret32 {
    hkdf32(&key.secret[..], b"", label)
}
