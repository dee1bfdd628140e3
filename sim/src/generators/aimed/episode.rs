//! Builds the steps around the faults of one node: revocations just before a fault begins and ends, and requests that
//! race with the node's return.
//!
//! Every anchor has a timeout, so each step starts within a known time.

use std::num::NonZeroU64;

use super::requests::RequestStyle;
use crate::generators::generate::{one_of, step};
use crate::generators::sequences::pick;
use crate::plan::AnchorEvent::{
    CatchUp, CaughtUp, Durable, Fault, FaultEnd, Merge, Part, QueuedWrite, Reply, Request, Response, Start, Write,
};
use crate::plan::{Anchor, AnchorEvent, KeyedRng, NodeSelector, Plan, Span, Step, StepAction};

/// How long a fault waits for the event that the request before it causes.
pub(super) const ONSET_TIMEOUT_MS: u64 = 100;
/// A step begins to wait this long before a fault's earliest end, because waits are inexact in turmoil mode.
const RETURN_LEAD_MS: u64 = 60;
/// How long after a fault's latest end a step waits for an event of the returning node.
const RETURN_TIMEOUT_MS: u64 = 200;
/// The delays after which a node has typically sent a request, received the reply, committed it, and finished.
const DELAYS_MS: [u64; 6] = [0, 0, 1, 4, 10, 40];

/// The two nodes of an episode.
#[derive(Clone, Copy)]
enum Role {
    Victim,
    Peer,
}

/// The stages of a change, as the node that receives the request, and an event that it causes on some node.
const ONSETS: [(Role, AnchorEvent, Role); 12] = [
    (Role::Victim, Write, Role::Victim),
    (Role::Victim, QueuedWrite, Role::Victim),
    (Role::Victim, Durable, Role::Victim),
    (Role::Victim, Response, Role::Victim),
    (Role::Victim, Request, Role::Victim),
    (Role::Victim, Reply, Role::Peer),
    (Role::Peer, Write, Role::Peer),
    (Role::Peer, Request, Role::Peer),
    (Role::Peer, Write, Role::Victim),
    (Role::Peer, QueuedWrite, Role::Victim),
    (Role::Peer, Durable, Role::Victim),
    (Role::Peer, Reply, Role::Victim),
];

/// The stages of a new process, which show that the fault has ended.
const RESTART_EVENTS: [AnchorEvent; 9] = [Start, Write, Durable, Request, Request, Part, Part, Merge, CaughtUp];
/// The stages of a return without a restart.
const RETURN_EVENTS: [AnchorEvent; 6] = [FaultEnd, FaultEnd, FaultEnd, CatchUp, Part, Merge];

/// When a fault begins and ends.
pub(super) struct Outage {
    /// The name of the fault's kind.
    pub kind: &'static str,
    pub earliest_ms: u64,
    /// How much later the fault may begin, because it waits for an event.
    pub slack_ms: u64,
    pub lasts_ms: u64,
    pub ends_process: bool,
}

impl Outage {
    /// The outage of a fault that begins at its time, or at an event within [`ONSET_TIMEOUT_MS`].
    pub(super) fn new(fault: &Step, lasts_ms: u64) -> Outage {
        let earliest_ms = fault.at.unwrap_or_default().ms();
        let kind = fault.verb.fault_kind();
        Outage { kind, earliest_ms, slack_ms: ONSET_TIMEOUT_MS, lasts_ms, ends_process: fault.verb.ends_process() }
    }

    pub(super) fn latest_end_ms(&self) -> u64 {
        self.earliest_ms + self.slack_ms + self.lasts_ms
    }
}

pub(super) struct Episode<'a> {
    plan: &'a Plan,
    style: RequestStyle,
    /// The node that has the faults, and another one, if there is any.
    victim: usize,
    peer: usize,
    /// Distinguishes the names of this episode's objects from those of others.
    number: u64,
    rng: KeyedRng,
    steps: Vec<Step>,
    /// The requests that present the revoked credentials.
    probes: Vec<StepAction>,
}

