//! Counts the cases that a check has judged, and those that an event exempted.

use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct Samples {
    verdicts: u64,
    exemptions: BTreeMap<&'static str, u64>,
}

impl Samples {
    /// Counts a case that the check judges.
    pub(crate) fn add_verdict(&mut self) {
        self.verdicts += 1;
    }

    /// Counts a case under the first of these events that has happened. Returns true if none has, so that the check
    /// must judge the case.
    pub(crate) fn judges<const N: usize>(&mut self, events: [(&'static str, bool); N]) -> bool {
        let exemption = events.into_iter().find(|(_, has_happened)| *has_happened);
        match exemption {
            Some((event, _)) => *self.exemptions.entry(event).or_default() += 1,
            None => self.add_verdict(),
        }
        exemption.is_none()
    }

    pub(crate) fn verdicts(&self) -> u64 {
        self.verdicts
    }

    pub(crate) fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.exemptions.iter().map(|(event, count)| (*event, *count)).collect()
    }
}
