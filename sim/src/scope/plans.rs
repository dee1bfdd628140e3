//! Builds one plan of a scope: the setup, the faults around the operation, the returns with their probes, and the
//! final checks.

use super::targets::stops_process;
use crate::plan::action::Wait;
use crate::plan::read::scope::{FaultEntry, Limits, Onset, Operation};
use crate::plan::{NodeSelector, Plan, PlanEntry, PlanItem, Span, Step};

/// The time from a return to its probes. On a local network, a node's first rounds have just completed.
pub(super) const PROBE_DELAY_MS: u64 = 50;

pub(super) fn steps(entries: &[PlanEntry]) -> impl Iterator<Item = &Step> {
    entries.iter().filter_map(|entry| match &entry.what {
        PlanItem::Step(step) => Some(step),
        PlanItem::Expect(_) => None,
    })
}

/// The faults end in the given order, `interval` apart, or all together if there is none.
pub(super) fn build(
    operation: &Operation,
    limits: &Limits,
    faults: &[&FaultEntry],
    interval: Option<Span>,
    message_faults: Vec<PlanEntry>,
) -> Plan {
    let fault_entries = |onset: Onset| {
        let faults = faults.iter().zip(0..).filter(move |(fault, _)| fault.onset == onset);
        faults.map(|(fault, position): (_, u64)| {
            let span = Span::from_ms(limits.outage.ms() + position * interval.map_or(0, Span::ms));
            let verb = fault.lasting(span).expect("reading the scope has checked its faults");
            entry(fault.line, Step { verb, ..fault.step.clone() })
        })
    };

    let mut plan = operation.setup.clone();
    plan.acts.extend(fault_entries(Onset::Before));
    plan.acts.extend(message_faults);
    plan.acts.extend(with_deadlines(&operation.run, limits));
    plan.acts.extend(fault_entries(Onset::After));

    plan.acts.push(wait(Span::from_ms(limits.outage.ms() + PROBE_DELAY_MS)));
    if let Some(interval) = interval {
        for ended in 1..faults.len() {
            add_probes(&mut plan, operation, &faults[ended..]);
            plan.acts.push(wait(interval));
        }
    }
    add_probes(&mut plan, operation, &[]);

    plan.acts.extend_from_slice(&operation.check);
    plan
}

/// A fault that begins after the operation ends that much later, so a slow operation could change the order of return.
fn with_deadlines(run: &[PlanEntry], limits: &Limits) -> Vec<PlanEntry> {
    let shortest = limits.intervals.iter().copied().fold(limits.outage, Span::min);
    let deadline = Span::from_ms((shortest.ms() - PROBE_DELAY_MS) / run.len() as u64);

    let mut entries = run.to_vec();
    for entry in &mut entries {
        if let PlanItem::Step(step) = &mut entry.what {
            step.within = Some(step.within.map_or(deadline, |within| within.min(deadline)));
        }
    }
    entries
}

/// Sends the probes to the nodes that are running despite the remaining faults.
fn add_probes(plan: &mut Plan, operation: &Operation, remaining: &[&FaultEntry]) {
    // A step whose time has passed starts at once, and is not awaited.
    let at = Some(plan.steps().filter_map(|step| step.at).max().unwrap_or_default());
    let is_stopped =
        |name: &str| remaining.iter().any(|it| stops_process(&it.step.verb) && it.step.on.names_node(name));

    for probe in &operation.probe {
        let PlanItem::Step(step) = &probe.what else { continue };
        let mut on = step.on.clone();
        if !remaining.is_empty() {
            let names = on.resolve(&plan.nodes).unwrap_or_default().into_iter().map(|node| plan.nodes[node].clone());
            let running = Vec::from_iter(names.filter(|name| !is_stopped(name)));
            if running.is_empty() {
                continue;
            }
            on = NodeSelector::Many(running);
        }
        plan.acts.push(entry(probe.line, Step { at, on, ..step.clone() }));
    }
}

fn wait(span: Span) -> PlanEntry {
    entry(0, Step::new(None, NodeSelector::default(), Wait { span }.into()))
}

fn entry(line: usize, step: Step) -> PlanEntry {
    PlanEntry { line, scene: None, what: PlanItem::Step(step) }
}
