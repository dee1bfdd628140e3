//! The event loop of core mode. It takes the next event from the heap, delivers it to its node and applies the
//! resulting effects.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use symbolon_core::replica::{CallId, Effect, Event, ExchangeId, WriteId};
use symbolon_core::request::Work;
use symbolon_engine::Reseed;
use symbolon_engine::event_queue::EventQueue;
use symbolon_engine::faults::LinkFaults;

use super::logout::LogoutTask;
use super::node::CoreNode;
use super::probes::ProbeInFlight;
use super::replica_client::RunningCall;
use super::trace::RunTrace;
use crate::active_mutant::ActiveMutant;
use crate::checks::Check;
use crate::checks::gossip::frames;
use crate::checks::gossip::monitor::{GossipMonitor, Input};
use crate::client::jobs;
use crate::history::Index;
use crate::model::Batch;
use crate::modes::abandoned_peers::AbandonedPeers;
use crate::modes::message_sampler::MessageSampler;
use crate::observation::{Moment, Observation, frame_hash};
use crate::runner::{FaultEnd, RunState, anchors, conditions, inspection, recording, scheduler};

/// A node that is woken more often than this within one millisecond is in an endless loop.
const MAX_TICKS_PER_MS: u32 = 100;

/// A scheduled event.
pub(super) enum WorldEvent {
    Tick { node: usize, incarnation: u64 },
    // A frame arrives. `name` is its hash, if it was not altered on the way.
    Request { from: usize, to: usize, bytes: Vec<u8>, name: Option<u64>, reply_to: Option<ReplyTo>, message: Index },
    Reply { to: ReplyTo, outcome: Result<Vec<u8>, Option<symbolon_core::fault::Reject>>, message: Index },
    ProbeAnswer(ProbeInFlight),
    CommitDone { node: usize, commit: u64 },
    // The plan may advance to its next step or expectation.
    AdvancePlan,
    // A waiting call checks whether the nodes have converged.
    PollConvergence(RunningCall),
    Start { node: usize },
    LogoutScan(LogoutTask),
    // A fault of limited duration ends.
    EndFault(FaultEnd),
}

/// The return address of a request: the node that sent it, and the exchange that awaits the reply.
#[derive(Clone, Copy)]
pub(super) struct ReplyTo {
    pub node: usize,
    pub incarnation: u64,
    pub exchange: ExchangeId,
    pub from: usize,
    /// The peer for which the request was meant. With a shared address, another node may respond.
    pub intended: usize,
    pub requested_ms: u64,
    /// True if the node gets no error when a cut drops the request or its reply in flight.
    pub is_cut_silent: bool,
    /// The index of the request in the recorded history.
    pub message: Index,
}

pub(super) struct CoreWorld<'a> {
    pub run: RunState,
    pub mutant: Option<ActiveMutant>,
    /// A pending change of the random seed, which makes the run diverge from the original one at a given time.
    pub reseed: Option<Reseed>,
    pub at_ms: u64,
    pub nodes: Vec<CoreNode>,
    pub agenda: EventQueue<WorldEvent>,
    pub effects: VecDeque<(usize, u64, Effect)>,
    pub is_applying: bool,
    pub observer: Option<&'a mut dyn Check>,
    pub monitor: Option<Box<GossipMonitor>>,
    pub trace: RunTrace,
    pub cut: LinkFaults,
    /// The clogged links. Their messages wait in `delayed`.
    pub clogged: LinkFaults,
    /// The messages that wait on clogged links.
    pub delayed: Vec<((usize, usize), WorldEvent)>,
    pub sampler: MessageSampler,
    pub abandoned: AbandonedPeers,
    /// Old frames for replays, each with its receiver and its message in the history.
    pub captured: VecDeque<(usize, Vec<u8>, Index)>,
    /// Whether the plan has steps that need old frames.
    pub captures_frames: bool,
    /// Requests of peers that await a reply, each with its frame.
    pub open: BTreeMap<CallId, Option<(ReplyTo, Vec<u8>)>>,
    /// Requests to which the replicas have not responded yet.
    pub pending: BTreeMap<CallId, RunningCall>,
    pub down: BTreeSet<usize>,
}

