//! Divides a run into phases in which each node keeps its status, and the same nodes have equal replicated states.

use std::collections::BTreeMap;

use super::{Period, group_nodes};
use crate::history::{DigestChange, History, HistoryEvent};
use crate::report::describe::{NOT_READY_PREFIX, READY};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeStatus {
    Down,
    Paused,
    NotReady,
    Up,
}

impl NodeStatus {
    pub(super) fn name(self) -> &'static str {
        match self {
            NodeStatus::Down => "down",
            NodeStatus::Paused => "paused",
            NodeStatus::NotReady => "not ready",
            NodeStatus::Up => "up",
        }
    }
}

/// The cluster from the end of one millisecond until the next phase.
pub(crate) struct Phase {
    pub start_ms: u64,
    pub statuses: Vec<NodeStatus>,
    /// The groups of running nodes with equal states. It is empty if they all agree.
    pub groups: Vec<Vec<usize>>,
}

impl Phase {
    pub(crate) fn group_of(&self, node: usize) -> Option<usize> {
        self.groups.iter().position(|group| group.contains(&node))
    }
}

/// A period in which the running nodes never all agreed.
pub(super) struct Disagreement {
    pub period: Period,
    /// The grouping that lasted longest, and its total time.
    pub groups: Vec<Vec<usize>>,
    pub grouped_ms: u64,
}

/// What is known about a node while the history is read.
#[derive(Clone, Default)]
struct NodeState {
    /// The state number in the latest entry, or `None` if the node is down.
    number: Option<usize>,
    digest: Option<[u8; 32]>,
    is_paused: bool,
    is_unready: bool,
}

impl NodeState {
    fn apply(&mut self, event: &HistoryEvent, starts_unready: bool) {
        match event {
            HistoryEvent::Down => *self = NodeState::default(),
            HistoryEvent::Up { .. } => self.is_unready = starts_unready,
            HistoryEvent::Paused => self.is_paused = true,
            HistoryEvent::Resumed => self.is_paused = false,
            HistoryEvent::Noted { what, .. } if what == READY => self.is_unready = false,
            HistoryEvent::Noted { what, .. } if what.starts_with(NOT_READY_PREFIX) => self.is_unready = true,
            _ => {}
        }
    }

    fn status(&self) -> NodeStatus {
        match self.number {
            None => NodeStatus::Down,
            Some(_) if self.is_paused => NodeStatus::Paused,
            Some(_) if self.is_unready => NodeStatus::NotReady,
            Some(_) => NodeStatus::Up,
        }
    }
}

/// Compares the nodes by their digests, or by the state numbers of the entries if the world recorded no digests.
pub(super) fn phases(history: &History, digests: &[DigestChange]) -> Vec<Phase> {
    let mut times = vec![0];
    times.extend(history.entries.iter().map(|entry| entry.at_ms));
    times.extend(digests.iter().map(|change| change.at_ms));
    times.sort_unstable();
    times.dedup();

    // Not every world reports readiness, and a recording may begin after a node has become ready.
    let starts_unready = history.since_ms.is_none()
        && history
            .entries
            .iter()
            .any(|entry| matches!(&entry.kind, HistoryEvent::Noted { what, .. } if what == READY));

    let mut entries = history.entries.iter().peekable();
    let mut changes = digests.iter().peekable();
    let mut nodes = vec![NodeState::default(); history.nodes.len()];
    let mut phases: Vec<Phase> = Vec::new();
    for start_ms in times {
        while let Some(entry) = entries.next_if(|entry| entry.at_ms <= start_ms) {
            if let Some(node) = entry.node.and_then(|node| nodes.get_mut(node)) {
                node.apply(&entry.kind, starts_unready);
            }
            nodes.iter_mut().zip(entry.states.iter()).for_each(|(node, number)| node.number = *number);
        }
        while let Some(change) = changes.next_if(|change| change.at_ms <= start_ms) {
            nodes[change.node].digest = Some(change.digest);
        }

        let groups = match digests {
            [] => differing_groups(nodes.iter().map(|node| node.number)),
            _ => differing_groups(nodes.iter().map(|node| node.number.and(node.digest))),
        };
        let statuses: Vec<NodeStatus> = nodes.iter().map(NodeState::status).collect();
        if phases.last().is_none_or(|last| last.groups != groups || last.statuses != statuses) {
            phases.push(Phase { start_ms, statuses, groups });
        }
    }
    phases
}

fn differing_groups<T: PartialEq>(states: impl Iterator<Item = Option<T>>) -> Vec<Vec<usize>> {
    let groups = group_nodes(states);
    if groups.len() < 2 { Vec::new() } else { groups.into_iter().map(|(_, nodes)| nodes).collect() }
}

pub(super) fn disagreements(phases: &[(Period, &Phase)]) -> Vec<Disagreement> {
    phases.split(|(_, phase)| phase.groups.is_empty()).filter_map(merge_phases).collect()
}

fn merge_phases(phases: &[(Period, &Phase)]) -> Option<Disagreement> {
    let mut totals: BTreeMap<&[Vec<usize>], u64> = BTreeMap::new();
    for (period, phase) in phases {
        *totals.entry(phase.groups.as_slice()).or_default() += period.duration_ms();
    }

    let (groups, grouped_ms) = totals.into_iter().max_by_key(|(_, total_ms)| *total_ms)?;
    let period = Period { start_ms: phases.first()?.0.start_ms, end_ms: phases.last()?.0.end_ms };
    Some(Disagreement { period, groups: groups.to_vec(), grouped_ms })
}
