//! Captures the traffic between nodes for the history of a run. Capturing never waits, spawns or draws a random number,
//! so it cannot change a run. If no history is recorded, events are not even constructed.

use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::sync::{Arc, Weak};

use symbolon_core::fault::Reject;

use super::clock::true_ms;
use super::record::{TraceEvent, TraceLog};

thread_local! {
    /// The record of the run on this thread, if that run has a history.
    static TRACE_LOG: RefCell<Weak<TraceLog>> = const { RefCell::new(Weak::new()) };
    static EXCHANGE_COUNTER: Cell<u64> = const { Cell::new(0) };
}

/// Identifies a request and its reply within a run.
pub(super) type ExchangeId = u64;
/// One direction of a TCP connection: the address of the writer, and that of the reader.
pub(super) type StreamId = (SocketAddr, SocketAddr);

pub(super) enum TrafficEvent {
    /// A node begins an exchange on a link.
    Requested {
        id: ExchangeId,
        link: (usize, usize),
        frame: Vec<u8>,
    },
    /// The network begins a second exchange with a copy of a request.
    Duplicated {
        id: ExchangeId,
        original: ExchangeId,
    },
    /// The request has passed the injected faults, and the HTTP client or the replica link sends these bytes.
    Dispatched {
        id: ExchangeId,
        frame: Vec<u8>,
        corrupt: bool,
    },
    Finished {
        id: ExchangeId,
        outcome: ExchangeOutcome,
    },
    Accepted(StreamId),
    Written(StreamId, Vec<u8>),
    Read(StreamId, usize),
    LinkChanged {
        link: (usize, usize),
        is_cut: bool,
    },
}

/// The end of an exchange, as the requesting node observes it.
pub(super) enum ExchangeOutcome {
    Replied {
        corrupt: bool,
    },
    /// The peer responded with an error status.
    Refused(Option<Reject>),
    /// The reply did not prove the link secret.
    ReplyRefused(Reject),
    /// The connection was refused or reset.
    Disconnected,
    /// An injected fault dropped the request or its reply, or the exchange timed out.
    Dropped,
    /// The sender's transport has given up on the peer.
    Discarded,
}

/// Begins a run on this thread. Its traffic is added to `record`, if there is one.
pub(super) fn begin_capture(record: Option<&Arc<TraceLog>>) {
    TRACE_LOG.set(record.map(Arc::downgrade).unwrap_or_default());
    EXCHANGE_COUNTER.set(0);
}

pub(super) fn next_exchange() -> ExchangeId {
    EXCHANGE_COUNTER.replace(EXCHANGE_COUNTER.get() + 1)
}

/// Captures an event on a simulated host.
pub(super) fn emit(event: impl FnOnce() -> TrafficEvent) {
    if let Some(record) = TRACE_LOG.with_borrow(Weak::upgrade) {
        append_event(&record, true_ms(), event());
    }
}

/// Captures an event between two steps of the simulation.
pub(super) fn emit_at(at_ms: u64, event: TrafficEvent) {
    if let Some(record) = TRACE_LOG.with_borrow(Weak::upgrade) {
        append_event(&record, at_ms, event);
    }
}

fn append_event(record: &TraceLog, at_ms: u64, event: TrafficEvent) {
    // Traffic identifies its nodes itself, so the node of the entry is unused.
    record.add(at_ms, 0, TraceEvent::Traffic(event));
}
