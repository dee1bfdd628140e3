//! What a world can report for the strip and the grid of objects, beyond the entries of its history. All of it is
//! optional: the strip falls back on the entries.

use std::collections::BTreeMap;

use super::{HistoryPosition, MAX_ENTRIES, RunDetails};

#[derive(Clone, Debug, Default)]
pub(crate) struct Observations {
    pub digests: Vec<DigestChange>,
    /// The changes of each object, by its name.
    pub objects: BTreeMap<String, Vec<ObjectChange>>,
    pub faults: Vec<FaultPeriod>,
    pub convergence: Vec<Convergence>,
    /// The time of the first digest or object change that exceeded [`MAX_ENTRIES`].
    pub truncated_ms: Option<u64>,
    change_count: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct DigestChange {
    pub at_ms: u64,
    pub node: usize,
    pub digest: [u8; 32],
}

#[derive(Clone, Debug)]
pub(crate) struct ObjectChange {
    pub at_ms: u64,
    pub node: usize,
    pub state: String,
    pub version: Option<usize>,
}

#[derive(Clone, Debug)]
pub(crate) struct FaultPeriod {
    pub node: usize,
    pub start: HistoryPosition,
    pub end_ms: Option<u64>,
    key: String,
}

#[derive(Clone, Debug)]
pub(crate) struct Convergence {
    pub fault_end_ms: u64,
    pub elapsed_ms: u64,
    pub text: String,
}

impl Observations {
    /// Counts a change. Returns false if there is no room for it.
    fn reserve(&mut self, at_ms: u64) -> bool {
        self.change_count += 1;
        if self.change_count > MAX_ENTRIES {
            self.truncated_ms.get_or_insert(at_ms);
        }
        self.truncated_ms.is_none()
    }
}

impl RunDetails {
    /// The state of an object that a node does not have, which is also its state until another is recorded.
    pub const ABSENT: &'static str = "absent";

    /// Records the digest of a node's replicated state. A world whose states can change without a history entry
    /// should report every change here.
    pub fn record_digest(&mut self, node: usize, at_ms: u64, digest: [u8; 32]) {
        if self.observations.reserve(at_ms) {
            self.observations.digests.push(DigestChange { at_ms, node, digest });
        }
    }

    /// Records an object's state on a node, unless it is unchanged. `state` completes "the object is …", and `version`
    /// distinguishes contents that have the same state. A failure opens on the object whose name is its subject.
    pub fn set_object(&mut self, node: usize, at_ms: u64, name: &str, state: &str, version: Option<usize>) {
        let observations = &mut self.observations;
        let latest = observations.objects.get(name).and_then(|all| all.iter().rfind(|change| change.node == node));
        let is_unchanged = latest.is_some_and(|change| change.state == state && change.version == version);

        if !is_unchanged && observations.reserve(at_ms) {
            let change = ObjectChange { at_ms, node, state: state.to_owned(), version };
            observations.objects.entry(name.to_owned()).or_default().push(change);
        }
    }

    /// Records which faults a node has now, by arbitrary keys. This gives a duration to the steps whose end has no
    /// history entry, such as a slow disk.
    pub fn set_faults(&mut self, node: usize, at: HistoryPosition, mut keys: Vec<String>) {
        let periods = &mut self.observations.faults;
        for period in periods.iter_mut().filter(|period| period.node == node && period.end_ms.is_none()) {
            match keys.iter().position(|key| *key == period.key) {
                Some(index) => drop(keys.remove(index)),
                None => period.end_ms = Some(at.at_ms),
            }
        }

        periods.extend(keys.into_iter().map(|key| FaultPeriod { node, start: at, end_ms: None, key }));
    }

    /// Records a fault's convergence time. `text` is its line in the timeline, as in
    /// `convergence after the heal: 0.182 s`.
    pub fn record_convergence(&mut self, fault_end_ms: u64, elapsed_ms: u64, text: String) {
        self.observations.convergence.push(Convergence { fault_end_ms, elapsed_ms, text });
    }
}
