//! The commands with which an operator recovers a node: `restore`, `node accept-database` and `node resume`.

use super::impact::Impact;
use super::{Action, ActionDefinition, NameRef, duration_suffix};
use crate::observation::RecoveryStep;
use crate::plan::action::{AcceptDatabase, Restore, ResumeNode};
use crate::runner::recovery;

const SIMULATED_ONLY_REASON: &str = "recovery commands require a simulated node; use a simulated mode";

impl ActionDefinition for Restore {
    fn action(&self) -> Action<'_> {
        let machine = if self.new_machine { " on a new machine" } else { "" };
        Action::new(format!("restore the backup {}{machine}{}", self.backup, duration_suffix(self.lasts)))
            .needs_object("backup", &self.backup)
            .simulated_only(Some(SIMULATED_ONLY_REASON))
            .with_effect(move |nodes, node| {
                if !nodes.exchange_disk(node, Some(&self.backup)) {
                    return Impact::skip(nodes, "no such backup");
                }
                if let Some(stage) = nodes.stage().filter(|_| self.new_machine) {
                    stage.restore_members(node, &self.backup);
                    let at_ms = stage.at_ms();
                    let run = stage.run_mut();
                    run.conditions.periods_mut(node).members_restored.record_instant(at_ms);
                    run.serving.record_new_machine(&run.plan, node);
                }
                nodes.mark_restored(node);
                recovery::report_recovery_step(nodes, node, RecoveryStep::Restored);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
                Impact::Applied
            })
    }
}

impl ActionDefinition for AcceptDatabase {
    fn action(&self) -> Action<'_> {
        Action::new("accept the database").simulated_only(Some(SIMULATED_ONLY_REASON)).with_effect(|nodes, node| {
            match nodes.answers(node) {
                true => {
                    recovery::accept_database(nodes, node);
                    Impact::Applied
                }
                false => Impact::refuse(nodes, "the node is not responding"),
            }
        })
    }
}

impl ActionDefinition for ResumeNode {
    fn action(&self) -> Action<'_> {
        let except = self.from.as_ref().map(|peer| format!(" other than {peer}")).unwrap_or_default();
        Action::new(format!("stop waiting for peers{except}"))
            .with_names(self.from.iter().map(|peer| NameRef::Node(peer)).collect())
            .simulated_only(Some(SIMULATED_ONLY_REASON))
            .with_effect(|nodes, node| match nodes.stage().filter(|stage| stage.answers(node)) {
                Some(stage) => {
                    recovery::run_resume_command(stage, node, self.from.as_deref());
                    Impact::Applied
                }
                None => Impact::refuse(nodes, "the node is not responding"),
            })
    }
}
