//! Follows the gossip rounds of all replicas from their events and decoded frames, for the invariants `reports`,
//! `promptness` and `economy`. Nodes converge despite most faults in gossip, so only these reveal them.

pub(crate) mod economy;
mod lag;
pub(crate) mod promptness;
mod propagation;
pub(crate) mod reports;
mod retries;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::envelope::{Envelope, Purpose};
use symbolon_core::fault::Reject;
use symbolon_core::replica::{CallId, Effect, Event, ExchangeId, Fact, IdentityKeys, WriteId};
use symbolon_core::state::View;
use symbolon_core::time::{Tick, Wall};
use symbolon_core::wire::message::{self, Body, Message};

use crate::checks::{self, Scene, Violation};
use crate::history::FrameDecoder;
use crate::observation::frame_hash;
use crate::plan::{Plan, StepAction};

/// What the monitor needs to know about an event, which the replica consumes.
#[derive(Clone, Copy)]
pub enum Input {
    Request { call: CallId, hash: u64 },
    Reply { exchange: ExchangeId, hash: u64 },
    Failure { exchange: ExchangeId, status: Option<u16>, reason: Option<Reject> },
    ProbeAnswer { peer: NodeId, sent: Tick },
    Call,
    Written(WriteId),
    WriteFailed,
    Other,
}

struct SentFrame {
    from: usize,
    to: usize,
    bytes: u64,
    sent: Wall,
    purpose: Purpose,
    /// The message, unless the frame is a refusal or does not belong to a round.
    message: Option<Box<Message>>,
    /// The sender's state.
    view: Arc<View>,
}

impl SentFrame {
    /// The message, if it belongs to a round that replicates data.
    fn data(&self) -> Option<&Message> {
        self.message.as_deref().filter(|message| !message.is_membership_only)
    }
}

struct Round {
    exchange: ExchangeId,
    sent_ms: u64,
    request: Rc<SentFrame>,
}

/// One process's traffic with one peer.
#[derive(Default)]
struct Link {
    /// The process's round whose reply has not arrived.
    round: Option<Round>,
    /// Whether the process's latest round succeeded.
    is_working: bool,
    counts: reports::LinkCounts,
    backlog: promptness::Backlog,
    copies: economy::Copies,
    retries: retries::Retries,
    propagation: Option<propagation::Propagation>,
}

#[derive(Default)]
struct Process {
    view: Option<Arc<View>>,
    links: Vec<Link>,
    /// The requests that await their replies.
    requests: BTreeMap<CallId, Rc<SentFrame>>,
    /// All frames that await a reply, including those that the monitor cannot decode.
    open_calls: Vec<CallId>,
    /// The latest write, until the process learns that it is durable.
    pending_write: Option<WriteId>,
    commit_began_ms: u64,
    stalled_ms: u64,
    /// The process has abandoned rounds because of an overdue commit. Its effects do not show which ones.
    has_abandoned_rounds: bool,
    counts: reports::NodeCounts,
    changes: promptness::PendingChanges,
    bulk: economy::BulkTransfers,
}

pub struct GossipMonitor {
    decoder: FrameDecoder,
    ids: Vec<NodeId>,
    processes: Vec<Process>,
    /// All frames by their hashes. A node that has restarted can accept one again.
    frames: BTreeMap<u64, Rc<SentFrame>>,
    propagation_limit_ms: u64,
    /// Whether the plan is a promise about a member that makes the nodes diverge.
    expects_divergence: bool,
    /// Whether a message of the current event had no room for all new expiring entries.
    pub(crate) has_entry_backlog: bool,
}

impl Input {
    pub(crate) fn from_event(event: &Event) -> Input {
        match event {
            Event::Frame { call, bytes } => Input::Request { call: *call, hash: frame_hash(bytes) },
            Event::Returned { exchange, bytes } => Input::Reply { exchange: *exchange, hash: frame_hash(bytes) },
            &Event::Failed { exchange, status, reason } => Input::Failure { exchange, status, reason },
            &Event::ProbeAnswered { peer, sent } => Input::ProbeAnswer { peer, sent },
            Event::Request { .. } | Event::WorkFinished { .. } => Input::Call,
            Event::Written(id) => Input::Written(*id),
            Event::WriteFailed { .. } => Input::WriteFailed,
            _ => Input::Other,
        }
    }
}

