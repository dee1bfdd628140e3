//! Stores users' authenticator apps, passkeys and recovery codes in the replicated state. Each records the user's
//! subject identifier, so that a later user with the same login name does not inherit it.

use std::collections::BTreeSet;
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::bytes::ByteArray;
use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};

use crate::compact::{CollectTree, CompactSort};
use crate::crdt::{Sibling, latest};
use crate::crypto::{JwsAlgorithm, JwsPublicKey};
use crate::fault::Invalid;
use crate::state::text::check_text;
use crate::state::{CellId, Collection, CollectionValue, ResetCounts, Sub, TotpKey, Value, View};
use crate::time::Wall;

/// Bytes of the secret that an authenticator app shares with the cluster (RFC 4226, section 4).
pub const AUTHENTICATOR_SECRET_BYTES: usize = 20;
/// The maximum number of passkeys per user.
pub const MAX_PASSKEYS: usize = 20;
const MAX_TRANSPORTS: usize = 8;
const MAX_TRANSPORT_BYTES: usize = 32;
/// The maximum number of recovery codes per user.
pub(crate) const MAX_RECOVERY_CODES: usize = 16;
/// The maximum length of a credential ID (Web Authentication, section 4).
const MAX_CREDENTIAL_ID_BYTES: usize = 1023;
/// Separates user and credential in the id of a passkey. No login name can contain it, since login names are free of
/// control characters.
const SEPARATOR: char = '\u{1f}';

/// An authenticator app. Its cell has the login name as its id.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Authenticator {
    /// The user's subject identifier.
    #[n(0)]
    pub sub: Sub,
    /// The secret that the app shares with the cluster, or the digest of an imported [`TotpKey`].
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub secret: [u8; AUTHENTICATOR_SECRET_BYTES],
    /// When it was set up.
    #[n(2)]
    pub added: Wall,
    /// The resets of the user's factors that were known when this was written. Older builds omit it.
    #[n(3)]
    pub resets: Option<ResetCounts>,
}

/// A passkey (Web Authentication), stored in two identical cells. The one under the login name is used for listing.
/// The one under the credential ID identifies the owner in a sign-in without a login name.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Passkey {
    /// The login name of the passkey's owner.
    #[n(0)]
    pub owner: String,
    /// The subject identifier of the owner, which authenticators store as the user handle.
    #[n(1)]
    pub sub: Sub,
    /// The credential id.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub credential: Vec<u8>,
    /// The public key.
    #[n(3)]
    #[cbor(with = "key_bytes")]
    pub key: JwsPublicKey,
    /// The display name that its owner chose.
    #[n(4)]
    pub name: String,
    /// When it was added.
    #[n(5)]
    pub added: Wall,
    /// Whether the passkey may be copied to other devices of its owner.
    #[n(6)]
    #[cbor(default)]
    pub is_synced: bool,
    /// The resets of the user's factors that were known when this was written. Older builds omit it.
    #[n(7)]
    pub resets: Option<ResetCounts>,
    /// The relying party ID, which is the issuer's host name at the time of registration. Older builds omit it.
    #[n(8)]
    pub rp_id: Option<String>,
    /// How a browser can reach the authenticator, as reported at registration. Without them, it tries every way.
    #[n(9)]
    pub transports: Option<Vec<String>>,
}

/// A user's unused recovery codes, stored under the login name. While the cell exists, a password alone is not enough
/// to sign in.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct RecoveryCodes {
    /// The user's subject identifier.
    #[n(0)]
    pub sub: Sub,
    /// The hashes of the recovery codes. A code has 80 random bits, so a fast hash is sufficient.
    #[n(1)]
    pub hashes: Vec<ByteArray<16>>,
    /// The resets of the user's factors that were known when this was written. Older builds omit it.
    #[n(2)]
    pub resets: Option<ResetCounts>,
}

/// Encodes a public key as its bytes. The length identifies the algorithm, because keys of different algorithms have
/// different lengths.
mod key_bytes {
    use minicbor::decode::Error;
    use minicbor::encode::{self, Write};
    use minicbor::{Decoder, Encoder};

    use super::{JwsAlgorithm, JwsPublicKey};

    pub fn encode<C, W: Write>(
        key: &JwsPublicKey,
        e: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        e.bytes(key.bytes())?.ok()
    }

