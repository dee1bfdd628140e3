//! The store: an embedded SQLite database behind the storage port. It keeps rows of bytes and does not interpret
//! them.

mod audit_filter;
mod audit_index;
mod audit_replication;
mod audit_search;
mod audit_table;
mod backup;
mod checksum;
mod imports;
mod migration;
mod pins;
mod sqlite;
mod writer;

pub use backup::{LockedDatabase, check, copy, is_unconfirmed};
pub use migration::link_with_suffix;
pub use pins::{has_peers, write as write_peers};
pub use sqlite::SqliteStorage;
#[doc(hidden)]
pub use writer::Database;

// Released names.
#[doc(hidden)]
pub use self::{LockedDatabase as Stopped, link_with_suffix as keep};
