//! The invariant `webhooks`: after the faults, the receiver has an event for each audit entry that the cluster still
//! has, and that both its author's filter and the final one select. Every request is signed, and requests with the
//! same ID have the same body. In scenarios that ask for it, no request ignores a `Retry-After`, and no settled event
//! is repeated.

use symbolon_core::state::View;
use symbolon_core::wire::audit_copy::AuditKey;

use crate::checks::{Evidence, Invariant, OnlyIn, Violation};
use crate::environment::receivers::host_of;
use crate::workload::integrations::is_selected;
use crate::workload::model::Model;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "webhooks",
    statement: "A webhook receiver gets a correctly signed event for each selected audit entry.",
    evidence: Evidence::Mutant("failed-event-dropped"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("a server task sends the webhooks")),
};

/// Checks the requests that the receivers have processed since the last call.
pub(crate) fn check_requests(model: &Model) -> Result<(), Violation> {
    match model.integrations.receivers.state().violation.take() {
        Some((node, problem)) => Err(INVARIANT.violation(problem).on(node)),
        None => Ok(()),
    }
}

pub(super) fn find_missing_event(model: &Model, view: &View, log: &[AuditKey]) -> Option<Violation> {
    let receivers = model.integrations.receivers.state();
    view.webhooks().filter(|webhook| !webhook.is_paused).find_map(|webhook| {
        let host = host_of(&webhook.url);
        // A procedure's receiver has no keys, and may reject events.
        let bodies = &receivers.webhooks.get(host).filter(|it| !it.keys.is_empty())?.bodies;
        let (_, entry) = model.integrations.events.get(host)?.iter().find(|(key, entry)| {
            // A filter from a concurrent edit can arrive between a failed attempt and its retry.
            is_selected(&webhook, entry)
                && log.iter().any(|it| it.1 == key.1)
                && entry.entry_id.as_ref().is_some_and(|id| !bodies.contains_key(id))
        })?;
        let author = entry.origin_name.as_deref().unwrap_or_default();
        Some(INVARIANT.violation(format!("{host} has not received the event of {} on {author}", entry.action)))
    })
}
