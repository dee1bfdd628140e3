//! The liveness phase after all faults have ended: convergence, probes, and the final check.

use super::{PROBE_RNG_KEY, Run};
use crate::cluster::{Machine, System};
use crate::history::{HistoryEvent, Severity};

/// The time between two checks whether the nodes agree.
const POLL_MS: u64 = 50;
/// The minimum time that nodes get to move on from a state that fails the final check. Restarted nodes may agree on an
/// empty state until they have elected a leader.
const GRACE_MS: u64 = 5000;
/// With a long deadline, that time is the deadline divided by this number.
const GRACE_DIVISOR: u64 = 6;

type StateOf<S> = <<S as System>::Machine as Machine>::State;

impl<S: System> Run<'_, S> {
    /// Requires the cluster to recover. Returns the time that the nodes took to converge, if they did.
    pub(super) fn check_recovery(&mut self) -> Option<u64> {
        let liveness = self.world.liveness;
        let idle_ms = if liveness.converges_when_idle { Some(self.await_agreement()?) } else { None };
        if let Some(after_ms) = idle_ms {
            self.record_event(None, || HistoryEvent::Converged { after_ms });
        }
        self.await_responses()?;
        self.await_final_state(liveness.stable_for.ms(), idle_ms)
    }

    /// The state of all nodes, if they are up and agree.
    fn agreed_state(&self) -> Option<StateOf<S>> {
        let mut states = self.machines.iter().map(|machine| machine.as_ref().map(Machine::state));
        let first = states.next()??;
        states.all(|state| state.as_ref() == Some(&first)).then_some(first)
    }

    /// Runs until the nodes agree, and returns how long after the heal they first did.
    fn await_agreement(&mut self) -> Option<u64> {
        let deadline_ms = self.at_ms + self.world.liveness.deadline.ms();
        while self.at_ms < deadline_ms {
            self.run_until(self.at_ms + POLL_MS)?;
            if self.agreed_state().is_some() {
                return Some(self.time_since_heal_ms());
            }
        }
        self.report_disagreement("have not converged", "the heal");
        None
    }

    /// Sends probes until every node has answered one, and one has succeeded.
    fn await_responses(&mut self) -> Option<()> {
        let liveness = self.world.liveness;
        let (deadline_ms, mut retry_ms) = (self.at_ms + liveness.deadline.ms(), self.at_ms);
        let unresponsive = |run: &Self| run.nodes.iter().position(|node| !node.has_answered_probe);
        while unresponsive(self).is_some() || !self.has_successful_probe {
            if self.at_ms >= deadline_ms {
                let waited = liveness.deadline;
                let message = match unresponsive(self) {
                    Some(_) => format!("the node did not answer any request for {waited}, with all faults ended"),
                    None => format!("no request succeeded on any node for {waited}, with all faults ended"),
                };
                self.fail("liveness", unresponsive(self), message);
                return None;
            }
            if self.at_ms >= retry_ms {
                retry_ms = self.at_ms + liveness.retry.ms();
                if !self.send_probes() {
                    break;
                }
            }
            self.run_until(self.at_ms + POLL_MS)?;
        }
        Some(())
    }

    /// Returns false if the system has no probes.
    fn send_probes(&mut self) -> bool {
        for node in 0..self.nodes.len() {
            if self.nodes[node].has_answered_probe && self.has_successful_probe || self.failure.is_some() {
                continue;
            }
            let Some(call) = self.world.system.probe(self.rng_at(PROBE_RNG_KEY, node)) else { return false };
            let entry = self.record_event(Some(node), || HistoryEvent::Step {
                title: format!("{call:?}"),
                fault: false,
                asked: true,
            });
            self.send_request(node, call, entry, true);
        }
        true
    }

    /// Runs until the nodes have agreed for this long on a state that passes the final check. Returns `converged_ms`,
    /// or else the time from the heal to their first agreement.
    fn await_final_state(&mut self, stable_ms: u64, converged_ms: Option<u64>) -> Option<u64> {
        let (timeout_ms, earliest_ms) = (self.world.liveness.deadline.ms(), self.probes_due_ms());
        let mut deadline_ms = earliest_ms + timeout_ms + stable_ms;
        let (mut since_ms, mut has_agreed) = (None, false);
        // The last state that failed the check, the reason, and the result of this function at that time.
        let mut rejected: Option<(StateOf<S>, String, u64)> = None;
        while self.at_ms < deadline_ms {
            self.run_until(self.at_ms + POLL_MS)?;
            let Some(state) = self.agreed_state() else {
                since_ms = None;
                continue;
            };
            has_agreed = true;
            let since_ms = *since_ms.get_or_insert(self.at_ms);
            let is_stable = self.at_ms >= earliest_ms && self.has_settled(since_ms + stable_ms);
            if !is_stable || rejected.as_ref().is_some_and(|(known, ..)| *known == state) {
                continue;
            }
            let after_ms = converged_ms.unwrap_or_else(|| self.time_since_heal_ms());
            self.record_event(None, || match converged_ms {
                Some(_) => {
                    HistoryEvent::Noted { what: "the nodes agree on the final state".into(), weight: Severity::News }
                }
                None => HistoryEvent::Converged { after_ms },
            });
            if rejected.is_none() {
                self.report_unanswered()?;
                deadline_ms = self.at_ms + GRACE_MS.max(timeout_ms / GRACE_DIVISOR) + stable_ms;
            }
            match self.check.end(&state) {
                Ok(()) => return Some(after_ms),
                Err(message) => rejected = Some((state, message, after_ms)),
            }
        }
        if let Some((_, message, after_ms)) = rejected {
            self.fail("end", None, message);
            return Some(after_ms);
        }
        let since = if self.has_successful_probe { "the probes" } else { "the heal" };
        self.report_disagreement(if has_agreed { "still converge and diverge" } else { "have not converged" }, since);
        None
    }

    /// The time at which the open probes have waited twice as long as the slowest answered one, or else the present.
    fn probes_due_ms(&self) -> u64 {
        let probes = self.pending_calls.values().filter(|open| open.is_probe);
        probes.map(|open| open.request.at_ms + 2 * self.slowest_probe_ms).fold(self.at_ms, u64::max)
    }

    /// Whether this time has come, and the writes that were pending then are durable. A machine that writes periodically
    /// may never have an idle disk, but a write waits for at most two commits.
    fn has_settled(&self, at_ms: u64) -> bool {
        let durable_ms = at_ms + 2 * self.plan.conditions.commit.ms().max(1);
        let is_idle = || self.nodes.iter().all(|node| node.disk.is_idle());
        self.at_ms >= at_ms && is_idle() || self.at_ms >= durable_ms
    }

    fn report_unanswered(&mut self) -> Option<()> {
        let mut requests = self.pending_calls.values().map(|open| &open.request);
        let refused = requests.find_map(|request| Some((request.node, self.check.on_unanswered(request).err()?)));
        let Some((node, message)) = refused else { return Some(()) };
        self.fail("answers", Some(node), message);
        None
    }

    fn report_disagreement(&mut self, problem: &str, since: &str) {
        let states = self.machines.iter().zip(&self.plan.nodes).map(|(machine, name)| match machine {
            Some(machine) => format!("{name} has {:?}", machine.state()),
            None => format!("{name} is down"),
        });
        let (states, waited_ms) = (states.collect::<Vec<_>>().join(", "), self.world.liveness.deadline.ms());
        self.fail("agreement", None, format!("the nodes {problem} {waited_ms} ms after {since}: {states}"));
    }
}
