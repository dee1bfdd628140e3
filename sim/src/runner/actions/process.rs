//! Actions that kill, stop, pause and restart a process, or wait.

use super::impact::{Impact, NODE_IS_DOWN, is_active, on_process};
use super::{Action, ActionDefinition, duration_suffix};
use crate::plan::Span;
use crate::plan::action::{Kill, Pause, Restart, Resume, Stop, Wait};

/// On a node that is down, `kill` or `stop` with `for` starts it without waiting until it is ready.
fn with_later_start(impact: Impact, lasts: Option<Span>) -> Impact {
    if impact != Impact::Applied && lasts.is_some() { Impact::OnlyStarts } else { impact }
}

impl ActionDefinition for Kill {
    fn action(&self) -> Action<'_> {
        Action::new(format!("kill{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            let impact = on_process(nodes, node);
            nodes.kill(node);
            nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
            with_later_start(impact, self.lasts)
        })
    }
}

impl ActionDefinition for Stop {
    fn action(&self) -> Action<'_> {
        Action::new(format!("stop{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            let impact = Impact::applied_if(is_active(nodes, node), NODE_IS_DOWN);
            nodes.stop(node);
            nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
            with_later_start(impact, self.lasts)
        })
    }
}

impl ActionDefinition for Restart {
    fn action(&self) -> Action<'_> {
        Action::new("restart").with_effect(move |nodes, node| {
            // Live mode restarts a running node whose disk has failed, and rejects the step for any other.
            let is_ignored = nodes.stage().is_some() && is_active(nodes, node);
            nodes.start(node);
            Impact::applied_if(!is_ignored, "the node is running; kill or stop it first")
        })
    }
}

impl ActionDefinition for Pause {
    fn action(&self) -> Action<'_> {
        Action::new(format!("pause{}", duration_suffix(self.lasts))).with_effect(move |nodes, node| {
            let impact = match nodes.is_paused(node) {
                true => Impact::NoEffect("the node is already paused"),
                false => on_process(nodes, node),
            };

            if nodes.pause(node) {
                let incarnation = nodes.incarnation(node);
                nodes.schedule_fault_end(self.lasts, move |nodes| {
                    // If the node has restarted since, this timer must not end a pause of the new process.
                    if nodes.incarnation(node) == incarnation {
                        nodes.resume(node);
                    }
                });
            }
            impact
        })
    }
}

impl ActionDefinition for Resume {
    fn action(&self) -> Action<'_> {
        Action::new("resume").with_effect(move |nodes, node| {
            let impact = Impact::applied_if(nodes.is_paused(node), "the node is not paused");
            nodes.resume(node);
            impact
        })
    }
}

impl ActionDefinition for Wait {
    fn action(&self) -> Action<'_> {
        Action::new(format!("wait {}", self.span))
    }
}
