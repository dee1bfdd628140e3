//! Exports a run's client operations for independent consistency checkers: Porcupine, Knossos and Elle.

mod jepsen;

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::Value;

use super::{HistoryPosition, Operation};

/// The file format of an exported client history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum Format {
    /// A JSON array of Porcupine operations.
    Porcupine,
    /// A Jepsen history in EDN, for Knossos and Elle.
    Jepsen,
}

impl Format {
    /// The file name extension, without the dot.
    pub fn extension(self) -> &'static str {
        match self {
            Format::Porcupine => "json",
            Format::Jepsen => "edn",
        }
    }
}

/// The index of an operation whose response was recorded before its request. This is a bug in the world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "client operation {0} returns before it is called; pass the current moment to `RunDetails::begin_operation` and \
     `RunDetails::end_operation`"
)]
pub struct ReturnBeforeCall(pub usize);

/// Renders [`RunDetails::operations`](super::RunDetails::operations) as a client history. `nodes` has the nodes' names.
///
/// One operation precedes another only if it returned at an earlier [`HistoryPosition`] than the other was called. An operation
/// without a response remains open until the end of the history. Client IDs are assigned here, so that no client has
/// two open operations.
///
/// # Errors
/// An operation returns before it is called.
pub fn export(operations: &[Operation], nodes: &[String], format: Format) -> Result<String, ReturnBeforeCall> {
    let is_reversed =
        |operation: &Operation| operation.returned.as_ref().is_some_and(|(at, _)| *at < operation.called);
    if let Some(index) = operations.iter().position(is_reversed) {
        return Err(ReturnBeforeCall(index));
    }
    let events = ordered_events(operations, nodes);
    Ok(match format {
        Format::Porcupine => render_porcupine(&events),
        Format::Jepsen => jepsen::render_history(&events),
    })
}

/// The beginning or the end of an operation.
struct OperationEvent<'a> {
    phase: Phase,
    operation: &'a Operation,
    /// The index of the operation in the run.
    index: usize,
    node: &'a str,
    client: usize,
    at_ms: u64,
    /// A logical timestamp: equal for equal moments, and greater for later ones.
    rank: usize,
}

/// At the same moment, calls are ordered before returns, which makes their operations concurrent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Call,
    Return,
    /// The history ends, and the operation has no response.
    Unanswered,
}

/// Returns two events for each operation, in real-time order.
fn ordered_events<'a>(operations: &'a [Operation], nodes: &'a [String]) -> Vec<OperationEvent<'a>> {
    let mut order: Vec<(HistoryPosition, Phase, usize)> = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        order.push((operation.called, Phase::Call, index));
        order.extend(operation.returned.as_ref().map(|(at, _)| (*at, Phase::Return, index)));
    }
    order.sort_unstable();
    let last_ms = order.last().map_or(0, |(at, ..)| at.at_ms);
    let end = HistoryPosition { at_ms: last_ms, entries: usize::MAX, messages: usize::MAX };
    let unanswered = operations.iter().enumerate().filter(|(_, operation)| operation.returned.is_none());
    order.extend(unanswered.map(|(index, _)| (end, Phase::Unanswered, index)));

    let mut clients = vec![0; operations.len()];
    let mut idle: BTreeSet<usize> = BTreeSet::new();
    let (mut client_count, mut rank, mut previous) = (0, 0, None);
    let event = |(at, phase, index): (HistoryPosition, Phase, usize)| {
        rank += usize::from(previous.replace(at).is_some_and(|previous| previous != at));
        if phase == Phase::Call {
            clients[index] = idle.pop_first().unwrap_or(client_count);
            client_count = client_count.max(clients[index] + 1);
        } else {
            idle.insert(clients[index]);
        }
        let operation = &operations[index];
        let node = nodes.get(operation.node).map_or("?", String::as_str);
        OperationEvent { phase, operation, index, node, client: clients[index], at_ms: at.at_ms, rank }
    };
    order.into_iter().map(event).collect()
}

/// The field names are those of `porcupine.Operation`, which Go's JSON decoder matches regardless of case.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PorcupineOperation<'a> {
    client_id: usize,
    call: usize,
    r#return: usize,
    input: &'a Value,
    output: Option<Response<'a>>,
    metadata: Metadata<'a>,
}

/// A model sees only input and output, so this wrapper distinguishes the response `null` from no response.
#[derive(Serialize)]
struct Response<'a> {
    ok: &'a Value,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Metadata<'a> {
    node: &'a str,
    call_ms: u64,
    return_ms: Option<u64>,
}

/// Renders a JSON array with one operation per line, in the order of the calls.
fn render_porcupine(events: &[OperationEvent]) -> String {
    let (calls, ends): (Vec<_>, Vec<_>) = events.iter().partition(|event| event.phase == Phase::Call);
    let mut returns = vec![0; calls.len()];
    ends.iter().for_each(|end| returns[end.index] = end.rank);
    let line = |call: &OperationEvent| {
        let Operation { input, returned, .. } = call.operation;
        let return_ms = returned.as_ref().map(|(at, _)| at.at_ms);
        let operation = PorcupineOperation {
            client_id: call.client,
            call: call.rank,
            r#return: returns[call.index],
            input,
            output: returned.as_ref().map(|(_, ok)| Response { ok }),
            metadata: Metadata { node: call.node, call_ms: call.at_ms, return_ms },
        };
        format!("\n{}", serde_json::to_string(&operation).expect("all keys are strings"))
    };
    format!("[{}\n]\n", calls.into_iter().map(line).collect::<Vec<_>>().join(","))
}
