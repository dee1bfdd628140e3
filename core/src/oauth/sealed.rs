//! Sealed values: what a browser or an app carries, so that any node accepts it at once and nobody waits for gossip.
//! The node that seals a value signs it. So the wrapping key, which all nodes have, only encrypts the content and is
//! not enough to forge a value.

use std::sync::OnceLock;

use minicbor::{Decode, Encode};
use zeroize::Zeroizing;

use super::verify::is_retired;
use crate::ask::Context;
use crate::codec;
use crate::crypto::JwsAlgorithm;
use crate::login::sealed as hidden;
use crate::login::sealed::Hider;
pub(super) use crate::login::sealed::UnsealFault;
use crate::mutants::{self, Mutant};
use crate::state::{DataKey, Signer, TokenKey};

/// What a sealed value is for. A value of one purpose never opens for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SealedKind {
    /// An authorization code.
    Code,
    /// An authorization code that its issuing node arbitrates. Older builds would ask a majority instead, so they must
    /// not be able to open it.
    IssuerCode,
    /// A refresh token.
    Refresh,
    /// An authorization code for an MCP server. Older builds would ignore the server's restrictions, so they must not
    /// be able to open it, nor the two kinds that follow.
    McpCode,
    /// A refresh token for an MCP server.
    McpRefresh,
    /// The person in an access token for an MCP server.
    McpPerson,
    /// A device code (RFC 8628).
    Device,
    /// The progress of an authorization request.
    Progress,
    /// A pushed authorization request.
    Pushed,
    /// The person in an access token.
    Person,
    /// The login name of somebody who signed in with a browser before.
    Browser,
    /// The refresh token that comes with a token for a password.
    Login,
    /// A nonce for DPoP proofs.
    Nonce,
    /// A sign-in that is in progress at an upstream provider.
    Journey,
}

/// Bytes that the signature of a node and the id of its key add to a long value.
const SIGNED_BYTES: usize = 115;

/// A value that a decision grants, and that is sealed after the decision: once, and on the caller's CPU core.
pub(super) struct Unsealed {
    purpose: SealedKind,
    content: Vec<u8>,
    /// The key that signs the value. Without a signer, the value is only encrypted.
    signer: Option<Signer>,
    hider: Hider,
}

/// The sealed value that a request brings. It is decrypted and verified once, though a request may be decided several times.
#[derive(Default)]
pub(super) struct UnsealCache {
    signed: OnceLock<(SealedKind, Signed)>,
    is_signed: OnceLock<bool>,
}

/// A value with the signature of the node that sealed it.
#[derive(Encode, Decode)]
struct Signed {
    #[n(0)]
    kid: String,
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    content: Vec<u8>,
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    signature: [u8; 64],
}

impl Unsealed {
    /// A value that will be signed and encrypted. `None` while there is no wrapping key to seal with, and for a value
    /// that is too long.
    pub fn signed(
        on: &Context<'_>,
        purpose: SealedKind,
        signer: &Signer,
        content: &impl Encode<()>,
    ) -> Option<Unsealed> {
        let content = codec::bytes_of(content);
        let hider = Hider::new(on, content.len() + SIGNED_BYTES)?;
        Some(Unsealed { purpose, content, signer: Some(signer.clone()), hider })
    }

    /// A value that will be encrypted, and not signed.
    pub fn hidden(on: &Context<'_>, purpose: SealedKind, content: &impl Encode<()>) -> Option<Unsealed> {
        let content = codec::bytes_of(content);
        Some(Unsealed { purpose, hider: Hider::new(on, content.len())?, content, signer: None })
    }

    /// Signs the value if it has a signer, and encrypts it.
    pub fn seal(self) -> String {
        let Unsealed { purpose, content, signer, hider } = self;
        let content = match signer {
            Some(Signer { kid, key, .. }) => {
                let signature = key.sign(&signed_bytes(hider.cluster(), purpose, &content));
                codec::bytes_of(&Signed { kid: kid.to_string(), content, signature })
            }
            None => content,
        };
        hider.hide(purpose.label(), &content)
    }
}

/// Signs and encrypts a value at once. `None` while there is no wrapping key to seal with, and for a value that is too
/// long.
pub(super) fn seal(
    on: &Context<'_>,
    purpose: SealedKind,
    signer: &Signer,
    content: &impl Encode<()>,
) -> Option<String> {
    Unsealed::signed(on, purpose, signer, content).map(Unsealed::seal)
}

/// Opens a value that any node of the cluster sealed.
pub(super) fn open<T: for<'b> Decode<'b, ()>>(
    on: &Context<'_>,
    purpose: SealedKind,
    sealed: &str,
) -> Result<T, UnsealFault> {
    UnsealCache::default().open(on, purpose, sealed)
}

