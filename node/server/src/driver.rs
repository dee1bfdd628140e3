//! The driver owns the replica: it hands events to it one at a time, and carries out their effects in order. It contains no rules of the protocol;
//! `telemetry` decides which facts are logged and counted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use symbolon_base::ports::{NetError, Payload, PeerRequest, Ports, Store, StoreReport};
use symbolon_base::runtime::handle::{DriverInput, ReplicaResponse, SharedState};
use symbolon_base::runtime::shutdown::wait_for_stop;
use symbolon_base::runtime::task;
use symbolon_core::config::MAX_FRAME_BYTES;
use symbolon_core::fault::Reject;
use symbolon_core::gossip::Stats;
use symbolon_core::mutants::{Mutant, trigger};
use symbolon_core::replica::{
    CallId, Destination, Effect, Effects, Endpoint, Event, ExchangeId, Fact, Replica, WriteId,
};
use symbolon_core::request::{Receipt, Unavailable, Work};
use symbolon_core::time::Tick;
use tokio::sync::{mpsc, oneshot, watch};
use tracing::{Instrument, Span};

/// The maximum number of inputs handled in one batch, so that their writes share a transaction.
const MAX_BATCH_INPUTS: usize = 64;
/// The maximum number of pending disk writes. Beyond this limit the driver accepts no input that could add one.
const MAX_OPEN_WRITES: u64 = 1024;
/// The maximum number of callers and peers that may wait for a response. Further ones are rejected as busy.
const MAX_OPEN_CALLS: usize = 16_384;

/// The last writes may take this long when the node stops.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the driver stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ExitReason {
    /// It was asked to stop.
    Stopped,
    /// The disk failed, so the replica must reboot from the stored data.
    StoreFailed(String),
    /// The stored data does not match its digest, so the replica must reboot empty.
    Unsound,
}

/// Owns a replica, and the channels that connect the replica to the store, to peers and to callers.
pub(crate) struct Driver {
    replica: Replica,
    store: Box<dyn Store>,
    reports: mpsc::UnboundedReceiver<StoreReport>,
    ports: Ports,
    shared: Arc<SharedState>,
    completions: (mpsc::UnboundedSender<Completion>, mpsc::UnboundedReceiver<Completion>),
    waiters: BTreeMap<CallId, ResponseChannel>,
    /// The calls that wait for a password check. Dropping a sender cancels that check.
    password_checks: BTreeMap<CallId, oneshot::Sender<()>>,
    last_call: u64,
    last_submitted: WriteId,
    last_durable: WriteId,
    /// The last reading of [`Store::progress`].
    store_progress: u64,
    scrub_interval: Duration,
    exit_reason: Option<ExitReason>,
    /// Inputs that arrived while no replica was running, and that no caller waits for.
    deferred: Vec<DriverInput>,
    /// Inputs that were queued while no replica was running.
    stale_inputs: usize,
}

/// The result of a background task, and the span in which the replica handles it.
type Completion = (Event, Span);

enum ResponseChannel {
    Peer(oneshot::Sender<Result<Vec<u8>, Reject>>),
    Caller(oneshot::Sender<ReplicaResponse>),
    Report(oneshot::Sender<Box<Stats>>),
}

impl Driver {
    /// A driver over a booted replica and its open store.
    pub(crate) fn new(
        replica: Replica,
        store: Box<dyn Store>,
        reports: mpsc::UnboundedReceiver<StoreReport>,
        ports: Ports,
        shared: Arc<SharedState>,
        scrub_interval: Duration,
    ) -> Driver {
        Driver {
            replica,
            store,
            reports,
            ports,
            shared,
            scrub_interval,
            completions: mpsc::unbounded_channel(),
            waiters: BTreeMap::new(),
            password_checks: BTreeMap::new(),
            last_call: 0,
            last_submitted: WriteId(0),
            last_durable: WriteId(0),
            store_progress: 0,
            exit_reason: None,
            deferred: Vec::new(),
            stale_inputs: 0,
        }
    }

