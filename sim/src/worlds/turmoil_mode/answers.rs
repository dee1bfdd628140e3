//! Sends the calls of the plan from the desk, the simulated host of all callers, and takes in the answers.

use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;

use super::caller::{HttpCaller, status};
use super::world::TurmoilWorld;
use crate::checks::Failure;
use crate::worlds::client::http::Silence;
use crate::worlds::stage::answers;
use crate::worlds::{Heard, Nodes};

/// The name of the check that fails when a running node leaves a call unanswered.
const ANSWERS: &str = "answers";

/// The answers that have come back to the desk, each with the number of its call.
pub(super) type Inbox = Arc<Mutex<Vec<(u64, Result<Heard>)>>>;

/// A node's incarnation and its number of pauses. If both are unchanged, the node ran without a break.
pub(super) type Uptime = (u64, u64);

/// Whether a call failed without a response: it timed out, or its connection failed.
pub(super) fn is_transport_error(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| cause.is::<Silence>() || cause.is::<hyper::Error>() || cause.is::<std::io::Error>())
}

impl TurmoilWorld {
    /// Calls a node from the desk, the simulated host of all callers.
    pub(super) fn send<F>(&mut self, node: usize, number: u64, job: impl FnOnce(HttpCaller) -> F)
    where
        F: Future<Output = Result<Heard>> + Send + 'static,
    {
        let (answers, job) = (self.answers.clone(), job(self.callers[node].clone()));
        self.lives.insert(number, (node, self.life(node)));
        self.desk.begin(async move {
            let answer = job.await;
            answers.lock().unwrap_or_else(PoisonError::into_inner).push((number, answer));
        });
    }

    fn life(&self, node: usize) -> Uptime {
        (self.incarnation(node), self.pauses[node].count())
    }

    /// Handles the answers that have arrived at the desk, the simulated host of all callers.
    pub(super) fn take_answers(&mut self) {
        let answers = std::mem::take(&mut *self.answers.lock().unwrap_or_else(PoisonError::into_inner));
        for (number, answer) in answers {
            let Some((node, life)) = self.lives.remove(&number) else { continue };
            // Answers may go into the run's hash, because everything random in them comes from the seed.
            let words = answer.as_ref().map_or_else(|error| format!("{error:#}"), |heard| format!("{heard:?}"));
            self.record.tell(self.at_ms, node, words.as_bytes());
            let is_answered = answer.as_ref().map_or_else(|error| status(error).is_some(), |_| true);
            self.answered += u64::from(is_answered && self.run.open.contains_key(&number));
            if answer.as_ref().is_err_and(|error| error.is::<Silence>()) {
                self.unanswered(node, number, life);
            }
            if answer.as_ref().is_err_and(is_transport_error) {
                self.told(|recorder| recorder.operation_abandoned(number));
            }
            answers::answered(self, number, answer.map_err(|error| format!("{error:#}")));
        }
    }

    /// Handles a call that nobody answered. This is a failure, unless the node has ended, was asked to end, or was
    /// paused meanwhile.
    fn unanswered(&mut self, node: usize, number: u64, life: Uptime) {
        let Some(open) = self.run.open.get(&number) else { return };
        if self.stays(node) && life == self.life(node) {
            let what = format!("no response to the request: {}", open.verb.title());
            self.run.checks.fail(Failure { check: ANSWERS, at_ms: self.at_ms, node: Some(node), what });
        }
    }
}
