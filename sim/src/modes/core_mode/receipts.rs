//! Sends write concerns in core mode, and checks the invariant `receipts`: a response's postcondition is on the disks
//! of its node and of every peer in its receipt.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use symbolon_core::crdt::ArrivalCursor;
use symbolon_core::request::{
    AnyQuestion, AnyResponse, AuditDetails, Change, Context, Outcome, Receipt, RequiredAcks, SubjectParts,
    WriteConcern,
};
use symbolon_core::state::{View, WriteKind};

use super::event_loop::CoreWorld;
use crate::checks::Failure;
use crate::model::postcondition::Postcondition;
use crate::model::write_concern;
use crate::plan::{KeyedRng, StepAction};

const WRITE_CONCERN_STREAM: u64 = 70;
const TIMEOUTS_MS: [u64; 3] = [20, 200, 500];

/// A request to which a replica has not responded yet.
pub(super) struct OpenRequest {
    name: &'static str,
    concern: Option<WriteConcern>,
    sent_ms: u64,
    /// The end of the entries that the node had published before the request.
    published: ArrivalCursor,
    /// How often the node's peers had changed before the request.
    peer_changes: u64,
    decision: Arc<Mutex<Option<Decision>>>,
}

/// The state on which a request was last decided, and the changes that it required.
struct Decision {
    state: View,
    changes: Vec<Change>,
}

/// A request that records its decisions.
struct ObservedRequest {
    inner: Box<dyn AnyQuestion>,
    decision: Arc<Mutex<Option<Decision>>>,
}

impl AnyQuestion for ObservedRequest {
    fn name(&self) -> &'static str {
        self.inner.name()
    }

    fn subject(&self) -> String {
        self.inner.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.inner.subject_parts()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.inner.details(before)
    }

    fn write_kind(&self) -> WriteKind {
        self.inner.write_kind()
    }

    fn is_routine(&self) -> bool {
        self.inner.is_routine()
    }

    fn decide_any(&self, on: &Context<'_>) -> Outcome<AnyResponse> {
        let outcome = self.inner.decide_any(on);
        let changes = if let Outcome::Done { changes, .. } = &outcome { changes.clone() } else { Vec::new() };
        let decision = Decision { state: on.state.clone(), changes };
        *self.decision.lock().unwrap_or_else(PoisonError::into_inner) = Some(decision);
        outcome
    }
}

