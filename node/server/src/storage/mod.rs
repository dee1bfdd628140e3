//! Durable data: the SQLite store, backups and recordings.

pub mod backup;
pub mod backup_job;
pub mod permissions;
pub mod recording;
pub mod store;
