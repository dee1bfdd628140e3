//! The hashes of passwords and client secrets that were imported from another server.
//!
//! The [`Credential`] or [`ClientSecret`] contains only a random reference, and the hash is in a separate cell that
//! names this reference. An upgrade replaces that cell and never writes the credential. So it cannot conflict with a
//! new password or secret, and it counts only while the credential that it names is current. A build without these
//! cells treats the reference as a hash that nothing matches.

use minicbor::{Decode, Encode};
use subtle::ConstantTimeEq;

use crate::codec;
use crate::crdt::VersionVector;
use crate::fault::Invalid;
use crate::state::text::check_text;
use crate::state::{ClientSecret, Collection, CollectionValue, Credential, View, status};

/// The maximum length of an imported hash.
pub(crate) const MAX_IMPORTED_HASH_BYTES: usize = 512;

/// The hash of an imported password, by login name.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ImportedPassword {
    /// The `password` field of the credential to which the hash belongs.
    #[n(0)]
    pub reference: String,
    /// The hash as the source stored it or, after the upgrade, Argon2id in PHC string form.
    #[n(1)]
    pub hash: String,
    /// Whether this cluster computed the hash.
    #[n(2)]
    pub is_upgraded: bool,
}

/// The hash of an imported client secret, by client ID. Exactly one of `foreign` and `upgraded` is set.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ImportedSecret {
    /// The value that stands for this secret in the client's [`ClientSecret`].
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub reference: [u8; 32],
    /// The hash as the source stored it, until the client first authenticates.
    #[n(1)]
    pub foreign: Option<String>,
    /// SHA-256 of the secret, from then on.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub upgraded: Option<[u8; 32]>,
}

impl ImportedPassword {
    /// The start of every reference. No password hash starts like this.
    pub(crate) const REFERENCE_PREFIX: &str = "imported ";
}

impl ImportedSecret {
    /// The value to look for in the [`ClientSecret`], given the SHA-256 of a presented secret.
    pub(crate) fn resolve_hash(&self, presented: [u8; 32]) -> [u8; 32] {
        let is_imported = self.upgraded.is_some_and(|upgraded| upgraded.ct_eq(&presented).into());
        if is_imported { self.reference } else { presented }
    }
}

/// A position in a node's changes, from which to find the password hashes that were imported later.
#[derive(Clone, Debug, Default)]
pub(crate) struct ImportedHashCursor(VersionVector);

impl ImportedHashCursor {
    /// The position after all changes in the view.
    pub(crate) fn at_end(view: &View) -> ImportedHashCursor {
        ImportedHashCursor(view.cells.vector().clone())
    }

    /// The foreign hashes that were written after this position, even if their credentials have not arrived. `None`
    /// if the view does not include the position, as after a restore.
    pub(crate) fn hashes_imported_since<'a>(&'a self, view: &'a View) -> Option<impl Iterator<Item = &'a str>> {
        let cells = view.cells.vector().covers(&self.0).then(|| view.cells.uncovered_keys(&self.0))?;
        let cells = cells.into_iter().filter(|cell| cell.collection == ImportedPassword::COLLECTION);
        let imported = cells.filter_map(|cell| view.get::<ImportedPassword>(&cell.id));
        Some(imported.filter(|imported| !imported.is_upgraded).map(|imported| imported.hash.as_str()))
    }
}

impl View {
    /// The hash with which to check one of a user's passwords. `None` if the password was imported, and its hash has
    /// not arrived.
    pub fn password_hash<'a>(&'a self, user: &str, credential: &'a Credential) -> Option<&'a str> {
        match self.imported_password(user, credential) {
            Some(imported) => Some(&imported.hash),
            None => Some(credential.password.as_str())
                .filter(|hash| !hash.starts_with(ImportedPassword::REFERENCE_PREFIX)),
        }
    }

    /// The user's password, if it still has the hash that another server computed.
    pub(crate) fn foreign_password(&self, user: &str) -> Option<&ImportedPassword> {
        self.imported_password(user, self.credential(user)?).filter(|imported| !imported.is_upgraded)
    }

    /// The users whose passwords still have foreign hashes. This reads every imported user.
    pub fn foreign_passwords(&self) -> impl Iterator<Item = (&str, &ImportedPassword)> {
        self.ids(ImportedPassword::COLLECTION, "").filter_map(|user| Some((&**user, self.foreign_password(user)?)))
    }

    /// The foreign hashes that are stored for a user, even those that no longer apply. Unlike
    /// [`View::foreign_password`], this caches no decoded values, so it suits a scan of all users.
    pub(crate) fn peek_foreign_hashes(&self, user: &str) -> impl Iterator<Item = String> {
        let siblings = self.cell(ImportedPassword::COLLECTION, user).into_iter().flat_map(|cell| cell.siblings());
        let stored = siblings.filter_map(|sibling| codec::from_cbor::<ImportedPassword>(sibling.value.raw()).ok());
        stored.filter(|imported| !imported.is_upgraded).map(|imported| imported.hash)
    }

    fn imported_password(&self, user: &str, credential: &Credential) -> Option<&ImportedPassword> {
        let belongs = |imported: &ImportedPassword| imported.reference == credential.password;
        self.latest_matching(user, belongs)
    }

    /// The imported hash of a client's current or former secret.
    pub fn imported_secret(&self, id: &str) -> Option<&ImportedSecret> {
        self.cell(ImportedSecret::COLLECTION, id)?;
        let ClientSecret { current, former, .. } = self.client_secret(id)?;
        self.latest_matching(id, |imported: &ImportedSecret| {
            imported.reference == *current || former.as_ref().is_some_and(|former| former.hash == imported.reference)
        })
    }
}

impl CollectionValue for ImportedPassword {
    const COLLECTION: Collection = Collection(59);
    const NAME: &'static str = "imported_passwords";
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        check_text("password_hash", &self.reference, MAX_IMPORTED_HASH_BYTES)?;
        check_text("password_hash", &self.hash, MAX_IMPORTED_HASH_BYTES)
    }
}

impl CollectionValue for ImportedSecret {
    const COLLECTION: Collection = Collection(60);
    const NAME: &'static str = "imported_client_secrets";
    const HIDDEN_BY: Option<Collection> = Some(status::CLIENTS);
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        check_text("secret_hash", self.foreign.as_deref().unwrap_or_default(), MAX_IMPORTED_HASH_BYTES)
    }
}

impl std::fmt::Debug for ImportedPassword {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ImportedPassword")
    }
}

impl std::fmt::Debug for ImportedSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ImportedSecret")
    }
}