    /// Prepares the driver to run after a replica restart. It handles the `deferred` inputs first. The first `missed`
    /// inputs in the queue also predate the restart, and callers that wait for one of them get an error.
    pub(crate) fn after_fault(self, deferred: Vec<DriverInput>, missed: usize) -> Driver {
        Driver { deferred, stale_inputs: missed, ..self }
    }

    /// Runs until the node stops or the replica fails; `first` are the effects of booting. All submitted writes are
    /// durable when this returns.
    pub(crate) async fn run(
        mut self,
        first: Effects,
        inputs: &mut mpsc::Receiver<DriverInput>,
        stop: &mut watch::Receiver<bool>,
    ) -> ExitReason {
        self.replica.enable_row_streams();
        let first = Vec::from_iter(first);
        self.ports.observer.starting(&self.replica, &first);
        self.apply_effects(first);
        // The deferred inputs have already left the queue, so they must not use up the count of stale ones.
        let missed = std::mem::take(&mut self.stale_inputs);
        std::mem::take(&mut self.deferred).into_iter().for_each(|input| self.admit_input(input));
        self.stale_inputs = missed;
        let mut batch = Vec::with_capacity(MAX_BATCH_INPUTS);
        let mut scrub = tokio::time::interval(self.scrub_interval);
        // An interval's first tick is immediate. Resetting it avoids a scrub at every start.
        scrub.reset();
        while self.exit_reason.is_none() {
            let (deadline, _) = self.replica.deadline();
            let wait = Duration::from_millis(deadline.0.saturating_sub(self.ports.clock.now().tick.0));
            // Backpressure: stop reading requests while the disk is too far behind. Once it has stalled, the replica
            // rejects changes itself, and must receive status requests and its peers' announcements.
            let is_stalled = self.replica.is_store_stalled();
            let accepts_input =
                is_stalled || self.last_submitted.0.saturating_sub(self.last_durable.0) < MAX_OPEN_WRITES;
            tokio::select! {
                // A fixed polling order keeps simulations deterministic, and completes started work before new
                // requests are accepted.
                biased;
                () = wait_for_stop(stop) => self.exit_reason = Some(ExitReason::Stopped),
                Some(report) = self.reports.recv() => self.handle_store_report(report),
                Some((event, span)) = self.completions.1.recv() => span.in_scope(|| self.handle_event(event)),
                _ = scrub.tick(), if !is_stalled => self.store.scrub(self.replica.auditor()),
                () = tokio::time::sleep(wait) => self.handle_event(Event::Tick),
                count = inputs.recv_many(&mut batch, MAX_BATCH_INPUTS), if accepts_input => match count {
                    0 => self.exit_reason = Some(ExitReason::Stopped),
                    _ => batch.drain(..).for_each(|input| self.admit_input(input)),
                },
            }
        }
        self.shut_down().await
    }

    async fn shut_down(mut self) -> ExitReason {
        // Closing a failed store can be slow, and callers and peers must not wait for it.
        if matches!(self.exit_reason, Some(ExitReason::StoreFailed(_) | ExitReason::Unsound)) {
            self.shared.set_down(true);
        }
        if tokio::time::timeout(CLOSE_TIMEOUT, self.store.close()).await.is_err() {
            tracing::error!("timed out flushing the last writes to disk; they were not acknowledged as durable");
        }
        // Callers whose writes became durable during the shutdown still get their responses.
        while let Ok(report) = self.reports.try_recv() {
            let StoreReport::Written(id) = report else { continue };
            for effect in self.ports.observer.handle(&mut self.replica, self.ports.clock.now(), Event::Written(id)) {
                match effect {
                    Effect::Answer { call, answer, receipt } => {
                        answer_caller(self.waiters.remove(&call), (answer, receipt))
                    }
                    Effect::Reply { call, outcome } => reply_to_peer(self.waiters.remove(&call), outcome),
                    _ => {}
                }
            }
        }
        self.exit_reason.unwrap_or(ExitReason::Stopped)
    }

