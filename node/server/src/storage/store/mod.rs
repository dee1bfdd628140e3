//! The node's persistent storage, implemented with an embedded SQLite database. It stores the replica's rows as
//! opaque bytes, and the audit log.

mod atomic_file;
mod audit_filter;
mod audit_index;
mod audit_replication;
mod audit_search;
mod audit_table;
mod backup;
mod checksum;
mod fault_points;
mod imports;
mod lock;
mod migration;
mod pins;
mod position;
mod sqlite;
mod write_loop;
mod writer;

pub use backup::{LockedDatabase, copy_database, copy_position, is_unconfirmed, verify_copy};
pub use fault_points::{DurableStep, FaultHook, FaultPoint, FaultPoints};
pub use imports::recorded_node;
pub use migration::{EarlierVersion, link_with_suffix};
pub use pins::{has_peers, read as read_peers, write as write_peers};
pub use sqlite::{STORE_VERSION, SqliteStorage};
pub use write_loop::WriteLoop;
pub use writer::{Database, OpenStore};
