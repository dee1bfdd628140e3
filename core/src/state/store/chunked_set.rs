//! A sorted set for the indexes in a view. It stores its items in arrays without spare capacity, so it needs much less
//! memory than a tree, especially if there are many small sets.

use std::borrow::Borrow;
use std::sync::Arc;

/// The most items in a chunk. A change copies one chunk.
const MAX_CHUNK_ITEMS: usize = 256;

/// A sorted set whose clones share their unchanged chunks. No chunk is empty.
#[derive(Clone)]
pub(in crate::state) struct ChunkedSet<T>(Arc<Vec<Arc<Vec<T>>>>);

impl<T> Default for ChunkedSet<T> {
    fn default() -> Self {
        ChunkedSet(Arc::default())
    }
}

impl<T: Ord + Clone> ChunkedSet<T> {
    /// The set of these items, which must be sorted and distinct.
    pub(in crate::state) fn from_sorted<B: Borrow<T>>(items: &[B]) -> Self {
        let clone_chunk = |chunk: &[B]| Arc::new(Vec::from_iter(chunk.iter().map(<B as Borrow<T>>::borrow).cloned()));
        ChunkedSet(Arc::new(items.chunks(MAX_CHUNK_ITEMS).map(clone_chunk).collect()))
    }

    pub(in crate::state) fn len(&self) -> usize {
        self.0.iter().map(|chunk| chunk.len()).sum()
    }

    pub(in crate::state) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The items that are greater than `bound`, in order.
    pub(in crate::state) fn iter_after<'a>(&'a self, bound: &T) -> impl Iterator<Item = &'a T> + use<'a, T> {
        let (chunk, position) = self.locate(bound);
        let skipped = position.map_or_else(|next| next, |equal| equal + 1);
        self.0[chunk..].iter().flat_map(|chunk| chunk.iter()).skip(skipped)
    }

    pub(in crate::state) fn insert(&mut self, item: T) {
        let (at, Err(position)) = self.locate(&item) else { return };
        let chunks = Arc::make_mut(&mut self.0);
        if chunks.is_empty() {
            chunks.push(Arc::default());
        }
        let chunk = Arc::make_mut(&mut chunks[at]);
        chunk.reserve_exact(1);
        chunk.insert(position, item);
        if chunk.len() > MAX_CHUNK_ITEMS {
            let upper = chunk.split_off(MAX_CHUNK_ITEMS / 2);
            chunk.shrink_to_fit();
            chunks.insert(at + 1, Arc::new(upper));
        }
    }

    pub(in crate::state) fn remove(&mut self, item: &T) {
        let (at, Ok(position)) = self.locate(item) else { return };
        let chunks = Arc::make_mut(&mut self.0);
        Arc::make_mut(&mut chunks[at]).remove(position);
        if chunks[at].is_empty() {
            chunks.remove(at);
        }
    }

    /// The chunk in which an item belongs, and the result of a binary search for it there.
    fn locate(&self, item: &T) -> (usize, Result<usize, usize>) {
        let at = self.0.partition_point(|chunk| chunk[0] <= *item).saturating_sub(1);
        (at, self.0.get(at).map_or(Err(0), |chunk| chunk.binary_search(item)))
    }
}