impl<'a> Episode<'a> {
    pub(super) fn new(plan: &'a Plan, style: RequestStyle, victim: usize, number: u64, rng: KeyedRng) -> Episode<'a> {
        let count = plan.nodes.len();
        let peer = (victim + 1 + rng.at(0).below(count as u64 - 1) as usize) % count;
        Episode { plan, style, victim, peer, number, rng, steps: Vec::new(), probes: Vec::new() }
    }

    /// The time before a fault at which the preparation of a revocation begins.
    pub(super) fn preparation_ms(plan: &Plan) -> u64 {
        2 * Self::request_ms(plan)
    }

    /// The time within which a request has usually ended and been replicated.
    fn request_ms(plan: &Plan) -> u64 {
        (60 + 10 * (plan.faults.latency.max.ms() + plan.faults.commit.max.ms())).min(500)
    }

    pub(super) fn add(&mut self, step: Step) {
        self.steps.push(step);
    }

    /// The steps, in the order of their times.
    pub(super) fn into_steps(mut self) -> Vec<Step> {
        self.steps.sort_by_key(|step| step.at);
        self.steps
    }

    /// Adds a revocation at the beginning of an outage. Returns the anchor that makes the fault interrupt it.
    pub(super) fn revoke_at_onset(&mut self, outage: &Outage) -> Anchor {
        let rng = self.rng.at(1);
        let (receiver, event, observed) = pick(rng.at(0), &ONSETS);
        let request = self.prepare_revocation(receiver, outage.earliest_ms, rng.at(1));

        // The fault must already be waiting.
        let at_ms = outage.earliest_ms + 1;
        self.add(self.step(at_ms, receiver, request));
        if event == QueuedWrite || rng.at(2).permille(250) {
            self.add(self.step(at_ms, Role::Victim, self.write(rng.at(3))));
        }
        if event == QueuedWrite {
            self.add(self.step(at_ms, Role::Peer, self.write(rng.at(4))));
        }
        self.anchor(event, observed, ONSET_TIMEOUT_MS)
    }

    /// Adds a revocation on the peer just before the outage ends, or as the peer replies to the returning node.
    pub(super) fn revoke_before_end(&mut self, outage: &Outage) {
        let rng = self.rng.at(2);
        let request = self.prepare_revocation(Role::Peer, outage.earliest_ms, rng.at(0));

        let step = if rng.at(1).permille(750) {
            let delay_ms = outage.lasts_ms.saturating_sub(one_of(rng.at(2), &[1, 4, 10, 40, 150]));
            self.step_after_onset(outage, delay_ms, request)
        } else {
            let (at_ms, timeout_ms) = Self::return_window(outage);
            Step { when: Some(self.anchor(Reply, Role::Peer, timeout_ms)), ..self.step(at_ms, Role::Peer, request) }
        };
        self.add(Step { on: self.selector(Role::Peer), ..step });
    }

    /// Adds a write and the probes of all revocations so far, which race with the node's return.
    pub(super) fn probe_return(&mut self, outage: &Outage) {
        let rng = self.rng.at(3).at(self.steps.len() as u64);
        if rng.at(0).permille(500) {
            self.add(self.step_at_return(outage, self.write(rng.at(1)), rng.at(2)));
        }

        for (number, probe) in (0..).zip(self.probes.clone()) {
            let rng = rng.at(3).at(number);
            self.add(self.step_at_return(outage, probe.clone(), rng.at(0)));

            // A lost revocation shows only when the nodes have had time to exchange it.
            let role = pick(rng.at(1), &[Role::Victim, Role::Victim, Role::Peer]);
            self.add(self.step(outage.latest_end_ms() + RETURN_TIMEOUT_MS, role, probe));
        }
    }

    /// A step on the victim, this long after its fault has begun.
    pub(super) fn step_after_onset(&self, outage: &Outage, delay_ms: u64, action: StepAction) -> Step {
        // The timeout must not precede that of the fault.
        let anchor = self.anchor(Fault, Role::Victim, outage.slack_ms + RETURN_LEAD_MS);
        let when = Some(Anchor { delay: Span::from_ms(delay_ms), ..anchor });
        Step { when, ..self.step(outage.earliest_ms - 1, Role::Victim, action) }
    }

    /// A step on the victim, at a random stage of its return.
    pub(super) fn step_at_return(&self, outage: &Outage, action: StepAction, rng: KeyedRng) -> Step {
        let event = pick(rng.at(0), if outage.ends_process { &RESTART_EVENTS[..] } else { &RETURN_EVENTS[..] });
        let (at_ms, timeout_ms) = Self::return_window(outage);

        let mut anchor = self.anchor(event, Role::Victim, timeout_ms);
        match event {
            FaultEnd => anchor.delay = Self::short_delay(rng.at(1)),
            Write | Durable | Request | Part if rng.at(1).permille(300) => anchor.nth = NonZeroU64::new(2),
            _ => {}
        }
        Step { when: Some(anchor), ..self.step(at_ms, Role::Victim, action) }
    }

    pub(super) fn short_delay(rng: KeyedRng) -> Span {
        Span::from_ms(one_of(rng, &DELAYS_MS))
    }

    /// When a step begins to wait for an event of the return, and for how long.
    fn return_window(outage: &Outage) -> (u64, u64) {
        let at_ms = outage.earliest_ms + outage.lasts_ms.saturating_sub(RETURN_LEAD_MS);
        (at_ms, outage.latest_end_ms() + RETURN_TIMEOUT_MS - at_ms)
    }

    /// Adds the steps that obtain a credential before this time. Returns the request that revokes it.
    fn prepare_revocation(&mut self, role: Role, before_ms: u64, rng: KeyedRng) -> StepAction {
        let revocation = self.style.revocation(&format!("aim{}-{}", self.number, self.probes.len()), rng);
        let first_ms = before_ms - Self::preparation_ms(self.plan);
        for (number, action) in (0..).zip(revocation.preparation) {
            self.add(self.step(first_ms + number * Self::request_ms(self.plan), role, action));
        }

        self.probes.push(revocation.probe);
        revocation.request
    }

    fn write(&self, rng: KeyedRng) -> StepAction {
        self.style.write("aimed", rng)
    }

    fn node(&self, role: Role) -> usize {
        match role {
            Role::Victim => self.victim,
            Role::Peer => self.peer,
        }
    }

    fn selector(&self, role: Role) -> NodeSelector {
        NodeSelector::One(self.plan.nodes[self.node(role)].clone())
    }

    fn step(&self, at_ms: u64, role: Role, action: StepAction) -> Step {
        step(at_ms, self.node(role) as u64, action)
    }

    fn anchor(&self, event: AnchorEvent, role: Role, timeout_ms: u64) -> Anchor {
        Anchor { on: Some(self.selector(role)), timeout: Some(Span::from_ms(timeout_ms)), ..Anchor::new(event) }
    }
}
