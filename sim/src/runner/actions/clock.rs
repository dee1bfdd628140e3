//! Clock faults and time skips.

use super::impact::{Impact, NODE_IS_DOWN, on_process};
use super::{Action, ActionDefinition, duration_suffix};
use crate::plan::Span;
use crate::plan::action::{AcceptClock, BootClock, BootTime, FreezeClock, SkipTime, StepClock, VerifyClock};
use crate::runner::nodes::Nodes;
use crate::runner::{conditions, recovery};

/// The reason why live mode does not support clock faults.
pub(crate) const CLOCK_FAULTS_UNSUPPORTED: &str = "real processes use this machine's clock; use a simulated mode";

impl ActionDefinition for StepClock {
    fn action(&self) -> Action<'_> {
        Action::new(format!("step the clock by {}{}", self.by, duration_suffix(self.lasts)))
            .simulated_only(Some(CLOCK_FAULTS_UNSUPPORTED))
            .with_effect(move |nodes, node| {
                // A step replaces the previous one, and the next start ends it.
                let has_fault = nodes.stage().is_some_and(|stage| stage.faults(node).clock_fault.is_some());
                let impact = match self.by.0 {
                    0 if !has_fault => Impact::NoEffect("the shift is zero"),
                    _ => on_process(nodes, node),
                };

                let step = nodes.step_clock(node, self.by.0);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.right_clock(node, Some(step)));
                impact
            })
    }
}

impl ActionDefinition for FreezeClock {
    fn action(&self) -> Action<'_> {
        Action::new(format!("freeze the clock{}", duration_suffix(self.lasts)))
            .simulated_only(Some(CLOCK_FAULTS_UNSUPPORTED))
            .with_effect(move |nodes, node| {
                let impact = on_process(nodes, node);
                let step = nodes.freeze_clock(node);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.right_clock(node, Some(step)));
                impact
            })
    }
}

impl ActionDefinition for AcceptClock {
    fn action(&self) -> Action<'_> {
        Action::new("accept the clock").with_effect(|nodes, node| {
            recovery::accept_clock(nodes, node);
            // Live mode starts the node with `--accept-clock`.
            Impact::applied_if(nodes.stage().is_none() || nodes.runs(node), NODE_IS_DOWN)
        })
    }
}

impl ActionDefinition for VerifyClock {
    fn action(&self) -> Action<'_> {
        let action = Action::new("NTP confirms the clock").simulated_only(Some(CLOCK_FAULTS_UNSUPPORTED));
        action.with_effect(|nodes, node| {
            nodes.verify_clock(node);
            Impact::applied_if(nodes.runs(node), NODE_IS_DOWN)
        })
    }
}

impl ActionDefinition for SkipTime {
    fn action(&self) -> Action<'_> {
        let method = match (self.running, self.hop_count()) {
            (false, _) => "stopped, then restart them".into(),
            (true, 1) => "running, simulated as one restart".into(),
            (true, hops) => format!("running, simulated as {hops} restarts with a date jump in each"),
        };
        let title = format!("skip {} with the nodes {method}", self.span);
        Action::new(title).simulated_only(Some(CLOCK_FAULTS_UNSUPPORTED)).once().with_effect(move |nodes, _| {
            let hop = |nodes: &mut dyn Nodes, span_ms| {
                nodes.stage().into_iter().for_each(|stage| conditions::skip_time(stage, span_ms));
            };
            let hop_ms = self.span.ms() / self.hop_count();
            hop(nodes, hop_ms + self.span.ms() % self.hop_count());
            for number in 1..self.hop_count() {
                nodes.schedule_fault_end(Some(Span::from_ms(number * Self::uptime_ms(nodes.plan()))), move |nodes| {
                    hop(nodes, hop_ms)
                });
            }
            Impact::Applied
        })
    }
}

impl ActionDefinition for BootClock {
    fn action(&self) -> Action<'_> {
        let time = match self.time {
            BootTime::UnixEpoch => "in 1970".into(),
            BootTime::Shifted(by) => format!("off by {by}"),
        };
        let title = format!("restart with the clock {time}{}", duration_suffix(self.lasts));
        Action::new(title).simulated_only(Some(CLOCK_FAULTS_UNSUPPORTED)).with_effect(move |nodes, node| {
            let Some(stage) = nodes.stage() else { return Impact::refuse(nodes, CLOCK_FAULTS_UNSUPPORTED) };
            let error_ms = match self.time {
                // The operating system takes some seconds to start the node.
                BootTime::UnixEpoch => 10_000 - stage.run().conditions.calendar_ms(stage.at_ms()) as i64,
                BootTime::Shifted(by) => by.0,
            };
            stage.kill(node);
            conditions::set_host_faults(stage, node, |host| host.boot_error_ms = Some(error_ms));
            stage.start(node);
            if let fault @ Some(_) = stage.faults(node).clock_fault {
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.right_clock(node, fault));
            }
            Impact::Applied
        })
    }
}
