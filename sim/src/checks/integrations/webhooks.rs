//! The invariant `webhooks`: after the faults, the receiver has an event for each audit entry that the cluster still
//! has, and that both its author's filter and the final one select. Every request is signed, and requests with the
//! same ID have the same body. In scenarios that ask for it, no request ignores a `Retry-After`, and no settled event
//! is repeated.

use symbolon_core::state::View;
use symbolon_core::wire::audit_copy::AuditKey;

use crate::checks::{Evidence, Invariant, OnlyIn, Violation};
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
    let problem = model.integrations.find_missing_event(view, |key| log.iter().any(|it| it.1 == key.1))?;
    Some(INVARIANT.violation(problem))
}
