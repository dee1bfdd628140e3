//! The network: messages are delayed, lost, duplicated, and dropped at cut links.

use super::{InputOrigin, LINK_RNG_KEY, MachineInput, Run, RunRecorder, ScheduledEvent};
use crate::cluster::{Event, Machine, System};
use crate::faults::{Link, MessageRates};
use crate::history::LossReason;

/// The delays of a message and of its duplicate.
struct Delays {
    /// `None` if the message is lost.
    first_ms: Option<u64>,
    duplicate_ms: Option<u64>,
}

impl<S: System> Run<'_, S> {
    pub(super) fn send(&mut self, (from, to): Link, message: <S::Machine as Machine>::Message) {
        if to >= self.nodes.len() {
            let last = self.nodes.len() - 1;
            return self.fail("world", Some(from), format!("a message is sent to index {to}; nodes are 0 to {last}"));
        }
        let text = S::Machine::describe_message(&message);
        self.add_to_trace(from, format_args!("sends n{} {text}", to + 1));
        let mut origin = InputOrigin { kind: self.cover_send(from, &text), ..InputOrigin::default() };
        if let Some(log) = &mut self.recorder {
            origin.cause = log.current;
            origin.message = Some(log.record_send((from, to), text, S::Machine::is_heartbeat(&message)));
        }
        let delays = self.generate_delays((from, to));
        let Some(first_ms) = delays.first_ms else { return self.record_loss(origin, LossReason::Weather) };
        if let Some(duplicate_ms) = delays.duplicate_ms {
            let copy =
                self.recorder.as_mut().zip(origin.message).map(|(log, first)| log.scribe.record_duplicate(first, to));
            let event = Some(Event::Message { from, message: message.clone() });
            let input = MachineInput { event, origin: InputOrigin { message: copy, ..origin } };
            self.event_queue.insert(self.at_ms + duplicate_ms, ScheduledEvent::Arrival { to, input });
        }
        let input = MachineInput { event: Some(Event::Message { from, message }), origin };
        self.event_queue.insert(self.at_ms + first_ms, ScheduledEvent::Arrival { to, input });
    }

    /// Draws the delays of a message from its link, its time, and its position among the link's messages at that time.
    fn generate_delays(&mut self, (from, to): Link) -> Delays {
        let conditions = self.plan.conditions;
        let rates = MessageRates {
            latency_ms: (1, conditions.latency.ms()),
            slow_permille: conditions.slow,
            slow_up_to_ms: conditions.slow_by.ms(),
            loss_permille: conditions.lost,
            duplicate_permille: conditions.twice,
        };
        let rng = self.rng_at(LINK_RNG_KEY, from).at(to as u64);
        let position = self.messages_this_ms.entry((from, to)).or_default();
        *position += 1;
        let delivery = if self.is_healed { rates.without_faults() } else { rates }.generate(rng.at(*position));
        Delays {
            first_ms: (!delivery.lost).then_some(delivery.delay_ms),
            duplicate_ms: delivery.duplicate_after_ms.map(|after_ms| delivery.delay_ms + after_ms),
        }
    }

    pub(super) fn receive_message(&mut self, to: usize, input: MachineInput<S::Machine>) {
        // Links are checked on arrival, so a partition also drops the messages that are in flight.
        if matches!(input.event, Some(Event::Message { from, .. }) if self.cut_links.has_fault((from, to))) {
            return self.record_loss(input.origin, LossReason::Cut);
        }
        if self.machines[to].is_none() {
            return self.record_loss(input.origin, LossReason::Down);
        }
        self.counts.delivered += 1;
        if let Some((RunRecorder { scribe, .. }, message)) = self.recorder.as_mut().zip(input.origin.message) {
            scribe.record_arrival(message);
        }
        self.deliver_inputs(to, [input]);
    }

    fn record_loss(&mut self, origin: InputOrigin, loss: LossReason) {
        if let Some((log, message)) = self.recorder.as_mut().zip(origin.message) {
            log.scribe.record_loss(message, loss);
        }
    }
}
