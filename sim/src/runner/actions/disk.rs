//! Faults of a disk: it is lost, restored from an older copy, slow, failing or torn.

use super::{Action, ActionDefinition, duration_suffix};
use crate::checks::RecoveryStep;
use crate::plan::Span;
use crate::plan::action::{
    Backup, FailDisk, LoseDisk, LoseFile, MAX_DISK_DELAY, RestoreBackup, SlowDisk, TearDisk, TrustFile,
};
use crate::runner::recovery;

impl ActionDefinition for LoseDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("lose the disk{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            nodes.exchange_disk(node, None);
            nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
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
        Action::new(format!("lose the {file} file{back}{}", duration_suffix(self.lasts)))
            .simulated_only(Some("live clusters have no cluster key"))
            .with_effect(move |nodes, node| {
                nodes.lose_file(node, self.file, !self.restored);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
            })
    }
}

impl ActionDefinition for Backup {
    fn action(&self) -> Action<'_> {
        Action::new(format!("back up the disk as {}", self.backup))
            .creates_object("backup", &self.backup)
            .with_effect(move |nodes, node| nodes.back_up(node, &self.backup))
    }
}

impl ActionDefinition for RestoreBackup {
    fn action(&self) -> Action<'_> {
        let what = if self.database_only { "database" } else { "disk" };
        Action::new(format!("restore the {what} from {}{}", self.backup, duration_suffix(self.lasts)))
            .needs_object("backup", &self.backup)
            .with_effect(move |nodes, node| match nodes.exchange_disk(node, Some(&self.backup)) {
                true => {
                    let is_detectable = self.database_only && nodes.keep_write_position(node);
                    let step = if is_detectable { RecoveryStep::RolledBack } else { RecoveryStep::Copied };
                    recovery::report_recovery_step(nodes, node, step);
                    nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
                }
                false => nodes.skip("no such backup"),
            })
    }
}

impl ActionDefinition for SlowDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("slow the disk by up to {}{}", self.by, duration_suffix(self.lasts)))
            .simulated_only(
                (self.by > MAX_DISK_DELAY)
                    .then_some("SQLite fails a commit that waits longer than 4 s; use at most 4s"),
            )
            .with_effect(move |nodes, node| {
                nodes.slow_disk(node, self.by);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.slow_disk(node, Span::default()));
            })
    }
}

impl ActionDefinition for FailDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("fail disk writes{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            if !nodes.runs(node) {
                return;
            }
            nodes.fail_disk(node, true);
            let incarnation = nodes.incarnation(node);
            nodes.schedule_fault_end(self.lasts, move |nodes| {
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
        Action::new(format!("tear a disk write{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            nodes.tear_disk(node);
            nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
        })
    }
}
