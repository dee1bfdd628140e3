//! A persistent ordered map whose nodes allocate little more than they use.
//!
//! A leaf of [`imbl::OrdMap`] has a fixed capacity, and sorted insertions, as in a join or a restart, leave it half
//! empty. Cells are most of a node's memory, so they use this copy-on-write B+ tree instead. Because its sparse nodes
//! are small, it never merges them, and only removes empty ones.

use std::borrow::Borrow;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use equivalent::Comparable;

/// The most entries in a node. The first write after a clone copies one node on each level.
const MAX_ENTRIES: usize = 32;
/// A node's capacity grows by this many entries, because doubling it would waste up to half.
const GROWTH_ENTRIES: usize = 4;

/// An ordered map. Cloning is O(1), and later changes do not affect the clone.
#[derive(Clone)]
pub(crate) struct CompactMap<K, V> {
    root: Arc<TreeNode<K, V>>,
    len: usize,
}

/// Entries sorted by key. Only a root leaf may be empty.
#[derive(Clone)]
enum TreeNode<K, V> {
    Leaf(Vec<(K, V)>),
    Branch(Vec<Child<K, V>>),
}

/// A lower bound for the keys of a subtree, and the subtree. The bound of a branch's first child is ignored, so
/// inserting a new least key changes no bounds.
type Child<K, V> = (K, Arc<TreeNode<K, V>>);

impl<K: Ord + Clone, V: Clone> Default for CompactMap<K, V> {
    fn default() -> Self {
        CompactMap::new()
    }
}

impl<K: Ord + Clone, V: Clone> CompactMap<K, V> {
    pub(super) fn new() -> Self {
        CompactMap { root: Arc::new(TreeNode::Leaf(Vec::new())), len: 0 }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(crate) fn get(&self, key: &(impl Comparable<K> + ?Sized)) -> Option<&V> {
        self.get_entry(key).map(|(_, value)| value)
    }

    pub(super) fn get_entry(&self, key: &(impl Comparable<K> + ?Sized)) -> Option<&(K, V)> {
        let (leaf, _) = self.find_leaf(|bound| key.compare(bound).is_ge());
        let at = leaf.binary_search_by(|(other, _)| key.compare(other).reverse()).ok()?;
        Some(&leaf[at])
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.iter_after(|_| false)
    }

    pub(super) fn range<Q: Ord + ?Sized>(&self, range: impl RangeBounds<Q>) -> impl Iterator<Item = (&K, &V)>
    where
        K: Borrow<Q>,
    {
        let is_before_start = |key: &K| !(range.start_bound(), Bound::Unbounded).contains(key.borrow());
        let entries = self.iter_after(is_before_start);
        entries.take_while(move |(key, _)| (Bound::Unbounded, range.end_bound()).contains(K::borrow(key)))
    }

    /// Iterates from the first key for which `is_skipped` returns false.
    fn iter_after(&self, is_skipped: impl Fn(&K) -> bool) -> Entries<'_, K, V> {
        let (leaf, next_bound) = self.find_leaf(&is_skipped);
        let start = leaf.partition_point(|(key, _)| is_skipped(key));
        Entries { map: self, leaf: leaf[start..].iter(), next_bound }
    }

    /// Returns the last leaf whose lower bound satisfies `is_reached`, and the lower bound of the following leaf.
    fn find_leaf(&self, is_reached: impl Fn(&K) -> bool) -> (&[(K, V)], Option<&K>) {
        let (mut node, mut next_bound) = (&*self.root, None);
        loop {
            match node {
                TreeNode::Leaf(entries) => return (entries, next_bound),
                TreeNode::Branch(children) => {
                    let at = find_child(children, &is_reached);
                    next_bound = children.get(at + 1).map(|(bound, _)| bound).or(next_bound);
                    node = &children[at].1;
                }
            }
        }
    }

    /// Sets the value of a key. If the key is already present, the stored key is kept.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        if let Some(right) = Arc::make_mut(&mut self.root).insert((key, value), true, &mut self.len) {
            let ignored_bound = right.0.clone();
            self.root = Arc::new(TreeNode::Branch(vec![(ignored_bound, self.root.clone()), right]));
        }
    }

    pub(super) fn remove(&mut self, key: &K) {
        Arc::make_mut(&mut self.root).remove(key, &mut self.len);
        // A root branch keeps at least two children, so no removal can empty it.
        while let TreeNode::Branch(children) = &*self.root
            && let [(_, only)] = &children[..]
        {
            self.root = only.clone();
        }
    }
}

impl<K: Ord + Clone, V: Clone> TreeNode<K, V> {
    /// Inserts an entry, and returns the new right sibling if this node was split.
    fn insert(&mut self, entry: (K, V), is_rightmost: bool, map_len: &mut usize) -> Option<Child<K, V>> {
        match self {
            TreeNode::Leaf(entries) => match entries.binary_search_by(|(key, _)| key.cmp(&entry.0)) {
                Ok(at) => {
                    entries[at].1 = entry.1;
                    None
                }
                Err(at) => {
                    *map_len += 1;
                    // Appending to the map starts a new leaf, so that sorted insertions leave full leaves.
                    let starts_leaf = is_rightmost && at == MAX_ENTRIES;
                    let right = if starts_leaf { vec![entry] } else { insert_or_split(entries, at, entry)? };
                    Some((right[0].0.clone(), Arc::new(TreeNode::Leaf(right))))
                }
            },
            TreeNode::Branch(children) => {
                let at = find_child(children, |bound| *bound <= entry.0);
                let is_rightmost = is_rightmost && at + 1 == children.len();
                let new_child = Arc::make_mut(&mut children[at].1).insert(entry, is_rightmost, map_len)?;
                let right = insert_or_split(children, at + 1, new_child)?;
                Some((right[0].0.clone(), Arc::new(TreeNode::Branch(right))))
            }
        }
    }

