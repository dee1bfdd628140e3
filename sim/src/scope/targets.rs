//! Lists what can fail in a scope: processes, links, disks and individual messages.

use std::num::NonZeroU64;

use super::validate::Source;
use crate::plan::action::{DelayMessage, DropMessage};
use crate::plan::read::scope::{FaultEntry, ScopeFile};
use crate::plan::{NodeSelector, PlanEntry, PlanItem, Step, StepAction};

/// Faults that exclude each other, because the end of one would also end the other. Each affects one node.
pub(super) struct FaultTarget {
    pub faults: Vec<FaultEntry>,
}

/// The faults of one message, which exclude each other, or one listed fault of a round.
pub(super) struct MessageTarget {
    pub faults: Vec<PlanEntry>,
}

/// Whether the node handles no requests until this fault ends.
pub(super) fn stops_process(action: &StepAction) -> bool {
    action.ends_process() || matches!(action, StepAction::Pause(_))
}

fn have_same_target(one: &Step, other: &Step) -> bool {
    // These also restart the node, when they begin or end.
    let affects_process = |action: &StepAction| {
        stops_process(action) || matches!(action, StepAction::BootClock(_) | StepAction::FailDisk(_))
    };
    let is_same_kind = one.verb.key() == other.verb.key() && one.verb.nodes() == other.verb.nodes();
    one.on == other.on && (is_same_kind || affects_process(&one.verb) && affects_process(&other.verb))
}

/// Expands each listed fault to one for each of its nodes, and groups them by target.
pub(super) fn fault_targets(file: &ScopeFile, source: Source<'_>) -> Result<Vec<FaultTarget>, String> {
    let mut targets: Vec<FaultTarget> = Vec::new();

    for listed in &file.faults {
        for on in separate_nodes(&listed.step, &file.settings.nodes).map_err(|it| source.error(listed.line, &it))? {
            let fault = FaultEntry { step: Step { on, ..listed.step.clone() }, ..listed.clone() };
            let Some(target) = targets.iter_mut().find(|it| have_same_target(&it.faults[0].step, &fault.step)) else {
                targets.push(FaultTarget { faults: vec![fault] });
                continue;
            };

            if let Some(same) = target.faults.iter().find(|it| it.step == fault.step && it.onset == fault.onset) {
                let problem = format!("line {} already lists this fault for {}", same.line, same.step.on.label());
                return Err(source.error(fault.line, &format!("{problem}; remove one of them")));
            }
            target.faults.push(fault);
        }
    }
    Ok(targets)
}

fn separate_nodes(step: &Step, names: &[String]) -> Result<Vec<NodeSelector>, String> {
    let unknown = |name| format!("unknown node `{name}`; the nodes are {}", names.join(", "));
    let nodes = step.on.resolve(names).map_err(unknown)?;
    if nodes.is_empty() {
        return Err("`on` must name at least one node".into());
    }
    if step.verb.describe().action().is_once {
        return Ok(vec![NodeSelector::default()]);
    }
    Ok(nodes.into_iter().map(|node| NodeSelector::One(names[node].clone())).collect())
}

pub(super) fn message_targets(file: &ScopeFile) -> Vec<MessageTarget> {
    let mut targets = Vec::new();
    if file.limits.max_message_faults == 0 {
        return targets;
    }

    let nodes = &file.settings.nodes;
    for from in nodes {
        for to in nodes.iter().filter(|to| *to != from) {
            for number in (1..=u64::from(file.limits.first_messages)).filter_map(NonZeroU64::new) {
                let loss = DropMessage { number, to: to.clone() }.into();
                let delay = DelayMessage { number, to: to.clone(), by: file.limits.message_delay }.into();
                targets.push(MessageTarget { faults: vec![entry(from, loss), entry(from, delay)] });
            }
        }
    }

    targets.extend(file.round_faults.iter().map(|fault| MessageTarget { faults: vec![fault.clone()] }));
    targets
}

fn entry(node: &str, action: StepAction) -> PlanEntry {
    let step = Step::new(None, NodeSelector::One(node.to_owned()), action);
    PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }
}
