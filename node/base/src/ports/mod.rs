//! The interfaces ("ports") between a node and its environment: network, disk, clock, entropy, blocking work and
//! observers. The simulator replaces them. The rest of the node is the same code in production and in simulation, and
//! performs I/O only through them.

mod acceptor;
mod audit_extent;
mod audit_log;
mod connector;
mod directory_scan;
mod probe;
mod searchable_entry;
mod store_error;
mod workload;

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use serde::{Deserialize, Serialize};
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::fault::Reject;
use symbolon_core::link::RequestProof;
use symbolon_core::oauth::ProbeResponse;
use symbolon_core::replica::{Effect, Event, Fact, RecoveredRows, Replica, Row, RowStream, StoreVerifier, WriteId};
use symbolon_core::request::{DirectoryQuery, DirectoryResponse, UpstreamRequest, Work, WorkResult};
use symbolon_core::state::View;
use symbolon_core::time::Now;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use zeroize::Zeroizing;

pub use self::acceptor::{AcceptError, Acceptor, VerifiedTicket};
pub use self::audit_extent::AuditExtent;
pub use self::audit_extent::AuditPosition;
pub use self::audit_log::AuditLog;
pub use self::connector::{AddressRole, Connector, IssuerAnswer, NoopConnector};
pub use self::directory_scan::{DirectoryScan, PendingBatch};
pub use self::probe::ProbeReport;
pub use self::searchable_entry::{AuditEntryKind, SearchableEntry};
pub use self::store_error::StoreError;
pub use self::workload::Workload;
use crate::formats::mail_message::Message;

/// A boxed future, so that ports are trait objects.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Everything that a node needs from its environment, real or simulated.
#[derive(Clone)]
pub struct Ports {
    /// Exchanges with peers.
    pub net: Arc<dyn Net>,
    pub storage: Arc<dyn Storage>,
    /// The wall clock and the monotonic clock.
    pub clock: Arc<dyn Clock>,
    /// The source of seeds for random choices that are not secret.
    pub entropy: Arc<dyn Entropy>,
    /// Runs slow work, such as password hashing, off the replica's task.
    pub blocking_pool: Arc<dyn BlockingPool>,
    /// The directory of the organisation, if there is one.
    pub directory: Option<Arc<dyn Directory>>,
    /// The mail server of the operator.
    pub mail: Arc<dyn Mail>,
    /// Creates the clients for the mail server and the directory of the replicated settings.
    pub connector: Arc<dyn Connector>,
    /// The Kerberos implementation, if this build includes one.
    pub kerberos: Option<Arc<dyn Kerberos>>,
    /// Verifies the Kerberos tickets of users, if this node has a keytab for that.
    pub acceptor: Option<Arc<dyn Acceptor>>,
    /// Verifies the tokens of Kubernetes pods, if pods may join.
    pub pods: Option<Arc<dyn PodVerifier>>,
    /// Cryptography, secret randomness included.
    pub crypto: Crypto,
    /// Observes the node's events, in addition to the log and metrics.
    pub observer: Arc<dyn Observer>,
}

/// Opens exchanges with peers.
pub trait Net: Send + Sync {
    /// Sends one request. Returns the body of the response if its status is a success.
    fn exchange(&self, request: PeerRequest) -> BoxFuture<Result<Vec<u8>, NetError>>;

    /// Tests on a new connection whether a peer is running. After a success, the next request avoids the older
    /// connections, which may be dead. Without probes, a node finds a returning peer only after its backoff.
    fn probe(&self, _sender: NodeId, _peer: NodeId, _origin: Arc<str>) -> BoxFuture<bool> {
        Box::pin(std::future::ready(false))
    }

    /// Replaces the certificates by which peers are verified, for new connections. A network without TLS has none.
    fn trust(&self, _tls: Arc<ClientConfig>) {}
}