    fn handle_store_report(&mut self, report: StoreReport) {
        let event = match report {
            StoreReport::Written(id) => {
                self.last_durable = id;
                // A successful write shows that the store works again after a failure.
                self.shared.set_down(false);
                Event::Written(id)
            }
            StoreReport::Failed(reason) => {
                self.exit_reason = Some(ExitReason::StoreFailed(reason.clone()));
                Event::WriteFailed { reason }
            }
            StoreReport::Scrubbed { sound } => Event::Scrubbed { sound },
        };
        self.handle_event(event);
    }

    fn admit_input(&mut self, input: DriverInput) {
        let is_missed = self.stale_inputs > 0;
        self.stale_inputs = self.stale_inputs.saturating_sub(1);
        // Dropping the input closes its response channel, which reports the failure to the caller.
        if is_missed && input.is_awaited() {
            return;
        }
        let full = self.waiters.len() >= MAX_OPEN_CALLS;
        self.last_call += 1;
        let call = CallId(self.last_call);
        match input {
            DriverInput::Ask { answer, .. } if full => {
                answer_caller(Some(ResponseChannel::Caller(answer)), (Err(Unavailable::Busy), Receipt::default()));
            }
            DriverInput::Frame { reply, .. } if full => {
                reply_to_peer(Some(ResponseChannel::Peer(reply)), Err(Reject::Busy));
            }
            // Dropping the response channel signals overload to the caller.
            DriverInput::Report { .. } if full => {}
            DriverInput::Ask { actor, question, concern, answer } => {
                self.waiters.insert(call, ResponseChannel::Caller(answer));
                self.handle_event(Event::Request { call, actor, question, concern });
            }
            DriverInput::Report { answer } => {
                self.waiters.insert(call, ResponseChannel::Report(answer));
                self.handle_event(Event::Report { call });
            }
            DriverInput::Watched => self.handle_event(Event::Watched),
            DriverInput::AcceptClock => self.handle_event(Event::AcceptClock),
            DriverInput::ClockVerified(source) => self.handle_event(Event::ClockVerified(source)),
            DriverInput::Note(row) => self.store.note(row),
            DriverInput::Noted { answer } => {
                let flushed = self.store.noted();
                task::spawn(async move {
                    flushed.await;
                    answer.send(()).ok();
                });
            }
            DriverInput::Reconfigure(config) => self.handle_event(Event::Reconfigure(config)),
            DriverInput::Frame { bytes, reply } => {
                self.waiters.insert(call, ResponseChannel::Peer(reply));
                self.handle_event(Event::Frame { call, bytes });
            }
        }
    }

    fn handle_event(&mut self, event: Event) {
        if let Event::WorkFinished { call, .. } = &event {
            self.cancel_abandoned_checks(*call);
        }
        let progress = self.store.progress();
        if std::mem::replace(&mut self.store_progress, progress) != progress {
            let effects =
                self.ports.observer.handle(&mut self.replica, self.ports.clock.now(), Event::WriteProgressed);
            self.apply_effects(effects);
        }

        let effects = self.ports.observer.handle(&mut self.replica, self.ports.clock.now(), event);
        self.apply_effects(effects);
    }

