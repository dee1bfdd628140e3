//! Evaluates requests against a snapshot of a node, without side effects.

use std::sync::Arc;

use symbolon_core::crypto::Crypto;
use symbolon_core::request::{
    self, AnyQuestion, AnyResponse, Outcome, Question, Work, WorkResult, WorkResults, downcast_answer,
};
use symbolon_core::state::View;
use symbolon_core::time::Now;

use super::jobs;

/// A snapshot of a node's state and clock, used to compute the node's responses. Any resulting changes are discarded.
#[derive(Clone)]
pub(crate) struct Probe {
    pub view: Arc<View>,
    pub now: Now,
    pub crypto: Crypto,
}

impl Probe {
    pub fn new(view: Arc<View>, now: Now, crypto: Crypto) -> Probe {
        Probe { view, now, crypto }
    }

    pub fn now_s(&self) -> u64 {
        self.now.wall.seconds()
    }

    /// A random string that is unique within the run.
    pub(crate) fn unique_string(&self) -> String {
        format!("{:016x}", u64::from_le_bytes(*self.crypto.bytes()))
    }

    /// Calls a function of the core that takes a context.
    pub(crate) fn call_core<T>(&self, read: impl FnOnce(&request::Context<'_>) -> T) -> T {
        read(&request::Context::new(&self.view, WorkResults::none(), self.now, &self.crypto))
    }

    pub(crate) fn evaluate<Q: Question>(&self, question: Q) -> Q::Answer {
        self.evaluate_with(question, &mut jobs::run_job)
    }

    /// Evaluates a request. `outside` performs the work that the node delegates, such as calls to other servers.
    pub(crate) fn evaluate_with<Q: Question>(
        &self,
        question: Q,
        outside: &mut dyn FnMut(Work) -> WorkResult,
    ) -> Q::Answer {
        downcast_answer::<Q>(self.decide(&question, outside))
    }

    fn decide(&self, question: &dyn AnyQuestion, outside: &mut dyn FnMut(Work) -> WorkResult) -> AnyResponse {
        let mut known = WorkResults::default();
        loop {
            let on = request::Context::new(&self.view, &known, self.now, &self.crypto);
            let on = request::Context { confirmed: symbolon_core::testkit::confirmations(), ..on };
            match question.decide_any(&on) {
                Outcome::Done { answer, .. } => return answer,
                Outcome::Missing(wanted, answer) if known.is_not_found(&wanted) => return answer,
                Outcome::Missing(wanted, _) => known.record_not_found(wanted),
                Outcome::Work(Work::Settle(_)) => known.record_result(WorkResult::Settled(true)),
                Outcome::Work(work) => known.record_result(outside(work)),
            }
        }
    }
}