impl UnsealCache {
    /// Opens a value that any node of the cluster sealed.
    pub fn open<T: for<'b> Decode<'b, ()>>(
        &self,
        on: &Context<'_>,
        purpose: SealedKind,
        sealed: &str,
    ) -> Result<T, UnsealFault> {
        let Signed { kid, content, .. } = self.show(on, purpose, sealed)?;
        let view = on.state;
        let key =
            view.token_keys.get(kid.as_str()).ok_or_else(|| UnsealFault::Missing(DataKey::TokenKey(kid.clone())))?;
        let is_over = view.key_is_withdrawn(kid) || is_retired(view, key.published.stage, on.now.wall);
        if is_over || !self.is_signed(on, purpose, key) {
            return Err(UnsealFault::Void);
        }
        codec::value_of(content).map_err(|_| UnsealFault::Void)
    }

    /// Opens a value that may outlive the signing keys of nodes. If the key that signed it is retired or unknown, `vouches` decides whether the
    /// value is genuine.
    pub fn open_vouched<T: for<'b> Decode<'b, ()>>(
        &self,
        on: &Context<'_>,
        purpose: SealedKind,
        sealed: &str,
        vouches: impl Fn(&T) -> bool,
    ) -> Result<T, UnsealFault> {
        let Signed { kid, content, .. } = self.show(on, purpose, sealed)?;
        let view = on.state;
        let value = codec::value_of(content).map_err(|_| UnsealFault::Void)?;
        let key = view.token_keys.get(kid.as_str());
        let is_over = key.is_none_or(|key| is_retired(view, key.published.stage, on.now.wall));
        match key {
            _ if view.key_is_withdrawn(kid) && !mutants::on(Mutant::WithdrawnKeyRefreshes) => Err(UnsealFault::Void),
            _ if is_over && vouches(&value) => Ok(value),
            None => Err(UnsealFault::Missing(DataKey::TokenKey(kid.clone()))),
            Some(key) if !is_over && self.is_signed(on, purpose, key) => Ok(value),
            Some(_) => Err(UnsealFault::Void),
        }
    }

    fn show(&self, on: &Context<'_>, purpose: SealedKind, sealed: &str) -> Result<&Signed, UnsealFault> {
        if self.signed.get().is_none() {
            let signed = codec::value_of(&decrypt(on, purpose, sealed)?).map_err(|_| UnsealFault::Void)?;
            self.signed.get_or_init(|| (purpose, signed));
        }
        self.signed.get().filter(|(kind, _)| *kind == purpose).map(|(_, signed)| signed).ok_or(UnsealFault::Void)
    }

    /// Whether this key signed the value. The answer holds in every state, since the id of a key is its hash.
    fn is_signed(&self, on: &Context<'_>, purpose: SealedKind, key: &TokenKey) -> bool {
        let verify = |(_, Signed { content, signature, .. }): &(SealedKind, Signed)| {
            let signed = signed_bytes(&on.state.config.cluster, purpose, content);
            key.verify(JwsAlgorithm::Es256, &signed, signature)
        };
        *self.is_signed.get_or_init(|| self.signed.get().is_some_and(verify))
    }
}

/// Encrypts content so that only nodes of the cluster can read it. It is not signed.
pub(super) fn encrypt(on: &Context<'_>, purpose: SealedKind, content: &[u8]) -> Option<String> {
    hidden::hide(on, purpose.label(), content)
}

/// Decrypts a value produced by [`encrypt`].
pub(super) fn decrypt(
    on: &Context<'_>,
    purpose: SealedKind,
    hidden: &str,
) -> Result<Zeroizing<Vec<u8>>, UnsealFault> {
    hidden::show(on, purpose.label(), hidden)
}

fn signed_bytes(cluster: &str, purpose: SealedKind, content: &[u8]) -> Vec<u8> {
    [purpose.label(), b"\0", cluster.as_bytes(), b"\0", content].concat()
}

impl SealedKind {
    fn label(self) -> &'static [u8] {
        match self {
            SealedKind::Code => b"symbolon authorization code v1",
            SealedKind::IssuerCode => b"symbolon issuer-arbitrated authorization code v1",
            SealedKind::Refresh => b"symbolon refresh token v1",
            SealedKind::McpCode => b"symbolon MCP authorization code v1",
            SealedKind::McpRefresh => b"symbolon MCP refresh token v1",
            SealedKind::McpPerson => b"symbolon person of an MCP token v1",
            SealedKind::Device => b"symbolon device code v1",
            SealedKind::Progress => b"symbolon authorization progress v1",
            SealedKind::Pushed => b"symbolon pushed request v1",
            SealedKind::Person => b"symbolon person of a token v2",
            SealedKind::Browser => b"symbolon known browser v2",
            SealedKind::Login => b"symbolon renewal of a log-in v1",
            SealedKind::Nonce => b"symbolon nonce v1",
            SealedKind::Journey => b"symbolon journey to another provider v1",
        }
    }
}

impl std::fmt::Debug for UnsealCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Opened")
    }
}
