//! Infers when each node was down or paused, and why, from its own lines and from what its peers saw.

use symbolon_core::replica::Fact;
use symbolon_core::replica::recording::RecordedEvent;
use symbolon_core::state::RecoveryMark;

use super::clocks::{CLOCK_LINE_INTERVAL_MS, MAX_LINE_DELAY_MS};
use super::incident::{Incident, IncidentEvent};

/// A running peer fails to reach a dead node within this many of its own beats, with the default heartbeat.
const DETECTION_INTERVALS: usize = 6;
/// A peer's evidence that a node was alive is ignored this close to the node's return, because clocks are inexact.
const MARGIN_MS: i64 = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OutageCause {
    Crash,
    Stop,
    Pause,
    /// A write failed, and the node started again from its disk.
    DiskFailure,
    /// The node returned with an empty database.
    LostDatabase,
    /// The node returned with an older database: from `symbolon restore` if `is_marked`, or else from a file copy.
    Restore {
        made_ms: i64,
        is_marked: bool,
    },
    /// The node's recording ends, but its peers still reach it.
    Unrecorded,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    pub node: usize,
    pub cause: OutageCause,
    /// The last time at which the node is known to have run.
    pub from_ms: i64,
    /// `None` if the outage lasts beyond the end of the recordings.
    pub to_ms: Option<i64>,
}

/// What the other nodes recorded about one node. Each list is sorted.
struct PeerEvidence {
    heard_ms: Vec<i64>,
    failed_ms: Vec<i64>,
    /// The beats of each other node.
    beats_ms: Vec<Vec<i64>>,
}

/// The outages of all nodes that have a recording, ordered by node and then by time.
pub(super) fn infer(incident: &Incident<'_>) -> Vec<Outage> {
    (0..incident.events.len()).flat_map(|node| infer_for_node(incident, node)).collect()
}

fn infer_for_node(incident: &Incident<'_>, node: usize) -> Vec<Outage> {
    let (events, witnesses) = (&incident.events[node], PeerEvidence::for_node(incident, node));
    let (Some(first), Some(last)) = (events.first(), events.last()) else { return Vec::new() };
    let mut found = Vec::new();
    let mut add = |cause, from_ms, to_ms| found.push(Outage { node, cause, from_ms, to_ms });
    if let Some(from_ms) = witnesses.failing_since(first.at_ms).filter(|_| first.line.is_start()) {
        add(OutageCause::Crash, from_ms, Some(first.at_ms));
    }
    // The time at which the store failed, and whether the node found its database damaged.
    let (mut failed_ms, mut is_unsound, mut digest) = (None, false, None);
    for (at, event) in events.iter().enumerate() {
        let before = &events[at.saturating_sub(1)];
        if event.line.is_start() && at > 0 {
            let (cause, from_ms) = match failed_ms.take() {
                Some(failed_ms) => (OutageCause::DiskFailure, failed_ms),
                None if before.line.what == RecordedEvent::Stopped => (OutageCause::Stop, before.at_ms),
                None => (OutageCause::Crash, witnesses.last_alive(before.at_ms, event.at_ms)),
            };
            let lost = std::mem::take(&mut is_unsound).then_some(OutageCause::LostDatabase);
            add(lost.or(replaced_database(events, at, digest)).unwrap_or(cause), from_ms, Some(event.at_ms));
        } else if let Some(from_ms) = pause_before(before, event, &witnesses).filter(|_| failed_ms.is_none()) {
            add(OutageCause::Pause, from_ms, Some(event.at_ms));
        }
        match &event.line.what {
            RecordedEvent::Fact(Fact::StoreFailed { .. }) => failed_ms = failed_ms.or(Some(event.at_ms)),
            RecordedEvent::Fact(Fact::DigestMismatch) => is_unsound = true,
            RecordedEvent::Recording(head) => digest = Some(&*head.digest),
            RecordedEvent::Digest(changed) => digest = Some(changed),
            _ => {}
        }
    }
    let is_missed = witnesses.failed_ms.last().is_some_and(|failed_ms| *failed_ms > last.at_ms);
    let silent_ms = incident.end_ms - last.at_ms;
    match failed_ms {
        Some(failed_ms) => add(OutageCause::DiskFailure, failed_ms, None),
        None if last.line.what == RecordedEvent::Stopped => add(OutageCause::Stop, last.at_ms, None),
        None if is_missed && silent_ms > CLOCK_LINE_INTERVAL_MS + MAX_LINE_DELAY_MS => {
            add(OutageCause::Crash, witnesses.last_alive(last.at_ms, incident.end_ms), None);
        }
        None if silent_ms > 2 * CLOCK_LINE_INTERVAL_MS + MAX_LINE_DELAY_MS => {
            add(OutageCause::Unrecorded, last.at_ms, None)
        }
        None => {}
    }
    found
}

