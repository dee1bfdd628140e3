//! The salt for pairwise subject identifiers (OpenID Connect Core, section 8.1). A cluster has one, which never
//! changes. The earliest concurrent value wins, so that users keep their identifiers.

use minicbor::{Decode, Encode};

use crate::fault::Invalid;
use crate::state::{Collection, CollectionValue, ConflictRule};

/// The salt, under the id [`SubjectSalt::ID`].
#[derive(Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SubjectSalt {
    /// Random bytes.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub salt: [u8; 32],
}

impl SubjectSalt {
    /// The only id of the collection.
    pub const ID: &'static str = "salt";
}

impl CollectionValue for SubjectSalt {
    const COLLECTION: Collection = Collection(23);
    const NAME: &'static str = "subject_salt";
    const IS_SECRET: bool = true;
    const CHOICE: ConflictRule = ConflictRule::Earliest;

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl std::fmt::Debug for SubjectSalt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SubjectSalt")
    }
}