impl GossipMonitor {
    /// Returns `None` if the plan runs without the monitor. `keys` has the identity of each node.
    pub fn for_plan(
        plan: &Plan,
        envelope: &Arc<dyn Envelope>,
        crypto: &Crypto,
        keys: &[&IdentityKeys],
    ) -> Option<Box<GossipMonitor>> {
        if !checks::runs_slow_checks(plan) {
            return None;
        }

        let has_divergence = plan.steps().any(|step| matches!(step.verb, StepAction::Equivocate(_)));
        Some(Box::new(GossipMonitor {
            decoder: FrameDecoder::new(envelope.clone(), crypto, keys.iter().copied()),
            ids: keys.iter().map(|keys| keys.node()).collect(),
            processes: keys.iter().map(|_| Process::new(keys.len())).collect(),
            frames: BTreeMap::new(),
            propagation_limit_ms: propagation::time_limit_ms(plan),
            expects_divergence: has_divergence && plan.promise.is_some(),
            has_entry_backlog: false,
        }))
    }

    pub(crate) fn record_start(&mut self, node: usize, view: &Arc<View>) {
        self.processes[node] = Process { view: Some(view.clone()), ..Process::new(self.ids.len()) };
        (0..self.ids.len()).for_each(|peer| self.record_disturbance(node, peer));
    }

    /// Checks a replica's reaction to one event.
    pub fn observe(&mut self, scene: &Scene<'_>, input: Input, effects: &[Effect]) -> Result<(), Violation> {
        if is_attacked(scene) {
            return self.observe_attacked(scene, effects);
        }

        self.record_cause_of_rounds(scene, input);
        let is_rejected = effects.iter().any(|effect| match effect {
            Effect::Reply { call, outcome: Err(_) } => {
                matches!(input, Input::Request { call: own, .. } if own == *call)
            }
            effect => matches!(effect, Effect::Note(Fact::Rejected { .. })),
        });
        let failed_peer = self.record_input(scene, input, is_rejected);
        self.record_overdue_commit(scene);
        if let Input::Written(written) = input {
            let process = &mut self.processes[scene.node];
            (process.stalled_ms, process.commit_began_ms) = (process.last_stall_ms(scene), scene.at_ms);
            process.pending_write.take_if(|id| *id <= written);
            self.record_durable_changes(scene, written);
        }
        for effect in effects {
            if let Effect::Note(Fact::RoundFailed { with, reason }) = effect
                && let Some(peer) = self.index_of(*with)
            {
                self.check_failure(scene, peer, failed_peer)?;
                let has_response =
                    reason.is_some() || matches!(input, Input::Reply { .. } | Input::Failure { status: Some(_), .. });
                self.processes[scene.node].links[peer].retries.record_failure(scene, has_response);
            }
            self.record_effect(scene, input, effect)?;
        }
        self.check_replies(scene, input, effects)?;
        self.check_log_events(scene, input, failed_peer, effects)?;
        self.check_propagation(scene)
    }

    /// A hostile member's frames belong to no round, and their effects last, so only the alarms are checked.
    fn observe_attacked(&mut self, scene: &Scene<'_>, effects: &[Effect]) -> Result<(), Violation> {
        let requests = effects.iter().filter(|effect| matches!(effect, Effect::Send { .. })).count() as u64;
        for invariant in [&economy::INVARIANT, &promptness::INVARIANT] {
            scene.tally.add_exempt(invariant.name, "hostile member", requests);
        }

        if self.expects_divergence { self.check_alarms(scene, effects) } else { Ok(()) }
    }

    /// While a commit is overdue, a node discards the replies that it receives, so none of its links works.
    fn record_overdue_commit(&mut self, scene: &Scene<'_>) {
        if !scene.hosts.is_store_stalled(scene.node) {
            return;
        }

        self.processes[scene.node].has_abandoned_rounds = true;
        for peer in 0..self.ids.len() {
            self.processes[scene.node].links[peer].is_working = false;
            self.record_disturbance(scene.node, peer);
        }
    }

