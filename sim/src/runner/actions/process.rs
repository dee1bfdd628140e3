//! Actions that kill, stop, pause and restart a process, or wait.

use super::{Action, ActionDefinition, duration_suffix};
use crate::plan::action::{Kill, Pause, Restart, Resume, Stop, Wait};

impl ActionDefinition for Kill {
    fn action(&self) -> Action<'_> {
        Action::new(format!("kill{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            nodes.kill(node);
            nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
        })
    }
}

impl ActionDefinition for Stop {
    fn action(&self) -> Action<'_> {
        Action::new(format!("stop{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            nodes.stop(node);
            nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
        })
    }
}

impl ActionDefinition for Restart {
    fn action(&self) -> Action<'_> {
        Action::new("restart").with_effect(move |nodes, node| nodes.start(node))
    }
}

impl ActionDefinition for Pause {
    fn action(&self) -> Action<'_> {
        Action::new(format!("pause{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            if nodes.pause(node) {
                let incarnation = nodes.incarnation(node);
                nodes.schedule_fault_end(self.lasts, move |nodes| {
                    // If the node has restarted since, this timer must not end a pause of the new process.
                    if nodes.incarnation(node) == incarnation {
                        nodes.resume(node);
                    }
                });
            }
        })
    }
}

impl ActionDefinition for Resume {
    fn action(&self) -> Action<'_> {
        Action::new("resume").with_effect(move |nodes, node| nodes.resume(node))
    }
}

impl ActionDefinition for Wait {
    fn action(&self) -> Action<'_> {
        Action::new(format!("wait {}", self.span))
    }
}
