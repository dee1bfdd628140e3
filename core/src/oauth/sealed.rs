//! Self-contained codes, tokens and request state that a browser or an app carries, so that any node can accept them
//! without waiting for replication.
//!
//! To *seal* a value is to sign it with the issuing node's key and then encrypt it. The wrapping key, which all nodes
//! share, is therefore not enough to forge one.

use std::sync::OnceLock;

use minicbor::{Decode, Encode};
use zeroize::Zeroizing;

use super::verify::is_key_retired;
use crate::codec;
use crate::crypto::JwsAlgorithm;
use crate::login::encrypted as hidden;
pub(super) use crate::login::encrypted::DecryptError;
use crate::login::encrypted::Encryptor;
use crate::request::Context;
use crate::state::{DataKey, Signer, TokenKey};

/// The purpose of an encrypted value. Each has its own key, so a value cannot be used for another purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PayloadKind {
    /// An authorization code.
    Code,
    /// An authorization code that its issuing node arbitrates.
    IssuerCode,
    /// A refresh token.
    Refresh,
    /// An authorization code for an MCP server.
    McpCode,
    /// A refresh token for an MCP server.
    McpRefresh,
    /// The user in an access token for an MCP server.
    McpUser,
    /// A device code (RFC 8628).
    Device,
    /// The progress of an authorization request.
    Progress,
    /// A pushed authorization request.
    PushedRequest,
    /// The user in an access token.
    User,
    /// The cookie of a browser in which a user has signed in before.
    KnownBrowser,
    /// A refresh token of the password login.
    LoginRenewal,
    /// A nonce for DPoP proofs.
    DpopNonce,
    /// A sign-in that is in progress at an upstream provider.
    UpstreamLogin,
}

/// Bytes that the signature of a node and the id of its key add to a long value.
const SIGNATURE_OVERHEAD_BYTES: usize = 115;

/// A value that is signed and encrypted after the decision that grants it, so that the work is done only once, on the
/// caller's thread.
pub(super) struct PendingPayload {
    purpose: PayloadKind,
    content: Vec<u8>,
    /// The key that signs the value. Without a signer, the value is only encrypted.
    signer: Option<Signer>,
    encryptor: Encryptor,
}

/// Caches a request's decrypted and verified value, because a request may be decided several times.
#[derive(Default)]
pub(super) struct DecryptCache {
    /// Boxed, because requests are moved often and many have no such value.
    signed: OnceLock<(PayloadKind, Box<SignedPayload>)>,
    is_signature_valid: OnceLock<bool>,
}

/// A value with the signature of the node that sealed it.
#[derive(Encode, Decode)]
struct SignedPayload {
    #[n(0)]
    kid: String,
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    content: Vec<u8>,
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    signature: [u8; 64],
}

impl PendingPayload {
    /// A value that will be signed and encrypted. `None` while there is no wrapping key to seal with, and for a value
    /// that is too long.
    pub fn signed(
        on: &Context<'_>,
        purpose: PayloadKind,
        signer: &Signer,
        content: &impl Encode<()>,
    ) -> Option<PendingPayload> {
        let content = codec::to_cbor(content);
        let encryptor = Encryptor::new(on, content.len() + SIGNATURE_OVERHEAD_BYTES)?;
        Some(PendingPayload { purpose, content, signer: Some(signer.clone()), encryptor })
    }

    /// A value that will be encrypted, and not signed.
    pub fn unsigned(on: &Context<'_>, purpose: PayloadKind, content: &impl Encode<()>) -> Option<PendingPayload> {
        let content = codec::to_cbor(content);
        Some(PendingPayload { purpose, encryptor: Encryptor::new(on, content.len())?, content, signer: None })
    }

    /// Signs the value if it has a signer, and encrypts it.
    pub fn seal(self) -> String {
        let PendingPayload { purpose, content, signer, encryptor } = self;
        let content = match signer {
            Some(Signer { kid, key, .. }) => {
                let signature = key.sign(&signed_bytes(encryptor.cluster(), purpose, &content));
                codec::to_cbor(&SignedPayload { kid: kid.to_string(), content, signature })
            }
            None => content,
        };
        encryptor.encrypt(purpose.label(), &content)
    }
}

/// Signs and encrypts a value at once. `None` while there is no wrapping key to seal with, and for a value that is too
/// long.
pub(super) fn seal(
    on: &Context<'_>,
    purpose: PayloadKind,
    signer: &Signer,
    content: &impl Encode<()>,
) -> Option<String> {
    PendingPayload::signed(on, purpose, signer, content).map(PendingPayload::seal)
}

/// Opens a value that any node of the cluster sealed.
pub(super) fn open<T: for<'b> Decode<'b, ()>>(
    on: &Context<'_>,
    purpose: PayloadKind,
    sealed: &str,
) -> Result<T, DecryptError> {
    DecryptCache::default().open(on, purpose, sealed)
}

