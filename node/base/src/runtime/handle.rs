//! The handle through which the rest of a node accesses the task that owns the replicated state (the driver). Reads
//! use the published snapshot, and requests go through a bounded queue. Callers and peers are rejected instead of
//! blocked when the queue is full.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use symbolon_core::config::Config;
use symbolon_core::fault::Reject;
use symbolon_core::gossip::Stats;
use symbolon_core::login::CredentialNotice;
use symbolon_core::mutants::mutate;
use symbolon_core::replica::{Row, Table};
use symbolon_core::request::{self, Actor, AnyQuestion, AnyResponse, Question, Receipt, Unavailable, WriteConcern};
use symbolon_core::state::View;
use symbolon_core::time::{TimeSource, Wall};
use symbolon_core::wire::audit::{self, AuditEntry};
use tokio::sync::{Notify, mpsc, oneshot};

use crate::runtime::shutdown::{StopGuard, StopSignal};
use crate::telemetry::{DriverLoad, EventLogger};

/// The capacity of the driver's queue of requests and frames. When it is full, callers get "busy" and peers get 429.
pub const QUEUE_CAPACITY: usize = 1024;

/// The maximum number of security notifications that wait for the mail queue. Further ones are logged and dropped.
const MAX_NOTICES: usize = 16_384;

/// How long a reader of the audit log waits for pending entries to be written.
const AUDIT_FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The readiness reasons that follow from `not_a_member`. They are not reported with it, because their remedies cannot
/// help a former member.
const IMPLIED_BY_REMOVAL: [&str; 6] =
    ["no_signing_key", "no_wrapping_key", "catching_up", "not_admitted", "not_joined", "link_secret"];

/// The replica's type-erased response to a request, and the peers that have stored its changes.
pub type ReplicaResponse = (Result<AnyResponse, Unavailable>, Receipt);

/// A message in the driver's queue.
pub enum DriverInput {
    Frame {
        /// The frame as received, still encrypted.
        bytes: Vec<u8>,
        /// The channel for the reply to the frame. It is dropped if the node stops or its store fails.
        reply: oneshot::Sender<Result<Vec<u8>, Reject>>,
    },
    /// A caller's request.
    Ask {
        actor: Actor,
        question: Box<dyn AnyQuestion>,
        /// How many peers must store the change before the response is sent.
        concern: Option<WriteConcern>,
        /// The channel for the response.
        answer: oneshot::Sender<ReplicaResponse>,
    },
    /// A request for the statistics of gossip.
    Report {
        /// The channel for the statistics. It is dropped if the node is overloaded.
        answer: oneshot::Sender<Box<Stats>>,
    },
    /// A client is watching the cluster's status.
    Watched,
    /// The operator confirms that this node's clock is correct.
    AcceptClock,
    /// An audit log entry that is not part of a change.
    Note(Row),
    /// A request to flush pending audit log entries before they are read.
    Noted {
        /// Gets a message when all earlier rows are written.
        answer: oneshot::Sender<()>,
    },
    /// The configuration of the replica changed.
    Reconfigure(Arc<Config>),
    /// A time source of this machine agrees with the wall clock.
    ClockVerified(TimeSource),
}

impl DriverInput {
    /// Whether a caller waits for the replica's answer to this input.
    pub fn is_awaited(&self) -> bool {
        matches!(self, DriverInput::Ask { .. } | DriverInput::Frame { .. } | DriverInput::Report { .. })
    }
}

/// Why the replica did not reply to a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyError {
    /// The replica refused it.
    Rejected(Reject),
    /// The node is overloaded.
    Busy,
    /// The node is stopping, or its store has failed.
    Stopped,
}

/// The state that the driver shares with readers: view, configuration, gauges and facts.
pub struct SharedState {
    view: ArcSwap<View>,
    /// Unlike a watch channel, this wakes tasks in a deterministic order.
    published: Notify,
    config: ArcSwap<Config>,
    /// Held while the configuration changes.
    reconfiguring: tokio::sync::Mutex<()>,
    calls: AtomicUsize,
    writes: AtomicU64,
    is_store_down: AtomicBool,
    /// Stopped when the node begins to drain.
    drain: StopGuard,
    notices: (mpsc::Sender<CredentialNotice>, tokio::sync::Mutex<mpsc::Receiver<CredentialNotice>>),
    /// Logs and counts the replica's events.
    pub facts: EventLogger,
}

/// A handle for sending inputs to the driver, cheap to clone.
#[derive(Clone)]
pub struct Handle {
    shared: Arc<SharedState>,
    inputs: mpsc::Sender<DriverInput>,
}

