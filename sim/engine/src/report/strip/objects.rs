//! Finds the object whose difference between the nodes explains a run best.

use std::collections::{BTreeMap, BTreeSet};

use super::{NodeStatus, Period, Strip, group_nodes};
use crate::history::{History, ObjectChange, RunDetails};

/// A node that has a state for all but this much of a period is listed with it. Replication takes about that long.
const MAX_LISTING_DELAY_MS: u64 = 100;

/// A period in which at least two nodes kept different states of an object, whatever the other nodes did.
pub(super) struct ObjectDifference<'a> {
    pub name: &'a str,
    pub period: Period,
    /// Each state, with the nodes that had it during the period.
    pub states: Vec<(String, Vec<usize>)>,
    /// The time for which any nodes differed in the object, over the whole run.
    pub total_ms: u64,
}

/// A period in which no node's state of an object changed.
struct Segment {
    period: Period,
    /// `None` for a node that is not compared.
    states: Vec<Option<String>>,
}

pub(super) fn failure_subjects(history: &History) -> Vec<&str> {
    let subjects = history.failure().into_iter().flat_map(|failure| &failure.about);
    subjects.filter_map(|subject| history.subjects.get(*subject)).map(String::as_str).collect()
}

/// The last difference in a subject of the failure, or else the longest notable difference.
pub(super) fn main_difference<'a>(
    strip: &Strip<'_>,
    objects: &'a BTreeMap<String, Vec<ObjectChange>>,
) -> Option<ObjectDifference<'a>> {
    let subjects = failure_subjects(strip.history);
    let status_changes = strip.phases.windows(2).filter(|pair| pair[0].statuses != pair[1].statuses);
    let status_times: Vec<u64> = status_changes.map(|pair| pair[1].start_ms).collect();

    let candidates = objects.iter().flat_map(|(name, changes)| {
        let periods = differing_periods(&segments(strip, changes, &status_times));
        periods.into_iter().map(move |period| (name.as_str(), period))
    });
    let (name, period) =
        candidates.filter(|(_, period)| strip.is_notable(*period)).max_by_key(|(name, period)| {
            // An object without versions is derived, such as the verdict on a token. That is what a client would notice.
            let is_derived = objects[*name][0].version.is_none();
            (subjects.contains(name).then_some(period.end_ms), period.duration_ms(), is_derived)
        })?;

    let segments = segments(strip, &objects[name], &status_times);
    let states = group_nodes((0..strip.history.nodes.len()).map(|node| lasting_state(&segments, node, period)));
    let differing = segments.iter().filter(|segment| differ(&segment.states));
    let total_ms = differing.map(|segment| segment.period.duration_ms()).sum();
    Some(ObjectDifference { name, period, states, total_ms })
}

fn segments(strip: &Strip<'_>, changes: &[ObjectChange], status_times: &[u64]) -> Vec<Segment> {
    let mut times: Vec<u64> = changes.iter().map(|change| change.at_ms).chain(status_times.iter().copied()).collect();
    times.retain(|at_ms| *at_ms <= strip.end_ms);
    times.sort_unstable();
    times.dedup();

    let mut changes = changes.iter().peekable();
    let mut latest = vec![None; strip.history.nodes.len()];
    let mut known_states = BTreeSet::new();
    let mut newest_state = None;
    let mut segments: Vec<Segment> = Vec::new();
    for start_ms in times {
        let statuses = &strip.phase_at(start_ms).statuses;
        while let Some(change) = changes.next_if(|change| change.at_ms <= start_ms) {
            latest[change.node] = Some(change);
            if statuses[change.node] != NodeStatus::NotReady && known_states.insert((&change.state, change.version)) {
                newest_state = Some(change.state.as_str());
            }
        }

        if let Some(last) = segments.last_mut() {
            last.period.end_ms = start_ms;
        }
        let states = compared_states(&latest, statuses, newest_state);
        segments.push(Segment { period: Period { start_ms, end_ms: strip.end_ms }, states });
    }
    segments
}

/// The object's state on each node, or its version if the states are equal.
fn compared_states(
    latest: &[Option<&ObjectChange>],
    statuses: &[NodeStatus],
    newest_state: Option<&str>,
) -> Vec<Option<String>> {
    let nodes = || latest.iter().zip(statuses);

    // A node that is down serves no outdated data, but it may have a change that the running nodes lack.
    let states = Vec::from_iter(nodes().map(|(change, status)| {
        let state = change.map_or(RunDetails::ABSENT, |change| change.state.as_str());
        (*status != NodeStatus::Down || newest_state == Some(state)).then(|| state.to_owned())
    }));
    if differ(&states) {
        return states;
    }

    let versions = nodes().map(|(change, status)| change.filter(|_| *status != NodeStatus::Down)?.version);
    versions.map(|version| Some(format!("at version {}", version?))).collect()
}

fn differ(states: &[Option<String>]) -> bool {
    let mut compared = states.iter().flatten();
    compared.next().is_some_and(|first| compared.any(|state| state != first))
}

/// For each segment, the longest period up to its end in which two nodes kept different states.
fn differing_periods(segments: &[Segment]) -> Vec<Period> {
    let mut periods = Vec::new();
    // The compared nodes, ordered by the time since which they have had their states.
    let mut nodes: Vec<(usize, u64)> = Vec::new();
    let mut previous: &[Option<String>] = &[];
    for Segment { period, states } in segments {
        let has_changed = |node: usize| previous.get(node) != states.get(node);
        nodes.retain(|(node, _)| !has_changed(*node));
        let changed = (0..states.len()).filter(|node| has_changed(*node) && states[*node].is_some());
        nodes.extend(changed.map(|node| (node, period.start_ms)));

        let first_to_differ = nodes.iter().find(|(node, _)| states[*node] != states[nodes[0].0]);
        periods.extend(first_to_differ.map(|(_, since_ms)| Period { start_ms: *since_ms, end_ms: period.end_ms }));
        previous = states.as_slice();
    }
    periods
}

/// The state that a node had throughout a period, apart from a short delay at either end.
fn lasting_state(segments: &[Segment], node: usize, period: Period) -> Option<String> {
    let delay_ms = MAX_LISTING_DELAY_MS.min(period.duration_ms() / 10);
    let first = segments.partition_point(|segment| segment.period.start_ms <= period.start_ms + delay_ms) - 1;
    let state = &segments[first].states[node];

    let mut covered = segments[first..].iter().take_while(|it| it.period.start_ms + delay_ms < period.end_ms);
    state.clone().filter(|_| covered.all(|segment| segment.states[node] == *state))
}