impl DecryptCache {
    /// Opens a value that any node of the cluster sealed.
    pub fn open<T: for<'b> Decode<'b, ()>>(
        &self,
        on: &Context<'_>,
        purpose: PayloadKind,
        sealed: &str,
    ) -> Result<T, DecryptError> {
        let SignedPayload { kid, content, .. } = self.decrypt_once(on, purpose, sealed)?;
        let view = on.state;
        let key =
            view.token_keys.get(kid.as_str()).ok_or_else(|| DecryptError::Missing(DataKey::TokenKey(kid.clone())))?;
        let is_inactive = view.key_is_withdrawn(kid) || is_key_retired(view, key.published.stage, on.now.wall);
        if is_inactive || !self.is_signed_by(on, purpose, key) {
            return Err(DecryptError::Invalid);
        }
        codec::from_cbor(content).map_err(|_| DecryptError::Invalid)
    }

    /// Opens a value that may outlive its signing key. If that key is retired or unknown, `is_authentic` decides
    /// whether to accept the value.
    pub(crate) fn open_long_lived<T: for<'b> Decode<'b, ()>>(
        &self,
        on: &Context<'_>,
        purpose: PayloadKind,
        sealed: &str,
        is_authentic: impl Fn(&T) -> bool,
    ) -> Result<T, DecryptError> {
        let SignedPayload { kid, content, .. } = self.decrypt_once(on, purpose, sealed)?;
        let view = on.state;
        let value = codec::from_cbor(content).map_err(|_| DecryptError::Invalid)?;
        let key = view.token_keys.get(kid.as_str());
        let is_inactive = key.is_none_or(|key| is_key_retired(view, key.published.stage, on.now.wall));
        match key {
            // A withdrawn key may be compromised, so `is_authentic` must not override this.
            _ if view.key_is_withdrawn(kid) => Err(DecryptError::Invalid),
            _ if is_inactive && is_authentic(&value) => Ok(value),
            None => Err(DecryptError::Missing(DataKey::TokenKey(kid.clone()))),
            Some(key) if !is_inactive && self.is_signed_by(on, purpose, key) => Ok(value),
            Some(_) => Err(DecryptError::Invalid),
        }
    }

    fn decrypt_once(
        &self,
        on: &Context<'_>,
        purpose: PayloadKind,
        sealed: &str,
    ) -> Result<&SignedPayload, DecryptError> {
        if self.signed.get().is_none() {
            let signed: SignedPayload =
                codec::from_cbor(&decrypt(on, purpose, sealed)?).map_err(|_| DecryptError::Invalid)?;
            self.signed.get_or_init(|| (purpose, Box::new(signed)));
        }
        // A value that was cached for one purpose must not be accepted for another.
        self.signed
            .get()
            .filter(|(kind, _)| *kind == purpose)
            .map(|(_, signed)| &**signed)
            .ok_or(DecryptError::Invalid)
    }

    /// Whether this key signed the value. The result can be cached across states, because a key's ID is its hash.
    fn is_signed_by(&self, on: &Context<'_>, purpose: PayloadKind, key: &TokenKey) -> bool {
        let verify = |(_, payload): &(PayloadKind, Box<SignedPayload>)| {
            let SignedPayload { content, signature, .. } = &**payload;
            let signed = signed_bytes(&on.state.config.cluster, purpose, content);
            key.verify(JwsAlgorithm::Es256, &signed, signature)
        };
        *self.is_signature_valid.get_or_init(|| self.signed.get().is_some_and(verify))
    }
}

/// Encrypts content so that only nodes of the cluster can read it. It is not signed.
pub(super) fn encrypt(on: &Context<'_>, purpose: PayloadKind, content: &[u8]) -> Option<String> {
    hidden::encrypt(on, purpose.label(), content)
}

/// Decrypts a value produced by [`encrypt`].
pub(super) fn decrypt(
    on: &Context<'_>,
    purpose: PayloadKind,
    ciphertext: &str,
) -> Result<Zeroizing<Vec<u8>>, DecryptError> {
    hidden::decrypt(on, purpose.label(), ciphertext)
}

fn signed_bytes(cluster: &str, purpose: PayloadKind, content: &[u8]) -> Vec<u8> {
    // Signing the purpose and the cluster name prevents the signature's reuse in another context.
    [purpose.label(), b"\0", cluster.as_bytes(), b"\0", content].concat()
}

impl PayloadKind {
    fn label(self) -> &'static [u8] {
        match self {
            PayloadKind::Code => b"symbolon authorization code v1",
            PayloadKind::IssuerCode => b"symbolon issuer-arbitrated authorization code v1",
            PayloadKind::Refresh => b"symbolon refresh token v1",
            PayloadKind::McpCode => b"symbolon MCP authorization code v1",
            PayloadKind::McpRefresh => b"symbolon MCP refresh token v1",
            PayloadKind::McpUser => b"symbolon person of an MCP token v1",
            PayloadKind::Device => b"symbolon device code v1",
            PayloadKind::Progress => b"symbolon authorization progress v1",
            PayloadKind::PushedRequest => b"symbolon pushed request v1",
            PayloadKind::User => b"symbolon person of a token v2",
            PayloadKind::KnownBrowser => b"symbolon known browser v2",
            PayloadKind::LoginRenewal => b"symbolon renewal of a log-in v1",
            PayloadKind::DpopNonce => b"symbolon nonce v1",
            PayloadKind::UpstreamLogin => b"symbolon journey to another provider v1",
        }
    }
}

impl std::fmt::Debug for DecryptCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DecryptCache")
    }
}
