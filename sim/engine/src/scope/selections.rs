//! Counts and numbers the ways to select some targets, each with one of its alternatives.

/// A selected target, such as a process or a message, and what happens to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Choice {
    /// The index of the target.
    pub target: usize,
    /// The index among the target's alternatives.
    pub alternative: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Selections {
    alternatives: Vec<usize>,
    /// `counts[size][first]` is the number of selections of `size` targets from index `first` on. It saturates.
    counts: Vec<Vec<u64>>,
}

impl Selections {
    /// Returns `None` as soon as the selections of one size exceed `limit`.
    pub(super) fn new(alternatives: &[usize], max_size: usize, limit: u64) -> Option<Selections> {
        let mut counts = vec![vec![1_u64; alternatives.len() + 1]];

        for size in 1..=max_size.min(alternatives.len()) {
            let mut row = vec![0_u64; alternatives.len() + 1];
            for (first, count) in alternatives.iter().enumerate().rev() {
                let with_first = counts[size - 1][first + 1].saturating_mul(*count as u64);
                row[first] = row[first + 1].saturating_add(with_first);
            }
            if row[0] > limit {
                return None;
            }
            counts.push(row);
        }
        Some(Selections { alternatives: alternatives.to_vec(), counts })
    }

    /// The number of selections of each size, starting with 0.
    pub(super) fn counts(&self) -> impl Iterator<Item = u64> {
        self.counts.iter().map(|row| row[0])
    }

    /// The selection with this index among those of its size.
    pub(super) fn get(&self, size: usize, mut index: u64) -> Vec<Choice> {
        let mut selected = Vec::with_capacity(size);

        for (target, alternatives) in self.alternatives.iter().enumerate() {
            let Some(remaining) = size.checked_sub(selected.len() + 1) else { break };
            let per_alternative = self.counts[remaining][target + 1];
            let with_target = per_alternative * *alternatives as u64;
            if index < with_target {
                selected.push(Choice { target, alternative: (index / per_alternative) as usize });
                index %= per_alternative;
            } else {
                index -= with_target;
            }
        }
        selected
    }
}