    pub fn decode<C>(d: &mut Decoder<'_>, _: &mut C) -> Result<JwsPublicKey, Error> {
        let bytes = d.bytes()?;
        let key = JwsAlgorithm::ALL.into_iter().find_map(|algorithm| JwsPublicKey::from_bytes(algorithm, bytes));
        key.ok_or_else(|| Error::message("no supported algorithm uses keys of this length"))
    }
}

impl Passkey {
    /// The id of the cell in which a user's passkey is listed.
    pub fn id(owner: &str, credential: &[u8]) -> String {
        format!("{owner}{}", Passkey::lookup_id(credential))
    }

    /// The id of the cell by which a passkey is found without its owner.
    pub fn lookup_id(credential: &[u8]) -> String {
        format!("{SEPARATOR}{}", URL_SAFE_NO_PAD.encode(&Sha256::digest(credential)[..16]))
    }

    /// Checks the bounds of a list of transports. Unknown names are valid (Web Authentication, section 5.2.1).
    pub(crate) fn check_transports(transports: &[String]) -> Result<(), Invalid> {
        if transports.len() > MAX_TRANSPORTS {
            return Err(Invalid::new("transports", format!("must contain at most {MAX_TRANSPORTS} entries")));
        }
        transports.iter().try_for_each(|name| check_text("transports", name, MAX_TRANSPORT_BYTES))
    }

    /// The cells of this passkey.
    pub fn cells(&self) -> [CellId; 2] {
        [Passkey::id(&self.owner, &self.credential), Passkey::lookup_id(&self.credential)].map(CellId::of::<Passkey>)
    }
}

impl RecoveryCodes {
    /// Hashes a recovery code, salted with the user's subject identifier.
    pub fn hash(sub: Sub, code: &str) -> [u8; 16] {
        let hash = Sha256::new().chain_update(b"symbolon recovery code 1\0").chain_update(sub.0).chain_update(code);
        let hash = hash.finalize();
        std::array::from_fn(|at| hash[at])
    }
}

impl CollectionValue for Authenticator {
    const COLLECTION: Collection = Collection(15);
    const NAME: &'static str = "authenticators";
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl CollectionValue for Passkey {
    const COLLECTION: Collection = Collection(16);
    const NAME: &'static str = "passkeys";

    fn check(&self) -> Result<(), Invalid> {
        check_text("name", &self.name, 64)?;
        check_text("rp_id", self.rp_id.as_deref().unwrap_or_default(), 256)?;
        Passkey::check_transports(self.transports.as_deref().unwrap_or_default())?;
        match (1..=MAX_CREDENTIAL_ID_BYTES).contains(&self.credential.len()) {
            true => Ok(()),
            false => Err(Invalid::new("credential", format!("must be 1 to {MAX_CREDENTIAL_ID_BYTES} bytes long"))),
        }
    }
}

impl CollectionValue for RecoveryCodes {
    const COLLECTION: Collection = Collection(17);
    const NAME: &'static str = "recovery_codes";

    fn check(&self) -> Result<(), Invalid> {
        match self.hashes.len() <= MAX_RECOVERY_CODES {
            true => Ok(()),
            false => Err(Invalid::new("hashes", format!("must contain at most {MAX_RECOVERY_CODES} items"))),
        }
    }
}

impl View {
    /// The authenticator app of a user.
    pub fn authenticator(&self, user: &str) -> Option<&Authenticator> {
        latest(self.valid_authenticators(user), self.latest_stamp())?.value.read()
    }

    /// The secret against which a user's TOTP codes are checked. `None` if different authenticator apps were set up concurrently: one of
    /// them may be an attacker's, so neither is accepted. An imported app may store only a digest here:
    /// see [`View::totp_key`].
    pub fn totp_secret(&self, user: &str) -> Option<&[u8; AUTHENTICATOR_SECRET_BYTES]> {
        let last = self.authenticator(user)?;
        let mut all = self.valid_authenticators(user).filter_map(|sibling| sibling.value.read::<Authenticator>());
        // Between two values from older builds the latest wins, as it does on those builds.
        let conflicts =
            |app: &Authenticator| app.secret != last.secret && (app.resets.is_some() || last.resets.is_some());
        (!all.any(conflicts)).then_some(&last.secret)
    }

