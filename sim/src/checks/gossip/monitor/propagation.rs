//! The part of `promptness` that limits the time in which data crosses a working link, whichever node wrote it and
//! whatever happens elsewhere. Nodes that are connected through a relay therefore converge while faults persist.

use std::sync::Arc;

use symbolon_core::state::View;
use symbolon_core::wire::message::Message;

use super::GossipMonitor;
use super::promptness::{INVARIANT, must_send_entry};
use crate::checks::{Scene, Violation};
use crate::model::postcondition::DISCARDABLE_KINDS;
use crate::plan::Plan;

/// With more peers than the fanout, the accepted probability that two nodes do not choose each other in time.
const MISS_PROBABILITY: f64 = 1e-9;
/// Finding and repairing a difference of expiring entries or records takes several rounds.
const REPAIR_ROUNDS: u64 = 3;

/// A state of a process that its peer must have by a deadline.
pub(super) struct Propagation {
    state: Arc<View>,
    since_ms: u64,
    /// The event that has lifted the deadline.
    interruption: Option<&'static str>,
}

/// The time in which a node's state must reach a peer, if every round between them succeeds.
pub(super) fn time_limit_ms(plan: &Plan) -> u64 {
    let gossip = plan.gossip.config();
    let share = gossip.fanout.max(1) as f64 / plan.nodes.len().saturating_sub(1).max(1) as f64;
    let choices = if share < 1.0 { (MISS_PROBABILITY.ln() / (2.0 * (1.0 - share).ln())).ceil() as u64 } else { 0 };

    // Timers have a jitter of ten percent.
    let waits_ms = plan.gossip.heartbeat_ms() + (choices + REPAIR_ROUNDS) * gossip.interval.as_millis() as u64;
    waits_ms * 11 / 10 + REPAIR_ROUNDS * gossip.round_timeout.as_millis() as u64
}

/// Whether a message belongs to a transfer whose duration depends on its size.
pub(super) fn is_large_transfer(message: &Message) -> bool {
    let has_several_parts = message.part.as_ref().is_some_and(|part| part.index > 0 || !part.last);
    has_several_parts || message.has_more_arrivals || message.wants_pause
}

impl GossipMonitor {
    /// Lifts the deadlines in both directions between two nodes.
    pub(super) fn interrupt_propagation(&mut self, one: usize, other: usize, event: &'static str) {
        for (node, peer) in [(one, other), (other, one)] {
            if let Some(propagation) = &mut self.processes[node].links[peer].propagation {
                propagation.interruption.get_or_insert(event);
            }
        }
    }

    /// Checks the node's deadlines that have passed, and sets new ones for its current state.
    pub(super) fn check_propagation(&mut self, scene: &Scene<'_>) -> Result<(), Violation> {
        let limit_ms = self.propagation_limit_ms;
        for peer in 0..self.ids.len() {
            let current = &mut self.processes[scene.node].links[peer].propagation;
            let ended = current.take_if(|it| it.interruption.is_some() || scene.at_ms >= it.since_ms + limit_ms);
            if current.is_some() {
                continue;
            }

            if let Some(ended) = ended {
                self.check_arrival(scene, peer, &ended)?;
            }
            if self.is_replicating(scene.node, peer) {
                let process = &mut self.processes[scene.node];
                process.links[peer].propagation = process.view.clone().map(|state| Propagation {
                    state,
                    since_ms: scene.at_ms,
                    interruption: None,
                });
            }
        }
        Ok(())
    }

    /// A node that is not ready may withhold or ignore data. The invariant `serving` limits that state.
    fn is_replicating(&self, one: usize, other: usize) -> bool {
        let is_ready = |node: usize| self.processes[node].view.as_ref().is_some_and(|view| view.readiness.is_ready());
        self.is_working(one, other) && is_ready(one) && is_ready(other)
    }

    fn check_arrival(&self, scene: &Scene<'_>, peer: usize, propagation: &Propagation) -> Result<(), Violation> {
        let since_ms = propagation.since_ms;
        let was_delayed = |node: usize| {
            let faults = scene.conditions.periods(node);
            [faults.paused, faults.slow_disk].iter().any(|period| period.was_active_since(since_ms))
                || self.processes[node].last_stall_ms(scene) > since_ms
        };
        let causes = [
            (was_delayed(scene.node) || was_delayed(peer), "node delayed"),
            (!scene.conditions.can_communicate(scene.node, peer), "link cut"),
            (!self.is_replicating(scene.node, peer), "node not ready"),
        ];
        let cause = causes.into_iter().find_map(|(applies, cause)| applies.then_some(cause));
        if let Some(cause) = propagation.interruption.or(cause) {
            scene.tally.add_exempt(INVARIANT.name, cause, 1);
            return Ok(());
        }

        scene.tally.add_verdicts(INVARIANT.name, 1);
        let Some(missing) = find_missing(scene, &propagation.state, peer) else { return Ok(()) };
        Err(INVARIANT.violation(format!(
            "{} still lacks {missing}, which {} has had for {} ms, although all their rounds succeeded",
            scene.name(peer),
            scene.name(scene.node),
            scene.at_ms - since_ms
        )))
    }
}

/// Describes a part of the node's earlier state that the peer lacks.
fn find_missing(scene: &Scene<'_>, earlier: &View, peer: usize) -> Option<String> {
    let sender = scene.hosts.view(scene.node)?;
    let receiver = scene.hosts.view(peer)?;

    if let Some((replica, seq)) = earlier.cells.vector().changes_since(receiver.cells.vector()).pop() {
        return Some(format!("the change {}", replica.dot(seq)));
    }

    for record in earlier.nodes.values().filter(|record| sender.nodes.contains_key(&record.node)) {
        // The peer may keep no record of a node that it does not admit.
        let is_admitted = receiver.pinned.contains_key(&record.node);
        let known = receiver.nodes.get(&record.node);
        if is_admitted && known.is_some_and(|known| known.version < record.version) {
            return Some(format!("version {} of {}'s record", record.version, record.name));
        }
    }

    let (_, id, _) = earlier.entries.iter().find(|(expiry, id, _)| {
        !receiver.entries.contains(id)
            && !DISCARDABLE_KINDS.contains(&id.kind)
            && *expiry > scene.wall()
            && must_send_entry(scene, [sender, receiver], id, *expiry)
    })?;
    Some(format!("the expiring entry for {id:?}"))
}
