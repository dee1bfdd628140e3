//! Attaches the form that the current task handles to the requests that the task passes to the core.

use std::sync::{Arc, OnceLock};

use symbolon_core::request::{AlreadySubmitted, AnyResponse, Context, Outcome, Submission, WorkResults};
use zeroize::Zeroizing;

use super::App;

tokio::task_local! {
    static CURRENT: Arc<ActiveSubmission>;
}

/// A form whose handler is running.
pub(crate) struct ActiveSubmission {
    pub(crate) submission: Submission,
    /// Whether the form's changes are recorded, so that other nodes refuse it.
    is_recorded: bool,
    /// Unset until the core has either applied or recognized the form.
    result: OnceLock<SubmissionResult>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SubmissionResult {
    /// This request has made a change.
    Applied,
    /// An earlier request made the form's changes.
    Repeated,
}

impl ActiveSubmission {
    pub(crate) fn new(submission: Submission, is_recorded: bool) -> Arc<ActiveSubmission> {
        Arc::new(ActiveSubmission { submission, is_recorded, result: OnceLock::new() })
    }

    /// The form that the current task handles. Tasks that its handler spawns have none.
    pub(crate) fn current() -> Option<Arc<ActiveSubmission>> {
        CURRENT.try_with(Arc::clone).ok()
    }

    /// Like [`ActiveSubmission::current`], if that form is recorded.
    pub(super) fn current_recorded() -> Option<Arc<ActiveSubmission>> {
        ActiveSubmission::current().filter(|form| form.is_recorded)
    }

    /// Runs the form's handler.
    pub(crate) fn scope<F: Future>(self: Arc<Self>, handler: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, handler)
    }

    pub(crate) fn result(&self) -> Option<SubmissionResult> {
        self.result.get().copied()
    }

    /// Decides one of the form's requests. If the form is a repeat, the answer is [`AlreadySubmitted`].
    pub(super) fn decide(
        &self,
        on: &Context<'_>,
        decide: impl FnOnce(&Context<'_>) -> Outcome<AnyResponse>,
    ) -> Outcome<AnyResponse> {
        if self.result() == Some(SubmissionResult::Applied) {
            return decide(&on.for_submission(&self.submission));
        }
        let outcome = self.submission.decide_once(on, decide);
        outcome.map(|answer| answer.unwrap_or_else(|repeat| Box::new(repeat) as AnyResponse))
    }

    /// Notes the replica's response to a request that [`ActiveSubmission::decide`] has decided.
    pub(super) fn observe(&self, answer: &AnyResponse, has_changed: bool) -> Result<(), AlreadySubmitted> {
        if answer.is::<AlreadySubmitted>() {
            self.result.get_or_init(|| SubmissionResult::Repeated);
            return Err(AlreadySubmitted);
        }
        if has_changed {
            self.result.get_or_init(|| SubmissionResult::Applied);
        }
        Ok(())
    }
}

impl App {
    /// [`Context::idempotent_bytes`], for a secret that a handler needs before it makes its request.
    pub(crate) fn idempotent_secret(&self, purpose: &'static str, subject: &str) -> Zeroizing<[u8; 32]> {
        let view = self.handle.view();
        let form = ActiveSubmission::current_recorded();
        let on = Context::new(&view, WorkResults::none(), self.clock.now(), &self.crypto);
        Context { submission: form.as_ref().map(|form| &form.submission), ..on }.idempotent_bytes(purpose, subject)
    }
}
