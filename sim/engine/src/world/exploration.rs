//! Types for coverage-guided search: the coverage that a simulated run reports, and the point at which a new run
//! branches from it.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::Verdict;
use crate::rng::KeyedRng;

/// The maximum number of coverage points of one run. Later points are ignored.
const MAX_COVERAGE_POINTS: usize = 1 << 14;

/// The maximum number of crash points of one run. Later ones are ignored.
const MAX_CRASH_POINTS: usize = 1 << 12;

/// A run with the coverage points that it reached, and the moments at which a crash is most likely to do harm.
///
/// A world starts from `Exploration::default()`, records into it during the run, and sets the verdict at the end.
#[derive(Clone, Debug, Default)]
pub struct Exploration {
    /// The result of the run, equal to that of [`RunMode::Plain`](crate::RunMode::Plain).
    pub verdict: Verdict,
    points: BTreeMap<u64, u64>,
    crash_points: Vec<CrashPoint>,
}

/// The time at which a node wrote to its disk or sent a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CrashPoint {
    /// The true time.
    pub at_ms: u64,
    /// The index of the node.
    pub node: usize,
    /// Whether the node wrote to its disk. Otherwise it sent a message.
    pub is_write: bool,
}

impl Exploration {
    /// Derives coverage from a verdict alone: each rare situation, with the order of magnitude of its count.
    pub fn from_verdict(verdict: Verdict) -> Exploration {
        let mut exploration = Exploration::default();
        for (name, times) in
            verdict.reached.iter().filter(|(name, times)| *times > 0 && !name.starts_with(super::FAULTS_PREFIX))
        {
            exploration.record_point((name, times.ilog2()), 0);
        }
        Exploration { verdict, ..exploration }
    }

    /// Records that the run reached a coverage point. Only the first time counts.
    ///
    /// A point describes a kind of situation, such as `("restart", role)`. It should contain no time, node index or
    /// unbounded counter: if every run reaches a new point, coverage no longer distinguishes runs.
    pub fn record_point(&mut self, point: impl Hash, at_ms: u64) {
        if self.points.len() < MAX_COVERAGE_POINTS {
            self.points.entry(fingerprint(point)).or_insert(at_ms);
        }
    }

    /// Records that a node began a write to its disk.
    pub fn record_write(&mut self, node: usize, at_ms: u64) {
        self.add_crash_point(CrashPoint { at_ms, node, is_write: true });
    }

    /// Records that a node sent a message.
    pub fn record_send(&mut self, node: usize, at_ms: u64) {
        self.add_crash_point(CrashPoint { at_ms, node, is_write: false });
    }

    fn add_crash_point(&mut self, moment: CrashPoint) {
        if self.crash_points.len() < MAX_CRASH_POINTS && self.crash_points.last() != Some(&moment) {
            self.crash_points.push(moment);
        }
    }

    /// The fingerprint of each coverage point, with the time at which the run first reached it.
    pub fn points(&self) -> impl Iterator<Item = (u64, u64)> {
        self.points.iter().map(|(point, at_ms)| (*point, *at_ms))
    }

    /// The writes and sends, in the order in which they were recorded.
    pub fn crash_points(&self) -> &[CrashPoint] {
        &self.crash_points
    }
}

/// A run that the search kept, and the time at which a new run should depart from it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Branch<'a, P> {
    /// The plan of the run.
    pub plan: &'a P,
    /// The time at which the run reached the rare coverage point for which it was chosen. A plan that is unchanged up
    /// to this time reaches the point again.
    pub at_ms: u64,
    /// The writes and sends of the run.
    pub moments: &'a [CrashPoint],
    /// The source of every random choice of this branch.
    pub rng: KeyedRng,
}

impl<'a, P> Branch<'a, P> {
    /// A branch from the run of `plan`, at `at_ms`.
    pub fn new(plan: &'a P, at_ms: u64, moments: &'a [CrashPoint], rng: KeyedRng) -> Branch<'a, P> {
        Branch { plan, at_ms, moments, rng }
    }

    /// Picks a write or a send at or after [`Branch::at_ms`], most often one of the first few.
    pub fn pick_crash_point(&self, rng: KeyedRng) -> Option<CrashPoint> {
        let later = || self.moments.iter().filter(|moment| moment.at_ms >= self.at_ms);
        let window = (later().count() as u64).min(2 << rng.at(0).below(9));
        later().nth(rng.at(1).below(window) as usize).copied()
    }
}

/// What is known about a plan before it runs: its features, and an estimate of its cost.
#[derive(Clone, Debug)]
pub struct PlanOutline {
    pub(crate) features: Vec<u64>,
    pub(crate) cost: u64,
}

impl PlanOutline {
    /// An outline without features. `cost` estimates the CPU time of a run, in any unit that all plans share.
    pub fn new(cost: u64) -> PlanOutline {
        PlanOutline { features: Vec::new(), cost: cost.max(1) }
    }

    /// Adds a feature, such as a kind of step or a pair of steps on one object. Duplicates count once.
    pub fn add(&mut self, feature: impl Hash) {
        self.features.push(fingerprint(feature));
    }
}

/// A fast 64-bit hash of a value, without a random key.
pub fn fingerprint(value: impl Hash) -> u64 {
    let mut hasher = Fingerprint(0);
    value.hash(&mut hasher);
    hasher.finish()
}

struct Fingerprint(u64);

impl Hasher for Fingerprint {
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.write_u64(u64::from_le_bytes(word));
        }
    }

    fn write_u64(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(23) ^ word).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }

    fn finish(&self) -> u64 {
        KeyedRng::new(self.0, 0).to_u64()
    }
}
