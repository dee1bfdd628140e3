//! Starts the steps that have `when`, as soon as their events occur.
//!
//! An event occurs in the middle of a node's work, where no fault can be injected. A mode therefore only records it,
//! and calls [`start_triggered_steps`] before the node, its disk or the network can continue.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use symbolon_core::replica::Fact;
use symbolon_core::wire::message::{self, Body};

use super::{SimulatedCluster, scheduler};
use crate::history::FrameDecoder;
use crate::observation::Observation;
use crate::plan::{Anchor, AnchorEvent, Plan, Span, Step};

/// The group of counters for the steps that began, by their event.
pub(crate) const ANCHOR_COUNTER: &str = "anchored step";
/// The counter for the steps that began without their event.
const TIMEOUT: &str = "timeout";

/// The steps that wait for an event. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Anchors(Arc<Mutex<AnchorState>>);

#[derive(Default)]
struct AnchorState {
    waiting: Vec<WaitingStep>,
    /// The number of steps whose event has occurred, and whose `delay` has not passed.
    delayed: usize,
    /// For each node, the number of writes that are not durable yet.
    pending_writes: Vec<usize>,
}

struct WaitingStep {
    /// The index of the step among the plan's entries.
    index: usize,
    anchor: Anchor,
    nodes: Vec<usize>,
    /// The number of further events until the step is triggered.
    remaining: u64,
}

impl WaitingStep {
    fn awaits(&self, node: usize, event: AnchorEvent) -> bool {
        self.remaining > 0 && self.anchor.event == event && self.nodes.contains(&node)
    }
}

impl Anchors {
    pub(crate) fn new(plan: &Plan) -> Anchors {
        let state = AnchorState { pending_writes: vec![0; plan.nodes.len()], ..AnchorState::default() };
        Anchors(Arc::new(Mutex::new(state)))
    }

    /// Whether a step waits for this event.
    pub(crate) fn is_awaited(&self, node: usize, event: AnchorEvent) -> bool {
        self.state().waiting.iter().any(|step| step.awaits(node, event))
    }

    pub(crate) fn record(&self, node: usize, event: AnchorEvent) {
        for step in self.state().waiting.iter_mut().filter(|step| step.awaits(node, event)) {
            step.remaining -= 1;
        }
    }

    /// Records the events that an observation shows.
    pub(crate) fn observe(&self, node: usize, observation: &Observation<'_>) {
        match observation {
            Observation::Wrote(_) => {
                self.state().pending_writes[node] += 1;
                self.record(node, AnchorEvent::Write);
                if self.state().pending_writes[node] > 1 {
                    self.record(node, AnchorEvent::QueuedWrite);
                }
            }
            Observation::Durable(_) => {
                let pending = self.state().pending_writes[node];
                self.state().pending_writes[node] = pending.saturating_sub(1);
                self.record(node, AnchorEvent::Durable);
            }
            Observation::Booted { .. } => {
                self.state().pending_writes[node] = 0;
                self.record(node, AnchorEvent::Start);
                self.record(node, AnchorEvent::CatchUp);
            }
            Observation::Published { before, after, .. } if before.is_caught_up != after.is_caught_up => {
                self.record(node, if after.is_caught_up { AnchorEvent::CaughtUp } else { AnchorEvent::CatchUp });
            }
            Observation::Noted(Fact::Merged { .. } | Fact::Learned { .. }) => self.record(node, AnchorEvent::Merge),
            Observation::Noted(Fact::RoundFailed { .. }) => self.record(node, AnchorEvent::RoundFailed),
            _ => {}
        }
    }

    /// Records a frame that has arrived. It is decrypted only while a step waits for a part.
    pub(crate) fn observe_frame(&self, from: usize, to: usize, frame: &[u8], decoder: impl FnOnce() -> FrameDecoder) {
        if !self.is_awaited(to, AnchorEvent::Part) {
            return;
        }

        let body = decoder().open(from, to, frame).and_then(|packet| message::decode(&packet.body).ok());
        if let Some(Body::Message(message)) = body
            && message.part.as_ref().is_some_and(|part| !part.last && !part.cells.is_empty())
        {
            self.record(to, AnchorEvent::Part);
        }
    }

    /// Whether some step is certain to start later, so that the faults must not end yet.
    pub(super) fn has_upcoming_step(&self) -> bool {
        let state = self.state();
        state.delayed > 0 || state.waiting.iter().any(|step| step.remaining == 0 || step.anchor.timeout.is_some())
    }

    /// Ends all waits, and returns the indices of their steps.
    pub(super) fn abandon(&self) -> Vec<usize> {
        self.state().waiting.drain(..).map(|step| step.index).collect()
    }

    fn take(&self, is_selected: impl Fn(&WaitingStep) -> bool) -> Option<WaitingStep> {
        let mut state = self.state();
        let position = state.waiting.iter().position(is_selected)?;
        Some(state.waiting.remove(position))
    }

    fn state(&self) -> MutexGuard<'_, AnchorState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Makes the step at this index wait for its event.
pub(super) fn arm(cluster: &mut dyn SimulatedCluster, index: usize, step: &Step, anchor: &Anchor) {
    let nodes = anchor.on.as_ref().unwrap_or(&step.on).resolve(&cluster.plan().nodes).unwrap_or_default();
    let remaining = anchor.nth.map_or(1, u64::from);
    cluster.run().anchors.state().waiting.push(WaitingStep { index, anchor: anchor.clone(), nodes, remaining });

    if let Some(timeout) = anchor.timeout {
        after(cluster, timeout, move |cluster| {
            if cluster.run().anchors.take(|step| step.index == index && step.remaining > 0).is_some() {
                cluster.run().tally.increment(ANCHOR_COUNTER, TIMEOUT);
                scheduler::start_anchored_step(cluster, index);
            }
        });
    }
}

/// Starts the steps whose events have occurred, in the order of the plan. One may trigger another.
pub(crate) fn start_triggered_steps(cluster: &mut dyn SimulatedCluster) {
    while let Some(WaitingStep { index, anchor, .. }) = cluster.run().anchors.take(|step| step.remaining == 0) {
        cluster.run().tally.increment(ANCHOR_COUNTER, &anchor.event.name());
        if anchor.delay == Span::default() {
            scheduler::start_anchored_step(cluster, index);
            continue;
        }

        cluster.run().anchors.state().delayed += 1;
        after(cluster, anchor.delay, move |cluster| {
            cluster.run().anchors.state().delayed -= 1;
            scheduler::start_anchored_step(cluster, index);
        });
    }
}

/// Records that a fault has begun on a node, and later that it has ended.
pub(super) fn record_fault(cluster: &mut dyn SimulatedCluster, node: usize, lasts: Option<Span>) {
    cluster.run().anchors.record(node, AnchorEvent::Fault);

    // The action has already scheduled its own end, which therefore comes first.
    if let Some(lasts) = lasts.filter(|_| cluster.plan().awaits_event(AnchorEvent::FaultEnd)) {
        after(cluster, lasts, move |cluster| cluster.run().anchors.record(node, AnchorEvent::FaultEnd));
    }
}

fn after(
    cluster: &mut dyn SimulatedCluster,
    delay: Span,
    action: impl FnOnce(&mut dyn SimulatedCluster) + Send + 'static,
) {
    cluster.schedule(
        delay,
        Box::new(move |nodes| {
            if let Some(cluster) = nodes.stage() {
                action(cluster);
            }
        }),
    );
}
