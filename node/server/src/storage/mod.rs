//! Durable data: the SQLite store, the job that backs it up, and recordings.

pub mod backup_job;
pub(crate) mod backup_position;
pub mod recording;
pub mod store;

pub use symbolon_base::{backup, files, permissions, privileges};
