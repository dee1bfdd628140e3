//! Sends the plan's calls from the client host and processes their responses.

use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;

use super::caller::{HttpCaller, error_status};
use super::event_loop::TurmoilWorld;
use crate::client::CallResult;
use crate::client::http::TimeoutError;
use crate::runner::{Nodes, responses};

/// The responses that the client host has received, each with its call number.
pub(super) type Inbox = Arc<Mutex<Vec<(u64, Result<CallResult>)>>>;

/// A node's incarnation and its number of pauses. If both are unchanged, the node ran without a break.
pub(super) type Uptime = (u64, u64);

/// Whether a call failed without a response: it timed out, or its connection failed.
pub(super) fn is_transport_error(error: &anyhow::Error) -> bool {
    error
        .chain()
        .any(|cause| cause.is::<TimeoutError>() || cause.is::<hyper::Error>() || cause.is::<std::io::Error>())
}

impl TurmoilWorld {
    /// Calls a node from the client host.
    pub(super) fn send<F>(&mut self, node: usize, number: u64, job: impl FnOnce(HttpCaller) -> F)
    where
        F: Future<Output = Result<CallResult>> + Send + 'static,
    {
        let (answers, job) = (self.answers.clone(), job(self.callers[node].clone()));
        self.call_uptimes.insert(number, (node, self.uptime(node)));
        self.client_host.spawn(async move {
            let answer = job.await;
            answers.lock().unwrap_or_else(PoisonError::into_inner).push((number, answer));
        });
    }

    fn uptime(&self, node: usize) -> Uptime {
        (self.incarnation(node), self.pauses[node].count())
    }

    /// Processes the responses that the client host has received.
    pub(super) fn process_responses(&mut self) {
        let answers = std::mem::take(&mut *self.answers.lock().unwrap_or_else(PoisonError::into_inner));
        for (number, answer) in answers {
            let Some((node, uptime)) = self.call_uptimes.remove(&number) else { continue };
            // Answers may go into the run's hash, because everything random in them comes from the seed.
            let text = answer.as_ref().map_or_else(|error| format!("{error:#}"), |result| format!("{result:?}"));
            self.record.hash_bytes(self.at_ms, node, text.as_bytes());
            let is_answered = answer.as_ref().map_or_else(|error| error_status(error).is_some(), |_| true);
            self.answered += u64::from(is_answered && self.run.open.contains_key(&number));
            if answer.as_ref().is_err_and(|error| error.is::<TimeoutError>()) {
                self.on_timeout(node, number, uptime);
            }
            if answer.as_ref().is_err_and(is_transport_error) {
                self.with_recorder(|recorder| recorder.operation_abandoned(number));
            }
            responses::handle_result(self, number, answer.map_err(|error| format!("{error:#}")));
        }
    }

    /// Passes a call that timed out to the checks, unless the node exited, was asked to stop, or was paused meanwhile.
    fn on_timeout(&mut self, node: usize, number: u64, uptime: Uptime) {
        let Some(open) = self.run.open.get(&number) else { return };
        if !self.is_active(node) || uptime != self.uptime(node) {
            return;
        }

        let faults = self.run.conditions.periods(node);
        if let Err(violation) = self.monitor.timelines[node].check_timeout(faults, self.at_ms, &open.verb.title()) {
            self.run.checks.record_violation(self.at_ms, violation.on(node));
        }
    }
}
