//! Lists what can fail in a scope: processes, links, disks and individual messages.

use std::num::NonZeroU64;

use super::validate::Source;
use crate::plan::action::{DelayMessage, DropMessage};
use crate::plan::read::scope::{FaultEntry, ScopeFile};
use crate::plan::{NodeSelector, Step, StepAction};

/// Faults that exclude each other, because the end of one would also end the other. Each affects one node.
pub(super) struct FaultTarget {
    pub faults: Vec<FaultEntry>,
}

/// One message, by its position on the link between two nodes.
pub(super) struct MessageTarget {
    from: usize,
    to: usize,
    number: NonZeroU64,
}

#[derive(Clone, Copy)]
pub(super) enum MessageFault {
    Loss,
    Delay,
}

pub(super) const MESSAGE_FAULTS: [MessageFault; 2] = [MessageFault::Loss, MessageFault::Delay];

/// Whether the node handles no requests until this fault ends.
pub(super) fn stops_process(action: &StepAction) -> bool {
    let keys = ["kill", "stop", "pause", "lose-disk", "lose-file", "restore", "restore-backup", "tear-disk"];
    keys.contains(&action.key())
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

    let nodes = 0..file.settings.nodes.len();
    for from in nodes.clone() {
        for to in nodes.clone().filter(|to| *to != from) {
            let numbers = (1..=u64::from(file.limits.first_messages)).filter_map(NonZeroU64::new);
            targets.extend(numbers.map(|number| MessageTarget { from, to, number }));
        }
    }
    targets
}

impl MessageTarget {
    pub(super) fn step(&self, fault: MessageFault, file: &ScopeFile) -> Step {
        let to = file.settings.nodes[self.to].clone();
        let action = match fault {
            MessageFault::Loss => DropMessage { number: self.number, to }.into(),
            MessageFault::Delay => DelayMessage { number: self.number, to, by: file.limits.message_delay }.into(),
        };
        Step::new(None, NodeSelector::One(file.settings.nodes[self.from].clone()), action)
    }
}