impl SharedState {
    /// Creates the shared state with an initial view.
    pub fn new(view: Arc<View>, facts: EventLogger) -> SharedState {
        let (calls, writes) = (AtomicUsize::new(0), AtomicU64::new(0));
        let config = ArcSwap::new(view.config.clone());
        let reconfiguring = tokio::sync::Mutex::default();
        let (sender, receiver) = mpsc::channel(MAX_NOTICES);
        let notices = (sender, receiver.into());
        SharedState {
            view: ArcSwap::new(view),
            published: Notify::new(),
            config,
            reconfiguring,
            calls,
            writes,
            is_store_down: AtomicBool::new(false),
            drain: StopGuard::new(),
            notices,
            facts,
        }
    }

    /// The configuration for the next incarnation of the replica.
    pub fn config(&self) -> Arc<Config> {
        self.config.load_full()
    }

    pub fn publish(&self, view: Arc<View>) {
        self.view.store(view);
        self.published.notify_waiters();
    }

    pub fn queue_notice(&self, notice: &CredentialNotice) {
        if self.notices.0.try_send(notice.clone()).is_err() {
            tracing::warn!(user = notice.user, "security notification not sent: too many are waiting");
        }
    }

    pub fn set_down(&self, down: bool) {
        if self.is_store_down.swap(down, Ordering::Relaxed) != down {
            self.facts.set_store_down(down);
        }
    }

    pub fn is_down(&self) -> bool {
        self.is_store_down.load(Ordering::Relaxed)
    }

    pub fn set_load(&self, calls: usize, writes: u64) {
        self.calls.store(calls, Ordering::Relaxed);
        self.writes.store(writes, Ordering::Relaxed);
    }
}

impl Handle {
    /// A handle, and the end of its queue that the driver reads.
    pub fn new(shared: Arc<SharedState>) -> (Handle, mpsc::Receiver<DriverInput>) {
        let (inputs, receiver) = mpsc::channel(QUEUE_CAPACITY);
        (Handle { shared, inputs }, receiver)
    }

    pub fn view(&self) -> Guard<Arc<View>> {
        self.shared.view.load()
    }

    /// Waits until the published view meets a condition.
    pub async fn wait_for_view(&self, is_met: impl Fn(&View) -> bool) {
        loop {
            // Subscribe before the check, so that no publication is missed.
            let published = self.shared.published.notified();
            if is_met(&self.view()) {
                return;
            }
            published.await;
        }
    }

    /// Whether the store failed, and the next incarnation has made nothing durable yet. The view then comes from the former one.
    pub fn is_down(&self) -> bool {
        self.shared.is_down()
    }

    /// Reports the node as not ready because it will stop soon, so that load balancers send callers elsewhere. Requests that still come are served.
    pub fn begin_drain(&self) {
        self.shared.drain.stop();
    }

    /// The signal that [`Handle::begin_drain`] sends.
    pub(crate) fn drain_signal(&self) -> StopSignal {
        self.shared.drain.signal()
    }

    /// The reasons why the node is not ready, each as a stable name and a message. Empty if the node is ready.
    pub fn not_ready_reasons(&self) -> Vec<(&'static str, String)> {
        let mut reasons: Vec<_> = self.view().readiness.reported().cloned().collect();
        mutate!(ReadyWhileRefused, {
            reasons.clone_from(&self.view().readiness.reasons);
        });
        if reasons.iter().any(|(name, _)| *name == "not_a_member") {
            reasons.retain(|(name, _)| !IMPLIED_BY_REMOVAL.contains(name));
        }
        if self.is_down() {
            reasons
                .push(("store_failed", "the store failed; the replica is restarting from the data on disk".into()));
        }
        if self.drain_signal().is_stopped() {
            reasons.push(("stopping", "the node is shutting down and draining connections".into()));
        }
        reasons
    }

    /// Waits for the next security notification to send.
    pub async fn next_notice(&self) -> Option<CredentialNotice> {
        self.shared.notices.1.lock().await.recv().await
    }

    /// How busy the driver is.
    pub fn load(&self) -> DriverLoad {
        DriverLoad {
            queued: QUEUE_CAPACITY - self.inputs.capacity(),
            calls: self.shared.calls.load(Ordering::Relaxed),
            writes: self.shared.writes.load(Ordering::Relaxed),
        }
    }

    /// Sends a request to the replica, and downcasts the response to the request's response type.
    ///
    /// # Errors
    /// If the question was not decided.
    pub async fn request<Q: Question>(
        &self,
        actor: Actor,
        question: Q,
        concern: Option<WriteConcern>,
    ) -> Result<(Q::Answer, Receipt), Unavailable> {
        let (answer, receipt) = self.request_any(actor, Box::new(question), concern).await?;
        Ok((request::downcast_answer::<Q>(answer), receipt))
    }

