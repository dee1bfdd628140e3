//! The corpus of the coverage-guided search. As in a fuzzer, it keeps the runs that reached new coverage points, and
//! chooses the one from which to derive the next plan.

use super::counts::FingerprintCounts;
use super::{CrashPoint, Exploration};
use crate::rng::KeyedRng;

/// The maximum number of kept runs. A further run replaces the one whose points have become the most common.
const MAX_RUNS: usize = 256;
/// The maximum number of new points that are stored with one run.
const MAX_NEW_POINTS: usize = 16;
/// The number of random points that compete for each branch.
const TOURNAMENT_SIZE: u64 = 8;

/// A run that reached a new coverage point.
pub struct CorpusEntry<P> {
    pub plan: P,
    pub moments: Vec<CrashPoint>,
    /// Points that this run was the first to reach, each with its time. Never empty.
    points: Vec<(u64, u64)>,
    /// How often the search has branched from this run.
    branches: u64,
}

pub struct Corpus<P> {
    runs: Vec<CorpusEntry<P>>,
    /// How many runs reached each point.
    hits: FingerprintCounts,
    points: u64,
}

impl<P> Default for Corpus<P> {
    fn default() -> Self {
        Corpus { runs: Vec::new(), hits: FingerprintCounts::default(), points: 0 }
    }
}

impl<P: Clone> Corpus<P> {
    /// The number of distinct points that were reached.
    pub fn point_count(&self) -> u64 {
        self.points
    }

    /// Counts the points of a run, and keeps the run if any of them is new.
    pub fn record_run(&mut self, plan: &P, exploration: &Exploration, rng: KeyedRng) {
        let mut points: Vec<_> = exploration.points().filter(|(point, _)| self.hits.get(*point) == 0).collect();
        exploration.points().for_each(|(point, _)| self.hits.add(point));
        self.points += points.len() as u64;
        // A world without coverage can still branch from its first run.
        if points.is_empty() && self.runs.is_empty() {
            points.push((0, 0));
        }
        if points.is_empty() {
            return;
        }
        // Shuffle first, so that truncating keeps a random sample of the points.
        points.sort_by_key(|(point, _)| rng.at(*point).to_u64());
        points.truncate(MAX_NEW_POINTS);
        points.shrink_to_fit();
        let entry =
            CorpusEntry { plan: plan.clone(), moments: exploration.crash_points().to_vec(), points, branches: 0 };
        if self.runs.len() < MAX_RUNS {
            return self.runs.push(entry);
        }
        let min_penalty =
            |run: &CorpusEntry<P>| run.points.iter().map(|(point, _)| self.branch_penalty(run, *point)).min();
        let worst = (0..MAX_RUNS).max_by_key(|index| min_penalty(&self.runs[*index]));
        self.runs[worst.unwrap_or(0)] = entry;
    }

    /// Chooses a run to branch from, and the time of one of its points. It prefers rare points, and runs with few
    /// branches.
    pub fn choose_branch_point(&mut self, rng: KeyedRng) -> Option<(&CorpusEntry<P>, u64)> {
        let sample = |number: u64| {
            let index = rng.at(number).at(0).below(self.runs.len() as u64) as usize;
            let run = self.runs.get(index)?;
            let (point, at_ms) = run.points[rng.at(number).at(1).below(run.points.len() as u64) as usize];
            Some((self.branch_penalty(run, point), index, at_ms))
        };
        let (_, index, at_ms) = (0..TOURNAMENT_SIZE).filter_map(sample).min()?;
        self.runs[index].branches += 1;
        Some((&self.runs[index], at_ms))
    }

    /// How unattractive a branch at this point is.
    fn branch_penalty(&self, run: &CorpusEntry<P>, point: u64) -> u64 {
        u64::from(self.hits.get(point)) + run.branches
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(corpus: &mut Corpus<u64>, plan: u64, points: &[u64]) {
        let mut exploration = Exploration::default();
        points.iter().for_each(|point| exploration.record_point(point, *point));
        corpus.record_run(&plan, &exploration, KeyedRng::new(plan, 0));
    }

    #[test]
    fn a_run_is_kept_only_for_a_new_point_and_rare_points_are_preferred() {
        let mut corpus = Corpus::default();
        record(&mut corpus, 0, &[10]);
        record(&mut corpus, 1, &[10, 20]);
        (2..100).for_each(|plan| record(&mut corpus, plan, &[10]));
        assert_eq!((corpus.runs.len(), corpus.point_count()), (2, 2));
        let chosen = corpus.choose_branch_point(KeyedRng::new(0, 0)).map(|(run, at_ms)| (run.plan, at_ms));
        assert_eq!(chosen, Some((1, 20)));
    }

    #[test]
    fn a_full_corpus_replaces_the_run_with_the_most_common_points() {
        let mut corpus = Corpus::default();
        let last = MAX_RUNS as u64;
        (0..last).for_each(|plan| record(&mut corpus, plan, &[plan]));
        record(&mut corpus, last, &[7, last]);
        let plans: Vec<u64> = corpus.runs.iter().map(|run| run.plan).collect();
        assert!(plans.len() == MAX_RUNS && plans.contains(&last) && !plans.contains(&7), "{plans:?}");
    }
}
