//! Checks the receipts of replicas. Each request records its decision, from which its postcondition follows.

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
use crate::model::postcondition::Postcondition;

/// A request to which a replica has not responded yet.
pub(crate) struct OpenRequest {
    concern: Option<WriteConcern>,
    sent_ms: u64,
    /// The end of the entries that the node had published before the request.
    published: ArrivalCursor,
    /// How often the node's peers had changed before the request.
    peer_changes: u64,
    decisions: Decisions,
}

/// Receives the decisions of one request.
pub(crate) struct Decisions {
    name: &'static str,
    latest: Arc<Mutex<Option<Decision>>>,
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

    fn client_address(&self) -> Option<String> {
        self.inner.client_address()
    }

    fn request_id(&self) -> Option<String> {
        self.inner.request_id()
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

impl Decisions {
    /// Also returns the request to pass to the replica in place of `inner`.
    pub(crate) fn observe(inner: Box<dyn AnyQuestion>) -> (Box<dyn AnyQuestion>, Decisions) {
        let decisions = Decisions { name: inner.name(), latest: Arc::default() };
        (Box::new(ObservedRequest { inner, decision: decisions.latest.clone() }), decisions)
    }
}

impl OpenRequest {
    /// Records a request that the replica is about to receive.
    pub(crate) fn new(scene: &Scene<'_>, decisions: Decisions, concern: Option<WriteConcern>) -> OpenRequest {
        OpenRequest {
            concern,
            sent_ms: scene.at_ms,
            published: scene.hosts.view(scene.node).map(|view| view.entries.arrivals_end()).unwrap_or_default(),
            peer_changes: scene.hosts.peer_changes(scene.node),
            decisions,
        }
    }

    /// Checks a response other than "unavailable", at the moment when the node sends it.
    pub(crate) fn check_response(&self, scene: &Scene<'_>, receipt: &Receipt) -> Result<(), Violation> {
        let decision = self.decisions.latest.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(decision) = decision else { return Ok(()) };

        if self.concern.is_some() {
            let outcome = if receipt.changed { "write-concern changed" } else { "write-concern unchanged" };
            scene.tally.increment("outcome", outcome);
        }
        self.check_decision(scene, &decision, receipt).map_err(|problem| {
            let name = self.decisions.name;
            INVARIANT.violation(format!("the node responded to `{name}`, but {problem}")).on(scene.node)
        })
    }

    fn check_decision(&self, scene: &Scene<'_>, decision: &Decision, receipt: &Receipt) -> Result<()> {
        let Decision { state, changes } = decision;
        let changes = Postcondition::of_changes(state, changes);
        let requires_entries = !scene.has_recent_clock_fault();
        scene.tally.add_verdicts(INVARIANT.name, 1);
        check_disk(scene, scene.node, &changes, requires_entries)?;
        check_disk(scene, scene.node, &Postcondition::of_state(state, self.published), requires_entries)?;

        if self.concern.is_none() && receipt.held_by.is_empty() {
            return Ok(());
        }

        if receipt.changed {
            check_peers(scene, receipt, &changes, self.sent_ms)?;
        } else {
            // The request relies on earlier changes, which a peer may have acknowledged at any time.
            check_peers(scene, receipt, &Postcondition::of_state(state, ArrivalCursor(0)), 0)?;
        }
        if is_impersonated(scene, scene.node) { Ok(()) } else { self.check_counts(scene, state, receipt) }
    }

    /// Checks the receipt against the node's membership and the write concern.
    fn check_counts(&self, scene: &Scene<'_>, state: &View, receipt: &Receipt) -> Result<()> {
        let Scene { node, hosts, .. } = *scene;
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
            && !hosts.is_store_stalled(node)
            && hosts.is_disk_idle(node)
            && !scene.conditions.periods(node).data_loss.has_occurred();
        let elapsed = Duration::from_millis(scene.at_ms - self.sent_ms);
        check_receipt(concern, receipt, must_wait.then_some(elapsed))
    }
}

/// Checks the disk of each peer in a receipt. No peer acknowledged anything required before `earliest_ack_ms`.
fn check_peers(scene: &Scene<'_>, receipt: &Receipt, required: &Postcondition, earliest_ack_ms: u64) -> Result<()> {
    let requires_entries =
        !scene.has_recent_clock_fault() && !scene.conditions.has_clock_fault_since(earliest_ack_ms);
    for id in &receipt.held_by {
        let peer = find_peer(scene.plan, scene.node, |peer| scene.hosts.id(peer) == *id)?;
        if is_impersonated(scene, scene.node) || is_impersonated(scene, peer) {
            scene.tally.add_exempt(INVARIANT.name, "hostile member", 1);
        } else if scene.conditions.periods(peer).data_loss.was_active_since(earliest_ack_ms) {
            scene.tally.add_exempt(INVARIANT.name, "disk lost", 1);
        } else {
            scene.tally.add_verdicts(INVARIANT.name, 1);
            check_disk(scene, peer, required, requires_entries)
                .map_err(|problem| anyhow!("despite the receipt, {problem}"))?;
        }
    }
    Ok(())
}

/// Whether an attacker or a clone has used the node's identity, and may have acknowledged anything in its name.
fn is_impersonated(scene: &Scene<'_>, node: usize) -> bool {
    scene.conditions.periods(node).hostile.has_occurred() || scene.conditions.attacks.is_cloned(node)
}

fn check_disk(scene: &Scene<'_>, node: usize, required: &Postcondition, requires_entries: bool) -> Result<()> {
    // After a clock that was ahead, the purge mark can remain in the future.
    let purged = scene.hosts.view(node).map(|view| view.entries.purge_mark()).unwrap_or_default();
    let now = requires_entries.then(|| scene.hosts.wall(node, scene.at_ms).max(purged));
    check_stored(required, scene.name(node), scene.hosts.rows(node), now)
}
