//! Adds lost, torn and failed disk writes to the explanation of a failure, if they occurred on the nodes involved or
//! concern the same objects.

use std::cmp::Reverse;

use super::FailureExplainer;
use crate::history::{DiskWrite, HistoryEvent, HistoryPosition, Index, WriteOutcome};

/// The maximum number of incidents in an explanation.
const MAX_INCIDENTS: usize = 5;
/// The maximum number of writes that one sentence names.
const MAX_WRITES_PER_SENTENCE: usize = 3;

/// Writes of one node that ended at the same time and in the same way.
struct WriteIncident<'a> {
    node: usize,
    at: HistoryPosition,
    outcome: WriteOutcome,
    writes: Vec<&'a DiskWrite>,
}

impl FailureExplainer<'_> {
    /// Adds the incidents that are about the subjects of the failure, and then the latest ones on its nodes.
    pub(super) fn add_write_incidents(&mut self, writes: &[DiskWrite]) {
        let mut incidents = group_incidents(writes, self.end);
        let is_on_subject =
            |incident: &WriteIncident<'_>| incident.writes.iter().any(|write| self.is_relevant_write(write));
        let is_on_node = |incident: &WriteIncident<'_>| self.nodes.is_empty() || self.nodes.contains(&incident.node);
        incidents.retain(|incident| is_on_subject(incident) || is_on_node(incident));
        incidents.sort_by_key(|incident| Reverse((is_on_subject(incident), incident.at)));
        incidents.truncate(MAX_INCIDENTS);
        incidents.sort_by_key(|incident| incident.at);
        incidents.iter().for_each(|incident| self.add_incident(incident));
    }

    fn is_relevant_write(&self, write: &DiskWrite) -> bool {
        write.about.iter().any(|subject| self.subjects.contains(subject))
    }

    fn add_incident(&mut self, incident: &WriteIncident<'_>) {
        let (crash, count) = (self.causing_crash(incident), incident.writes.len());
        let writes = |kind: &str| if count == 1 { format!("a {kind}write") } else { format!("{count} {kind}writes") };
        let event = match (incident.outcome, crash) {
            (WriteOutcome::Lost, Some(_)) => format!("the crash loses {}", writes("pending ")),
            (WriteOutcome::Torn, _) => format!("the crash tears {}", writes("")),
            (WriteOutcome::Failed, _) => format!("the disk rejects {}", writes("")),
            _ => format!("the disk silently loses {}", writes("")),
        };
        let description =
            format!("{}: {event}: {}.", self.history.node(incident.node), self.describe_contents(incident));
        // The sentence follows the one about the crash, and otherwise precedes the entry that was recorded next.
        let at = match crash {
            Some(crash) => (self.history.entries[crash].at_ms, crash + 1),
            None => (incident.at.at_ms, incident.at.entries),
        };
        self.add_sentence(at, 0, &description).entries.extend(crash);
    }

    /// The entry of the crash that caused an incident. A world may record the writes before or after that entry.
    fn causing_crash(&self, incident: &WriteIncident<'_>) -> Option<Index> {
        let is_crash = |index: &Index| {
            let entry = self.history.entries.get(*index);
            entry.is_some_and(|entry| entry.kind == HistoryEvent::Down && entry.node == Some(incident.node))
        };
        let next = incident.at.entries;
        let earlier = (0..next).rev().take_while(|index| self.history.entries[*index].at_ms == incident.at.at_ms);
        let is_simultaneous = |index: &Index| self.history.entries[*index].at_ms <= incident.at.at_ms;
        Some(next).filter(is_crash).filter(is_simultaneous).or_else(|| earlier.into_iter().find(is_crash))
    }

    /// Names the contents of the writes, in order. Those about the subjects of the failure are the last to be omitted.
    fn describe_contents(&self, incident: &WriteIncident<'_>) -> String {
        let mut distinct: Vec<(usize, &DiskWrite)> = Vec::new();
        for write in &incident.writes {
            if distinct.iter().all(|(_, other)| other.what != write.what) {
                distinct.push((distinct.len(), write));
            }
        }
        distinct.sort_by_key(|(_, write)| !self.is_relevant_write(write));
        let omitted = distinct.split_off(distinct.len().min(MAX_WRITES_PER_SENTENCE)).len();
        distinct.sort_by_key(|(index, _)| *index);
        let named: Vec<&str> = distinct.iter().map(|(_, write)| write.what.as_str()).collect();
        let more = if omitted == 0 { String::new() } else { format!("; and {omitted} more") };
        named.join("; ") + &more
    }
}

/// Groups the writes that ended before the entry `end` without becoming durable.
fn group_incidents(writes: &[DiskWrite], end: Index) -> Vec<WriteIncident<'_>> {
    let mut incidents: Vec<WriteIncident<'_>> = Vec::new();
    for write in writes {
        let Some((at, outcome)) = write.ended else { continue };
        if outcome == WriteOutcome::Durable || at.entries > end {
            continue;
        }
        let latest = incidents.iter_mut().rfind(|incident| incident.node == write.node);
        match latest.filter(|latest| latest.at.at_ms == at.at_ms && latest.outcome == outcome) {
            Some(latest) => latest.writes.push(write),
            None => incidents.push(WriteIncident { node: write.node, at, outcome, writes: vec![write] }),
        }
    }
    incidents
}
