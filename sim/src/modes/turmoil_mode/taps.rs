//! Records what passes between a node's replica, its driver and its transport. Taps never wait, spawn or draw a random
//! number, so they do not change the order of a run.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use symbolon_core::crdt::NodeId;
use symbolon_core::replica::{CallId, Destination, Effect, Event, Replica};
use symbolon_core::request::{Receipt, WriteConcern};
use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_core::wire::presentation::is_presentation;
use symbolon_server::cluster::peer_http::QUERY_PATH;
use symbolon_server::runtime::ports::{BoxFuture, Net, NetError, PeerRequest};

use super::clock::true_ms;
use super::host_state::HostState;
use super::network_faults::{NetworkFaults, request_frame};
use super::record::TraceEvent;
use crate::checks::gossip::monitor::{Input, reports};
use crate::checks::replication::receipts::replica::Decisions;
use crate::checks::runtime::ExchangeResult;
use crate::checks::runtime::driver::{PortEvent, StoreProgress};
use crate::checks::runtime::transport::Exchange;
use crate::observation::frame_hash;

/// Manual: "A *probe* is `GET /livez` on a new connection, with a timeout of two seconds."
const PROBE_TIMEOUT_MS: u64 = 2000;

pub(super) enum TapEvent {
    /// A replica has booted, with these first effects.
    Booted(Box<ReplicaStep>),
    Handled(Box<ReplicaStep>),
    Ended,
    Port(PortEvent),
    ExchangeStarted(u64, Exchange),
    ExchangeEnded(u64, ExchangeResult),
}

/// A replica's reaction to one event, and its state afterwards.
pub(super) struct ReplicaStep {
    /// The clocks as the replica read them. They stand still while the node is paused.
    pub now: Now,
    pub input: Input,
    pub request: Option<CallerRequest>,
    /// The effects that can be copied, which are all but responses to callers and slow work.
    pub effects: Vec<Effect>,
    pub responses: Vec<CallerResponse>,
    pub view: Arc<View>,
    pub deadline_ms: u64,
    pub is_store_stalled: bool,
    pub progress: StoreProgress,
}

pub(super) struct CallerRequest {
    pub call: CallId,
    pub concern: Option<WriteConcern>,
    pub decisions: Decisions,
}

pub(super) struct CallerResponse {
    pub call: CallId,
    pub is_decided: bool,
    pub receipt: Receipt,
}

impl ReplicaStep {
    fn new(replica: &Replica, now: Now, input: Input, effects: &[Effect]) -> ReplicaStep {
        let response = |effect: &Effect| match effect {
            Effect::Answer { call, answer, receipt } => {
                Some(CallerResponse { call: *call, is_decided: answer.is_ok(), receipt: receipt.clone() })
            }
            _ => None,
        };
        ReplicaStep {
            now,
            input,
            request: None,
            effects: effects.iter().filter_map(copy_effect).collect(),
            responses: effects.iter().filter_map(response).collect(),
            view: replica.view(),
            deadline_ms: replica.deadline().0.0,
            is_store_stalled: replica.is_store_stalled(),
            progress: StoreProgress::default(),
        }
    }
}

fn copy_effect(effect: &Effect) -> Option<Effect> {
    Some(match effect {
        Effect::Write { id, batch } => Effect::Write { id: *id, batch: batch.clone() },
        Effect::Publish(view) => Effect::Publish(view.clone()),
        Effect::Send { exchange, to, endpoint, frame } => {
            Effect::Send { exchange: *exchange, to: to.clone(), endpoint: *endpoint, frame: frame.clone() }
        }
        Effect::Probe { to, sent } => Effect::Probe { to: to.clone(), sent: *sent },
        Effect::Reply { call, outcome } => Effect::Reply { call: *call, outcome: outcome.clone() },
        Effect::Report { call, stats } => Effect::Report { call: *call, stats: stats.clone() },
        Effect::Note(fact) => Effect::Note(fact.clone()),
        Effect::Answer { .. } | Effect::Work { .. } => return None,
    })
}

fn record(host: &HostState, event: TapEvent) {
    host.record.add(true_ms(), host.index, TraceEvent::Tap(event));
}

/// Records the first effects of a replica.
pub(super) fn record_boot(host: &HostState, replica: &Replica, now: Now, effects: &[Effect]) {
    record(host, TapEvent::Booted(Box::new(ReplicaStep::new(replica, now, Input::Other, effects))));
}

/// Passes an event to a replica, and records its reaction. Now and then, it also requests the node's statistics.
pub(super) fn handle_event(host: &HostState, replica: &mut Replica, now: Now, event: Event) -> Vec<Effect> {
    let mut effects = handle_and_record(host, replica, now, event);

    let is_writing = effects.iter().any(|effect| matches!(effect, Effect::Write { .. }));
    if !is_writing && now.tick.0 >= host.incarnation().next_report_ms && reports::may_request(replica, now) {
        host.incarnation().next_report_ms = now.tick.0 + reports::REPORT_INTERVAL_MS;
        // The driver numbers its calls from 1, so it discards this report.
        effects.extend(handle_and_record(host, replica, now, Event::Report { call: CallId(0) }));
    }
    effects
}