    /// Returns the peer whose round the event makes fail.
    fn record_input(&mut self, scene: &Scene<'_>, input: Input, is_rejected: bool) -> Option<usize> {
        if let Input::Reply { exchange, .. } = input {
            self.resolve_hedge(scene, exchange);
        }
        let links = &self.processes[scene.node].links;
        let peer_of =
            |exchange| links.iter().position(|link| link.round.as_ref().is_some_and(|it| it.exchange == exchange));
        let (hash, round_peer) = match input {
            Input::Request { hash, .. } => (hash, None),
            Input::Reply { exchange, hash } => (hash, peer_of(exchange)),
            Input::Failure { exchange, .. } => return peer_of(exchange),
            Input::ProbeAnswer { peer, sent } => {
                self.record_probe_answer(scene, peer, sent);
                return None;
            }
            Input::Call | Input::Written(_) | Input::WriteFailed | Input::Other => return None,
        };
        let Some(frame) = self.frames.get(&hash).filter(|frame| frame.to == scene.node).cloned() else {
            return round_peer;
        };
        let process = &mut self.processes[scene.node];
        if let Input::Request { call, .. } = input {
            process.requests.insert(call, frame.clone());
        }
        let is_accepted = !is_rejected && (round_peer.is_some() || matches!(input, Input::Request { .. }));
        let link = &mut process.links[frame.from];
        // A node that has asked only about membership may ignore the rest of the reply.
        let is_unrequested = round_peer.and(link.round.as_ref()).is_some_and(|round| round.request.data().is_none());
        link.counts.record_arrival(scene, &frame, is_accepted && !is_unrequested);
        link.backlog.record_arrival(scene, &frame);
        if !is_accepted || (round_peer.is_some() && frame.message.is_none()) {
            self.record_disturbance(scene.node, frame.from);
            return round_peer;
        }
        if let Some(message) = frame.data() {
            link.copies.record_arrival(message);
        }
        if let Some(round) = link.round.take_if(|_| round_peer.is_some()) {
            link.is_working = frame.data().is_some() && round.request.data().is_some();
            link.counts.record_success(scene, &round);
            link.retries.record_success();
            self.record_round_backlog(scene, &round.request, &frame);
            self.record_round_progress(scene, &round.request, &frame);
        }
        None
    }

    fn record_effect(&mut self, scene: &Scene<'_>, input: Input, effect: &Effect) -> Result<(), Violation> {
        let process = &mut self.processes[scene.node];
        match effect {
            Effect::Write { id, batch } => {
                if process.pending_write.replace(*id).is_none() {
                    process.commit_began_ms = scene.at_ms;
                }
                process.counts.record_write(batch);
                process.changes.record_write(*id, batch, matches!(input, Input::Call));
            }
            Effect::Publish(view) => {
                if let Some(before) = process.view.replace(view.clone()) {
                    process.counts.record_view(&before, view);
                    self.record_published(scene, &before, view);
                }
            }
            Effect::Send { exchange, to, frame, .. } => {
                let Some(peer) = self.index_of(to.node) else { return Ok(()) };
                self.check_promptness(scene, peer)?;
                let request = self.record_frame(scene, peer, frame)?;
                // An expulsion notice goes to a former peer, and begins no round.
                if let Some(request) =
                    request.filter(|it| it.message.is_some() && it.view.pinned.contains_key(&to.node))
                {
                    self.record_request(scene, input, Round { exchange: *exchange, sent_ms: scene.at_ms, request })?;
                }
            }
            Effect::Probe { to, .. } => {
                return self.index_of(to.node).map_or(Ok(()), |peer| self.check_probe(scene, peer));
            }
            Effect::Reply { call, outcome } => {
                let (Some(request), Ok(frame)) = (process.requests.remove(call), outcome) else { return Ok(()) };
                let reply = self.record_frame(scene, request.from, frame)?;
                // The node presumes that its reply arrives, even if the peer has abandoned the round.
                let awaited = self.processes[request.from].links[scene.node].round.as_ref();
                let is_awaited = awaited.is_some_and(|round| Rc::ptr_eq(&round.request, &request));
                if let Some(reply) = reply {
                    self.processes[scene.node].links[request.from].backlog.record_reply(scene, &reply, is_awaited);
                }
                if !is_awaited {
                    self.record_disturbance(scene.node, request.from);
                }
            }
            Effect::Note(fact) => return self.record_fact(scene, fact),
            Effect::Report { stats, .. } => return self.check_stats(scene, stats),
            Effect::Answer { .. } | Effect::Work { .. } => {}
        }
        Ok(())
    }

