//! Wraps a request to the replica to detect whether its changes are a revocation, which the replication receipt needs
//! to know. The wrapper also attaches the request's details for the audit log and the form that causes it, and reports
//! whether it has started slow work.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use symbolon_base::runtime::task;
use symbolon_base::telemetry::RequestId;
use symbolon_core::request::{self, AnyQuestion, AnyResponse, AuditDetails, Context, Outcome, Receipt, SubjectParts};
use symbolon_core::state::{View, WriteKind};

use super::submission::ActiveSubmission;
use crate::node_name::name_or_id;

/// Reports whether the latest decision on the wrapped request was a revocation, or overrode a wildcard.
#[derive(Clone, Default)]
pub(crate) struct RevocationProbe(Arc<Classification>);

#[derive(Default)]
struct Classification {
    is_revocation: AtomicBool,
    overrides_wildcard: AtomicBool,
}

impl RevocationProbe {
    pub(crate) fn is_revocation(&self) -> bool {
        self.0.is_revocation.load(Ordering::Relaxed)
    }

    /// The sorted names of the peers that may still apply a wildcard's rule to a host that the request added.
    pub(crate) fn wildcard_nodes(&self, view: &View, receipt: &Receipt) -> Vec<String> {
        if !self.0.overrides_wildcard.load(Ordering::Relaxed) {
            return Vec::new();
        }

        let pending = view.pinned.keys().filter(|peer| !receipt.held_by.contains(peer));
        let mut names = Vec::from_iter(pending.map(|peer| name_or_id(view, *peer).to_string()));
        names.sort_unstable();
        names
    }
}

pub(crate) fn wrap_request(
    question: Box<dyn AnyQuestion>,
    probe: RevocationProbe,
    client: Option<IpAddr>,
    is_routine: bool,
    has_slow_work: Arc<AtomicBool>,
    form: Option<Arc<ActiveSubmission>>,
) -> Box<dyn AnyQuestion> {
    let request_id = task::request_id();
    Box::new(ProbedQuestion { question, probe, client, request_id, is_routine, has_slow_work, form })
}

struct ProbedQuestion {
    question: Box<dyn AnyQuestion>,
    probe: RevocationProbe,
    client: Option<IpAddr>,
    request_id: Option<RequestId>,
    is_routine: bool,
    has_slow_work: Arc<AtomicBool>,
    form: Option<Arc<ActiveSubmission>>,
}

// A method with a default must be forwarded too.
#[deny(clippy::missing_trait_methods)]
impl AnyQuestion for ProbedQuestion {
    fn name(&self) -> &'static str {
        self.question.name()
    }

    fn subject(&self) -> String {
        self.question.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.question.subject_parts()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.question.details(before)
    }

    fn write_kind(&self) -> WriteKind {
        self.question.write_kind()
    }

    fn client_address(&self) -> Option<String> {
        self.client.map(|address| address.to_string())
    }

    fn request_id(&self) -> Option<String> {
        self.request_id.map(|id| id.as_str().to_owned())
    }

    fn is_routine(&self) -> bool {
        self.is_routine
    }

    fn decide_any(&self, on: &Context<'_>) -> Outcome<AnyResponse> {
        let outcome = match &self.form {
            Some(form) => form.decide(on, |on| self.question.decide_any(on)),
            None => self.question.decide_any(on),
        };
        self.has_slow_work.fetch_or(matches!(outcome, Outcome::Work(_)), Ordering::Relaxed);
        if let Outcome::Done { changes, .. } = &outcome {
            self.probe.0.is_revocation.store(request::is_revocation(changes, on.state), Ordering::Relaxed);
            self.probe.0.overrides_wildcard.store(request::overrides_wildcard(changes, on.state), Ordering::Relaxed);
        }
        outcome
    }
}
