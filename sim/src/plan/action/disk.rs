//! Faults of a disk: it is lost, restored from an older copy, slow, stalled, failing or torn.

use serde::{Deserialize, Serialize};

use super::TrueFlag;
use crate::plan::Span;

/// The process ends at once, and its database is gone; its identity stays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoseDisk {
    #[serde(rename = "lose-disk")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Copies the database. Each node of the step has a copy of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    #[serde(rename = "backup")]
    pub backup: String,
}

/// The process ends at once, and its database is replaced by a copy that was made earlier.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RestoreBackup {
    #[serde(rename = "restore-backup")]
    pub backup: String,
    /// Whether the position file keeps its later content, so that the node can detect the rollback.
    #[serde(default, rename = "database-only", skip_serializing_if = "crate::plan::is_default")]
    pub database_only: bool,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Kills the process and deletes one of its trust files. The database is kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoseFile {
    #[serde(rename = "lose-file")]
    pub file: TrustFile,
    /// Whether an operator puts the file back before the process starts again.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub restored: bool,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// A file with the keys that a node trusts. It is stored next to the node's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TrustFile {
    /// The file that names the cluster key.
    Cluster,
    /// The file with the pinned peers and the statements that the cluster key signed. The database contains them too.
    Peers,
}

/// Makes every commit take longer, by a random time up to the given limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlowDisk {
    #[serde(rename = "slow-disk")]
    pub by: Span,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// No commit completes or fails until the fault ends, even if the process restarts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StallDisk {
    #[serde(rename = "stall-disk")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// The next commit fails, as on a full disk. A supervisor later restarts the process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailDisk {
    #[serde(rename = "fail-disk")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// The process ends in the middle of a write, and the disk keeps half of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TearDisk {
    #[serde(rename = "tear-disk")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// The maximum time for which a real database may be locked. SQLite fails a commit that waits longer.
pub(crate) const MAX_DISK_DELAY: Span = Span::from_ms(4_000);