    /// The part of [`Handle::request`] that is compiled once for all request types.
    pub async fn request_any(
        &self,
        actor: Actor,
        question: Box<dyn AnyQuestion>,
        concern: Option<WriteConcern>,
    ) -> Result<(AnyResponse, Receipt), Unavailable> {
        // The request is rejected immediately, so that the caller tries another node. A response after the next boot
        // could contradict what the caller did at that node.
        if self.shared.is_down() {
            return Err(down_error("the node's store is unavailable"));
        }
        let (answer, receiver) = oneshot::channel();
        let (answer, receipt) = match self.inputs.try_send(DriverInput::Ask { actor, question, concern, answer }) {
            Ok(()) => {
                receiver.await.map_err(|_| down_error("the node's store is unavailable, or the node is stopping"))?
            }
            Err(mpsc::error::TrySendError::Full(_)) => return Err(Unavailable::Busy),
            Err(mpsc::error::TrySendError::Closed(_)) => return Err(down_error("the node is stopping")),
        };
        Ok((answer?, receipt))
    }

    /// The statistics of gossip; `None` while the node is overloaded or stopping.
    pub async fn gossip_stats(&self) -> Option<Box<Stats>> {
        let (answer, report) = oneshot::channel();
        self.inputs.try_send(DriverInput::Report { answer }).ok()?;
        report.await.ok()
    }

    /// Notifies the replica that a client is watching the cluster's status. If the queue is full, the notification is
    /// dropped, which is harmless.
    pub fn notify_status_watch(&self) {
        self.inputs.try_send(DriverInput::Watched).ok();
    }

    /// Writes an audit log entry. If the queue is full, the entry is lost.
    pub fn write_audit_entry(&self, entry: &AuditEntry, at: Wall) {
        let row = Row { table: Table::Audit, key: audit::key(at, 0), value: Some(entry.to_bytes()) };
        self.inputs.try_send(DriverInput::Note(row)).ok();
    }

    /// Writes a peer's audit entry. Unlike [`Handle::write_audit_entry`], it waits for room in the queue.
    pub async fn copy_audit_entry(&self, key: Vec<u8>, entry: Vec<u8>) {
        self.inputs.send(DriverInput::Note(Row { table: Table::Audit, key, value: Some(entry) })).await.ok();
    }

    /// Waits until earlier audit log entries can be read. The wait is short, so that a hung disk does not block
    /// reading the entries already written.
    pub async fn flush_audit_log(&self) {
        let (answer, flushed) = oneshot::channel();
        if self.inputs.try_send(DriverInput::Noted { answer }).is_ok() {
            tokio::time::timeout(AUDIT_FLUSH_TIMEOUT, flushed).await.ok();
        }
    }

    /// Accepts this node's current clock on behalf of the operator.
    pub async fn accept_clock(&self) {
        // Sending fails only if the node is stopping, and then it needs no clock.
        self.inputs.send(DriverInput::AcceptClock).await.ok();
    }

    /// Reports that a time source of this machine agrees with the wall clock. An overloaded node drops the report.
    pub fn report_verified_clock(&self, source: TimeSource) {
        self.inputs.try_send(DriverInput::ClockVerified(source)).ok();
    }

    /// Changes the configuration of the replica, also for later incarnations. `change` gets the present configuration, and concurrent changes wait
    /// for each other.
    pub async fn reconfigure(&self, change: impl FnOnce(&Config) -> Config) {
        let _guard = self.shared.reconfiguring.lock().await;
        let config = Arc::new(change(&self.shared.config()));
        self.shared.config.store(config.clone());
        // Sending fails only if the node is stopping, and then it needs no configuration.
        self.inputs.send(DriverInput::Reconfigure(config)).await.ok();
    }

    /// How long a peer's frame may wait for its answer here. The peer waits a little longer, so that it receives the
    /// reason if there is no answer.
    pub fn frame_timeout(&self) -> Duration {
        self.view().config.gossip.round_timeout * 3 / 4
    }

    /// Hands a peer's frame to the replica.
    pub async fn deliver_frame(&self, bytes: Vec<u8>) -> Result<Vec<u8>, ReplyError> {
        // A queued frame could time out as `busy`, which would delay a peer that is catching up by two heartbeats.
        if self.shared.is_down() {
            return Err(ReplyError::Stopped);
        }
        let (reply, answer) = oneshot::channel();
        match self.inputs.try_send(DriverInput::Frame { bytes, reply }) {
            Ok(()) => answer.await.map_err(|_| ReplyError::Stopped)?.map_err(ReplyError::Rejected),
            Err(mpsc::error::TrySendError::Full(_)) => Err(ReplyError::Busy),
            Err(mpsc::error::TrySendError::Closed(_)) => Err(ReplyError::Stopped),
        }
    }
}

fn down_error(reason: &str) -> Unavailable {
    Unavailable::Down(reason.into())
}