/// One request to a peer.
#[derive(Clone, Debug)]
pub struct PeerRequest {
    pub peer: NodeId,
    /// The origin to dial, such as `https://10.0.0.1:8443`.
    pub origin: Arc<str>,
    pub path: &'static str,
    /// The frame, and how it is transmitted.
    pub payload: Payload,
    /// The sender's id, for `X-Symbolon-Node-Id`.
    pub node: String,
    /// Proves the link secret in the header `X-Symbolon-Secret`, and checks that header of the response.
    pub proof: Option<RequestProof>,
    /// The timeout for the whole exchange.
    pub timeout: Duration,
    /// The maximum size of the reply.
    pub max_reply_bytes: usize,
}

/// How a frame is transmitted over HTTP.
#[derive(Clone, Debug)]
pub enum Payload {
    /// `POST`, as the body.
    Body(Vec<u8>),
    /// The frame is sent in a `GET` request, base64url-encoded in the header `X-Symbolon-Frame`.
    Header(Vec<u8>),
}

/// Why an exchange failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetError {
    /// The HTTP status, if the peer gave one.
    pub status: Option<u16>,
    /// The reason that the peer named.
    pub reason: Option<Reject>,
    /// A human-readable message.
    pub problem: String,
}

/// The disk, which can be opened again after a fault.
pub trait Storage: Send + Sync {
    /// Opens the store and reads everything in it. Reports of this store go to `reports`.
    fn open(
        &self,
        reports: mpsc::UnboundedSender<StoreReport>,
    ) -> Result<(Box<dyn Store>, RecoveredRows), StoreError>;
    /// Connects to the audit log. Returns `None` if this storage keeps none. This call blocks.
    fn audit_log(&self) -> Result<Option<Box<dyn AuditLog>>, StoreError> {
        Ok(None)
    }
    /// Moves corrupt data aside, and returns its new location.
    fn set_aside(&self) -> Result<String, StoreError>;
    /// How far back the audit log reaches. This call blocks.
    fn audit_extent(&self) -> Result<AuditExtent, StoreError> {
        Ok(AuditExtent::default())
    }
    /// Searches the audit log. Returns each entry's ID, time in milliseconds and JSON, newest first. This call
    /// blocks.
    fn past(&self, past: &AuditSearch) -> Result<Vec<(i64, i64, Vec<u8>)>, StoreError>;
    /// The free space on the disk, if it is known.
    fn room(&self) -> Option<DiskSpace> {
        None
    }

    /// The position at which the database was first opened, if no backup was available to compare it with. A backup
    /// from before this start with a greater position proves a rollback.
    fn uncompared_position(&self) -> Option<symbolon_core::wire::position::WritePosition> {
        None
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// The size of the database.
    pub used_bytes: u64,
    /// The bytes that this process can still write.
    pub free_bytes: u64,
}

/// Audit actions in which an anonymous caller authenticates, other than those that open a session. The audit line names
/// the caller as its subject.
pub const AUTHENTICATING_ACTIONS: [&str; 8] = [
    "use_link",
    "add_passkey_by_link",
    "second_factor",
    "passkey_login",
    "token",
    "push_request",
    "introspect",
    "revoke",
];

/// The action of the audit entry that counts the rejected requests which the rate limit kept out of the log.
pub const SUPPRESSED_REFUSALS: &str = "refusals";

/// The criteria of an audit log search.
#[derive(Clone, Debug, Default)]
pub struct AuditSearch {
    /// Only entries before the one with this ID.
    pub before: Option<i64>,
    /// Only entries since this time.
    pub since_ms: i64,
    /// Only entries up to this time. For a change from another node, the time is when that node wrote the change.
    pub until_ms: Option<i64>,
    /// Only entries by this actor.
    pub actor: Option<String>,
    /// Only lines whose subject contains this text, that change an object with this name, or with this request ID.
    pub subject: Option<String>,
    /// An alternative text that the line's subject may contain instead of `subject`.
    pub also: Option<String>,
    /// An actor whose entries match as if their subject contained `subject`.
    pub acting: Option<String>,
    /// The login name or client id of `actor`. It also matches lines in which an anonymous caller authenticated as that
    /// actor, such as sign-ins.
    pub proven: Option<String>,
    /// Only rejected requests, and entries with the action [`SUPPRESSED_REFUSALS`].
    pub failures: bool,
    /// Filters changes by the node that wrote them.
    pub authors: OriginFilter,
    /// The maximum number of entries to return.
    pub limit: usize,
    /// Unless empty, only entries by or about a user with one of these names or subject identifiers.
    pub users: Vec<String>,
    /// Entries by or about these users also match `subject`.
    pub subject_users: Vec<String>,
    /// Entries by these users also match `actor`.
    pub actor_users: Vec<String>,
    /// Pairs of a name in those lists and a subject identifier. Such a name means only the accounts listed with it.
    pub accounts: Vec<(String, String)>,
    /// Only entries that add or remove this normalized alias of a user.
    pub alias: Option<String>,
    /// Only entries that record the loss or restoration of a database, or a handover.
    pub markers: bool,
    /// Whether `authors` treats every replicated entry as this node's.
    pub replicated: bool,
    /// Whether entries are ordered by time instead of by ID, which is their order of arrival.
    pub by_time: bool,
}

/// Filters audit entries by the node that wrote the change. A change has an entry on every node that received it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OriginFilter {
    /// Entries from any node.
    #[default]
    All,
    /// Changes that this node wrote, and its sign-ins and rejected requests.
    This,
    /// Changes that other nodes wrote, except the nodes with these IDs. The receipt of a change that has a replicated
    /// entry is omitted, unless the search is for its actor, `node NAME`.
    Others(Vec<String>),
}

