//! Collecting and sorting with little machine code, which keeps the core quick to compile.
//!
//! The standard library instantiates its sort, about 9 KB of optimized code, for every element type and comparison, and
//! `collect` does so for every iterator that it turns into a B-tree. Use the standard methods only for large inputs and
//! on hot paths.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// A sorted set or map.
pub(crate) trait Tree<Item>: Default {
    fn add(&mut self, item: Item);
}

impl<T: Ord> Tree<T> for BTreeSet<T> {
    fn add(&mut self, item: T) {
        self.insert(item);
    }
}

impl<K: Ord, V> Tree<(K, V)> for BTreeMap<K, V> {
    fn add(&mut self, (key, value): (K, V)) {
        self.insert(key, value);
    }
}

impl Tree<(String, serde_json::Value)> for serde_json::Map<String, serde_json::Value> {
    fn add(&mut self, (key, value): (String, serde_json::Value)) {
        self.insert(key, value);
    }
}

/// Builds sorted sets and maps without sorting.
pub(crate) trait CollectTree: IntoIterator + Sized {
    /// Like `collect`, by inserting one item at a time. Of equal keys, the last value is kept.
    fn collect_tree<T: Tree<Self::Item>>(self) -> T {
        let mut tree = T::default();
        for item in self {
            tree.add(item);
        }
        tree
    }
}

impl<I: IntoIterator> CollectTree for I {}

/// Stable sorts that share one instance of the algorithm.
pub(crate) trait CompactSort<T> {
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|one, other| key(one).cmp(&key(other)));
    }

    fn compact_sort(&mut self)
    where
        T: Ord,
    {
        self.compact_sort_by(T::cmp);
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        for (one, other) in sorting_swaps(self.len(), &mut |one, other| compare(&self[one], &self[other])) {
            self.swap(one, other);
        }
    }
}

/// The swaps that sort `len` items, given a comparison of the items at two of their original positions.
fn sorting_swaps(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut swaps = Vec::new();
    if (1..len).all(|at| compare(at - 1, at).is_le()) {
        return swaps;
    }
    // Position `at` receives the item from `sources[at]`. Each cycle of this permutation is rotated once.
    let mut sources: Vec<usize> = (0..len).collect();
    sources.sort_by(|one, other| compare(*one, *other));
    for start in 0..len {
        let mut at = start;
        loop {
            let source = std::mem::replace(&mut sources[at], at);
            if source == start {
                break;
            }
            swaps.push((at, source));
            at = source;
        }
    }
    swaps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_sequence_is_sorted_and_collected_as_the_standard_library_does() {
        for len in 0..=6 {
            for digits in 0..4_usize.pow(len) {
                let items: Vec<(usize, u32)> = (0..len).map(|at| (digits / 4_usize.pow(at) % 4, at)).collect();
                let (mut ours, mut expected) = (items.clone(), items.clone());
                ours.compact_sort_by_key(|(key, _)| *key);
                expected.sort_by_key(|(key, _)| *key);
                assert_eq!(ours, expected);
                assert_eq!(items.clone().collect_tree::<BTreeMap<_, _>>(), BTreeMap::from_iter(items));
            }
        }
    }
}
