//! The strip shows a whole run at a glance: its faults, its requests, which nodes agree, and each convergence time.
//! The debugger page and `replay --svg` use the same facts and the same drawing.

mod agreement;
mod axis;
mod canvas;
mod drawing;
mod objects;
mod steps;
mod summary;

pub(super) use self::agreement::NodeStatus;
use self::agreement::{Disagreement, Phase};
use self::axis::TimeAxis;
pub(super) use self::drawing::Picture;
use self::objects::ObjectDifference;
use self::steps::{Fault, Request};
use crate::history::{Convergence, History, HistoryEvent, RunDetails};

pub(super) const STYLE: &str = include_str!("strip/strip.css");

/// A shorter difference is ordinary replication delay. The limit is lower while a fault can explain the difference.
const MIN_NOTABLE_MS: u64 = 3000;
const MIN_NOTABLE_DURING_FAULT_MS: u64 = 250;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Period {
    start_ms: u64,
    end_ms: u64,
}

impl Period {
    fn duration_ms(self) -> u64 {
        self.end_ms.saturating_sub(self.start_ms)
    }

    fn overlap_ms(self, other: Period) -> u64 {
        self.end_ms.min(other.end_ms).saturating_sub(self.start_ms.max(other.start_ms))
    }

    fn touches(self, other: Period) -> bool {
        self.start_ms <= other.end_ms && other.start_ms <= self.end_ms
    }
}

/// The facts that a strip shows.
pub(crate) struct Strip<'a> {
    history: &'a History,
    end_ms: u64,
    /// Whether the strip ends early, because the run exceeded the limits of its history.
    is_truncated: bool,
    /// The phases of the whole history, which may continue after `end_ms`. The first starts at 0.
    pub(super) phases: Vec<Phase>,
    faults: Vec<Fault>,
    requests: Vec<Request>,
    convergence: &'a [Convergence],
    /// The notable disagreements.
    disagreements: Vec<Disagreement>,
    /// The difference in an object that explains the run best.
    difference: Option<ObjectDifference<'a>>,
}

impl<'a> Strip<'a> {
    pub(crate) fn new(history: &'a History, details: &'a RunDetails) -> Strip<'a> {
        let observations = &details.observations;
        let end_ms = shown_end_ms(history).min(observations.truncated_ms.unwrap_or(u64::MAX));
        let mut strip = Strip {
            history,
            end_ms,
            is_truncated: history.left_out > 0 || observations.truncated_ms.is_some(),
            phases: agreement::phases(history, &observations.digests),
            faults: steps::faults(history, &observations.faults, end_ms),
            requests: steps::requests(history),
            convergence: &observations.convergence,
            disagreements: Vec::new(),
            difference: None,
        };

        let disagreements = agreement::disagreements(&strip.timed_phases());
        strip.disagreements = disagreements.into_iter().filter(|one| strip.is_notable(one.period)).collect();
        strip.difference = objects::main_difference(&strip, &observations.objects);
        strip
    }

    /// The names of the objects that the failure is about, or else of the object that the summary describes.
    pub(super) fn main_objects(&self) -> Vec<&'a str> {
        let mut names = objects::failure_subjects(self.history);
        if names.is_empty() {
            names.extend(self.difference.as_ref().map(|difference| difference.name));
        }
        names
    }

    /// A moment within the difference that the summary describes, away from the label in its middle.
    pub(super) fn main_moment_ms(&self) -> Option<u64> {
        let of_object = self.difference.as_ref().map(|difference| difference.period);
        let period = of_object.or(self.longest_disagreement().map(|longest| longest.period))?;
        Some(period.start_ms + period.duration_ms() * 7 / 8)
    }

    pub(super) fn axis(&self) -> TimeAxis {
        let faults = self.faults.iter().map(|fault| fault.period);
        let periods = faults.chain(self.disagreements.iter().map(|disagreement| disagreement.period));
        let bounds = periods.flat_map(|period| [period.start_ms, period.end_ms]);
        TimeAxis::new(bounds.chain(self.requests.iter().map(|request| request.at_ms)).collect(), self.end_ms)
    }

    /// The phases up to the end of the strip, each with its period.
    fn timed_phases(&self) -> Vec<(Period, &Phase)> {
        let shown = &self.phases[..self.phases.partition_point(|phase| phase.start_ms <= self.end_ms)];
        let ends = shown.iter().skip(1).map(|next| next.start_ms).chain([self.end_ms]);
        shown.iter().zip(ends).map(|(phase, end_ms)| (Period { start_ms: phase.start_ms, end_ms }, phase)).collect()
    }

    fn phase_at(&self, at_ms: u64) -> &Phase {
        &self.phases[self.phases.partition_point(|phase| phase.start_ms <= at_ms) - 1]
    }

    /// Whether a phase is part of a notable disagreement.
    fn is_disagreement(&self, phase: &Phase) -> bool {
        let started = self.disagreements.partition_point(|one| one.period.start_ms <= phase.start_ms);
        self.disagreements[..started].last().is_some_and(|one| phase.start_ms < one.period.end_ms)
    }

    fn longest_disagreement(&self) -> Option<&Disagreement> {
        self.disagreements.iter().max_by_key(|disagreement| disagreement.period.duration_ms())
    }

    /// Whether a period is long, or lasts until the end of a fault or until the failure.
    fn is_notable(&self, period: Period) -> bool {
        let mut faults =
            self.faults.iter().map(|fault| fault.period).filter(|fault| fault.touches(period)).peekable();
        let minimum_ms = if faults.peek().is_some() { MIN_NOTABLE_DURING_FAULT_MS } else { MIN_NOTABLE_MS };

        period.duration_ms() >= minimum_ms
            || faults.any(|fault| fault.end_ms <= period.end_ms)
            || (period.end_ms == self.end_ms && self.history.failure().is_some())
    }
}

/// A run may idle for a long time after its final check. The strip shows just enough of that to see the agreement.
fn shown_end_ms(history: &History) -> u64 {
    let final_check = history.entries.iter().rfind(|entry| matches!(entry.kind, HistoryEvent::Converged { .. }));
    match (history.failure(), final_check) {
        (Some(failure), _) => failure.at_ms,
        (None, Some(check)) => history.end_ms().min(check.at_ms + check.at_ms / 10),
        (None, None) => history.end_ms(),
    }
}

/// Groups nodes by their values, in the order of each group's first node. Nodes without a value are omitted.
fn group_nodes<T: PartialEq>(values: impl Iterator<Item = Option<T>>) -> Vec<(T, Vec<usize>)> {
    let mut groups: Vec<(T, Vec<usize>)> = Vec::new();
    for (node, value) in values.enumerate() {
        let Some(value) = value else { continue };
        match groups.iter_mut().find(|(known, _)| *known == value) {
            Some((_, nodes)) => nodes.push(node),
            None => groups.push((value, vec![node])),
        }
    }
    groups
}
