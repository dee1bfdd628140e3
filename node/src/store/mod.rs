//! The store: an embedded SQLite database behind the storage port. It keeps rows of bytes and does not interpret
//! them.

mod backup;
mod former;
mod pins;
mod sqlite;
mod trail;
mod trail_index;
mod trail_line;
mod writer;

pub use backup::{Stopped, check, copy};
pub use former::keep;
pub use pins::write as write_peers;
pub use sqlite::SqliteStorage;
