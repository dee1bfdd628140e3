//! Separates routine replication, which the timeline folds, from the merges that follow a fault.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{History, HistoryEvent, Index};
use crate::report::describe;

/// A folded row lists who sent to whom only if there are at most this many senders.
const MAX_LISTED_SENDERS: usize = 3;
/// Longer lists of nodes are replaced by a count.
const MAX_LISTED_NODES: usize = 6;

/// How the timeline shows a merge. A merge that has no role keeps its own row and text.
pub(super) enum MergeRole {
    /// The merge is folded with its neighbors.
    Routine(Replication),
    /// The merge is the node's first since this event.
    FirstSince(&'static str),
}

/// One or more consecutive routine merges.
pub(super) struct Replication {
    /// The receivers of each sender, with the senders in order of appearance.
    routes: Vec<(usize, BTreeSet<usize>)>,
    subjects: BTreeSet<Index>,
}

/// The roles of the merges from the entry `first` on, by their index. Omitted events do not count as faults.
pub(super) fn merge_roles(history: &History, first: Index, omitted: &BTreeSet<Index>) -> BTreeMap<Index, MergeRole> {
    let mut roles = BTreeMap::new();
    // Without replicated items, a merge is a protocol step whose text matters, such as a vote. A recording of a real
    // cluster is evidence, and stays complete.
    if history.items.is_empty() || history.since_ms.is_some() {
        return roles;
    }
    let mut cuts: BTreeMap<u64, &[(usize, usize)]> = BTreeMap::new();
    // The links that were restored, and the nodes that were disturbed, since their last notable merge.
    let mut restored: BTreeSet<(usize, usize)> = BTreeSet::new();
    let mut disturbed: BTreeMap<usize, &'static str> = BTreeMap::new();
    for (index, entry) in history.entries.iter().enumerate().skip(first).filter(|(index, _)| !omitted.contains(index))
    {
        match (&entry.kind, entry.node) {
            (HistoryEvent::Up { .. }, Some(node)) => drop(disturbed.insert(node, "it started")),
            (HistoryEvent::Resumed, Some(node)) => drop(disturbed.insert(node, "it resumed")),
            (HistoryEvent::Heal, _) => disturbed.extend((0..history.nodes.len()).map(|node| (node, "the heal"))),
            (HistoryEvent::Cut { cut, links }, _) => {
                cuts.insert(*cut, links);
                disturbed.extend(links.iter().map(|(_, to)| (*to, "the partition")));
            }
            (HistoryEvent::Mended { cut }, _) => {
                match cut {
                    Some(cut) => restored.extend(cuts.remove(cut).unwrap_or_default()),
                    None => restored.extend(std::mem::take(&mut cuts).into_values().flatten()),
                }
                for (node, event) in &mut disturbed {
                    if *event == "the partition" && !cuts.values().copied().flatten().any(|(_, to)| to == node) {
                        *event = "the heal";
                    }
                }
            }
            (HistoryEvent::Merged { from, full, .. }, Some(node)) => {
                let mut since = disturbed.remove(&node);
                if restored.contains(&(*from, node)) {
                    restored.retain(|(_, to)| *to != node);
                    since = Some("the heal");
                }
                if let Some(event) = since {
                    roles.insert(index, MergeRole::FirstSince(event));
                } else if !full {
                    let (routes, subjects) = (vec![(*from, [node].into())], entry.about.iter().copied().collect());
                    roles.insert(index, MergeRole::Routine(Replication { routes, subjects }));
                }
            }
            _ => {}
        }
    }
    roles
}

impl Replication {
    /// Adds the merges that follow these.
    pub(super) fn append(&mut self, later: Replication) {
        for (sender, receivers) in later.routes {
            match self.routes.iter_mut().find(|(known, _)| *known == sender) {
                Some((_, known)) => known.extend(receivers),
                None => self.routes.push((sender, receivers)),
            }
        }
        self.subjects.extend(later.subjects);
    }

    /// Whether the merges brought only background changes, which have no subject.
    pub(super) fn is_background(&self) -> bool {
        self.subjects.is_empty()
    }

    /// The sender, if there is only one.
    pub(super) fn sender(&self) -> Option<usize> {
        self.routes.first().filter(|_| self.routes.len() == 1).map(|(sender, _)| *sender)
    }

    /// The text of the row. It omits a single sender, which the row shows as its node.
    pub(super) fn describe(&self, history: &History, duration: &str) -> String {
        let route = |(sender, receivers): &(usize, BTreeSet<usize>)| {
            format!("from {} to {}", history.node(*sender), node_list(history, receivers))
        };
        let routes = if (2..=MAX_LISTED_SENDERS).contains(&self.routes.len()) {
            self.routes.iter().map(route).collect::<Vec<_>>().join(", ")
        } else {
            let receivers = self.routes.iter().flat_map(|(_, receivers)| receivers).copied().collect();
            format!("to {}", node_list(history, &receivers))
        };
        format!("replicated {routes}{duration}{}", describe::subject_suffix(history, &self.subjects))
    }
}

/// Names nodes as in `n1, n2 and n3`.
pub(super) fn node_list(history: &History, nodes: &BTreeSet<usize>) -> String {
    let names: Vec<&str> = nodes.iter().map(|node| history.node(*node)).collect();
    match names.split_last() {
        _ if names.len() > MAX_LISTED_NODES => format!("{} nodes", names.len()),
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}
