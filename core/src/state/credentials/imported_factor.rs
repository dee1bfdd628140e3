//! Stores additional data for imported authenticator apps and passkeys. Each record supplements the factor's ordinary
//! cell, which determines whether the factor is valid. A build that ignores the additional data still requires the
//! factor.
//!
//! An authenticator with other parameters stores a digest of its key as the ordinary secret, and a required passkey
//! comes with an empty list of recovery codes. Resets and conflict rules therefore apply unchanged.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};

use crate::codec;
use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::state::{AUTHENTICATOR_SECRET_BYTES, CellId, Collection, CollectionValue, Passkey, Sub, View};
use crate::uri;

/// The maximum length of a user handle (Web Authentication, section 5.4.3).
const MAX_USER_HANDLE_BYTES: usize = 64;

/// The hash function of a TOTP key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum TotpAlgorithm {
    /// HMAC-SHA-1.
    #[n(0)]
    Sha1,
    /// HMAC-SHA-256.
    #[n(1)]
    Sha256,
    /// HMAC-SHA-512.
    #[n(2)]
    Sha512,
}

/// The secret and the parameters of an authenticator app (RFC 6238). It is stored only if they differ from those of
/// native apps, under the login name, and applies while the user's authenticator has its [digest](TotpKey::digest).
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct TotpKey {
    /// The shared secret.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub secret: Vec<u8>,
    /// The hash function.
    #[n(1)]
    pub algorithm: TotpAlgorithm,
    /// The number of digits in a code.
    #[n(2)]
    pub digits: u8,
    /// The time step, in seconds.
    #[n(3)]
    pub period_s: u32,
}

/// The user handle of an imported passkey. It is stored if the handle is not the owner's [`Sub`], or if the relying
/// party ID is a parent domain of the issuer's host.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PasskeyHandle {
    /// The passkey's owner.
    #[n(0)]
    pub sub: Sub,
    /// The user handle that the authenticator returns. If it is empty, it is unknown and is not compared.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub handle: Vec<u8>,
}

impl TotpKey {
    /// The key of an app that was set up here.
    pub fn native(secret: &[u8]) -> TotpKey {
        TotpKey { secret: secret.to_vec(), algorithm: TotpAlgorithm::Sha1, digits: 6, period_s: 30 }
    }

    /// The native secret that yields the same codes, if there is one. HMAC pads short keys with zeros.
    pub(crate) fn native_secret(&self) -> Option<[u8; AUTHENTICATOR_SECRET_BYTES]> {
        let is_native = self.secret.len() <= AUTHENTICATOR_SECRET_BYTES && *self == TotpKey::native(&self.secret);
        is_native.then(|| std::array::from_fn(|at| self.secret.get(at).copied().unwrap_or_default()))
    }

    /// What the user's authenticator stores instead of a native secret.
    pub fn digest(&self) -> [u8; AUTHENTICATOR_SECRET_BYTES] {
        let hash = blake3::derive_key("symbolon 2026 digest of an imported TOTP key", &codec::to_cbor(self));
        std::array::from_fn(|at| hash[at])
    }
}

impl PasskeyHandle {
    /// The ID of a passkey's cell. Passkeys with the same relying party ID share a prefix.
    pub fn id(passkey: &Passkey) -> String {
        let prefix = PasskeyHandle::id_prefix(passkey.rp_id.as_deref().unwrap_or_default());
        format!("{prefix}{}", Passkey::id(&passkey.owner, &passkey.credential))
    }

    fn id_prefix(rp_id: &str) -> String {
        format!("{} ", URL_SAFE_NO_PAD.encode(&Sha256::digest(rp_id)[..9]))
    }
}

impl CollectionValue for TotpKey {
    const COLLECTION: Collection = Collection(63);
    const NAME: &'static str = "totp_keys";
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        let is_supported = (10..=128).contains(&self.secret.len())
            && (6..=8).contains(&self.digits)
            && (15..=120).contains(&self.period_s);
        let problem = "must have a secret of 10 to 128 bytes, 6 to 8 digits and a period of 15 to 120 seconds";
        if is_supported { Ok(()) } else { Err(Invalid::new("totp", problem)) }
    }
}

impl CollectionValue for PasskeyHandle {
    const COLLECTION: Collection = Collection(64);
    const NAME: &'static str = "passkey_handles";

    fn check(&self) -> Result<(), Invalid> {
        match self.handle.len() <= MAX_USER_HANDLE_BYTES {
            true => Ok(()),
            false => Err(Invalid::new("user_handle", format!("must be 1 to {MAX_USER_HANDLE_BYTES} bytes long"))),
        }
    }

    fn person(&self) -> Option<Sub> {
        Some(self.sub)
    }
}

impl View {
    /// The key against which a user's TOTP codes are checked. `None` whenever [`View::totp_secret`] is.
    pub fn totp_key(&self, user: &str) -> Option<TotpKey> {
        let secret = self.totp_secret(user)?;
        let cell = self.cell(TotpKey::COLLECTION, user);
        let mut keys = cell.into_iter().flat_map(Cell::siblings).filter_map(|one| one.value.read::<TotpKey>());
        Some(keys.find(|key| key.digest() == *secret).cloned().unwrap_or_else(|| TotpKey::native(secret)))
    }

    /// The cell of a user's imported TOTP key, if there is one.
    pub fn totp_key_cell(&self, user: &str) -> Option<CellId> {
        self.value(TotpKey::COLLECTION, user).map(|_| CellId::of::<TotpKey>(user))
    }

    /// The stored user handle of an imported passkey.
    pub(crate) fn passkey_handle(&self, passkey: &Passkey) -> Option<&[u8]> {
        let id = PasskeyHandle::id(passkey);
        let stored = self.all_of_person::<PasskeyHandle>(passkey.sub, &id).next()?.value;
        Some(&stored.read::<PasskeyHandle>()?.handle)
    }

    /// The cells of the user handles that belong to the passkeys in the cell with this [ID](Passkey::id).
    pub(crate) fn passkey_handle_cells(&self, id: &str) -> Vec<CellId> {
        let stored = self.cell(Passkey::COLLECTION, id).into_iter().flat_map(Cell::siblings);
        let ids = stored.filter_map(|one| one.value.read()).map(PasskeyHandle::id);
        ids.filter(|id| self.value(PasskeyHandle::COLLECTION, id).is_some())
            .map(CellId::of::<PasskeyHandle>)
            .collect()
    }

    /// The parent domains of the issuer's host for which there are imported passkeys.
    pub(crate) fn imported_rp_ids(&self) -> Vec<String> {
        let Some((host, _)) = uri::domain_and_origin(&self.config.issuer) else { return Vec::new() };
        let is_used = |domain: &&str| {
            let prefix = PasskeyHandle::id_prefix(domain);
            self.ids(PasskeyHandle::COLLECTION, &prefix).next().is_some_and(|id| id.starts_with(&prefix))
        };
        parent_domains(&host).filter(is_used).map(str::to_owned).collect()
    }
}

/// The parent domains of a host, without the top-level domain, which browsers reject as a relying party ID.
pub(crate) fn parent_domains(host: &str) -> impl Iterator<Item = &str> {
    host.match_indices('.').map(|(at, _)| &host[at + 1..]).filter(|domain| domain.contains('.'))
}

impl fmt::Debug for TotpKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TotpKey")
    }
}
