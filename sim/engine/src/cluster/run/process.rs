//! The process on a node: it starts, handles events, has its effects carried out, and crashes.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::{BOOT_RNG_KEY, InputOrigin, MachineInput, PendingCall, Run, ScheduledEvent, panic_message};
use crate::cluster::{CallOf, Effect, Event, Machine, Nodes, Request, System, Trigger};
use crate::history::{HistoryEvent, Index};

/// A node that handles more events than this within one millisecond is in an endless loop.
const MAX_EVENTS_AT_ONCE: u64 = 10_000;
/// Each event that a pause queues raises that limit by this much. A node handles its backlog at once, and its timers,
/// writes and replies then arrive in bursts too.
const EVENTS_PER_QUEUED_EVENT: u64 = 4;

impl<S: System> Run<'_, S> {
    pub(super) fn start(&mut self, node: usize) {
        if self.machines[node].is_some() {
            return;
        }
        let (position, disk) = ((node, self.nodes.len()), self.nodes[node].disk.store.data.clone());
        let system = self.world.system.seeded(self.rng_at(BOOT_RNG_KEY, node).to_u64());
        let machine = match catch_unwind(AssertUnwindSafe(|| system.begin(position, disk, self.world.mutant))) {
            Ok(machine) => machine,
            Err(panic) => return self.report_panic(node, &*panic),
        };
        let state = &mut self.nodes[node];
        state.incarnation += 1;
        state.started_ms = self.at_ms;
        let is_replaced = std::mem::take(&mut state.disk.is_replaced);
        if let Some(log) = &mut self.recorder {
            log.record_start(node, &machine, is_replaced);
        }
        self.machines[node] = Some(machine);
        if self.nodes[node].incarnation > 1 {
            self.begin_convergence();
        }
        self.deliver_inputs(node, [MachineInput { event: Some(Event::Begins), origin: InputOrigin::default() }]);
    }

    /// Kills the process because of the step with this index, and schedules its restart.
    pub(super) fn crash(&mut self, node: usize, step: usize, downtime_ms: u64) {
        if self.machines[node].take().is_some() {
            if let Some(log) = &mut self.recorder {
                log.record_crash(node, step);
            }
            self.crash_disk(node);
            let state = &mut self.nodes[node];
            // A new incarnation invalidates the timers and commits that are still scheduled.
            state.incarnation += 1;
            state.pause.end_all();
            state.inbox.clear();
        }
        let (state, end_ms) = (&mut self.nodes[node], self.at_ms + downtime_ms);
        state.down_until_ms = state.down_until_ms.max(end_ms);
        self.event_queue.insert(end_ms, ScheduledEvent::Start(node));
    }

    /// Sends a client's request, whose entry in the history is `entry`. A node that is down refuses the connection.
    pub(super) fn send_request(&mut self, node: usize, call: CallOf<S>, entry: Option<Index>, is_probe: bool) {
        self.counts.calls += 1;
        if self.machines[node].is_none() {
            return;
        }
        let number = self.counts.calls;
        let request = Request { number, node, at_ms: self.at_ms, call: call.clone() };
        self.check.on_request(&request);
        let recorded = entry.zip(self.recorder.as_mut().map(|log| log.record_request(node, &call)));
        self.pending_calls.insert(number, PendingCall { request, is_probe, recorded });
        self.deliver_inputs(
            node,
            [MachineInput { event: Some(Event::Call { number, call }), origin: InputOrigin::default() }],
        );
    }

    /// Passes inputs to a machine in order, or queues them while it is paused.
    pub(super) fn deliver_inputs(&mut self, node: usize, inputs: impl IntoIterator<Item = MachineInput<S::Machine>>) {
        let state = &mut self.nodes[node];
        state.inbox.extend(inputs.into_iter().filter_map(|input| state.pause.queue_if_paused(input)));
        while let Some(input) = self.nodes[node].inbox.pop_front().filter(|_| self.failure.is_none()) {
            self.handle_input(node, input);
        }
    }

    /// Continues a paused process with the inputs that have queued up.
    pub(super) fn resume(&mut self, node: usize, queued: Vec<MachineInput<S::Machine>>) {
        self.backlog += queued.len() as u64;
        self.record_event(Some(node), || HistoryEvent::Resumed);
        self.deliver_inputs(node, queued);
    }

    fn handle_input(&mut self, node: usize, MachineInput { event, origin }: MachineInput<S::Machine>) {
        let state = &mut self.nodes[node];
        let Some(machine) = self.machines[node].as_mut() else { return };
        state.events_this_ms =
            (self.at_ms, if state.events_this_ms.0 == self.at_ms { state.events_this_ms.1 + 1 } else { 0 });
        if state.events_this_ms.1 > MAX_EVENTS_AT_ONCE + EVENTS_PER_QUEUED_EVENT * self.backlog {
            return self.fail(
                "world",
                Some(node),
                "the node is stuck in an event loop without advancing time".into(),
            );
        }
        self.counts.events += 1;
        self.counts.ticks += u64::from(matches!(event, Some(Event::Tick)));
        let now_ms = state.now_ms(self.at_ms);
        let (kind, is_written) = (event.as_ref().map(std::mem::discriminant), matches!(event, Some(Event::Written)));
        if let Some(log) = &mut self.recorder {
            log.begin_event(node, event.as_ref(), origin);
        }
        let effects = catch_unwind(AssertUnwindSafe(|| match event {
            Some(event) => Some(machine.handle(now_ms, event)),
            None => machine.write_failed(now_ms),
        }));
        let effects = match effects {
            Ok(Some(effects)) => effects,
            Ok(None) => return self.exit_on_write_error(node),
            Err(panic) => return self.report_panic(node, &*panic),
        };
        if kind.is_none() {
            state.disk.reopen();
        }
        if let Some(log) = &mut self.recorder {
            log.end_event(node, machine);
        }
        // The trigger is matched before the effects are consumed, but the crash follows them.
        let crash =
            state.armed_crashes.iter().position(|(trigger, ..)| fires_crash_trigger(*trigger, is_written, &effects));
        effects.into_iter().for_each(|effect| self.apply_effect(node, effect));
        self.cover_event(node, (kind, origin.kind));
        self.check_invariants(node);
        if let Some(index) = crash.filter(|_| self.failure.is_none()) {
            let (_, step, downtime_ms) = self.nodes[node].armed_crashes.remove(index);
            self.crash(node, step, downtime_ms);
        }
    }

    fn report_panic(&mut self, node: usize, panic: &(dyn std::any::Any + Send)) {
        self.fail("panic", Some(node), panic_message(panic));
    }

    fn check_invariants(&mut self, node: usize) {
        let (Some(machine), states) = (&self.machines[node], &self.nodes) else { return };
        let nodes = Nodes {
            at_ms: self.at_ms,
            active: (node, machine),
            names: &self.plan.nodes,
            machines: &self.machines,
            disks: &|node| states.get(node)?.disk.store.data.as_ref(),
        };
        if let Err(message) = self.check.invariants(&nodes) {
            self.fail("invariant", Some(node), message);
        }
    }

    fn apply_effect(&mut self, node: usize, effect: Effect<S::Machine>) {
        match effect {
            Effect::Send { to, message } => self.send((node, to), message),
            Effect::Wake { at_ms } => {
                self.recorder.iter_mut().for_each(|log| log.timers[node] += 1);
                let incarnation = self.nodes[node].incarnation;
                self.event_queue.insert(self.timer_ms(node, at_ms), ScheduledEvent::Timer { node, incarnation });
            }
            Effect::Write(data) => self.write(node, data),
            Effect::Answer { number, answer } => self.handle_response(node, number, &answer),
        }
    }

    /// The true time of a timer that is set for this reading of the node's clock. Later jumps do not move a timer.
    fn timer_ms(&self, node: usize, reading_ms: u64) -> u64 {
        let state = &self.nodes[node];
        match state.frozen_clock {
            Some((now_ms, _)) => self.at_ms.saturating_add(reading_ms.saturating_sub(now_ms)),
            None => state.clock.time_of_reading(reading_ms, self.at_ms).unwrap_or(u64::MAX),
        }
    }

    fn handle_response(&mut self, node: usize, number: u64, answer: &<S::Machine as Machine>::Answer) {
        self.add_to_trace(node, format_args!("answers {answer:?}"));
        self.cover_effect("response");
        let Some(PendingCall { request, is_probe, recorded }) = self.pending_calls.remove(&number) else { return };
        if let Some((log, (entry, operation))) = self.recorder.as_mut().zip(recorded) {
            let message = format!("{:?}: {answer:?}", request.call);
            log.record_response(operation, &request.call, answer, S::Machine::export_answer(answer));
            log.scribe.record(Some(node), HistoryEvent::Answer { what: message, step: Some(entry) }, Vec::new());
        }
        if is_probe {
            self.nodes[request.node].has_answered_probe = true;
            self.slowest_probe_ms = self.slowest_probe_ms.max(self.at_ms - request.at_ms);
            self.has_successful_probe |= self.world.system.is_success(answer);
        }
        if let Err(message) = self.check.on_response(&request, self.at_ms, answer) {
            self.fail("answers", Some(node), message);
        }
    }
}

fn fires_crash_trigger<M: Machine>(trigger: Trigger, is_written: bool, effects: &[Effect<M>]) -> bool {
    match trigger {
        Trigger::Written => is_written,
        Trigger::Write => effects.iter().any(|effect| matches!(effect, Effect::Write(_))),
        Trigger::Send => effects.iter().any(|effect| matches!(effect, Effect::Send { .. })),
        Trigger::Response => effects.iter().any(|effect| matches!(effect, Effect::Answer { .. })),
    }
}
