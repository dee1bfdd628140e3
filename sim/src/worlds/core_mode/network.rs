//! The simulated network. The weather of the plan decides whether a message arrives late, twice, altered or not at all.
//! Each random draw belongs to one message on one link.

use symbolon_core::fault::Reject;
use symbolon_core::replica::{CallId, Destination, Event, ExchangeId};
use symbolon_core::time::Wall;

use super::world::{CoreWorld, ReplyTo, WorldEvent, name};
use crate::checks::Observation;
use crate::history::{Loss, MOST, Place};
use crate::worlds::stage::conditions::transfer_ms;
use crate::worlds::weather::MessageFaults;

const LINK: u64 = 300;
/// The number of old frames that are kept for replays.
const KEPT: usize = 48;

impl CoreWorld<'_> {
    /// Draws the delay and the faults for a message that is sent now, with `lost` as the loss rate in permille. Also
    /// returns the cause of the loss, if the message is lost.
    fn fate(&mut self, from: usize, to: usize, bytes: usize, lost: u64) -> (MessageFaults, Option<Loss>) {
        let count = &mut self.sent[from * self.nodes.len() + to];
        *count += 1;
        let chance = self.run.chance.at(LINK).at((from * 1000 + to) as u64).at(*count);
        let weather = &self.run.plan.weather;
        let mut fate = MessageFaults::of(weather, lost, self.run.healed, chance);
        if !self.run.healed {
            fate.span_ms += self.busy.wait_ms((from, to), bytes, weather, self.at_ms);
        }
        let hosts = &self.run.conditions.hosts;
        fate.span_ms += transfer_ms(hosts, (from, to), bytes);
        fate.silent |= hosts[to].is_silent && self.cut.has((from, to));
        let loss = if self.cut.has((from, to)) { Some(Loss::Cut) } else { fate.lost.then_some(Loss::Weather) };
        (fate, loss)
    }

    /// The index of the node that a frame for this destination reaches. A clone shares the id of its original, so the
    /// address decides between the two.
    pub(super) fn addressed(&self, to: &Destination) -> Option<usize> {
        let is_meant = |node: &super::node::CoreNode| node.keys.node() == to.node;
        let exact = self.nodes.iter().position(|node| is_meant(node) && node.config.address == *to.address);
        exact.or_else(|| self.nodes.iter().position(is_meant))
    }

    pub(super) fn send(&mut self, from: usize, to: usize, exchange: ExchangeId, mut frame: Vec<u8>) {
        self.nodes[from].asked += 1;
        let (message, name) = self.leave(from, to, &frame);
        let reply_to = ReplyTo { node: from, incarnation: self.nodes[from].incarnation, exchange, from: to, message };
        let (fate, loss) = self.fate(from, to, frame.len(), self.run.plan.weather.lost_requests);
        let at_ms = self.at_ms + fate.span_ms;
        if let Some(loss) = loss {
            self.told(|recorder| recorder.lost(message, loss));
            if !fate.silent {
                self.schedule(at_ms, WorldEvent::Returns { to: reply_to, outcome: Err(None), message: MOST });
            }
            return;
        }
        if let Some(late_ms) = fate.twice_ms {
            let late_ms = at_ms + late_ms;
            let bytes = frame.clone();
            let message = self.told_again(message, to);
            self.schedule(
                late_ms,
                WorldEvent::Arrives { from, to, bytes, name: Some(name), reply_to: None, message },
            );
        }
        let harmed = fate.harm(&mut frame);
        if harmed {
            self.told(|recorder| recorder.corrupt(message));
        }
        let (bytes, name, reply_to) = (frame, (!harmed).then_some(name), Some(reply_to));
        self.schedule(at_ms, WorldEvent::Arrives { from, to, bytes, name, reply_to, message });
    }

    fn leave(&mut self, from: usize, to: usize, frame: &[u8]) -> (Place, u64) {
        let wall = self.nodes[from].now(self.at_ms).wall;
        self.leave_at(from, to, frame, wall)
    }

    /// Records a frame that leaves with this time of sending. Returns its index in the history, and its hash.
    pub(super) fn leave_at(&mut self, from: usize, to: usize, frame: &[u8], wall: Wall) -> (Place, u64) {
        let message = self.told_sent(from, to, frame, None);
        self.trace.frame(self.at_ms, from, frame);
        self.see(from, &Observation::Sent(frame));
        let name = name(frame);
        self.see(from, &Observation::Requested { name, wall });
        self.overhear(to, frame, message);
        (message, name)
    }

    /// Keeps a frame for replays, if the plan has any. It reuses the memory of the oldest one.
    fn overhear(&mut self, to: usize, frame: &[u8], message: Place) {
        if !self.overheard {
            return;
        }
        let oldest = if self.heard.len() == KEPT { self.heard.pop_front() } else { None };
        if !self.run.healed {
            let mut bytes = oldest.map(|(_, bytes, _)| bytes).unwrap_or_default();
            bytes.clear();
            bytes.extend_from_slice(frame);
            self.heard.push_back((to, bytes, message));
        }
    }

    pub(super) fn arrives(
        &mut self,
        from: usize,
        to: usize,
        (bytes, name): (Vec<u8>, Option<u64>),
        reply_to: Option<ReplyTo>,
        message: Place,
    ) {
        if self.clogged.has((from, to)) {
            return self.held.push(((from, to), WorldEvent::Arrives { from, to, bytes, name, reply_to, message }));
        }
        let down = self.nodes[to].replica.is_none();
        if down || self.cut.has((from, to)) {
            self.told(|recorder| recorder.lost(message, if down { Loss::Down } else { Loss::Cut }));
            if let Some(reply_to) = reply_to.filter(|_| !self.run.conditions.hosts[to].is_silent) {
                self.schedule(
                    self.at_ms + 1,
                    WorldEvent::Returns { to: reply_to, outcome: Err(None), message: MOST },
                );
            }
            return;
        }
        self.run.counts.delivered += 1;
        self.told(|recorder| recorder.arrived(message));
        let call = self.name_call();
        self.open.insert(call, reply_to);
        self.handle_named(to, Event::Frame { call, bytes }, name);
    }

    pub(super) fn reply(&mut self, node: usize, call: CallId, outcome: Result<Vec<u8>, Reject>) {
        if let Ok(frame) = &outcome {
            self.trace.frame(self.at_ms, node, frame);
            self.see(node, &Observation::Sent(frame));
        }
        let Some(Some(to)) = self.open.remove(&call) else {
            return;
        };
        let message = match &outcome {
            Ok(frame) => self.told_sent(node, to.node, frame, Some(to.message)),
            Err(_) => MOST,
        };
        let bytes = outcome.as_ref().map_or(0, Vec::len);
        let (fate, loss) = self.fate(node, to.node, bytes, self.run.plan.weather.lost_replies);
        let at_ms = self.at_ms + fate.span_ms;
        if let Some(loss) = loss {
            self.told(|recorder| recorder.lost(message, loss));
        }
        let outcome = match outcome {
            _ if loss.is_some() && fate.silent => return,
            _ if loss.is_some() => Err(None),
            Ok(mut frame) => {
                if fate.harm(&mut frame) {
                    self.told(|recorder| recorder.corrupt(message));
                }
                Ok(frame)
            }
            Err(reject) => Err(Some(reject)),
        };
        self.schedule(at_ms, WorldEvent::Returns { to, outcome, message });
    }

    pub(super) fn returns(&mut self, to: ReplyTo, outcome: Result<Vec<u8>, Option<Reject>>, message: Place) {
        if self.nodes[to.node].incarnation != to.incarnation {
            return self.told(|recorder| recorder.lost(message, Loss::Down));
        }
        if self.clogged.has((to.from, to.node)) {
            return self.held.push(((to.from, to.node), WorldEvent::Returns { to, outcome, message }));
        }
        let exchange = to.exchange;
        let lost = self.cut.has((to.from, to.node));
        match &outcome {
            Ok(_) if lost => self.told(|recorder| recorder.lost(message, Loss::Cut)),
            Ok(_) => self.told(|recorder| recorder.arrived(message)),
            Err(_) => {}
        }
        match outcome {
            Ok(bytes) if !lost => {
                self.run.counts.delivered += 1;
                self.handle(to.node, Event::Returned { exchange, bytes });
            }
            Ok(_) | Err(None) => {
                self.handle(to.node, Event::Failed { exchange, status: None, reason: None });
            }
            Err(Some(reject)) => {
                let (status, reason) = (Some(reject.status()), Some(reject));
                self.handle(to.node, Event::Failed { exchange, status, reason });
            }
        }
    }

    /// Releases, in order, the messages that waited on links which are no longer clogged.
    pub(super) fn let_go(&mut self) {
        for (link, event) in std::mem::take(&mut self.held) {
            if self.clogged.has(link) {
                self.held.push((link, event));
            } else {
                self.schedule(self.at_ms + 1, event);
            }
        }
    }
}
