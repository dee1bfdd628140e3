//! The event heap of core mode, and the loop that takes the next event, hands it to its node and carries out the
//! effects. The parts of the world are in the files beside this one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::BuildHasher as _;

use foldhash::quality::FixedState;
use symbolon_core::ask::Work;
use symbolon_core::replica::{CallId, Effect, Event, ExchangeId, Fact, WriteId};
use symbolon_engine::Reseed;
use symbolon_engine::agenda::Agenda;
use symbolon_engine::faults::LinkFaults;

use super::asker::Asking;
use super::logout::LogoutTask;
use super::node::CoreNode;
use super::trace::Trace;
use crate::checks::{Check, Moment, Observation};
use crate::history::Place;
use crate::model::Batch;
use crate::worlds::links::Busy;
use crate::worlds::nodes::FaultEnd;
use crate::worlds::planted::Planted;
use crate::worlds::simulated;
use crate::worlds::stage::{Run, acts, conditions, told};

/// A node that is woken more often than this within one millisecond is in an endless loop.
const MOST_TICKS: u32 = 100;

/// An event that is still to come.
pub(super) enum WorldEvent {
    Tick { node: usize, incarnation: u64 },
    // A frame arrives. `name` is its hash, if it was not altered on the way.
    Arrives { from: usize, to: usize, bytes: Vec<u8>, name: Option<u64>, reply_to: Option<ReplyTo>, message: Place },
    Returns { to: ReplyTo, outcome: Result<Vec<u8>, Option<symbolon_core::fault::Reject>>, message: Place },
    Commits { node: usize, commit: u64 },
    // The plan may go on with its next act.
    Act,
    // A waiting call checks whether the nodes agree by now.
    Awaits(Asking),
    Starts { node: usize },
    ScansLogouts(LogoutTask),
    // A fault of limited duration ends.
    Ends(FaultEnd),
    GivesUp { node: usize, incarnation: u64 },
}

/// The return address of a request: the node that sent it, and the exchange that awaits the reply.
#[derive(Clone, Copy)]
pub(super) struct ReplyTo {
    pub node: usize,
    pub incarnation: u64,
    pub exchange: ExchangeId,
    pub from: usize,
    /// The index of the request in the recorded history.
    pub message: Place,
}

pub(super) struct CoreWorld<'a> {
    pub run: Run,
    pub planted: Option<Planted>,
    /// A pending change of the random seed, which makes the run diverge from the original one at a given time.
    pub reseed: Option<Reseed>,
    pub at_ms: u64,
    pub nodes: Vec<CoreNode>,
    pub agenda: Agenda<WorldEvent>,
    pub effects: VecDeque<(usize, u64, Effect)>,
    pub carrying: bool,
    pub observer: Option<&'a mut dyn Check>,
    pub trace: Trace,
    pub cut: LinkFaults,
    /// The clogged links. Messages on them wait in `held`.
    pub clogged: LinkFaults,
    /// The messages that wait on clogged links.
    pub held: Vec<((usize, usize), WorldEvent)>,
    pub busy: Busy,
    /// The number of messages that were sent on each link, at the index `from * nodes + to`.
    pub sent: Vec<u64>,
    /// Old frames for replays, each with its receiver and its message in the history.
    pub heard: VecDeque<(usize, Vec<u8>, Place)>,
    /// Whether the plan has steps that need old frames.
    pub overheard: bool,
    /// Requests of peers that await a reply.
    pub open: BTreeMap<CallId, Option<ReplyTo>>,
    /// Questions that the replicas have not answered yet.
    pub pending: BTreeMap<CallId, Asking>,
    pub down: BTreeSet<usize>,
}