impl CoreWorld<'_> {
    pub(super) fn schedule(&mut self, at_ms: u64, event: WorldEvent) {
        self.agenda.insert(at_ms, event);
    }

    /// Runs all events up to this time. Returns false once a check has failed.
    pub(super) fn run_until(&mut self, end_ms: u64) -> bool {
        while self.agenda.next_ms().is_some_and(|at_ms| at_ms <= end_ms) {
            if !self.run_next_event() {
                return false;
            }
        }
        self.at_ms = end_ms;
        true
    }

    /// Runs all events until the heal. Returns false once a check has failed.
    pub(super) fn run_fault_phase(&mut self) -> bool {
        while !self.run.healed {
            if !self.run_next_event() {
                return false;
            }
        }
        true
    }

    /// Runs the next event. Returns false if there is none, or if a check has failed.
    fn run_next_event(&mut self) -> bool {
        let Some((at_ms, event)) = self.agenda.pop() else {
            return false;
        };
        self.at_ms = at_ms;
        if let Some(reseed) = self.reseed.take_if(|reseed| reseed.at_ms <= at_ms) {
            self.run.chance = self.run.chance.at(reseed.salt);
        }
        self.with_recorder(|recorder| recorder.set_time(at_ms));
        self.dispatch(event);
        anchors::start_triggered_steps(self);
        inspection::sample_verdicts(self);
        if self.run.conditions.is_sample_due(at_ms) {
            conditions::update(self);
        }
        self.run.checks.failure().is_none() && self.run.trouble.is_none()
    }

    fn dispatch(&mut self, event: WorldEvent) {
        match event {
            WorldEvent::Tick { node, incarnation } => self.handle_tick(node, incarnation),
            WorldEvent::Request { from, to, bytes, name, reply_to, message } => {
                self.deliver_request(from, to, (bytes, name), reply_to, message);
            }
            WorldEvent::Reply { to, outcome, message } => self.deliver_reply(to, outcome, message),
            WorldEvent::ProbeAnswer(probe) => self.deliver_probe_answer(probe),
            WorldEvent::CommitDone { node, commit } => self.finish_commit(node, commit),
            WorldEvent::AdvancePlan => scheduler::advance_plan(self),
            WorldEvent::PollConvergence(running) => self.resume_if_converged(running),
            WorldEvent::Start { node } => conditions::with_fault_tracking(self, |cluster| cluster.start(node)),
            WorldEvent::LogoutScan(task) => self.scan_logouts(task),
            WorldEvent::EndFault(end) => conditions::with_fault_tracking(self, |cluster| end(cluster)),
        }
    }

    pub(super) fn next_call_id(&mut self) -> CallId {
        CallId(self.run.next_call_number())
    }

    pub(super) fn observe(&mut self, node: usize, observation: &Observation<'_>) {
        self.run.record_coverage(self.at_ms, node, observation, &self.cut);
        self.run.anchors.observe(node, observation);
        self.run.observe_convergence(self.at_ms, node, observation);
        let moment = Moment { at_ms: self.at_ms, node, plan: &self.run.plan, conditions: &self.run.conditions };
        if self.run.checks_invariants {
            self.run.serving.observe(self.at_ms, node, observation);
            self.run.checks.observe(moment, observation);
        }
        if let Some(observer) = &mut self.observer
            && let Err(what) = observer.observe(moment, observation)
        {
            self.run.trouble = Some(what.to_string());
        }
    }

    fn handle_tick(&mut self, node: usize, incarnation: u64) {
        let host = &mut self.nodes[node];
        // Ticks are never removed from the queue, so this one may have been superseded.
        if host.incarnation != incarnation || host.tick_at != Some(self.at_ms) {
            return;
        }
        host.tick_at = None;
        let repeats = if host.ticked_at == self.at_ms { host.ticks + 1 } else { 0 };
        (host.ticked_at, host.ticks) = (self.at_ms, repeats);
        if repeats > MAX_TICKS_PER_MS {
            let reason = host.replica.as_ref().map(|replica| replica.deadline().1);
            self.run.trouble = Some(format!(
                "{} is in a busy loop, requesting immediate wake-ups: {reason:?}",
                self.run.plan.nodes[node]
            ));
            return;
        }
        self.run.counts.ticks += 1;
        self.handle_event(node, Event::Tick);
    }

    /// Hands an event to a node, and carries out the effects. While the node is paused, the event waits.
    pub(super) fn handle_event(&mut self, node: usize, event: Event) {
        self.handle_with_hash(node, event, None);
    }

    /// Like [`Self::handle_event`], but accepts the hash of the event's frame if it is already known.
    pub(super) fn handle_with_hash(&mut self, node: usize, event: Event, known_hash: Option<u64>) {
        let now = self.nodes[node].now(self.at_ms);
        let host = &mut self.nodes[node];
        let Some(event) = host.paused.queue_if_paused(event) else {
            return;
        };
        let Some(replica) = host.replica.as_mut() else {
            return;
        };
        self.run.counts.events += 1;
        let frame = match &event {
            Event::Frame { bytes, .. } => Some(known_hash.unwrap_or_else(|| frame_hash(bytes))),
            _ => None,
        };
        let input = self.monitor.as_ref().map(|_| Input::from_event(&event));
        let mut effects = Vec::from_iter(replica.handle(now, event));
        let (incarnation, began) = (host.incarnation, host.started_at);
        if let Some(input) = input {
            self.monitor_event(node, input, &mut effects);
        }
        let accepted = frame.filter(|_| frames::is_accepted(&effects));
        self.effects.extend(effects.into_iter().map(|effect| (node, incarnation, effect)));
        if let Some(name) = accepted {
            self.observe(node, &Observation::RequestAccepted { name, wall: now.wall, began });
        }
        self.apply_effects();
        self.schedule_tick(node, self.at_ms);
    }

    /// Puts the next tick of a node on the heap, unless an earlier one is there.
    pub(super) fn schedule_tick(&mut self, node: usize, earliest_ms: u64) {
        let host = &mut self.nodes[node];
        let Some(replica) = host.replica.as_ref().filter(|_| !host.paused.is_paused()) else {
            return;
        };
        let due = replica.deadline().0.0.max(earliest_ms);
        if host.tick_at.is_some_and(|at| at <= due) {
            return;
        }
        host.tick_at = Some(due);
        let incarnation = host.incarnation;
        self.schedule(due, WorldEvent::Tick { node, incarnation });
    }

    /// Carries out effects in order. Effects that follow from them are appended to the queue.
    pub(super) fn apply_effects(&mut self) {
        // An effect can call back into this function. Only the outermost call drains the queue, which preserves the
        // order.
        if std::mem::replace(&mut self.is_applying, true) {
            return;
        }
        while let Some((node, incarnation, effect)) = self.effects.pop_front() {
            if self.nodes[node].incarnation == incarnation {
                self.apply_effect(node, effect);
            }
        }
        self.is_applying = false;
    }

    fn apply_effect(&mut self, node: usize, effect: Effect) {
        match effect {
            Effect::Write { id, batch } => self.write(node, id, batch),
            Effect::Publish(view) => self.publish_view(node, view),
            Effect::Send { exchange, to, endpoint: _, frame } => match self.resolve_destination(&to) {
                Some(to) => self.send(node, to, exchange, frame),
                None => self.send_to_unused_address(node, &to, exchange, &frame),
            },
            Effect::Probe { to, sent } => self.send_probe(node, &to, sent),
            Effect::Reply { call, outcome } => self.send_reply(node, call, outcome),
            Effect::Answer { call, answer, receipt } => self.deliver_response(node, call, answer, &receipt),
            Effect::Work { call, work } => {
                if let Some(failure) = self.run.app_outages.outage_result(&work, self.at_ms) {
                    return self.handle_event(node, Event::WorkFinished { call, outcome: Some(failure) });
                }
                if let Work::SendLogoutToken { app, text, .. } = &work {
                    self.with_recorder(|recorder| recording::logout_sent(recorder, node, app));
                    self.observe(node, &Observation::LogoutTokenSent { app, token: text });
                }
                let outcome = Some(jobs::run_job(work));
                self.handle_event(node, Event::WorkFinished { call, outcome });
            }
            Effect::Report { .. } => {} // The monitor has checked it.
            Effect::Note(fact) => {
                self.trace.record_fact(self.at_ms, node, &fact);
                self.with_recorder(|recorder| recorder.record_log_event(node, &fact));
                self.observe(node, &Observation::Noted(&fact));
            }
        }
    }

    fn publish_view(&mut self, node: usize, view: std::sync::Arc<symbolon_core::state::View>) {
        let wall = self.nodes[node].now(self.at_ms).wall;
        let before = self.nodes[node].view.replace(view.clone());
        let before = before.unwrap_or_else(|| view.clone());
        self.nodes[node].peer_changes += u64::from(before.pinned.keys().ne(view.pinned.keys()));
        self.with_recorder(|recorder| recorder.record_view(node, &view));
        let waiting = self.run.open.values_mut().filter(|open| open.node == node);
        waiting.for_each(|open| open.later.push(view.clone()));
        self.observe(node, &Observation::Published { before: &before, after: &view, wall });
        scheduler::check_period(self, node, &view);
    }

    fn write(&mut self, node: usize, id: WriteId, batch: Vec<symbolon_core::replica::Row>) {
        let secrets = self.nodes[node].source.take_secrets();
        self.observe(node, &Observation::Secrets(&secrets));
        self.with_recorder(|recorder| recorder.record_write(node, &batch));
        let observed = Batch::new(&batch, &self.nodes[node].keys, &self.nodes[node].crypto);
        self.observe(node, &Observation::Wrote(observed));
        self.nodes[node].disk.writes.push((id, batch));
        self.begin_commit(node);
    }
}
