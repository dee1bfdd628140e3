//! The store: an embedded SQLite database behind the storage port. It keeps rows of bytes and does not interpret
//! them.

mod audit_replication;
mod backup;
mod checksum;
mod former;
mod imports;
mod pins;
mod sqlite;
mod trail;
mod trail_filter;
mod trail_index;
mod trail_search;
mod writer;

pub use backup::{Stopped, check, copy, is_unconfirmed};
pub use former::keep;
pub use pins::{has_peers, write as write_peers};
pub use sqlite::SqliteStorage;
#[doc(hidden)]
pub use writer::Database;
