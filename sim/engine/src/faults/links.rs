//! Faults of directed links, and the sets of links that partitions cut.

use std::collections::BTreeMap;

use crate::rng::KeyedRng;

/// A directed link, as the indices of its sender and its receiver.
pub type Link = (usize, usize);

/// The rate of random splits that have a bridge.
const BRIDGED_SPLIT_PERMILLE: u64 = 200;

/// The number of active faults on each link. A link works again when its last fault has ended.
#[derive(Clone, Debug, Default)]
pub struct LinkFaults(BTreeMap<Link, u32>);

impl LinkFaults {
    /// Adds one fault to each of these links.
    pub fn add(&mut self, links: &[Link]) {
        links.iter().for_each(|link| *self.0.entry(*link).or_default() += 1);
    }

    /// Removes one fault from each of these links. Links without a fault are ignored.
    pub fn remove(&mut self, links: &[Link]) {
        for link in links {
            let count = self.0.remove(link).unwrap_or(0);
            if count > 1 {
                self.0.insert(*link, count - 1);
            }
        }
    }

    /// Ends all faults.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Whether this link has a fault.
    pub fn has_fault(&self, link: Link) -> bool {
        self.0.contains_key(&link)
    }

    /// Whether a link from or to this node has a fault.
    pub fn affects_node(&self, node: usize) -> bool {
        self.0.keys().any(|(from, to)| *from == node || *to == node)
    }
}

/// All links from and to `node`, in a cluster of `nodes` nodes.
pub fn isolate(node: usize, nodes: usize) -> Vec<Link> {
    (0..nodes).filter(|other| *other != node).flat_map(|other| [(node, other), (other, node)]).collect()
}

/// The links between nodes that share no group, in a cluster of `nodes` nodes. A node in several groups is a bridge,
/// and a node in no group is isolated.
pub fn partition(groups: &[Vec<usize>], nodes: usize) -> Vec<Link> {
    let groups_of = |node| (0..groups.len()).filter(|group| groups[*group].contains(&node)).collect();
    let memberships: Vec<Vec<usize>> = (0..nodes).map(groups_of).collect();
    let together = |from: usize, to: usize| memberships[from].iter().any(|group| memberships[to].contains(group));
    let all = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
    all.filter(|(from, to)| from != to && !together(*from, *to)).collect()
}

/// The links from each sender to each receiver, without those in the opposite direction.
pub fn one_way(senders: &[usize], receivers: &[usize]) -> Vec<Link> {
    let all = senders.iter().flat_map(|from| receivers.iter().map(move |to| (*from, *to)));
    all.filter(|(from, to)| from != to).collect()
}

/// Splits `nodes` nodes into two groups for [`partition`]. Neither group is empty if there are at least two nodes. With
/// at least three, one split in five adds a node of the first group to the second, as a bridge.
pub fn random_split(rng: KeyedRng, nodes: usize) -> Vec<Vec<usize>> {
    let (mut first, mut second): (Vec<_>, Vec<_>) = (0..nodes).partition(|node| rng.at(*node as u64).permille(500));
    if nodes > 0 && (first.is_empty() || second.is_empty()) {
        // Both groups must have a node, so node 0 is split off.
        (first, second) = ((1..nodes).collect(), vec![0]);
    }
    if nodes > 2 && rng.at(100).permille(BRIDGED_SPLIT_PERMILLE) {
        second.push(first[0]);
    }
    vec![first, second]
}