    fn apply_effects(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Write { id, batch } => {
                    self.last_submitted = id;
                    match self.replica.take_row_stream(id) {
                        Some(stream) => self.store.commit_with_stream(id, batch, stream),
                        None => self.store.commit(id, batch),
                    }
                }
                // After a failure of the store, nothing of the new incarnation is durable yet, so readers keep the last view of the former one.
                Effect::Publish(_) if trigger(Mutant::UndurableViewPublished, self.shared.is_down()) => {}
                Effect::Publish(view) => {
                    self.ports.observer.published(&view);
                    self.shared.publish(view);
                }
                Effect::Send { exchange, to, endpoint, frame } => self.send(exchange, to, endpoint, frame),
                Effect::Probe { to, sent } => self.probe(to, sent),
                Effect::Reply { call, outcome } => reply_to_peer(self.waiters.remove(&call), outcome),
                Effect::Answer { call, answer, receipt } => {
                    answer_caller(self.waiters.remove(&call), (answer, receipt))
                }
                Effect::Report { call, stats } => {
                    if let Some(ResponseChannel::Report(to)) = self.waiters.remove(&call) {
                        to.send(stats).ok();
                    }
                }
                Effect::Work { call, work } => self.start_work(call, work),
                Effect::Note(fact) => self.record_fact(&fact),
            }
        }
        self.shared.set_load(self.waiters.len(), self.last_submitted.0.saturating_sub(self.last_durable.0));
    }

    fn start_work(&mut self, call: CallId, work: Work) {
        let (cancel, canceled) = oneshot::channel();
        let is_cancelable = matches!(work, Work::VerifyPassword { .. });
        if is_cancelable {
            self.password_checks.insert(call, cancel);
        }

        let (work, done) = (self.ports.blocking_pool.work(work), self.completions.0.clone());
        task::spawn(async move {
            let outcome = tokio::select! {
                biased;
                _ = canceled, if is_cancelable => None,
                outcome = work => outcome,
            };
            done.send((Event::WorkFinished { call, outcome }, Span::none())).ok();
        });
    }

    /// Cancels the password checks whose callers have left, which would delay the others.
    fn cancel_abandoned_checks(&mut self, finished: CallId) {
        if self.password_checks.remove(&finished).is_some() {
            let has_left =
                |call: &CallId| matches!(self.waiters.get(call), Some(ResponseChannel::Caller(to)) if to.is_closed());
            self.password_checks.retain(|call, _| !has_left(call));
        }
    }

    fn send(&self, exchange: ExchangeId, to: Destination, endpoint: Endpoint, frame: Vec<u8>) {
        let (path, payload) = match endpoint {
            Endpoint::Sync => ("/api/gossip/sync", Payload::Body(frame)),
            Endpoint::WrappingKey => ("/api/gossip/wrapping-key", Payload::Header(frame)),
        };
        let view = self.replica.view();
        let (node, timeout) = (view.identity.node.to_string(), view.config.gossip.round_timeout);
        let (peer, origin, max_reply_bytes) = (to.node, to.address, MAX_FRAME_BYTES);
        let request = PeerRequest { peer, origin, path, payload, node, proof: None, timeout, max_reply_bytes };
        let (answer, done) = (self.ports.net.exchange(request), self.completions.0.clone());
        // A round often starts while the previous one's reply is handled, and must not become its child.
        let span = tracing::error_span!(parent: None, "gossip", %peer, round = exchange.0);
        task::spawn(async move {
            let event = match answer.instrument(span.clone()).await {
                Ok(bytes) => Event::Returned { exchange, bytes },
                Err(NetError { status, reason, problem }) => {
                    tracing::debug!(parent: &span, %peer, problem, "exchange failed");
                    Event::Failed { exchange, status, reason }
                }
            };
            done.send((event, span)).ok();
        });
    }

    fn probe(&self, to: Destination, sent: Tick) {
        let peer = to.node;
        let is_answered = self.ports.net.probe(self.replica.view().identity.node, peer, to.address);
        let done = self.completions.0.clone();
        task::spawn(async move {
            if is_answered.await {
                done.send((Event::ProbeAnswered { peer, sent }, Span::none())).ok();
            }
        });
    }

    fn record_fact(&mut self, fact: &Fact) {
        self.shared.facts.log_event(fact);
        self.ports.observer.noted(fact);
        match fact {
            Fact::CredentialsChanged { notice } => self.shared.queue_notice(notice),
            Fact::DigestMismatch => self.exit_reason = Some(ExitReason::Unsound),
            _ => {}
        }
    }
}

fn answer_caller(waiter: Option<ResponseChannel>, answered: ReplicaResponse) {
    if let Some(ResponseChannel::Caller(to)) = waiter {
        to.send(answered).ok();
    }
}

fn reply_to_peer(waiter: Option<ResponseChannel>, outcome: Result<Vec<u8>, Reject>) {
    if let Some(ResponseChannel::Peer(to)) = waiter {
        to.send(outcome).ok();
    }
}