/// An open store. It never blocks its caller.
pub trait Store: Send {
    /// Queues a batch; batches become durable in this order, several in one transaction.
    fn commit(&self, id: WriteId, batch: Vec<Row>);
    /// Like [`Store::commit`], for a batch that continues with `stream`. A store should avoid collecting those rows.
    fn commit_with_stream(&self, id: WriteId, mut batch: Vec<Row>, stream: RowStream) {
        batch.extend(stream);
        self.commit(id, batch);
    }
    /// A counter that increases while a large transaction is being written, so that it is not mistaken for a stall.
    fn progress(&self) -> u64 {
        0
    }
    /// Writes a row outside any batch, on a best-effort basis. It is not acknowledged and may be lost.
    fn note(&self, row: Row);
    /// Resolves once all rows passed to [`Store::note`] so far are readable, or at once if a stalled disk has filled
    /// the queue.
    fn noted(&self) -> BoxFuture<()> {
        Box::pin(std::future::ready(()))
    }
    /// Starts a background integrity check of the data on disk.
    fn scrub(&self, auditor: StoreVerifier);
    /// Finishes what is queued; resolves once it is durable and the files are closed.
    fn close(self: Box<Self>) -> BoxFuture<()>;
}

/// A report from an open store to the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreReport {
    /// Every batch up to this one is durable.
    Written(WriteId),
    /// A disk write failed, and no later batch becomes durable. Reported once.
    Failed(String),
    /// A background integrity check has finished.
    Scrubbed {
        /// Whether the integrity check passed.
        sound: bool,
    },
}

/// The wall clock and the monotonic clock.
pub trait Clock: Send + Sync {
    /// Reads both clocks.
    fn now(&self) -> Now;
    /// A monotonic reading in microseconds, to measure durations.
    fn micros(&self) -> u64;
}

/// Where the replica's seed comes from.
pub trait Entropy: Send + Sync {
    /// A fresh seed for one boot.
    fn seed(&self) -> [u8; 32];
}

/// Does slow work off the replica's task.
pub trait BlockingPool: Send + Sync {
    /// Runs a job; `None` if too many are waiting, and this one was not begun.
    fn work(&self, work: Work) -> BoxFuture<Option<WorkResult>>;

    /// Runs a password job at once, so that its duration can be measured. The caller must run only one at a time.
    fn hash_without_queueing(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        self.work(work)
    }

