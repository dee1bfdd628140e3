//! Access to the replicated entries of the audit log.

use symbolon_core::state::Identity;
use symbolon_core::wire::audit_copy::AuditKey;

use super::StoreError;

/// A connection to the audit log. Its methods block, and fail if the database is inaccessible. Entries are added through
/// the [store](super::Store::note).
pub trait AuditLog {
    /// The first `limit` keys after `after`, up to and including `last`.
    fn keys(&self, after: AuditKey, last: AuditKey, limit: usize) -> Result<Vec<AuditKey>, StoreError>;
    /// The entry with this key.
    fn entry(&self, key: AuditKey) -> Result<Option<Vec<u8>>, StoreError>;
    /// The number of the last row, and the earliest time among the replicated entries after row `row`.
    fn added_after(&self, row: i64) -> Result<(i64, Option<i64>), StoreError>;
    /// Makes a batch of the node's own entries after row `row` replicated. Returns the batch's last row, if any.
    fn replicate_own(&self, row: i64, node: &Identity) -> Result<Option<i64>, StoreError>;
    /// The time by which entries' ages are judged. It starts at the oldest replicated entry.
    fn expiry_clock_ms(&self) -> Result<Option<i64>, StoreError>;
    /// Stores the expiry clock.
    fn set_expiry_clock(&self, at_ms: i64) -> Result<(), StoreError>;
    /// Deletes a batch of the replicated entries from before this time, and returns their number.
    fn delete_before(&self, at_ms: i64) -> Result<usize, StoreError>;
}
