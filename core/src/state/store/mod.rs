//! The storage model that all collections share: cells, values, expiring entries and the [`View`] that reads them.
//!
//! The list of collections and the permissions that guard them are here too, as are the checks of sizes and texts. The
//! type of a collection belongs in the folder of its subject.

pub(super) mod cell_id;
pub(super) mod chunked_set;
mod collection;
mod entry;
mod guard;
mod missing_data;
mod oversized;
mod read;
pub mod status;
pub mod text;
mod value;
mod value_storage;
mod view;
mod write_vector;

pub use cell_id::CellId;
pub use collection::CrudCollection;
pub use collection::{
    COLLECTIONS, Collection, CollectionInfo, CollectionValue, ConflictRule, CrudOperations, schema_of,
};
pub(crate) use entry::MAX_UNKNOWN_VALUES;
pub use entry::{EntryId, EntryKind, EntryValue, MAX_ENTRY_BYTES};
pub use guard::Guard;
pub use missing_data::{DataKey, LookupQuorum, MissingData};
pub use oversized::OversizedValue;
pub(crate) use oversized::{check_cell_limits, check_entry_limit};
pub use read::{TokenKey, User};
pub use value::Value;
pub use view::{Identity, JwsSigner, Readiness, RejectedInvitee, Signer, View};
pub use write_vector::WriteVector;
