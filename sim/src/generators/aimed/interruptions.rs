//! Interrupts a plan's own requests, such as a join, a key rotation or the redemption of a code, with brief faults.
//! The plan's later requests and the invariants then show what was lost.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use super::episode::ONSET_TIMEOUT_MS;
use super::fault_kinds::{FaultSite, INTERRUPTIONS};
use super::{FIRST_FAULT_MS, MAX_BRIEF_FAULT_MS, RETURN_MS, deadline_ms, start_ms};
use crate::generators::generate::step;
use crate::generators::sequences::pick;
use crate::plan::AnchorEvent::{Durable, Reply, Request, Response, Write};
use crate::plan::action::ActionKind;
use crate::plan::{Anchor, KeyedRng, Plan, Span, Step, StepAction};

const MAX_INTERRUPTIONS: u64 = 3;
/// The mixed workload creates its population until this time.
const POPULATED_MS: u64 = 3_000;

/// Faults that are anchored to the stages of some of the plan's requests.
pub(super) fn interruptions(plan: &Plan, rng: KeyedRng) -> Vec<Step> {
    // Each kind of request is equally likely, because the rare ones are seldom interrupted by chance.
    let first_ms = if plan.has_workload() { POPULATED_MS } else { FIRST_FAULT_MS };
    let window = first_ms..deadline_ms(plan).saturating_sub(RETURN_MS);
    let mut by_kind: BTreeMap<&str, Vec<&Step>> = BTreeMap::new();
    for request in plan.steps().filter(|step| step.verb.kind() == ActionKind::Request) {
        let kind = match &request.verb {
            StepAction::Perform(perform) => perform.name.as_str(),
            other => other.key(),
        };
        if window.contains(&start_ms(request)) {
            by_kind.entry(kind).or_default().push(request);
        }
    }

    let kinds = Vec::from_iter(by_kind.values());
    let count = if kinds.is_empty() { 0 } else { rng.at(0).between(0, MAX_INTERRUPTIONS) };
    let generate = |number: u64| {
        let rng = rng.at(1).at(number);
        interrupt(plan, pick(rng.at(0), pick(rng.at(1), &kinds).as_slice()), number, rng.at(2))
    };
    (0..count).filter_map(generate).collect()
}

/// A fault on the node that receives the request, or on a peer that may have to confirm it.
fn interrupt(plan: &Plan, request: &Step, number: u64, rng: KeyedRng) -> Option<Step> {
    let receiver = *request.on.resolve(&plan.nodes).ok()?.first()?;
    let victim = if rng.at(0).permille(600) { receiver } else { rng.at(1).below(plan.nodes.len() as u64) as usize };
    if !may_restart(plan, victim) {
        return None;
    }

    let events: &[_] =
        if victim == receiver { &[Write, Durable, Durable, Request, Response] } else { &[Write, Durable, Reply] };
    let anchor = Anchor {
        // An operation has several requests.
        nth: NonZeroU64::new(2).filter(|_| rng.at(2).permille(250)),
        timeout: Some(Span::from_ms(ONSET_TIMEOUT_MS)),
        ..Anchor::new(pick(rng.at(3), events))
    };

    let site = FaultSite::new(plan, victim, number, rng.at(4).below(MAX_BRIEF_FAULT_MS), rng.at(5));
    let kind = if plan.nodes.len() > 1 { pick(rng.at(6), INTERRUPTIONS) } else { INTERRUPTIONS[0] };
    Some(Step { when: Some(anchor), ..step(start_ms(request) - 1, victim as u64, (kind.action)(&site)) })
}

/// Whether the plan never keeps this node down until further notice. The end of a crash would start it.
fn may_restart(plan: &Plan, node: usize) -> bool {
    let keeps_down = |step: &Step| {
        step.verb.ends_process() && step.on.names_node(&plan.nodes[node]) && step.verb.duration().is_none()
    };
    plan.is_in_healed_set(node) && !plan.absent.contains(&plan.nodes[node]) && !plan.steps().any(keeps_down)
}
