//! Faults of a disk: it is lost, restored from an older copy, slow, stalled, failing or torn.

use super::impact::{Impact, NODE_IS_DOWN, has_sockets, on_process};
use super::{Action, ActionDefinition, duration_suffix};
use crate::observation::RecoveryStep;
use crate::plan::Span;
use crate::plan::action::{
    Backup, FailDisk, LoseDisk, LoseFile, MAX_DISK_DELAY, RestoreBackup, SlowDisk, StallDisk, TearDisk, TrustFile,
};
use crate::runner::{Nodes, recovery};

/// The impact of an action on the node's database, which its first start creates.
fn on_database(nodes: &dyn Nodes, node: usize) -> Impact {
    Impact::applied_if(nodes.incarnation(node) > 0, "the node has never run")
}

impl LoseFile {
    fn impact(&self, nodes: &mut dyn Nodes, node: usize) -> Impact {
        let reason = match self.file {
            TrustFile::Cluster if nodes.plan().has_cluster_key() => return on_database(nodes, node),
            TrustFile::Cluster => "there is no cluster key file to lose",
            TrustFile::Peers if has_sockets(nodes) => return on_database(nodes, node),
            TrustFile::Peers => "core mode has no peers file to lose",
        };

        match on_process(nodes, node) {
            Impact::Applied => Impact::OnlyKilled(reason),
            _ => Impact::NoEffect(reason),
        }
    }
}

impl ActionDefinition for LoseDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("lose the disk{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            let impact = on_database(nodes, node);
            nodes.exchange_disk(node, None);
            nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
            impact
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
                let impact = self.impact(nodes, node);
                nodes.lose_file(node, self.file, !self.restored);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
                impact
            })
    }
}

impl ActionDefinition for Backup {
    fn action(&self) -> Action<'_> {
        Action::new(format!("back up the disk as {}", self.backup))
            .creates_object("backup", &self.backup)
            .with_effect(move |nodes, node| {
                nodes.back_up(node, &self.backup);
                Impact::Applied
            })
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
                    Impact::Applied
                }
                false => Impact::skip(nodes, "no such backup"),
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
                // A delay of zero ends an earlier one.
                let may_be_slow = nodes.stage().is_none_or(|stage| stage.faults(node).has_slow_disk);
                nodes.slow_disk(node, self.by);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.slow_disk(node, Span::default()));
                Impact::applied_if(self.by.ms() > 0 || may_be_slow, "the delay is zero")
            })
    }
}

impl ActionDefinition for StallDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("stall the disk{}", duration_suffix(self.lasts)))
            .simulated_only(Some("live mode cannot block a commit indefinitely"))
            .with_effect(move |nodes, node| {
                let was_stalled = nodes.stage().is_some_and(|stage| stage.faults(node).has_stalled_disk);
                nodes.stall_disk(node, true);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.stall_disk(node, false));
                Impact::applied_if(!was_stalled, "the disk is already stalled")
            })
    }
}

impl ActionDefinition for FailDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("fail disk writes{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            if !nodes.runs(node) {
                return Impact::NoEffect(NODE_IS_DOWN);
            }
            nodes.fail_disk(node, true);
            let incarnation = nodes.incarnation(node);
            nodes.schedule_fault_end(self.lasts, move |nodes| {
                if nodes.incarnation(node) == incarnation && nodes.runs(node) {
                    nodes.kill(node);
                    nodes.start(node);
                }
            });
            Impact::Applied
        })
    }
}

impl ActionDefinition for TearDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("tear a disk write{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            let impact = on_database(nodes, node);
            nodes.tear_disk(node);
            nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
            impact
        })
    }
}
