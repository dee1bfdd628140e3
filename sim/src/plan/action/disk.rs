//! Faults of a disk: it is lost, restored from an older copy, slow, failing or torn.

use serde::{Deserialize, Serialize};

use super::{Action, ActionDefinition, TrueFlag, for_suffix};
use crate::checks::RecoveryStep;
use crate::modes::runner::recovery;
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
pub const MAX_DISK_DELAY: Span = Span::of_ms(4_000);

impl ActionDefinition for LoseDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("lose the disk{}", for_suffix(self.lasts))).with_effect(move |nodes, node| {
            nodes.exchange_disk(node, None);
            nodes.after(self.lasts, move |nodes| nodes.start(node));
        })
    }
}

impl ActionDefinition for LoseFile {
    fn action(&self) -> Action<'_> {
        let file = match self.file {
            TrustFile::Cluster => "cluster key",
            TrustFile::Peers => "peers",
        };
        let back = if self.restored { " and restore it" } else { "" };
        Action::new(format!("lose the {file} file{back}{}", for_suffix(self.lasts)))
            .simulated_only(Some("live clusters have no cluster key"))
            .with_effect(move |nodes, node| {
                nodes.lose_file(node, self.file, !self.restored);
                nodes.after(self.lasts, move |nodes| nodes.start(node));
            })
    }
}

impl ActionDefinition for Backup {
    fn action(&self) -> Action<'_> {
        Action::new(format!("back up the disk as {}", self.backup))
            .creates("backup", &self.backup)
            .with_effect(move |nodes, node| nodes.back_up(node, &self.backup))
    }
}

impl ActionDefinition for RestoreBackup {
    fn action(&self) -> Action<'_> {
        Action::new(format!("restore the disk from {}{}", self.backup, for_suffix(self.lasts)))
            .needs("backup", &self.backup)
            .with_effect(move |nodes, node| match nodes.exchange_disk(node, Some(&self.backup)) {
                true => {
                    recovery::observe(nodes, node, RecoveryStep::Copied);
                    nodes.after(self.lasts, move |nodes| nodes.start(node));
                }
                false => nodes.skip("no such backup"),
            })
    }
}

impl ActionDefinition for SlowDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("slow the disk by up to {}{}", self.by, for_suffix(self.lasts)))
            .simulated_only(
                (self.by > MAX_DISK_DELAY)
                    .then_some("SQLite fails a commit that waits longer than 4 s; use at most 4s"),
            )
            .with_effect(move |nodes, node| {
                nodes.slow_disk(node, self.by);
                nodes.after(self.lasts, move |nodes| nodes.slow_disk(node, Span::default()));
            })
    }
}

impl ActionDefinition for FailDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("fail disk writes{}", for_suffix(self.lasts))).with_effect(move |nodes, node| {
            if !nodes.runs(node) {
                return;
            }
            nodes.fail_disk(node, true);
            let incarnation = nodes.incarnation(node);
            nodes.after(self.lasts, move |nodes| {
                if nodes.incarnation(node) == incarnation && nodes.runs(node) {
                    nodes.kill(node);
                    nodes.start(node);
                }
            });
        })
    }
}

impl ActionDefinition for TearDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("tear a disk write{}", for_suffix(self.lasts))).with_effect(move |nodes, node| {
            nodes.tear_disk(node);
            nodes.after(self.lasts, move |nodes| nodes.start(node));
        })
    }
}
