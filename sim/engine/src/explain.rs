//! Finds the time after which a failure was inevitable. The run is repeated many times with the same plan: each
//! repetition is identical up to some time, and then uses different random numbers for the network, disks and
//! crashes. If every repetition from that time fails, the failure was already inevitable.

use crate::failure::Failure;
use crate::history::{History, Index};
use crate::report::{skipped, timeline};
use crate::world::{Reseed, RunMode, World};

/// How many runs the search may take: at most `points` times `salts`, and a few more to narrow the moment down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExplainBudget {
    /// The maximum number of moments from which the run is repeated.
    pub points: u64,
    /// The number of repetitions of the run from each moment, each with other random numbers.
    pub salts: u64,
}

/// The results of repeating a failed run with other random numbers from one moment on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReseedPoint {
    /// The moment, in the true time of the run.
    pub at_ms: u64,
    /// The number of repetitions that failed in the same way as the original run.
    pub failed: u64,
    /// How many repetitions there were.
    pub of: u64,
}

/// The moment at which a failure became certain, and how it was found.
#[derive(Clone, Debug)]
pub struct Explanation {
    /// How the run failed.
    pub failure: Failure,
    /// The moments that were tried, the earliest first.
    pub points: Vec<ReseedPoint>,
    /// The first moment from which every repetition failed; `None` if some repetition passed from every moment.
    pub certain_ms: Option<u64>,
    /// The last moment before `certain_ms` from which a repetition still passed; `None` if there is none, as when the
    /// plan alone is wrong.
    pub open_ms: Option<u64>,
    /// What happened in the run.
    pub history: Box<History>,
}

impl ExplainBudget {
    /// Enough repetitions to see a difference of one tenth in the rate of failures.
    pub const DEFAULT: ExplainBudget = ExplainBudget { points: 20, salts: 10 };
}

/// Whether two runs of one plan failed in the same way: the same check, at the same node, about the same thing. The first two
/// words of a failure name that thing, such as `token t3`, or the line of an expectation.
fn is_same_failure(one: &Failure, other: &Failure) -> bool {
    let subject = |failure: &Failure| failure.what.split_whitespace().take(2).map(str::to_owned).collect::<Vec<_>>();
    let names_its_subject = one.node.is_some() || one.what.starts_with("line ");
    one.check == other.check && one.node == other.node && (!names_its_subject || subject(one) == subject(other))
}

/// Repeats a failing run from many moments; `None` if the run does not fail.
pub fn explain<W: World>(world: &W, plan: &W::Plan, budget: ExplainBudget) -> Option<Explanation> {
    let verdict = world.run(plan, RunMode::WithHistory);
    let (failure, history) = (verdict.failure?, verdict.history?);
    let repeat = |at_ms: u64| {
        let fails = |salt: &u64| {
            let mode = RunMode::Reseeded(Reseed { at_ms, salt: *salt });
            world.run(plan, mode).failure.is_some_and(|other| is_same_failure(&failure, &other))
        };
        ReseedPoint { at_ms, failed: (1..=budget.salts).filter(fails).count() as u64, of: budget.salts }
    };
    let times = (0..budget.points).map(|n| failure.at_ms * n / budget.points.max(1));
    let mut times = Vec::from_iter(times);
    times.dedup();
    let mut points = sample_points(&times, &repeat);
    bisect(&mut points, failure.at_ms, repeat);
    let certain = first_inevitable_point(&points);
    let certain_ms = certain.map(|index| points[index].at_ms);
    let open_ms = certain.and_then(|index| Some(points[index.checked_sub(1)?].at_ms));
    Some(Explanation { failure, points, certain_ms, open_ms, history })
}

/// Repeats the run from the first and the last of these times, and from those in between only where the number of
/// failures changes. Most failures depend on few random choices, so most times would give the same result.
fn sample_points(times: &[u64], repeat: &impl Fn(u64) -> ReseedPoint) -> Vec<ReseedPoint> {
    let [first_ms, between @ .., last_ms] = times else { return times.iter().copied().map(repeat).collect() };
    let first = repeat(*first_ms);
    let last = repeat(*last_ms);
    [vec![first], sample_between(first, between, last, repeat), vec![last]].concat()
}

fn sample_between(
    before: ReseedPoint,
    times: &[u64],
    after: ReseedPoint,
    repeat: &impl Fn(u64) -> ReseedPoint,
) -> Vec<ReseedPoint> {
    if times.is_empty() || before.failed == after.failed {
        return Vec::new();
    }

    let middle = times.len() / 2;
    let point = repeat(times[middle]);
    let earlier = sample_between(before, &times[..middle], point, repeat);
    let later = sample_between(point, &times[middle + 1..], after, repeat);
    [earlier, vec![point], later].concat()
}

/// The first point in time at which every repetition fails, and does so at all later points too.
fn first_inevitable_point(points: &[ReseedPoint]) -> Option<usize> {
    let last_avoidable = points.iter().rposition(|point| point.failed < point.of);
    let first = last_avoidable.map_or(0, |index| index + 1);
    (first < points.len()).then_some(first)
}

/// Bisects the time between the last point at which the failure was avoidable and the first at which it was certain,
/// until the two are close.
fn bisect(points: &mut Vec<ReseedPoint>, end_ms: u64, repeat: impl Fn(u64) -> ReseedPoint) {
    const RESOLUTION_MS: u64 = 20;
    const MAX_BISECTIONS: usize = 8;
    for _ in 0..MAX_BISECTIONS {
        let first = first_inevitable_point(points);
        let high_ms = first.map_or(end_ms, |index| points[index].at_ms);
        let index = first.unwrap_or(points.len());
        let Some(low_ms) = index.checked_sub(1).map(|before| points[before].at_ms) else {
            return;
        };
        if high_ms - low_ms <= RESOLUTION_MS {
            return;
        }
        points.insert(index, repeat(low_ms + (high_ms - low_ms) / 2));
    }
}

impl Explanation {
    /// The entries of the timeline around the moment at which the failure became certain.
    pub fn nearby_entries(&self) -> Vec<Index> {
        const CONTEXT_AFTER_MS: u64 = 5;
        let (Some(certain_ms), Some(open_ms)) = (self.certain_ms, self.open_ms) else {
            return Vec::new();
        };
        let hidden = self.history.redundant_entries();
        let entries = self.history.entries.iter().enumerate();
        let near = entries.filter(|(_, entry)| (open_ms..=certain_ms + CONTEXT_AFTER_MS).contains(&entry.at_ms));
        let near = near.filter(|(_, entry)| {
            timeline::is_shown_by_default(&entry.kind) && skipped::reason(&entry.kind).is_none()
        });
        near.map(|(index, _)| index).filter(|index| !hidden.contains(index)).collect()
    }
}
