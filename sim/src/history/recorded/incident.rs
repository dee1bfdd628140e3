//! Merges the event recordings of a real cluster's nodes into one timeline (an incident), and collects the faults
//! that they show.

use std::collections::BTreeMap;

use symbolon_core::crdt::NodeId;
use symbolon_core::replica::Fact;
use symbolon_core::replica::recording::RecordedEvent;

use super::clocks;
use super::file::{MAX_TIME_MS, ParsedLine, Recording};
use super::links::{self, InferredLinkFaults};
use super::outages::{self, Outage};
use crate::plan::MAX_NODES;

/// A new member is admitted before it listens for connections. It is expected to listen within this time.
const JOIN_MS: i64 = 30_000;

/// A line with its corrected time. All times in an incident are Unix milliseconds by the first node's initial clock.
pub(super) struct IncidentEvent<'a> {
    pub at_ms: i64,
    /// How far the node's clock was ahead.
    pub offset_ms: i64,
    /// Whether the `clocks` line that was due before this line is missing or late.
    pub is_late: bool,
    pub line: &'a ParsedLine,
}

/// The events of all nodes, and the faults that were inferred from them.
pub struct Incident<'a> {
    pub(super) recordings: &'a [Recording],
    /// The name and ID of each node: first those with a recording, then the peers that the recordings mention.
    pub(super) nodes: Vec<(String, NodeId)>,
    node_indexes: BTreeMap<NodeId, usize>,
    /// The events of each node that has a recording, in time order.
    pub(super) events: Vec<Vec<IncidentEvent<'a>>>,
    pub(super) begin_ms: i64,
    pub(super) end_ms: i64,
    pub(super) outages: Vec<Outage>,
    pub(super) links: InferredLinkFaults,
}

/// The part of an incident that a report or a scenario covers. Times are Unix milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Window {
    pub from_ms: Option<i64>,
    pub to_ms: Option<i64>,
    /// The longest duration, counted back from the window's end.
    pub last_ms: Option<u64>,
}

