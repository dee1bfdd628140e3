//! Records the coverage points of a run: each kind of event, the condition of its node, and the event before it.

use std::cell::RefCell;
use std::mem::discriminant;
use std::rc::Rc;

use anyhow::Result;
use symbolon_core::replica::Fact;
use symbolon_core::state::View;
use symbolon_engine::Verdict;
use symbolon_engine::search::{Exploration, fingerprint};

use crate::checks::{CallLog, Check, KindSet, LoggedCall};
use crate::client::{Call, CallResult};
use crate::observation::{Moment, Observation};
use crate::plan::Plan;

/// A node counts as just restarted for this long.
const RESTARTED_MS: u64 = 1_000;

/// A check that never fails. Its clones record into the same exploration.
#[derive(Clone)]
pub(crate) struct CoverageProbe(Rc<RefCell<ProbeState>>);

struct ProbeState {
    exploration: Exploration,
    nodes: Vec<NodeCondition>,
    /// Whether the plan is a sequence of operations. Its only moments are the responses that end them, because its
    /// steps have no times, and no fault may interrupt them.
    has_operations: bool,
}

#[derive(Clone, Default)]
struct NodeCondition {
    is_down: bool,
    is_ready: bool,
    is_caught_up: bool,
    is_writing: bool,
    restarted_ms: Option<u64>,
    last_event: u64,
}

impl CoverageProbe {
    pub(crate) fn new(plan: &Plan) -> CoverageProbe {
        let (nodes, has_operations) = (vec![NodeCondition::default(); plan.nodes.len()], plan.has_sequences());
        CoverageProbe(Rc::new(RefCell::new(ProbeState {
            exploration: Exploration::default(),
            nodes,
            has_operations,
        })))
    }

    /// Returns everything that was recorded, with the verdict of the run.
    pub(crate) fn finish(self, verdict: Verdict) -> Exploration {
        let mut exploration = std::mem::take(&mut self.0.borrow_mut().exploration);
        exploration.verdict = verdict;
        exploration
    }
}

impl ProbeState {
    fn record_event(&mut self, Moment { at_ms, node, .. }: Moment<'_>, event: u64) {
        let is_peer_down = self.nodes.iter().enumerate().any(|(peer, state)| peer != node && state.is_down);
        let state = &mut self.nodes[node];
        let has_restarted = state.restarted_ms.is_some_and(|since_ms| at_ms < since_ms + RESTARTED_MS);
        let condition = (state.is_ready, state.is_caught_up, has_restarted, is_peer_down);
        self.exploration.record_point((0, event, condition), at_ms);
        self.exploration.record_point((1, event, std::mem::replace(&mut state.last_event, event)), at_ms);
    }

    fn on_publish(&mut self, node: usize, view: &View) {
        let state = &mut self.nodes[node];
        (state.is_ready, state.is_caught_up) = (view.readiness.is_ready(), view.is_caught_up);
    }

    /// Whether a fault may still be added at this time.
    fn is_fault_phase(&self, moment: Moment<'_>) -> bool {
        !self.has_operations && (moment.at_ms < moment.plan.until.ms() || moment.plan.until.ms() == 0)
    }
}

impl Check for CoverageProbe {
    fn observed_kinds(&self) -> KindSet {
        let process = KindSet::BOOTED | KindSet::ENDED | KindSet::RECOVERY | KindSet::PUBLISHED | KindSet::NOTED;
        process
            | KindSet::WROTE
            | KindSet::DURABLE
            | KindSet::SENT
            | KindSet::INTROSPECTED
            | KindSet::LOGOUT_TOKEN_SENT
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let (state, Moment { at_ms, node, .. }) = (&mut *self.0.borrow_mut(), moment);
        let detail = match observation {
            Observation::Wrote(_) | Observation::Durable(_) => {
                let begins = matches!(observation, Observation::Wrote(_));
                state.nodes[node].is_writing = begins;
                if begins && state.is_fault_phase(moment) {
                    state.exploration.record_write(node, at_ms);
                }
                return Ok(());
            }
            Observation::Sent(_) => {
                if state.is_fault_phase(moment) {
                    state.exploration.record_send(node, at_ms);
                }
                return Ok(());
            }
            Observation::Published { after, .. } => {
                state.on_publish(node, after);
                return Ok(());
            }
            Observation::Booted { view, disk } => {
                state.nodes[node].restarted_ms = state.nodes[node].is_down.then_some(at_ms);
                state.nodes[node].is_down = false;
                state.on_publish(node, view);
                *disk as u64
            }
            Observation::Ended => {
                state.nodes[node].is_down = true;
                u64::from(std::mem::take(&mut state.nodes[node].is_writing))
            }
            Observation::Recovery(step) => *step as u64,
            Observation::Introspected { active, .. } => u64::from(*active),
            Observation::Noted(fact) => fingerprint((discriminant(*fact), event_detail_key(fact))),
            _ => 0,
        };
        state.record_event(moment, fingerprint((discriminant(observation), detail)));
        Ok(())
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        let state = &mut *self.0.borrow_mut();
        if state.has_operations && matches!(last.heard, CallResult::Done) {
            state.exploration.record_send(moment.node, moment.at_ms);
        }
        state.record_event(moment, fingerprint(("accepted", discriminant(&last.call), discriminant(&last.heard))));
        Ok(())
    }

    fn rejected(&mut self, moment: Moment<'_>, call: &Call, _: &str) -> Result<()> {
        self.0.borrow_mut().record_event(moment, fingerprint(("rejected", discriminant(call))));
        Ok(())
    }
}

/// The fields of a fact that have few possible values.
fn event_detail_key(fact: &Fact) -> u64 {
    match fact {
        Fact::Changed { request: name, .. }
        | Fact::KeyStage { stage: name, .. }
        | Fact::WrappingKey { how: name, .. }
        | Fact::Impersonated { what: name, .. } => fingerprint(name),
        Fact::Merged { full: flag, .. }
        | Fact::RestoredFromBackup { is_alone: flag, .. }
        | Fact::Unconfirmed { is_alone: flag, .. }
        | Fact::Superseded { stops: flag, .. } => u64::from(*flag),
        Fact::Rejected { reason, .. } => fingerprint(reason),
        Fact::RoundFailed { reason, .. } | Fact::PeerLost { reason, .. } => fingerprint(reason),
        Fact::Readiness { reasons } => fingerprint(reasons),
        Fact::Isolated { reason } => fingerprint(reason),
        _ => 0,
    }
}
