//! Permanent markers of the records that imports have written. They outlive those records, so that a repeated import
//! never undoes a later change or deletion.

use minicbor::{Decode, Encode};

use crate::fault::Invalid;
use crate::state::text::check_name;
use crate::state::{CellId, Client, Collection, CollectionValue, Group, Sub, Value, View};

/// Records that a user, group, app or scope of a source was imported. A group or app that an older build deleted still
/// belongs to its source if it is created again.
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
    /// How many groups or apps with this key had been deleted, if any. This distinguishes the imported object from a
    /// later one.
    #[n(3)]
    pub deletions: Option<u32>,
}

impl ImportMarker {
    /// The ID of a marker. It is a hash, because a `sub` can be longer than an ID.
    pub fn id(source: &str, kind: &str, identity: &str) -> String {
        let hash = blake3::derive_key("symbolon 2026 import marker", [source, kind, identity].join("\n").as_bytes());
        data_encoding::BASE64URL_NOPAD.encode(&hash[..16])
    }
}

/// The ID of the marker that counts the deletions of a key. No source has an empty name.
fn deletion_counter_id(collection: Collection, key: &str) -> String {
    ImportMarker::id("", &collection.0.to_string(), key)
}

impl View {
    /// How many groups or apps with this key were deleted since the cluster's first import, if any.
    /// Older builds count no deletions, so an object that is created again after one of theirs still belongs to the
    /// source.
    pub(crate) fn deletion_count(&self, collection: Collection, key: &str) -> Option<u32> {
        let versions = self.cell(ImportMarker::COLLECTION, &deletion_counter_id(collection, key))?.siblings();
        versions.filter_map(|version| version.value.read::<ImportMarker>()?.deletions).max()
    }

    /// The write that counts the removal of a cell, if a marker may refer to its object. The markers themselves cannot
    /// be updated, because they are not indexed by key.
    pub(crate) fn deletion_counter_update(&self, CellId { collection, id }: &CellId) -> Option<(CellId, Value)> {
        if ![Group::COLLECTION, Client::COLLECTION].contains(collection) {
            return None;
        }
        // Nothing is counted before the first import, because no marker can refer to the object.
        self.value(*collection, id).and(self.ids(ImportMarker::COLLECTION, "").next())?;
        let deletions = Some(self.deletion_count(*collection, id).unwrap_or_default().saturating_add(1));
        let counter = Value::of(&ImportMarker { deletions, ..ImportMarker::default() }).ok()?;
        Some((CellId::of::<ImportMarker>(deletion_counter_id(*collection, id)), counter))
    }
}

impl CollectionValue for ImportMarker {
    const COLLECTION: Collection = Collection(65);
    const NAME: &'static str = "import_markers";

    fn check(&self) -> Result<(), Invalid> {
        self.key.as_deref().map_or(Ok(()), |key| check_name("key", key))
    }
}