fn handle_and_record(host: &HostState, replica: &mut Replica, now: Now, event: Event) -> Vec<Effect> {
    let input = Input::from_event(&event);
    let is_reported = matches!(event, Event::WriteProgressed);
    let progress = StoreProgress { counter: host.disk().sqlite.progress(), is_reported };
    let (event, request) = match event {
        Event::Request { call, actor, question, concern } => {
            let (question, decisions) = Decisions::observe(question);
            (Event::Request { call, actor, question, concern }, Some(CallerRequest { call, concern, decisions }))
        }
        event => (event, None),
    };

    let effects = Vec::from_iter(replica.handle(now, event));
    let step = ReplicaStep { request, progress, ..ReplicaStep::new(replica, now, input, &effects) };
    record(host, TapEvent::Handled(Box::new(step)));
    effects
}

fn exchange_result(outcome: &Result<Vec<u8>, NetError>) -> ExchangeResult {
    match outcome {
        Ok(reply) => ExchangeResult::Reply(frame_hash(reply)),
        Err(NetError { status, reason, .. }) => ExchangeResult::Failed { status: *status, reason: *reason },
    }
}

/// The network as the driver uses it, including the injected faults.
pub(super) struct DriverTap {
    pub host: Arc<HostState>,
    pub inner: Arc<dyn Net>,
}

impl Net for DriverTap {
    fn exchange(&self, request: PeerRequest) -> BoxFuture<Result<Vec<u8>, NetError>> {
        // Queries involve neither the driver nor the peer's replica.
        if request.path == QUERY_PATH {
            return self.inner.exchange(request);
        }

        let to = Destination { node: request.peer, address: request.origin.clone() };
        let frame = frame_hash(request_frame(&request));
        record(&self.host, TapEvent::Port(PortEvent::Sent { to, frame, timeout: request.timeout }));

        let host = self.host.clone();
        let exchange = self.inner.exchange(request);
        Box::pin(async move {
            let outcome = exchange.await;
            record(&host, TapEvent::Port(PortEvent::Returned { frame, result: exchange_result(&outcome) }));
            outcome
        })
    }

    fn probe(&self, sender: NodeId, peer: NodeId, origin: Arc<str>) -> BoxFuture<bool> {
        record(&self.host, TapEvent::Port(PortEvent::Probed(Destination { node: peer, address: origin.clone() })));

        let host = self.host.clone();
        let asked_ms = true_ms();
        let probe = self.inner.probe(sender, peer, origin);
        Box::pin(async move {
            let is_answered = probe.await;
            if is_answered {
                record(&host, TapEvent::Port(PortEvent::ProbeAnswered { peer, asked_ms }));
            }
            is_answered
        })
    }
}

/// The production transport, below the faults that are injected into single messages.
pub(super) struct TransportTap {
    host: Arc<HostState>,
    faults: Arc<NetworkFaults>,
    inner: Arc<dyn Net>,
    exchanges: AtomicU64,
}

impl TransportTap {
    pub(super) fn new(host: Arc<HostState>, faults: Arc<NetworkFaults>, inner: Arc<dyn Net>) -> TransportTap {
        TransportTap { host, faults, inner, exchanges: AtomicU64::new(0) }
    }

    /// The node that listens at this origin now.
    fn receiver(&self, origin: &str) -> Option<usize> {
        self.faults.node_at(origin).filter(|_| !self.faults.is_former_address(origin))
    }

    /// Records the start and the end of an exchange.
    fn follow<T: Send + 'static>(
        &self,
        exchange: Exchange,
        pending: BoxFuture<T>,
        to_result: fn(&T) -> ExchangeResult,
    ) -> BoxFuture<T> {
        let number = self.exchanges.fetch_add(1, Ordering::Relaxed);
        record(&self.host, TapEvent::ExchangeStarted(number, exchange));

        let host = self.host.clone();
        Box::pin(async move {
            let outcome = pending.await;
            record(&host, TapEvent::ExchangeEnded(number, to_result(&outcome)));
            outcome
        })
    }
}

impl Net for TransportTap {
    fn exchange(&self, request: PeerRequest) -> BoxFuture<Result<Vec<u8>, NetError>> {
        let Some(to) = self.receiver(&request.origin).filter(|_| request.path != QUERY_PATH) else {
            return self.inner.exchange(request);
        };

        let frame = request_frame(&request);
        let links = self.host.incarnation().links.clone();
        let exchange = Exchange {
            to,
            frame: Some(frame_hash(frame)),
            timeout_ms: request.timeout.as_millis() as u64,
            has_link: links.is_some_and(|links| links.peers().contains(&request.peer)),
            is_rate_limited: is_presentation(frame),
        };
        self.follow(exchange, self.inner.exchange(request), exchange_result)
    }

    fn probe(&self, sender: NodeId, peer: NodeId, origin: Arc<str>) -> BoxFuture<bool> {
        let receiver = self.receiver(&origin);
        let probe = self.inner.probe(sender, peer, origin);
        let Some(to) = receiver else { return probe };

        let exchange =
            Exchange { to, frame: None, timeout_ms: PROBE_TIMEOUT_MS, has_link: false, is_rate_limited: false };
        self.follow(exchange, probe, |is_answered| match is_answered {
            true => ExchangeResult::ProbeAnswered,
            false => ExchangeResult::NO_RESPONSE,
        })
    }
}
