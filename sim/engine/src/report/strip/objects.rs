//! Finds the object whose difference between the nodes explains a run best.

use std::collections::BTreeMap;

use super::{NodeStatus, Period, Strip, group_nodes};
use crate::history::{History, ObjectChange, RunDetails};

/// Each state of an object, with the nodes on which it has that state.
type StateGroups = Vec<(String, Vec<usize>)>;

/// A period in which running nodes differed in an object, and always in the same way.
pub(super) struct ObjectDifference<'a> {
    pub name: &'a str,
    pub period: Period,
    pub states: StateGroups,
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

    let all = objects.iter().flat_map(|(name, changes)| differences(strip, name, changes, &status_times));
    all.filter(|difference| strip.is_notable(difference.period)).max_by_key(|difference| {
        let ObjectDifference { name, period, .. } = difference;
        // An object without versions is derived, such as the verdict on a token. That is what a client would notice.
        let is_derived = objects[*name][0].version.is_none();
        (subjects.contains(name).then_some(period.end_ms), period.duration_ms(), is_derived)
    })
}

fn differences<'a>(
    strip: &Strip<'_>,
    name: &'a str,
    changes: &[ObjectChange],
    status_times: &[u64],
) -> Vec<ObjectDifference<'a>> {
    let mut times: Vec<u64> = changes.iter().map(|change| change.at_ms).chain(status_times.iter().copied()).collect();
    times.retain(|at_ms| *at_ms <= strip.end_ms);
    times.sort_unstable();
    times.dedup();

    let mut changes = changes.iter().peekable();
    let mut latest = vec![None; strip.history.nodes.len()];
    let mut periods: Vec<ObjectDifference<'a>> = Vec::new();
    for start_ms in times {
        while let Some(change) = changes.next_if(|change| change.at_ms <= start_ms) {
            latest[change.node] = Some(change);
        }

        let states = group_states(&latest, &strip.phase_at(start_ms).statuses);
        match periods.last_mut() {
            Some(last) if last.states == states => continue,
            Some(last) => last.period.end_ms = start_ms,
            None => {}
        }
        periods.push(ObjectDifference { name, period: Period { start_ms, end_ms: strip.end_ms }, states });
    }

    periods.retain(|period| period.states.len() > 1);
    periods
}

/// Groups the running nodes by the object's state, or by its version if the states are equal.
fn group_states(latest: &[Option<&ObjectChange>], statuses: &[NodeStatus]) -> StateGroups {
    let running =
        latest.iter().zip(statuses).map(|(change, status)| (*status != NodeStatus::Down).then_some(*change));

    let states =
        group_nodes(running.clone().map(|node| Some(node?.map_or(RunDetails::ABSENT, |it| it.state.as_str()))));
    if states.len() > 1 {
        return states.into_iter().map(|(state, nodes)| (state.to_owned(), nodes)).collect();
    }

    let versions = group_nodes(running.map(|node| node.flatten()?.version));
    versions.into_iter().map(|(version, nodes)| (format!("at version {version}"), nodes)).collect()
}
