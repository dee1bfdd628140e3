//! Presents each revoked credential to every node that has stored its revocation, for the rest of the run.
//!
//! The node that acknowledged a revocation has stored it, whatever its state shows. Another node has stored it once its
//! durable state includes everything that the call changed, by the simulator's own order of values. Only the loss of
//! its disk, or a clock that is over a day fast, releases a node from that.

use std::sync::Arc;

use symbolon_core::state::View;

use super::INVARIANT;
use super::coverage::{Credential, revoked_credentials};
use crate::checks::{CallLog, FinalState, LoggedCall, Violation};
use crate::coverage::NamedCounters;
use crate::environment::conditions::FaultConditions;
use crate::observation::is_missing_changes;
use crate::plan::Plan;

const HOUR_MS: u64 = 3_600_000;
/// "A clock that was more than a day fast may have deleted revocations." This leaves a margin for offsets and drift.
const DESTRUCTIVE_CLOCK_ERROR_MS: u64 = 23 * HOUR_MS;
/// A node notices a corrected clock within this time.
const CLOCK_DETECTION_MS: u64 = 5_000;
/// After ordinary changes of its state, a node is probed at most this often.
const PROBE_INTERVAL_MS: u64 = 1_000;

/// The run at the instant of a sample.
pub(crate) struct ProbeScene<'a> {
    pub at_ms: u64,
    pub plan: &'a Plan,
    pub log: &'a CallLog,
    pub conditions: &'a FaultConditions,
    pub tally: &'a NamedCounters,
}

#[derive(Default)]
pub(crate) struct RevocationProbes {
    /// The number of logged calls that have been read.
    calls_read: usize,
    revocations: Vec<Revocation>,
    nodes: Vec<ProbedNode>,
}

struct Revocation {
    /// The index of the call in the log.
    call: usize,
    /// The credentials with their descriptions.
    credentials: Vec<(Credential, String)>,
    /// Whether the credentials have been reduced to those that the acknowledging node accepted before the call.
    is_confirmed: bool,
}

#[derive(Clone, Default)]
struct ProbedNode {
    /// The indices of the revocations that the node has stored.
    stored: Vec<usize>,
    /// The situation in which the node was last probed.
    situation: Situation,
    view: Option<Arc<View>>,
    probed_ms: u64,
    clock_changed_ms: u64,
    /// Until this time, a fast clock may delete revocations.
    forgets_until_ms: u64,
}

/// The circumstances whose every change causes a probe.
#[derive(Clone, Default, PartialEq)]
struct Situation {
    process: Option<u64>,
    clock_fault: Option<u64>,
    disk_lost_ms: Option<u64>,
    is_ready: bool,
}

impl RevocationProbes {
    /// Reads the calls that have succeeded since the last sample. Returns false if there is nothing to probe.
    pub(crate) fn read_calls(&mut self, scene: &ProbeScene<'_>) -> bool {
        for (call, logged) in scene.log.calls().enumerate().skip(self.calls_read) {
            let credentials = revoked_credentials(scene.log, logged);
            if !credentials.is_empty() {
                self.revocations.push(Revocation { call, credentials, is_confirmed: false });
            }
        }
        self.calls_read = scene.log.calls().len();

        self.nodes.resize(scene.plan.nodes.len(), ProbedNode::default());
        for (index, node) in self.nodes.iter_mut().enumerate() {
            let clock_fault = scene.conditions.faults(index).clock_fault;
            if std::mem::replace(&mut node.situation.clock_fault, clock_fault) != clock_fault {
                node.clock_changed_ms = scene.at_ms;
                node.view = None;
            }
        }
        !self.revocations.is_empty()
    }

