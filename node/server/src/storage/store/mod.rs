//! The node's persistent storage, implemented with an embedded SQLite database. It stores the replica's rows as
//! opaque bytes, and the audit log.

mod audit_filter;
mod audit_index;
mod audit_replication;
mod audit_search;
mod audit_table;
mod backup;
mod checksum;
mod imports;
mod lock;
mod migration;
mod pins;
mod position;
mod sqlite;
mod write_loop;
mod writer;

pub(crate) use backup::copy_position;
pub use backup::{LockedDatabase, copy_database, is_unconfirmed, verify_copy};
pub(crate) use imports::recorded_node;
pub use migration::{EarlierVersion, link_with_suffix};
pub use pins::{has_peers, write as write_peers};
pub use sqlite::{STORE_VERSION, SqliteStorage};
pub use write_loop::{WriteError, WriteLoop, WriteTarget, WriterCommand};
pub use writer::Database;