impl CoreWorld<'_> {
    pub(super) fn schedule(&mut self, at_ms: u64, event: WorldEvent) {
        self.agenda.insert(at_ms, event);
    }

    /// Runs all events up to this time. Returns false once a check has failed.
    pub(super) fn run_until(&mut self, end_ms: u64) -> bool {
        while self.agenda.next_ms().is_some_and(|at_ms| at_ms <= end_ms) {
            if !self.run_one() {
                return false;
            }
        }
        self.at_ms = end_ms;
        true
    }

    /// Runs all events until the heal. Returns false once a check has failed.
    pub(super) fn run_storm(&mut self) -> bool {
        while !self.run.healed {
            if !self.run_one() {
                return false;
            }
        }
        true
    }

    /// Runs the next event. Returns false if there is none, or if a check has failed.
    fn run_one(&mut self) -> bool {
        let Some((at_ms, event)) = self.agenda.pop() else {
            return false;
        };
        self.at_ms = at_ms;
        if let Some(reseed) = self.reseed.take_if(|reseed| reseed.at_ms <= at_ms) {
            self.run.chance = self.run.chance.at(reseed.salt);
        }
        self.told(|recorder| recorder.at(at_ms));
        self.happen(event);
        if self.run.conditions.is_sample_due(at_ms) {
            conditions::update(self);
        }
        self.run.checks.failure().is_none() && self.run.trouble.is_none()
    }

    fn happen(&mut self, event: WorldEvent) {
        match event {
            WorldEvent::Tick { node, incarnation } => self.tick(node, incarnation),
            WorldEvent::Arrives { from, to, bytes, name, reply_to, message } => {
                self.arrives(from, to, (bytes, name), reply_to, message);
            }
            WorldEvent::Returns { to, outcome, message } => self.returns(to, outcome, message),
            WorldEvent::Commits { node, commit } => self.commits(node, commit),
            WorldEvent::Act => acts::go_on(self),
            WorldEvent::Awaits(asking) => self.go_on_if_agreed(asking),
            WorldEvent::Starts { node } => conditions::around(self, |stage| stage.start(node)),
            WorldEvent::ScansLogouts(task) => self.scan_logouts(task),
            WorldEvent::Ends(end) => conditions::around(self, |stage| end(stage)),
            WorldEvent::GivesUp { node, incarnation } => {
                self.give_up(node, incarnation);
                conditions::update(self);
            }
        }
    }

    pub(super) fn name_call(&mut self) -> CallId {
        CallId(self.run.name_call())
    }

    pub(super) fn see(&mut self, node: usize, observation: &Observation<'_>) {
        self.run.cover(self.at_ms, node, observation, &self.cut);
        let moment = Moment { at_ms: self.at_ms, node, plan: &self.run.plan };
        self.run.checks.see(moment, observation);
        if let Some(observer) = &mut self.observer
            && let Err(what) = observer.see(moment, observation)
        {
            self.run.trouble = Some(what.to_string());
        }
    }

    fn tick(&mut self, node: usize, incarnation: u64) {
        let place = &mut self.nodes[node];
        if place.incarnation != incarnation || place.tick_at != Some(self.at_ms) {
            return;
        }
        place.tick_at = None;
        let again = if place.ticked_at == self.at_ms { place.ticks + 1 } else { 0 };
        (place.ticked_at, place.ticks) = (self.at_ms, again);
        if again > MOST_TICKS {
            let why = place.replica.as_ref().map(|replica| replica.deadline().1);
            self.run.trouble = Some(format!(
                "{} is in a busy loop, requesting immediate wake-ups: {why:?}",
                self.run.plan.nodes[node]
            ));
            return;
        }
        self.run.counts.ticks += 1;
        self.handle(node, Event::Tick);
    }

    /// Hands an event to a node, and carries out the effects. While the node is paused, the event waits.
    pub(super) fn handle(&mut self, node: usize, event: Event) {
        self.handle_named(node, event, None);
    }

    /// Hands an event to a node, like `handle`. `known` is the hash of the event's frame, if already computed.
    pub(super) fn handle_named(&mut self, node: usize, event: Event, known: Option<u64>) {
        let now = self.nodes[node].now(self.at_ms);
        let place = &mut self.nodes[node];
        let Some(event) = place.paused.admit(event) else {
            return;
        };
        let Some(replica) = place.replica.as_mut() else {
            return;
        };
        self.run.counts.events += 1;
        let frame = match &event {
            Event::Frame { bytes, .. } => Some(known.unwrap_or_else(|| name(bytes))),
            _ => None,
        };
        let effects = replica.handle(now, event);
        let (incarnation, began) = (place.incarnation, place.began);
        let from = self.effects.len();
        self.effects.extend(effects.into_iter().map(|effect| (node, incarnation, effect)));
        if let Some(name) = frame
            && !self.effects.range(from..).any(|(_, _, effect)| refuses(effect))
        {
            self.see(node, &Observation::Took { name, wall: now.wall, began });
        }
        self.carry_out();
        self.wake(node, self.at_ms);
    }

    /// Puts the next tick of a node on the heap, unless an earlier one is there.
    pub(super) fn wake(&mut self, node: usize, earliest_ms: u64) {
        let place = &mut self.nodes[node];
        let Some(replica) = place.replica.as_ref().filter(|_| !place.paused.is_paused()) else {
            return;
        };
        let due = replica.deadline().0.0.max(earliest_ms);
        if place.tick_at.is_some_and(|at| at <= due) {
            return;
        }
        place.tick_at = Some(due);
        let incarnation = place.incarnation;
        self.schedule(due, WorldEvent::Tick { node, incarnation });
    }

    /// Carries out effects in order. Effects that follow from them are appended to the queue.
    pub(super) fn carry_out(&mut self) {
        if std::mem::replace(&mut self.carrying, true) {
            return;
        }
        while let Some((node, incarnation, effect)) = self.effects.pop_front() {
            if self.nodes[node].incarnation == incarnation {
                self.carry_out_one(node, effect);
            }
        }
        self.carrying = false;
    }

    fn carry_out_one(&mut self, node: usize, effect: Effect) {
        match effect {
            Effect::Write { id, batch } => self.write(node, id, batch),
            Effect::Publish(view) => self.publish(node, view),
            Effect::Send { exchange, to, endpoint: _, frame } => {
                if let Some(to) = self.addressed(&to) {
                    self.send(node, to, exchange, frame);
                }
            }
            Effect::Reply { call, outcome } => self.reply(node, call, outcome),
            Effect::Answer { call, answer, receipt } => self.answer(node, call, answer, &receipt),
            Effect::Work { call, work } => {
                if let Some(failure) = self.run.app_outages.failure(&work, self.at_ms) {
                    return self.handle(node, Event::Worked { call, outcome: Some(failure) });
                }
                if let Work::Tell { app, text, .. } = &work {
                    self.told(|recorder| told::app_told(recorder, node, app));
                    self.see(node, &Observation::Told { app, token: text });
                }
                let outcome = Some(simulated::work(work));
                self.handle(node, Event::Worked { call, outcome });
            }
            Effect::Report { .. } => {} // Nobody asks for one.
            Effect::Note(fact) => {
                self.trace.fact(self.at_ms, node, &fact);
                self.told(|recorder| recorder.fact(node, &fact));
                self.see(node, &Observation::Noted(&fact));
                if let Fact::Superseded { stops: true, .. } = fact {
                    let incarnation = self.nodes[node].incarnation;
                    self.schedule(self.at_ms + 1, WorldEvent::GivesUp { node, incarnation });
                }
            }
        }
    }

    fn publish(&mut self, node: usize, view: std::sync::Arc<symbolon_core::state::View>) {
        let wall = self.nodes[node].now(self.at_ms).wall;
        let before = self.nodes[node].view.replace(view.clone());
        let before = before.unwrap_or_else(|| view.clone());
        self.told(|recorder| recorder.published(node, &view));
        let waiting = self.run.open.values_mut().filter(|open| open.node == node);
        waiting.for_each(|open| open.later.push(view.clone()));
        self.see(node, &Observation::Published { before: &before, after: &view, wall });
    }

    fn write(&mut self, node: usize, id: WriteId, batch: Vec<symbolon_core::replica::Row>) {
        let secrets = self.nodes[node].source.take_given();
        self.see(node, &Observation::Secrets(&secrets));
        self.told(|recorder| recorder.wrote(node, &batch));
        let shown = Batch::new(&batch, &self.nodes[node].keys, &self.nodes[node].crypto);
        self.see(node, &Observation::Wrote(shown));
        self.nodes[node].disk.writes.push((id, batch));
        self.commit(node);
    }
}

/// The hash by which checks recognise a frame. It covers all bytes and is fast. It is not safe against attackers, but
/// here nobody searches for two frames with the same hash.
pub(in crate::worlds) fn name(frame: &[u8]) -> u64 {
    FixedState::with_seed(0).hash_one(frame)
}

/// Whether this effect tells a peer that its frame was refused.
fn refuses(effect: &Effect) -> bool {
    matches!(effect, Effect::Reply { outcome: Err(_), .. } | Effect::Note(Fact::Rejected { .. }))
}