/// The start of the pause between two lines of one process, if there was one.
fn pause_before(before: &IncidentEvent<'_>, event: &IncidentEvent<'_>, witnesses: &PeerEvidence) -> Option<i64> {
    if let Some(paused_ms) = event.line.paused_ms() {
        return Some((event.at_ms - paused_ms).max(before.at_ms));
    }
    // The monotonic clock stands still while a machine is suspended.
    let gap_ms = event.at_ms - before.at_ms;
    match event.line.elapsed_ms(before.line) {
        Some(elapsed_ms) => (gap_ms - elapsed_ms > MAX_LINE_DELAY_MS).then_some(before.at_ms + elapsed_ms),
        None => event.is_late.then(|| witnesses.last_alive(before.at_ms, event.at_ms)),
    }
}

/// How the database was replaced before the start at `events[start]`. `former` is its digest before the outage.
fn replaced_database(events: &[IncidentEvent<'_>], start: usize, former: Option<&str>) -> Option<OutageCause> {
    let RecordedEvent::Recording(head) = &events[start].line.what else { return None };
    let is_changed = former != Some(&*head.digest);
    let process = events[start + 1..].iter().take_while(|event| !event.line.is_start());
    process.into_iter().find_map(|event| match event.line.fact()? {
        Fact::Booted { cells: 0, .. } | Fact::Unconfirmed { cause: RecoveryMark::Lost, .. } if is_changed => {
            Some(OutageCause::LostDatabase)
        }
        Fact::RestoredFromBackup { made, .. } => {
            let made_ms = i64::try_from(made.0).unwrap_or(i64::MAX).saturating_sub(event.offset_ms);
            Some(OutageCause::Restore { made_ms, is_marked: true })
        }
        Fact::Restored { .. } if is_changed => {
            let had_digest = |earlier: &&IncidentEvent<'_>| match &earlier.line.what {
                RecordedEvent::Digest(digest) => *digest == head.digest,
                RecordedEvent::Recording(earlier) => earlier.digest == head.digest,
                _ => false,
            };
            // A change is recorded at the same time as its digest, and its step needs a moment to complete.
            let made_ms = events[..start].iter().rfind(had_digest).map_or(0, |earlier| earlier.at_ms + 100);
            Some(OutageCause::Restore { made_ms, is_marked: false })
        }
        _ => None,
    })
}

impl PeerEvidence {
    fn for_node(incident: &Incident<'_>, node: usize) -> PeerEvidence {
        let (mut heard_ms, mut failed_ms) = (Vec::new(), Vec::new());
        let is_node = |id| incident.index_of(id) == Some(node);
        for (at_ms, _, fact) in incident.facts_without_join_failures() {
            match fact {
                Fact::Merged { from, .. } | Fact::Learned { from, .. } if is_node(*from) => heard_ms.push(at_ms),
                Fact::RoundFailed { with, .. } if is_node(*with) => failed_ms.push(at_ms),
                _ => {}
            }
        }
        heard_ms.sort_unstable();
        failed_ms.sort_unstable();
        let beats = |events: &Vec<IncidentEvent<'_>>| {
            events
                .iter()
                .filter(|event| matches!(event.line.what, RecordedEvent::Clocks(_)))
                .map(|event| event.at_ms)
                .collect()
        };
        let others = incident.events.iter().enumerate().filter(|(other, _)| *other != node);
        PeerEvidence { heard_ms, failed_ms, beats_ms: others.map(|(_, events)| beats(events)).collect() }
    }

    /// The last time at which the node is known to have run, in a gap between two of its lines.
    fn last_alive(&self, from_ms: i64, to_ms: i64) -> i64 {
        let failed = self.failed_ms.get(self.failed_ms.partition_point(|at_ms| *at_ms <= from_ms));
        let limit_ms = failed.map_or(to_ms, |failed_ms| to_ms.min(*failed_ms)) - MARGIN_MS;
        let before_limit = |times: &[i64], back: usize| {
            Some(times[times.partition_point(|at_ms| *at_ms < limit_ms).checked_sub(back)?])
        };
        // A node that stopped recording ran for as long as a running peer had no failed round with it.
        let unnoticed = self.beats_ms.iter().filter_map(|beats_ms| before_limit(beats_ms, DETECTION_INTERVALS));
        unnoticed.chain(before_limit(&self.heard_ms, 1)).fold(from_ms, i64::max)
    }

    /// The first of the failed rounds that lead up to `to_ms`, unless the peers reached the node until then.
    fn failing_since(&self, to_ms: i64) -> Option<i64> {
        let earlier = self.failed_ms.iter().rev().skip_while(|at_ms| **at_ms >= to_ms);
        let mut since_ms = None;
        for at_ms in earlier {
            if since_ms.unwrap_or(to_ms) - at_ms > DETECTION_INTERVALS as i64 * CLOCK_LINE_INTERVAL_MS {
                break;
            }
            since_ms = Some(*at_ms);
        }
        since_ms
    }
}