impl CoreWorld<'_> {
    /// Chooses the write concern of an administrative request that this call sends now.
    pub(super) fn draw_write_concern(&self, call: u64) -> Option<WriteConcern> {
        let plan = &self.run.plan;
        let step = self.run.open.get(&call)?;
        // Promises and sequences depend on the duration of their requests, and a workload on a prompt `populate`.
        let must_be_prompt = match &step.verb {
            StepAction::RunSequence(_) => true,
            StepAction::Perform(operation) if operation.name == "populate" => true,
            _ => plan.acts.get(step.entry_index).is_some_and(|entry| plan.is_promised(entry)),
        };

        let rng = KeyedRng::new(plan.seed, WRITE_CONCERN_STREAM).at(self.at_ms).at(step.node as u64);
        if must_be_prompt || !rng.permille(plan.callers.wait_permille) {
            return None;
        }

        let holders = match rng.at(0).below(5) {
            0 | 1 => RequiredAcks::All,
            2 => RequiredAcks::Majority,
            3 => RequiredAcks::Reachable,
            // The greatest number is one more than the node has peers.
            _ => RequiredAcks::AtLeast(rng.at(1).between(1, plan.nodes.len() as u64) as usize),
        };
        let timeout_ms = TIMEOUTS_MS[rng.at(2).below(TIMEOUTS_MS.len() as u64) as usize];
        Some(WriteConcern { holders, within: Duration::from_millis(timeout_ms) })
    }

    /// Returns the request to pass to the replica, and the record with which to check its response.
    pub(super) fn observe_request(
        &self,
        node: usize,
        inner: Box<dyn AnyQuestion>,
        concern: Option<WriteConcern>,
    ) -> (Box<dyn AnyQuestion>, OpenRequest) {
        let open = OpenRequest {
            name: inner.name(),
            concern,
            sent_ms: self.at_ms,
            published: self.nodes[node].view.as_ref().map(|view| view.entries.arrivals_end()).unwrap_or_default(),
            peer_changes: self.nodes[node].peer_changes,
            decision: Arc::default(),
        };
        (Box::new(ObservedRequest { inner, decision: open.decision.clone() }), open)
    }

    /// Checks a response other than "unavailable", at the moment when the node sends it.
    pub(super) fn check_response(&mut self, node: usize, request: &OpenRequest, receipt: &Receipt) {
        let decision = request.decision.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(decision) = decision.filter(|_| self.run.checks_invariants) else { return };

        if request.concern.is_some() {
            let outcome = if receipt.changed { "write-concern changed" } else { "write-concern unchanged" };
            self.run.tally.increment("outcome", outcome);
        }
        if let Err(problem) = self.check_decision(node, request, &decision, receipt) {
            let what = format!("the node responded to `{}`, but {problem}", request.name);
            self.run.checks.record_failure(Failure { check: "receipts", at_ms: self.at_ms, node: Some(node), what });
        }
    }

    fn check_decision(
        &self,
        node: usize,
        request: &OpenRequest,
        decision: &Decision,
        receipt: &Receipt,
    ) -> Result<()> {
        let Decision { state, changes } = decision;
        let changes = Postcondition::of_changes(state, changes);
        self.check_disk(node, &changes)?;
        self.check_disk(node, &Postcondition::of_state(state, request.published))?;

        // A hostile member may acknowledge anything, and a clone shares its ID with another node.
        let has_waited = request.concern.is_some() || !receipt.held_by.is_empty();
        if !has_waited || self.run.plan.steps().any(|step| step.verb.is_hostile()) {
            return Ok(());
        }

        // A request that changes nothing relies on earlier changes, which a peer may have acknowledged at any time.
        let replicated = if receipt.changed { changes } else { Postcondition::of_state(state, ArrivalCursor(0)) };
        let earliest_ack_ms = if receipt.changed { request.sent_ms } else { 0 };
        for id in &receipt.held_by {
            let peer = self.nodes.iter().position(|peer| peer.keys.node() == *id).filter(|peer| *peer != node);
            let peer = peer.context("the receipt names a node that is not a peer")?;
            if self.nodes[peer].disk.replaced_ms.is_none_or(|replaced_ms| replaced_ms < earliest_ack_ms) {
                self.check_disk(peer, &replicated).map_err(|problem| anyhow!("despite the receipt, {problem}"))?;
            }
        }

        let own = state.identity.node;
        if receipt.is_former_member {
            let is_member = self.nodes[node].view.as_ref().is_some_and(|view| view.roster.is_member(own));
            ensure!(!is_member, "the receipt calls a member a former member");
        } else {
            ensure!(!state.roster.is_removed(own), "the receipt omits that the node has left or was expelled");
        }

        // If the membership changed meanwhile, the required number may refer to either set of peers.
        let has_same_peers = receipt.peers == state.pinned.len()
            && self.nodes[node].view.as_ref().is_some_and(|view| view.pinned.keys().eq(state.pinned.keys()));
        let Some(concern) = request.concern.filter(|_| has_same_peers) else { return Ok(()) };

        // A majority is counted when the wait begins, so it may include a peer that has joined and left since the request.
        if concern.holders == RequiredAcks::Majority && self.nodes[node].peer_changes - request.peer_changes >= 2 {
            return Ok(());
        }

        // A node responds at once if its disk fails or stalls, or if it finds that its database was replaced.
        let disk = &self.nodes[node].disk;
        let must_wait = !disk.has_failed && disk.writes.is_idle() && disk.replaced_ms.is_none();
        let elapsed = Duration::from_millis(self.at_ms - request.sent_ms);
        write_concern::check_receipt(concern, receipt, must_wait.then_some(elapsed))
    }

    fn check_disk(&self, node: usize, required: &Postcondition) -> Result<()> {
        let host = &self.nodes[node];
        let now = (!self.run.conditions.has_clock_fault_since(0)).then(|| host.now(self.at_ms).wall);
        let outcome = required.check(&host.disk.stored.rows, now);
        outcome.map_err(|missing| anyhow!("the disk of {} lacks {missing}", self.run.plan.nodes[node]))
    }
}
