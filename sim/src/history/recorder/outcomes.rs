//! Adds outcomes to the rows of requests. A request's write is recorded before its response is known, so this happens
//! when the history is complete.

use std::collections::BTreeMap;

use symbolon_engine::report::describe;

use crate::history::{History, HistoryEvent, Index};

/// A successful response gets its own row if it follows the request's write by more than this.
pub(super) const MAX_PROMPT_RESPONSE_MS: u64 = 100;

/// The errors of operations that are not rejections, each with its outcome.
const OTHER_OUTCOMES: [(&str, &str); 5] = [
    ("the node stopped during the operation", "outcome unknown, the node stopped before it responded"),
    ("no response", "outcome unknown, no response"),
    ("no email arrives", "completed, but no email arrived"),
    ("no email is sent", "completed, but no email was sent"),
    ("no user is signed out", "completed, but no user was signed out"),
];

/// `requests` contains the steps that sent a request, and whether each received a response.
pub(super) fn add_outcomes(history: &mut History, requests: &BTreeMap<Index, bool>) {
    let mut responses = BTreeMap::new();
    for (index, entry) in history.entries.iter().enumerate() {
        if let HistoryEvent::Answer { step: Some(step), .. } | HistoryEvent::Vain { step, .. } = entry.kind {
            responses.entry(step).or_insert(index);
        }
    }
    let mut pending_since = BTreeMap::new();
    for index in 0..history.entries.len() {
        let time = describe::timestamp(history, history.entries[index].at_ms);
        let kind = &mut history.entries[index].kind;
        match kind {
            HistoryEvent::Changed { what, step: Some(step), routine } if !*routine => {
                let Some(is_answered) = requests.get(step) else { continue };
                match responses.get(step) {
                    Some(response) if *response < index => *routine = true,
                    Some(_) => {
                        // Equal rows are folded into one, which has the time of the last.
                        pending_since.insert(*step, time);
                        *what += ": sent, response pending";
                    }
                    None => *what += if *is_answered { ": ok" } else { ": outcome unknown, no response" },
                }
            }
            HistoryEvent::Answer { what, step: Some(step) } | HistoryEvent::Vain { what, step, .. } => {
                if let Some(time) = pending_since.remove(step) {
                    what.insert_str(0, &format!("response to {time}, "));
                }
            }
            _ => {}
        }
        if let HistoryEvent::Vain { what, why, step } = kind
            && let Some(outcome) = other_outcome(why).filter(|_| requests.contains_key(step))
        {
            *kind = HistoryEvent::Answer { what: format!("{what}: {outcome}"), step: Some(*step) };
        }
    }
}

/// The outcome of an operation that failed for this reason. `None` if the node rejected it.
fn other_outcome(reason: &str) -> Option<&str> {
    let is_outcome = ["stopped at ", "not sent, "].iter().any(|prefix| reason.starts_with(prefix));
    let known = || OTHER_OUTCOMES.iter().find(|(error, _)| reason.ends_with(error)).map(|(_, outcome)| *outcome);
    // The HTTP client starts a transport error with the request, as in "GET /readyz on n1: …".
    // A name in the path can contain a space.
    let is_transport_error =
        reason.split_once(' ').is_some_and(|(_, rest)| rest.starts_with('/') && rest.contains(" on "));
    let failed = is_transport_error.then_some("outcome unknown, the connection failed");
    is_outcome.then_some(reason).or_else(known).or(failed)
}
