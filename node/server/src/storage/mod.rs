//! Durable data: the SQLite store, backups and recordings.

pub mod backup;
pub mod permissions;
pub mod recording;
pub mod store;
