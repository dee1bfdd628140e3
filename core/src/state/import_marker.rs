//! Permanent markers of the records that imports have written. They outlive those records, so that a repeated import
//! never undoes a later change or deletion.

use minicbor::{Decode, Encode};

use super::text::check_name;
use super::{Collection, Member, Sub};
use crate::fault::Invalid;

/// Records that a user, group, app or scope of a source was imported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ImportMarker {
    /// The login name, group name or client ID that the record received. `None` for a scope.
    #[n(0)]
    pub key: Option<String>,
    /// The subject identifier that a user received.
    #[n(1)]
    pub sub: Option<Sub>,
    /// A hash of the email address, for a user whom the source identifies only by name.
    #[n(2)]
    pub email_hash: Option<u64>,
}

impl ImportMarker {
    /// The ID of a marker. It is a hash, because a `sub` can be longer than an ID.
    pub fn id(source: &str, kind: &str, identity: &str) -> String {
        let hash = blake3::derive_key("symbolon 2026 import marker", [source, kind, identity].join("\n").as_bytes());
        data_encoding::BASE64URL_NOPAD.encode(&hash[..16])
    }
}

impl Member for ImportMarker {
    const COLLECTION: Collection = Collection(65);
    const NAME: &'static str = "import_markers";

    fn check(&self) -> Result<(), Invalid> {
        self.key.as_deref().map_or(Ok(()), |key| check_name("key", key))
    }
}