    fn valid_authenticators<'a>(&'a self, user: &str) -> impl Iterator<Item = Sibling<&'a Value>> {
        let sub = self.user(user).map(|user| user.sub);
        let is_valid = move |app: &Authenticator| {
            Some(app.sub) == sub && self.postdates_all_resets(user, app.sub, app.resets.as_ref())
        };
        let all = self.cell(Authenticator::COLLECTION, user).into_iter().flat_map(|cell| cell.siblings());
        all.filter(move |sibling| sibling.value.read().is_some_and(is_valid))
    }

    /// The passkeys of a user, in the order in which they were added.
    pub fn passkeys(&self, user: &str) -> Vec<&Passkey> {
        let Some(sub) = self.user(user).map(|user| user.sub) else { return Vec::new() };
        let own = self.passkey_ids(user).filter_map(|id| self.get::<Passkey>(id));
        let is_valid =
            |passkey: &&Passkey| passkey.sub == sub && self.postdates_all_resets(user, sub, passkey.resets.as_ref());
        let mut own: Vec<&Passkey> = own.filter(is_valid).collect();
        own.compact_sort_by_key(|passkey| passkey.added);
        own
    }

    /// The passkey with this credential, if its owner still exists and still has it.
    pub fn passkey(&self, credential: &[u8]) -> Option<&Passkey> {
        let owner = &self.get::<Passkey>(&Passkey::lookup_id(credential))?.owner;
        // The lookup cell only identifies the owner. The owner's own list decides whether the passkey still exists.
        let listed = self.get::<Passkey>(&Passkey::id(owner, credential))?;
        let sub = self.user(owner)?.sub;
        let is_valid = listed.sub == sub && self.postdates_all_resets(owner, sub, listed.resets.as_ref());
        // Cell IDs contain only a truncated hash, so the full credential ID is compared here.
        (is_valid && listed.owner == *owner && listed.credential == credential).then_some(listed)
    }

    /// The hashes of a user's unused recovery codes, or `None` if they never had any. Among concurrent values, only the codes that are in
    /// all of them are valid, so a code that was used on any node is used.
    pub fn recovery_codes(&self, user: &str) -> Option<BTreeSet<[u8; 16]>> {
        let sub = self.user(user)?.sub;
        self.get::<RecoveryCodes>(user)?;
        let known = self.cell(RecoveryCodes::COLLECTION, user)?.siblings();
        let known =
            known.filter_map(|sibling| sibling.value.read::<RecoveryCodes>()).filter(|codes| codes.sub == sub);
        let mut known: Vec<&RecoveryCodes> = known.collect();
        let is_valid = |codes: &&RecoveryCodes| self.postdates_all_resets(user, sub, codes.resets.as_ref());
        // An older build's value survives a concurrent reset, and must not restore the codes used on other nodes.
        if known.iter().all(|codes| codes.resets.is_some()) {
            known.retain(is_valid);
        }
        let hashes = known.iter().map(|codes| codes.hashes.iter().map(|hash| **hash).collect_tree());
        hashes.reduce(|one: BTreeSet<[u8; 16]>, other| one.intersection(&other).copied().collect_tree())
    }

    /// Whether a user has to present a second factor after the password.
    pub fn has_second_factor(&self, user: &str) -> bool {
        self.authenticator(user).is_some() || self.recovery_codes(user).is_some()
    }

    /// The cells of all factors under a login name, including those of its former users.
    pub fn factor_cells(&self, user: &str) -> Vec<CellId> {
        let single =
            [CellId::of::<Authenticator>(user), CellId::of::<RecoveryCodes>(user), CellId::of::<TotpKey>(user)];
        let own = self.passkey_ids(user).flat_map(|id| {
            let lookup_id = id.strip_prefix(user).unwrap_or_default();
            [CellId::of::<Passkey>(id.clone()), CellId::of::<Passkey>(lookup_id)]
                .into_iter()
                .chain(self.passkey_handle_cells(id))
        });
        single.into_iter().chain(own).filter(|cell| self.value(cell.collection, &cell.id).is_some()).collect()
    }

    fn passkey_ids<'a>(&'a self, user: &str) -> impl Iterator<Item = &'a std::sync::Arc<str>> + use<'a> {
        let prefix = format!("{user}{SEPARATOR}");
        self.ids(Passkey::COLLECTION, &prefix).take_while(move |id| id.starts_with(&prefix))
    }
}

impl fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Authenticator")
    }
}