    /// Sends a request to an upstream provider for a test: without the cache, and with the response's status.
    fn probe(&self, call: UpstreamRequest) -> BoxFuture<ProbeResponse> {
        let called = self.work(Work::Call(call));
        Box::pin(async move {
            match called.await {
                Some(WorkResult::Called { text: Some(text), .. }) => Ok((200, text.to_string())),
                _ => Err("the request timed out".to_owned()),
            }
        })
    }

    /// Waits until a check of this password that started at `started_micros` would have failed. This hides that a
    /// password was correct if the caller refuses it anyway.
    fn delay_refusal(&self, _password: Zeroizing<String>, _started_micros: u64) -> BoxFuture<()> {
        Box::pin(std::future::ready(()))
    }

    /// Waits until a job of this workload may start. The job keeps the permit; `None` if the pool has no limits.
    fn reserve(&self, _workload: Workload) -> BoxFuture<Option<OwnedSemaphorePermit>> {
        Box::pin(std::future::ready(None))
    }

    /// Starts a job at once, without waiting for its end. The caller must limit its jobs, as `compute_as` does.
    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        tokio::task::spawn_blocking(job);
    }
}

pub trait Directory: Send + Sync {
    /// Queries the directory about a user; `None` if too many queries are pending and this one was not sent.
    fn attest(&self, inquiry: DirectoryQuery) -> BoxFuture<Option<DirectoryResponse>>;

    /// The response to [`DirectoryQuery::Named`] for each name, in order, or an error message.
    fn look_up_names(&self, names: Vec<String>) -> BoxFuture<Result<Vec<DirectoryResponse>, String>> {
        let lookups =
            Vec::from_iter(names.into_iter().map(|username| self.attest(DirectoryQuery::Named { username })));
        Box::pin(async move {
            let mut responses = Vec::new();
            for lookup in lookups {
                let response = lookup.await.filter(|response| *response != DirectoryResponse::Silent);
                responses.push(response.ok_or_else(|| "the directory is unavailable".to_owned())?);
            }
            Ok(responses)
        })
    }

    /// Host names of the nodes that the directory admits, in lower case, or an error message.
    fn hosts(&self) -> BoxFuture<Result<BTreeSet<String>, String>>;

    /// Tests the connection to each server, and looks up a user if one is named; `None` if this is not supported.
    fn probe(&self, _user: Option<String>) -> Option<BoxFuture<ProbeReport>> {
        None
    }

    /// The time between periodic rechecks of users; `None` if there are none.
    fn recheck_interval(&self) -> Option<Duration> {
        None
    }

    /// Starts the account scan of one recheck; `None` if this directory does not support rechecks.
    fn survey(&self) -> Option<Box<dyn DirectoryScan>> {
        None
    }
}

/// The mail server through which this node sends email.
pub trait Mail: Send + Sync {
    // Whether a mail server is configured.
    fn is_configured(&self) -> bool;

    /// Sends a mail in one attempt. Returns the last reply of the server.
    fn send(&self, message: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>>;

    /// Switches to another mail server, or to none, for later mails.
    fn change(&self, _server: Option<Arc<dyn Relay>>) {}
}

/// One mail server, with everything needed to connect to it.
pub trait Relay: Send + Sync {
    /// Sends a mail in one attempt. Returns the last reply of the server.
    fn send(self: Arc<Self>, message: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>>;

    /// Connects, authenticates and names the sender, but sends no mail; `None` if this is not supported.
    fn probe(self: Arc<Self>) -> Option<BoxFuture<Result<String, String>>> {
        None
    }
}

/// Why a mail could not be sent.
#[derive(Debug, thiserror::Error)]
#[error("{problem}")]
pub struct DeliveryError {
    /// Whether the server would refuse the mail again.
    pub is_final: bool,
    /// The error message, including any reply from the mail server.
    pub problem: String,
    /// Whether the whole message was transmitted without a reply, so that it may have been delivered.
    pub is_unconfirmed: bool,
    /// Whether the error is specific to this mail or its recipient, so that it is not a failure of the server.
    pub is_mail_specific: bool,
}

impl DeliveryError {
    /// The error for a mail that was certainly not delivered.
    pub fn new(is_final: bool, problem: String) -> DeliveryError {
        DeliveryError { is_final, problem, is_unconfirmed: false, is_mail_specific: false }
    }