impl<'a> Incident<'a> {
    /// Analyzes the recordings of a cluster's nodes.
    pub fn from_recordings(recordings: &'a [Recording]) -> Incident<'a> {
        let (nodes, node_indexes) = index_nodes(recordings);
        let readings = clocks::estimate(recordings, &node_indexes);
        let events: Vec<Vec<IncidentEvent<'a>>> = recordings
            .iter()
            .zip(readings)
            .map(|(recording, readings)| incident_events(recording, &readings))
            .collect();
        let begin_ms = events.iter().filter_map(|events| Some(events.first()?.at_ms)).min().unwrap_or(0);
        let end_ms = events.iter().filter_map(|events| Some(events.last()?.at_ms)).max().unwrap_or(0);
        let (outages, links) = (Vec::new(), InferredLinkFaults::default());
        let mut incident = Incident { recordings, nodes, node_indexes, events, begin_ms, end_ms, outages, links };
        incident.outages = outages::infer(&incident);
        incident.links = links::infer(&incident);
        incident
    }

    pub(super) fn index_of(&self, id: NodeId) -> Option<usize> {
        self.node_indexes.get(&id).copied()
    }

    /// Every fact with its time and its node, ordered by node and then by time.
    pub(super) fn facts(&self) -> impl Iterator<Item = (i64, usize, &'a Fact)> + '_ {
        self.events.iter().enumerate().flat_map(|(node, events)| {
            events.iter().filter_map(move |event| Some((event.at_ms, node, event.line.fact()?)))
        })
    }

    /// Like [`Incident::facts`], but without the rounds that failed because a new member was still starting.
    pub(super) fn facts_without_join_failures(&self) -> impl Iterator<Item = (i64, usize, &'a Fact)> + '_ {
        let mut joined_ms = BTreeMap::new();
        self.facts().filter(move |&(at_ms, node, fact)| {
            match fact {
                Fact::Joined { node: peer } => drop(joined_ms.insert((node, *peer), at_ms)),
                Fact::Merged { from, .. } | Fact::Learned { from, .. } => drop(joined_ms.remove(&(node, *from))),
                Fact::RoundFailed { with, .. } => {
                    let is_new = joined_ms.get(&(node, *with)).is_some_and(|joined_ms| at_ms - joined_ms <= JOIN_MS);
                    return !is_new || self.index_of(*with).is_some_and(|peer| self.has_recording_by(peer, at_ms));
                }
                _ => {}
            }
            true
        })
    }

    /// Whether the node has a recording that begins at or before this time.
    pub(super) fn has_recording_by(&self, node: usize, at_ms: i64) -> bool {
        self.events.get(node).and_then(|events| events.first()).is_some_and(|first| first.at_ms <= at_ms)
    }

    /// The first and last time of a window, or `None` if it is outside the recordings.
    pub(super) fn window_bounds(&self, window: Window) -> Option<(i64, i64)> {
        let to_ms = window.to_ms.map_or(self.end_ms, |to_ms| to_ms.min(self.end_ms));
        let earliest_ms = window.last_ms.map_or(0, |last_ms| to_ms.saturating_sub_unsigned(last_ms));
        let from_ms = window.from_ms.unwrap_or(0).max(earliest_ms).max(self.begin_ms);
        (from_ms <= to_ms).then_some((from_ms, to_ms))
    }

    /// Checks that a window overlaps the recordings.
    ///
    /// # Errors
    /// A message with the period that the recordings cover.
    pub(crate) fn check_window(&self, window: Window) -> Result<(), String> {
        self.window_bounds(window).map(drop).ok_or_else(|| {
            let (begin, end) = (super::format_utc(self.begin_ms), super::format_utc(self.end_ms));
            format!("the selected period is empty; the recordings cover {begin} to {end} UTC")
        })
    }
}

fn incident_events<'a>(recording: &'a Recording, readings: &[clocks::ClockEstimate]) -> Vec<IncidentEvent<'a>> {
    let (mut now_ms, mut previous_offset_ms) = (0, 0);
    let event = |(line, reading): (&'a ParsedLine, &clocks::ClockEstimate)| {
        now_ms = (line.wall_ms() - reading.offset_ms).clamp(now_ms, MAX_TIME_MS);
        // A beat that only seemed late because the clock was stepped is on time by the corrected clock.
        let is_late = reading
            .missed_beat_ms
            .is_some_and(|due_ms| now_ms > due_ms - previous_offset_ms + clocks::MAX_LINE_DELAY_MS);
        previous_offset_ms = reading.offset_ms;
        IncidentEvent { at_ms: now_ms, offset_ms: reading.offset_ms, is_late, line }
    };
    recording.lines.iter().zip(readings).map(event).collect()
}

/// The nodes, and the index of each ID. Peers without a recording are added up to the size limit of a scenario.
fn index_nodes(recordings: &[Recording]) -> (Vec<(String, NodeId)>, BTreeMap<NodeId, usize>) {
    let mut nodes: Vec<_> = recordings.iter().map(|one| (one.header.name.clone(), one.header.node)).collect();
    let ids = recordings.iter().enumerate().flat_map(|(index, one)| one.ids().map(move |id| (id, index)));
    let mut node_indexes: BTreeMap<NodeId, usize> = ids.collect();
    for line in recordings.iter().flat_map(|one| &one.lines) {
        let (peers, name) = match &line.what {
            RecordedEvent::Clocks(clocks) => (clocks.keys().copied().collect(), None),
            RecordedEvent::Fact(Fact::PeerLost { peer, name, .. } | Fact::PeerBack { peer, name, .. }) => {
                (vec![*peer], Some(name))
            }
            RecordedEvent::Fact(Fact::RoundFailed { with: peer, .. } | Fact::Merged { from: peer, .. }) => {
                (vec![*peer], None)
            }
            _ => continue,
        };
        for peer in peers {
            if !node_indexes.contains_key(&peer) && nodes.len() < MAX_NODES {
                node_indexes.insert(peer, nodes.len());
                nodes.push((peer.to_string().chars().take(8).collect(), peer));
            }
            if let Some((name, index)) = name.zip(node_indexes.get(&peer).filter(|index| **index >= recordings.len()))
            {
                nodes[*index].0 = name.to_string();
            }
        }
    }
    (nodes, node_indexes)
}
