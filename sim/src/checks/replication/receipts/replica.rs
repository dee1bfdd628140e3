//! Checks the receipts of bare replicas. Each request records its decision, from which its postcondition follows.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use symbolon_core::crdt::ArrivalCursor;
use symbolon_core::request::{
    AnyQuestion, AnyResponse, AuditDetails, Change, Context, Outcome, Receipt, RequiredAcks, SubjectParts,
    WriteConcern,
};
use symbolon_core::state::{View, WriteKind};

use super::{INVARIANT, check_receipt, check_stored, find_peer};
use crate::checks::{Scene, Violation};
use crate::coverage::NamedCounters;
use crate::model::postcondition::Postcondition;

/// A request to which a replica has not responded yet.
pub(crate) struct OpenRequest {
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

impl OpenRequest {
    /// Returns the request to pass to the replica, and the record with which to check its response.
    pub(crate) fn observe(
        scene: &Scene<'_>,
        inner: Box<dyn AnyQuestion>,
        concern: Option<WriteConcern>,
    ) -> (Box<dyn AnyQuestion>, OpenRequest) {
        let open = OpenRequest {
            name: inner.name(),
            concern,
            sent_ms: scene.at_ms,
            published: scene.hosts.view(scene.node).map(|view| view.entries.arrivals_end()).unwrap_or_default(),
            peer_changes: scene.hosts.peer_changes(scene.node),
            decision: Arc::default(),
        };
        (Box::new(ObservedRequest { inner, decision: open.decision.clone() }), open)
    }

    /// Checks a response other than "unavailable", at the moment when the node sends it.
    pub(crate) fn check_response(
        &self,
        scene: &Scene<'_>,
        receipt: &Receipt,
        tally: &NamedCounters,
    ) -> Result<(), Violation> {
        let decision = self.decision.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(decision) = decision else { return Ok(()) };

        if self.concern.is_some() {
            let outcome = if receipt.changed { "write-concern changed" } else { "write-concern unchanged" };
            tally.increment("outcome", outcome);
        }
        self.check_decision(scene, &decision, receipt).map_err(|problem| {
            INVARIANT.violation(format!("the node responded to `{}`, but {problem}", self.name)).on(scene.node)
        })
    }

    fn check_decision(&self, scene: &Scene<'_>, decision: &Decision, receipt: &Receipt) -> Result<()> {
        let Scene { node, hosts, .. } = *scene;
        let Decision { state, changes } = decision;
        let changes = Postcondition::of_changes(state, changes);
        check_disk(scene, node, &changes)?;
        check_disk(scene, node, &Postcondition::of_state(state, self.published))?;

        // A hostile member may acknowledge anything, and a clone shares its ID with another node.
        let has_waited = self.concern.is_some() || !receipt.held_by.is_empty();
        if !has_waited || scene.plan.steps().any(|step| step.verb.is_hostile()) {
            return Ok(());
        }

        // A request that changes nothing relies on earlier changes, which a peer may have acknowledged at any time.
        let replicated = if receipt.changed { changes } else { Postcondition::of_state(state, ArrivalCursor(0)) };
        let earliest_ack_ms = if receipt.changed { self.sent_ms } else { 0 };
        for id in &receipt.held_by {
            let peer = find_peer(scene.plan, node, |peer| hosts.id(peer) == *id)?;
            if !scene.conditions.periods(peer).data_loss.was_active_since(earliest_ack_ms) {
                check_disk(scene, peer, &replicated).map_err(|problem| anyhow!("despite the receipt, {problem}"))?;
            }
        }

        let own = state.identity.node;
        if receipt.is_former_member {
            let is_member = hosts.view(node).is_some_and(|view| view.roster.is_member(own));
            ensure!(!is_member, "the receipt calls a member a former member");
        } else {
            ensure!(!state.roster.is_removed(own), "the receipt omits that the node has left or was expelled");
        }

        // If the membership changed meanwhile, the required number may refer to either set of peers.
        let has_same_peers = receipt.peers == state.pinned.len()
            && hosts.view(node).is_some_and(|view| view.pinned.keys().eq(state.pinned.keys()));
        let Some(concern) = self.concern.filter(|_| has_same_peers) else { return Ok(()) };

        // A majority is counted when the wait begins, so it may include a peer that has joined and left since the request.
        if concern.holders == RequiredAcks::Majority && hosts.peer_changes(node) - self.peer_changes >= 2 {
            return Ok(());
        }

        // A node responds at once if its disk fails or stalls, or if it finds that its database was replaced.
        let must_wait = !hosts.has_failed_disk(node)
            && hosts.is_disk_idle(node)
            && !scene.conditions.periods(node).data_loss.has_occurred();
        let elapsed = Duration::from_millis(scene.at_ms - self.sent_ms);
        check_receipt(concern, receipt, must_wait.then_some(elapsed))
    }
}

fn check_disk(scene: &Scene<'_>, node: usize, required: &Postcondition) -> Result<()> {
    check_stored(
        required,
        scene.name(node),
        scene.hosts.rows(node),
        scene.hosts.wall(node, scene.at_ms),
        scene.conditions,
    )
}