    /// The error for a mail that can never be sent, although others can.
    pub fn mail_specific(problem: String) -> DeliveryError {
        DeliveryError { is_mail_specific: true, ..DeliveryError::new(true, problem) }
    }
}

/// Authenticates hosts to each other with Kerberos tickets.
pub trait Kerberos: Send + Sync {
    /// Requests a Kerberos ticket that authenticates host `from` to the node on host `to`. The ticket is bound to this
    /// message.
    fn ask(&self, from: String, to: String, message: Vec<u8>) -> BoxFuture<Result<Ticket, String>>;

    /// Verifies a ticket that must be bound to this message.
    fn accept(&self, ticket: Vec<u8>, message: Vec<u8>) -> BoxFuture<Result<AcceptedTicket, String>>;
}

/// Authenticates Kubernetes pods by their service account tokens.
pub trait PodVerifier: Send + Sync {
    /// Returns the name of the pod that owns this token, if the pod may be a node. Otherwise returns an error message.
    fn whose(&self, token: Zeroizing<String>) -> BoxFuture<Result<String, String>>;

    /// Like [`PodVerifier::whose`], but distinguishes a rejected token from one that could not be verified.
    fn verify_token(&self, token: Zeroizing<String>) -> BoxFuture<Result<String, PodTokenError>> {
        let outcome = self.whose(token);
        Box::pin(async move { outcome.await.map_err(PodTokenError::Rejected) })
    }
}

/// Why a pod's token was not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PodTokenError {
    /// The token is invalid, or belongs to another service account.
    #[error("{0}")]
    Rejected(String),
    /// The Kubernetes API server was unreachable, or refused this node's request.
    #[error("{0}")]
    Unverified(String),
}

/// A Kerberos ticket for one node, bound to one message.
pub struct Ticket {
    pub token: Vec<u8>,
    /// Verifies the node's reply.
    pub check: Box<dyn FnOnce(TicketReply<'_>) -> Result<(), String> + Send>,
}

/// A node's reply to the host that presented a Kerberos ticket.
#[derive(Clone, Copy)]
pub struct TicketReply<'a> {
    /// Proves that the node has the keys of its host.
    pub answer: &'a [u8],
    /// The signed content of the reply.
    pub text: &'a [u8],
    /// The signature of the node over the text.
    pub signature: &'a [u8],
}

/// A host's ticket that passed verification.
pub struct AcceptedTicket {
    /// The Kerberos principal of the ticket's owner, such as `HTTP/n3.example.org@EXAMPLE.ORG`.
    pub principal: String,
    /// The answer for the ticket's owner, which proves the identity of this node.
    pub answer: Vec<u8>,
    /// Signs a text, so that the owner of the ticket can verify that this node sent it.
    pub sign: SignOnce,
}

/// Makes one signature.
pub type SignOnce = Box<dyn FnOnce(&[u8]) -> Result<Vec<u8>, String> + Send>;

/// Observes what a node publishes and reports, in order. It changes nothing.
pub trait Observer: Send + Sync {
    /// An incarnation of the replica begins, with this view of the state recovered from disk.
    fn booted(&self, view: &Arc<View>);
    /// The replica published a view, and readers see it.
    fn published(&self, view: &Arc<View>);
    /// The replica emitted an event for the log and metrics.
    fn noted(&self, fact: &Fact);

    /// The driver is about to carry out the effects with which the replica booted.
    fn starting(&self, _replica: &Replica, _effects: &[Effect]) {}

    /// Passes an event to the replica, and returns its effects. The simulator overrides this to follow both.
    fn handle(&self, replica: &mut Replica, now: Now, event: Event) -> Vec<Effect> {
        replica.handle(now, event).into_iter().collect()
    }
}

/// An observer that ignores all events.
pub struct NoopObserver;

impl Observer for NoopObserver {
    fn booted(&self, _view: &Arc<View>) {}
    fn published(&self, _view: &Arc<View>) {}
    fn noted(&self, _fact: &Fact) {}
}