    /// Removes a key, and returns true if this node is now empty.
    fn remove(&mut self, key: &K, map_len: &mut usize) -> bool {
        match self {
            TreeNode::Leaf(entries) => {
                if let Ok(at) = entries.binary_search_by(|(other, _)| other.cmp(key)) {
                    *map_len -= 1;
                    entries.remove(at);
                    entries.shrink_to(entries.len() + GROWTH_ENTRIES);
                }
                entries.is_empty()
            }
            TreeNode::Branch(children) => {
                let at = find_child(children, |bound| bound <= key);
                if Arc::make_mut(&mut children[at].1).remove(key, map_len) {
                    children.remove(at);
                }
                children.is_empty()
            }
        }
    }
}

/// The index of the last child whose lower bound satisfies `is_reached`, or of the first child.
fn find_child<K, V>(children: &[Child<K, V>], is_reached: impl Fn(&K) -> bool) -> usize {
    children[1..].partition_point(|(bound, _)| is_reached(bound))
}

/// Inserts an entry into a node. If the node was full, it keeps the lower half, and the upper half is returned.
fn insert_or_split<T>(entries: &mut Vec<T>, at: usize, entry: T) -> Option<Vec<T>> {
    if entries.len() == entries.capacity() {
        entries.reserve_exact(GROWTH_ENTRIES - entries.len() % GROWTH_ENTRIES);
    }
    entries.insert(at, entry);
    if entries.len() <= MAX_ENTRIES {
        return None;
    }
    let upper = entries.split_off(MAX_ENTRIES / 2);
    entries.shrink_to_fit();
    Some(upper)
}

/// Iterates in key order. It finds each leaf from the root, so that it needs no stack and allocates nothing.
struct Entries<'a, K, V> {
    map: &'a CompactMap<K, V>,
    leaf: std::slice::Iter<'a, (K, V)>,
    /// The lower bound of the following leaf; `None` in the last leaf.
    next_bound: Option<&'a K>,
}

impl<'a, K: Ord + Clone, V: Clone> Iterator for Entries<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.leaf.as_slice().is_empty() {
            let start = self.next_bound?;
            let (leaf, next_bound) = self.map.find_leaf(|bound| bound <= start);
            (self.leaf, self.next_bound) = (leaf.iter(), next_bound);
        }
        self.leaf.next().map(|(key, value)| (key, value))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::ops::Bound::{Excluded, Included, Unbounded};

    use super::*;

    /// A prime, so that every stride visits all keys, and large enough for three levels.
    const KEYS: usize = 2003;
    /// Ascending, descending and two scattered orders.
    const STRIDES: [usize; 4] = [1, KEYS - 1, 37, 1238];

    fn keys_by(stride: usize) -> impl Iterator<Item = usize> {
        (0..KEYS).map(move |step| step * stride % KEYS)
    }

    fn assert_same_entries(map: &CompactMap<usize, usize>, model: &BTreeMap<usize, usize>) {
        assert_eq!(map.len(), model.len());
        assert!(map.iter().eq(model));
        for key in 0..=KEYS {
            assert_eq!(map.get(&key), model.get(&key));
            for range in
                [(Included(key), Excluded(key + 2)), (Excluded(key), Included(key + 2)), (Excluded(key), Unbounded)]
            {
                assert!(map.range(range).take(3).eq(model.range(range).take(3)), "{range:?}");
            }
        }
    }

    #[test]
    fn map_and_its_clones_match_a_btree_map_through_insertions_and_removals() {
        let (mut map, mut model, mut clones) = (CompactMap::new(), BTreeMap::new(), Vec::new());
        for insert_stride in STRIDES {
            for (remove_stride, removals) in STRIDES.into_iter().zip([1500, 1500, 1990, KEYS]) {
                for key in keys_by(insert_stride) {
                    map.insert(key, clones.len());
                    model.insert(key, clones.len());
                }
                clones.push((map.clone(), model.clone()));
                // The repeated keys are absent by then.
                for key in keys_by(remove_stride).take(removals).chain(keys_by(remove_stride).take(3)) {
                    map.remove(&key);
                    model.remove(&key);
                }
                clones.push((map.clone(), model.clone()));
            }
        }
        clones.iter().for_each(|(map, model)| assert_same_entries(map, model));
    }

    fn leaf_capacity(node: &TreeNode<usize, usize>) -> usize {
        match node {
            TreeNode::Leaf(entries) => entries.capacity(),
            TreeNode::Branch(children) => children.iter().map(|(_, child)| leaf_capacity(child)).sum(),
        }
    }

    #[test]
    fn leaves_have_little_spare_capacity_in_any_insertion_order() {
        for stride in STRIDES {
            let mut map = CompactMap::new();
            keys_by(stride).for_each(|key| map.insert(key, key));
            assert!(leaf_capacity(&map.root) < KEYS + KEYS / 6, "stride {stride}");
        }
    }
}
