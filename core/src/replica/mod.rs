//! The replica: one pure state machine, driven by events and clock ticks. It passes each event to the module that handles it.
//!
//! The replica performs no IO. It returns effects, and their results come back as events. A change is pending until the disk
//! has it. The published view, every answer and every frame contain durable state only.

mod audit;
mod effect;
mod event;
mod fact;
mod keys;
mod membership;
mod periodic;
mod readiness;
pub mod recording;
mod replication;
mod requests;
mod startup;

use std::sync::Arc;

pub use crate::gossip::{ExchangeId, WakeReason};
pub use effect::{Effect, Endpoint, Row, Table};
pub use event::{CallId, Destination, Event, WriteId};
pub use fact::Fact;
pub use membership::roster::ClusterKeyError;
pub use readiness::alarm::ReplicaAlarm;
pub use readiness::conditions::condition_message;
pub use replication::parts::RowStream;
pub use startup::boot::BootError;
pub use startup::identity::IdentityKeys;
pub use startup::recovered::{DecodedRow, RecoveredRows, StoreCheck, StoreVerifier};

use crate::crdt::ReplicaId;
use crate::crypto::Crypto;
use crate::gossip::Gossip;
use crate::state::View;
use crate::time::{Now, Tick};
use keys::parts::{SigningState, WrappingState};
use membership::parts::{LocalMembership, Presentations};
use periodic::parts::MaintenanceSchedule;
use readiness::parts::{CatchUp, Clock, Downtime, RecoveryState};
use replication::parts::{FrameCodec, Journal};
use requests::parts::{ForwardedClaims, OpenCodes, PendingRequests};

/// The pure state machine.
///
/// # Parts
///
/// Its state is divided into parts, each in the `parts` folder of its job. A part owns its state and has no access to
/// the replica: it receives what it needs as arguments, and returns a plan or a result for the replica to apply.
pub struct Replica {
    crypto: Crypto,
    keys: IdentityKeys,
    /// The replicated state, and the writes that make it durable.
    journal: Journal,
    clock: Clock,
    frames: FrameCodec,
    /// The peers, and the rounds with them.
    gossip: Gossip,
    /// The keys that sign tokens.
    signing: SigningState,
    /// The keys that encrypt cookies.
    wrapping: WrappingState,
    /// What callers wait for.
    questions: PendingRequests,
    /// The authorization codes that this node arbitrates.
    open_codes: OpenCodes,
    /// The token requests that wait for the issuer of their code.
    forwarded_claims: ForwardedClaims,
    members: LocalMembership,
    presentations: Presentations,
    /// The `unconfirmed` mark, and the import of the users file.
    recovery: RecoveryState,
    /// The wait for peers after a gap in replication.
    catch_up: CatchUp,
    absence: Downtime,
    /// The changes that peers had announced to the previous process, but not sent.
    announced_at_boot: Vec<(ReplicaId, u64)>,
    /// The schedule of maintenance.
    upkeep: MaintenanceSchedule,
    /// The effects of this event so far.
    out: Vec<Effect>,
}

/// What a replica asks for after one event, in order.
#[must_use = "effects have to be carried out"]
#[derive(Debug, Default)]
pub struct Effects(Vec<Effect>);

impl IntoIterator for Effects {
    type Item = Effect;
    type IntoIter = std::vec::IntoIter<Effect>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl Replica {
    /// Handles one event. A replica changes in no other way.
    pub fn handle(&mut self, now: Now, event: Event) -> Effects {
        self.advance_time(now);
        match event {
            Event::Frame { call, bytes } => self.on_frame(call, &bytes),
            Event::Returned { exchange, bytes } => self.on_reply(exchange, &bytes),
            Event::Failed { exchange, status, reason } => self.on_exchange_failed(exchange, status, reason),
            Event::ProbeAnswered { peer, sent } => self.on_probe_answered(peer, sent),
            Event::Request { call, actor, question, concern } => self.handle_call(call, actor, question, concern),
            Event::Report { call } => {
                let stats = Box::new(self.stats());
                self.out.push(Effect::Report { call, stats });
            }
            Event::Watched => self.gossip.poll_all_peers(self.clock.tick()),
            Event::AcceptClock => self.accept_clock(),
            Event::ClockVerified(source) => self.clock.record_verification(source),
            Event::Written(id) => self.on_write_durable(id),
            Event::WriteProgressed => self.journal.record_write_progress(),
            Event::WriteFailed { reason } => self.on_write_failed(&reason),
            Event::WorkFinished { call, outcome } => self.on_work_done(call, outcome),
            Event::Tick => {}
            Event::Reconfigure(config) => self.reconfigure(config),
            Event::Scrubbed { sound } => self.on_scrub_done(sound),
        }
        self.settle()
    }

    /// When to call `handle` with a tick at the latest, and why.
    pub fn deadline(&self) -> (Tick, WakeReason) {
        let upkeep = (self.upkeep.next_run_at(), WakeReason::Upkeep);
        let gossip = self.speaks().then(|| self.gossip.deadline());
        let catch_up = self.catch_up.deadline().map(|at| (at, WakeReason::Upkeep));
        let claims = self.forwarded_claims.deadline().map(|at| (at, WakeReason::ClaimTimeout));
        let commit = self.journal.commit_deadline().map(|at| (at, WakeReason::Upkeep));
        let deadlines =
            self.questions.deadlines().chain(claims).chain(commit).chain(gossip).chain(catch_up).chain([upkeep]);
        deadlines.min_by_key(|(at, _)| *at).unwrap_or(upkeep)
    }

    /// The auditor that checks the disk of this replica.
    pub fn auditor(&self) -> StoreVerifier {
        StoreVerifier::new(self.crypto.clone(), self.keys.clone())
    }

    /// The durable state, as an immutable snapshot.
    pub fn view(&self) -> Arc<View> {
        self.journal.durable().clone()
    }

    /// Completes an event: starts what has become due, combines all changes into one write, and returns what may leave at
    /// once.
    fn settle(&mut self) -> Effects {
        self.retry_code_claims();
        self.expire_waiters();
        self.admit_presenters();
        self.advance_catch_up();
        self.run_maintenance();
        self.submit_pending_write();
        self.signing.record_signers(self.journal.durable());
        self.resume_pulls();
        if self.journal.has_deferred() {
            self.submit_pending_write(); // Questions that waited for a round which has just been merged.
        }
        self.check_overdue_commit();
        self.open_due_rounds();
        self.send_due_probes();
        self.gossip.debug_assert_invariants(self.journal.durable());
        self.out.extend(self.journal.take_republished().map(Effect::Publish));
        Effects(std::mem::take(&mut self.out))
    }

    /// Returns true if this replica takes part in gossip: from its first durable write until a write fails or it
    /// finds a clone.
    fn speaks(&self) -> bool {
        !self.journal.has_failed() && self.journal.view_number() > 0 && !self.recovery.is_cloned()
    }

    fn note(&mut self, fact: Fact) {
        self.out.push(Effect::Note(fact));
    }
}
