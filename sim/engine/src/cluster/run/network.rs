//! The network: messages are delayed, lost, duplicated, and dropped at cut links.

use super::{Input, LINK, Log, Origin, Run, ScheduledEvent};
use crate::cluster::simulation::Rules;
use crate::cluster::{Event, Machine, System};
use crate::faults::{Link, MessageRates};
use crate::history::LossReason;

/// The delays of a message and of its duplicate.
pub(super) struct Delays {
    /// `None` if the message is lost.
    pub first_ms: Option<u64>,
    pub duplicate_ms: Option<u64>,
}

impl<S: System> Run<'_, S> {
    pub(super) fn send(&mut self, (from, to): Link, message: <S::Machine as Machine>::Message) {
        if to >= self.nodes.len() {
            let last = self.nodes.len() - 1;
            return self.fail("world", Some(from), format!("a message is sent to index {to}; nodes are 0 to {last}"));
        }
        self.sent += 1;
        let text = S::Machine::describe_message(&message);
        self.trace(from, format_args!("sends n{} {text}", to + 1));
        let mut origin = Origin { kind: self.cover_send(from, &text), ..Origin::default() };
        if let Some(log) = &mut self.log {
            origin.cause = log.current;
            origin.message = Some(log.sent((from, to), text, S::Machine::is_heartbeat(&message)));
        }
        let delays = match self.world.rules {
            Rules::Basic => self.basic_delays((from, to)),
            Rules::Full => self.delays((from, to)),
        };
        let Some(first_ms) = delays.first_ms else { return self.lose(origin, LossReason::Weather) };
        if let Some(duplicate_ms) = delays.duplicate_ms {
            let copy = self.log.as_mut().zip(origin.message).map(|(log, first)| log.scribe.duplicate(first, to));
            let event = Some(Event::Message { from, message: message.clone() });
            let input = Input { event, origin: Origin { message: copy, ..origin } };
            self.agenda.insert(self.at_ms + duplicate_ms, ScheduledEvent::Arrival { to, input });
        }
        let input = Input { event: Some(Event::Message { from, message }), origin };
        self.agenda.insert(self.at_ms + first_ms, ScheduledEvent::Arrival { to, input });
    }

    /// Draws the delays of a message from its link, its time, and its position among the link's messages at that time.
    fn delays(&mut self, (from, to): Link) -> Delays {
        let conditions = self.plan.conditions;
        let rates = MessageRates {
            latency_ms: (1, conditions.latency.ms()),
            slow_permille: conditions.slow,
            slow_up_to_ms: conditions.slow_by.ms(),
            loss_permille: conditions.lost,
            duplicate_permille: conditions.twice,
        };
        let rng = self.rng_at(LINK, from).at(to as u64);
        let position = self.burst.entry((from, to)).or_default();
        *position += 1;
        let delivery = if self.is_healed { rates.healed() } else { rates }.draw(rng.at(*position));
        Delays {
            first_ms: (!delivery.lost).then_some(delivery.delay_ms),
            duplicate_ms: delivery.duplicate_after_ms.map(|after_ms| delivery.delay_ms + after_ms),
        }
    }

    pub(super) fn arrive(&mut self, to: usize, input: Input<S::Machine>) {
        if matches!(input.event, Some(Event::Message { from, .. }) if self.cut.has((from, to))) {
            return self.lose(input.origin, LossReason::Cut);
        }
        if self.machines[to].is_none() {
            return self.lose(input.origin, LossReason::Down);
        }
        self.counts.delivered += 1;
        if let Some((Log { scribe, .. }, message)) = self.log.as_mut().zip(input.origin.message) {
            scribe.arrived(message);
        }
        self.deliver(to, [input]);
    }

    fn lose(&mut self, origin: Origin, loss: LossReason) {
        if let Some((log, message)) = self.log.as_mut().zip(origin.message) {
            log.scribe.lost(message, loss);
        }
    }
}