    fn record_frame(
        &mut self,
        scene: &Scene<'_>,
        to: usize,
        bytes: &[u8],
    ) -> Result<Option<Rc<SentFrame>>, Violation> {
        let (from, process) = (scene.node, &mut self.processes[scene.node]);
        let Some((packet, view)) = self.decoder.open(from, to, bytes).zip(process.view.clone()) else {
            return Ok(None);
        };
        let is_round = matches!(packet.purpose, Purpose::Sync | Purpose::SyncReply);
        let message = match is_round.then(|| message::decode(&packet.body)) {
            Some(Ok(Body::Message(message))) => Some(message),
            Some(Err(reason)) => {
                return Err(economy::INVARIANT.violation(format!(
                    "{} cannot read a message from this node: {}",
                    scene.name(to),
                    reason.name()
                )));
            }
            Some(Ok(Body::Refusal(_))) | None => None,
        };
        let (sent, purpose) = (packet.sent, packet.purpose);
        let frame = Rc::new(SentFrame { from, to, bytes: bytes.len() as u64, sent, purpose, message, view });
        self.has_entry_backlog |= frame.data().is_some_and(|message| message.has_more_arrivals);
        process.links[to].counts.record_departure(&frame);
        process.links[to].backlog.record_departure(&frame);
        if frame.data().is_some_and(propagation::is_large_transfer) {
            self.interrupt_propagation(from, to, "large transfer");
        }
        self.frames.insert(frame_hash(bytes), frame.clone());
        self.check_economy(scene, &frame)?;
        Ok(Some(frame))
    }

    fn record_fact(&mut self, scene: &Scene<'_>, fact: &Fact) -> Result<(), Violation> {
        let peer = match fact {
            Fact::RoundFailed { with: peer, .. }
            | Fact::Rejected { from: Some(peer), .. }
            | Fact::DeltaDeferred { from: peer }
            | Fact::Merged { from: peer, .. }
            | Fact::PeerLost { peer, .. }
            | Fact::PeerBack { peer, .. } => self.index_of(*peer),
            _ => None,
        };
        self.processes[scene.node].counts.record_fact(fact);
        let Some(peer) = peer else { return Ok(()) };
        let link = &mut self.processes[scene.node].links[peer];
        link.counts.record_fact(scene, peer, fact)?;
        if let Fact::RoundFailed { .. } = fact {
            (link.round, link.is_working) = (None, false);
            link.backlog.record_failure(scene);
        }
        if matches!(fact, Fact::RoundFailed { .. } | Fact::Rejected { .. } | Fact::DeltaDeferred { .. }) {
            self.record_disturbance(scene.node, peer);
        }
        Ok(())
    }

    /// After a failure or a restart, data may be late or be sent again.
    fn record_disturbance(&mut self, one: usize, other: usize) {
        self.interrupt_propagation(one, other, "round failed");
        for (node, peer) in [(one, other), (other, one)] {
            let process = &mut self.processes[node];
            process.links[peer].backlog.forgive();
            process.links[peer].copies = economy::Copies::default();
            process.bulk = economy::BulkTransfers::default();
        }
    }

    /// Whether two nodes are each other's peers, and the latest round of each has succeeded.
    fn is_working(&self, one: usize, other: usize) -> bool {
        [(one, other), (other, one)].into_iter().all(|(node, peer)| {
            let Process { view, links, .. } = &self.processes[node];
            links[peer].is_working && view.as_ref().is_some_and(|view| view.pinned.contains_key(&self.ids[peer]))
        })
    }

    fn index_of(&self, id: NodeId) -> Option<usize> {
        self.ids.iter().position(|known| *known == id)
    }
}

/// Whether a member has forged a frame, or has been cloned.
fn is_attacked(scene: &Scene<'_>) -> bool {
    scene.conditions.has_occurred(|faults| faults.hostile)
}

impl Process {
    fn new(nodes: usize) -> Process {
        Process { links: (0..nodes).map(|_| Link::default()).collect(), ..Process::default() }
    }

    /// The latest time at which a commit was overdue. A slow commit can outlast its fault.
    fn last_stall_ms(&self, scene: &Scene<'_>) -> u64 {
        let longest_ms = scene.plan.faults.commit.max.ms() + scene.hosts.step_ms();
        let is_overdue = scene.at_ms > self.commit_began_ms + longest_ms;
        if is_overdue && self.pending_write.is_some() { scene.at_ms } else { self.stalled_ms }
    }
}