    /// Probes a running node, if anything has changed that could make it accept a revoked credential.
    pub(crate) fn sample(&mut self, scene: &ProbeScene<'_>, state: &FinalState<'_>) -> Result<(), Violation> {
        let calendar_ms = scene.conditions.calendar_ms(scene.at_ms);
        let node = &mut self.nodes[state.node];
        if state.wall.0 > calendar_ms + DESTRUCTIVE_CLOCK_ERROR_MS {
            node.forgets_until_ms = scene.at_ms + CLOCK_DETECTION_MS;
        }

        let situation = Situation {
            process: scene.conditions.faults(state.node).process,
            disk_lost_ms: scene.log.disk_lost_ms(state.node),
            is_ready: state.view.readiness.is_ready(),
            ..node.situation
        };
        let may_have_forgotten = scene.at_ms < node.forgets_until_ms;
        if may_have_forgotten || situation.disk_lost_ms != node.situation.disk_lost_ms {
            let reason = if may_have_forgotten { "clock a day fast" } else { "disk lost" };
            scene.tally.add_exempt(INVARIANT.name, reason, node.stored.drain(..).count() as u64);
        }

        let is_new_view = node.view.as_ref().is_none_or(|view| !Arc::ptr_eq(view, state.view));
        let is_due = node.view.is_none()
            || situation != node.situation
            || is_new_view && node.probed_ms + PROBE_INTERVAL_MS <= scene.at_ms;
        node.situation = situation;

        let known = node.stored.len();
        self.confirm_own_revocations(scene, state);
        if may_have_forgotten {
            self.nodes[state.node].stored.clear();
            return Ok(());
        }
        if is_due {
            self.find_stored_revocations(scene, state);
            let node = &mut self.nodes[state.node];
            node.view = Some(Arc::clone(state.view));
            node.probed_ms = scene.at_ms;
        }

        let stored = &self.nodes[state.node].stored[if is_due { 0 } else { known }..];
        stored.iter().try_for_each(|index| self.revocations[*index].probe(scene, state))
    }

    /// A node may acknowledge the revocation of a credential that it considers invalid, and store nothing. So only the
    /// credentials that it accepted before the call are certain to be revoked.
    fn confirm_own_revocations(&mut self, scene: &ProbeScene<'_>, state: &FinalState<'_>) {
        let node = &mut self.nodes[state.node];
        for (index, revocation) in self.revocations.iter_mut().enumerate().filter(|(_, it)| !it.is_confirmed) {
            let logged = revocation.logged(scene.log);
            if logged.node != state.node {
                continue;
            }
            revocation.is_confirmed = true;

            let interruption = if node.clock_changed_ms >= logged.asked_ms {
                Some("clock set during call")
            } else {
                scene.log.has_lost_disk_since(state.node, logged.asked_ms).then_some("disk lost")
            };
            if let Some(reason) = interruption {
                scene.tally.add_exempt(INVARIANT.name, reason, 1);
            }

            let before = logged.before.as_ref().filter(|_| interruption.is_none());
            let before = before.map(|view| FinalState { view, ..*state });
            revocation.credentials.retain(|(it, _)| before.as_ref().is_some_and(|before| it.is_accepted(before)));
            if !revocation.credentials.is_empty() {
                node.stored.push(index);
            }
        }
    }

    fn find_stored_revocations(&mut self, scene: &ProbeScene<'_>, state: &FinalState<'_>) {
        let stored = &mut self.nodes[state.node].stored;
        for (index, revocation) in self.revocations.iter().enumerate() {
            let is_candidate = revocation.is_confirmed && !revocation.credentials.is_empty();
            if is_candidate && !stored.contains(&index) && revocation.logged(scene.log).is_stored_in(state.view) {
                stored.push(index);
            }
        }
    }
}

impl Revocation {
    fn logged<'a>(&self, log: &'a CallLog) -> &'a LoggedCall {
        &log.calls().as_slice()[self.call]
    }

    fn probe(&self, scene: &ProbeScene<'_>, state: &FinalState<'_>) -> Result<(), Violation> {
        // A node that validates nothing passes without consulting its revocations.
        scene.tally.add_verdicts(INVARIANT.name, u64::from(!is_missing_changes(state.view)));
        let Some((_, description)) = self.credentials.iter().find(|(it, _)| it.is_accepted(state)) else {
            return Ok(());
        };

        let logged = self.logged(scene.log);
        let node = &scene.plan.nodes[state.node];
        let origin = &scene.plan.nodes[logged.node];
        let problem = format!(
            "{node} accepts {description}, although it has stored the revocation that {origin} confirmed at {} ms",
            logged.at_ms
        );
        Err(INVARIANT.violation(problem).on(state.node))
    }
}
