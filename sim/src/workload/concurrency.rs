//! Recognizes the verdicts that depend on concurrent requests, so that reports can count them separately.

use std::collections::BTreeSet;

use super::credential::{Condition, Credential};
use super::knowledge::DeliveryStatus;
use super::model::{EventStatus, Model, delivery_status};

impl Model {
    /// Whether, of the other requests that issue, revoke or suspend the credential that `request` presents, two ran
    /// without certain knowledge of each other.
    pub(crate) fn has_concurrent_history(&self, credential: &Credential, request: usize) -> bool {
        let revocations = credential.scopes.iter().filter_map(|scope| self.revocations.get(scope)).flatten();
        let mut events = BTreeSet::from_iter(revocations.map(|(event, _)| *event));
        events.insert(credential.event);
        self.collect_writes(&credential.condition, &mut events);
        events.retain(|event| *event != request && self.events[*event].status != EventStatus::NoEffect);

        // Events are numbered as they begin, so they are sequential if each has seen its predecessor.
        let mut pairs = events.iter().zip(events.iter().skip(1));
        pairs.any(|(earlier, later)| delivery_status(&self.events[*later].seen, *earlier) != DeliveryStatus::Yes)
    }

    fn collect_writes(&self, condition: &Condition, events: &mut BTreeSet<usize>) {
        match condition {
            Condition::Fact(fact) | Condition::Recent(fact, _) | Condition::Repeated(fact) => {
                events.extend(self.writes.get(fact).into_iter().flatten().map(|(event, _)| *event));
            }
            Condition::Not(inner) => self.collect_writes(inner, events),
            Condition::And(parts) => parts.iter().for_each(|part| self.collect_writes(part, events)),
            Condition::Valid(credential) => self.collect_writes(&credential.condition, events),
            Condition::Constant(_) | Condition::Received(_) | Condition::FactorConflict(_) => {}
        }
    }
}
