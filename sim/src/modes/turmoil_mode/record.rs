//! Records a run's events in order: maintains the trace hash, and queues the events for the checks.

use std::sync::{Arc, Mutex, PoisonError};

use symbolon_core::replica::{Fact, Row};
use symbolon_core::state::View;
use symbolon_core::time::Wall;

use super::capture::TrafficEvent;
use super::taps::TapEvent;
use crate::history::WriteOutcome;
use crate::modes::TraceStep;
use crate::observation::{DiskContinuity, PeerChannel};

/// The number of bytes at the end of a frame that are hashed. They are part of its signature, which depends on all
/// other bytes.
const FRAME_TAIL_BYTES: usize = 64;

pub(super) enum TraceEvent {
    Booted { view: Arc<View>, disk: DiskContinuity },
    Ended,
    Wrote(Vec<Row>),
    Persisted(Vec<Row>),
    // A batch is durable, but the store failed or crashed before it could acknowledge that.
    PersistedUnacknowledged(Vec<Row>),
    // The oldest pending write has ended. Only the recorder reads this event and the next two.
    WriteEnded(WriteOutcome),
    WritesFailed,
    Torn(Row),
    // The progress of an attack on the replica link, for the history.
    LinkAttack(&'static str),
    // SQLite contradicts the simulated disk. The entry has no time of its own.
    StorageViolation(String),
    Published { before: Arc<View>, after: Arc<View>, wall: Wall },
    Sent(Vec<u8>),
    Returned { frame: Vec<u8>, request: Vec<u8>, peer: usize, requested_ms: u64 },
    // A query between members or its response, which is not gossip.
    Query(Vec<u8>),
    // A frame was refused: the response to it was not a frame.
    Refused,
    Logged(Fact),
    // The node accepted a frame or connection from another node, or from an attacker with that node's identity.
    Admitted { from: usize, asked_ms: u64, channel: PeerChannel },
    // The node notified an app that a session has ended.
    LogoutSent { app: String, token: String },
    Secrets(Vec<[u8; 32]>),
    // Captured only if the run has a history.
    Traffic(TrafficEvent),
    Tap(TapEvent),
}

pub(super) struct TraceEntry {
    pub at_ms: u64,
    pub node: usize,
    pub what: TraceEvent,
}

pub(super) struct TraceLog(Mutex<TraceState>);

struct TraceState {
    hasher: blake3::Hasher,
    unchecked: Vec<TraceEntry>,
    /// Every step of the run's trace, if steps are kept.
    steps: Option<Vec<TraceStep>>,
}

impl TraceLog {
    /// An empty record. With `recording`, it keeps every step of the hash.
    pub(super) fn new(recording: bool) -> TraceLog {
        let (hasher, steps) = (blake3::Hasher::new(), recording.then(Vec::new));
        TraceLog(Mutex::new(TraceState { hasher, unchecked: Vec::new(), steps }))
    }

    /// Every step of the run's trace, if steps are kept.
    pub(super) fn steps(&self) -> Vec<TraceStep> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).steps.clone().unwrap_or_default()
    }

    pub(super) fn add(&self, at_ms: u64, node: usize, what: TraceEvent) {
        let mut inner = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match &what {
            TraceEvent::Logged(fact) => inner.hash_bytes(at_ms, node, format!("{fact:?}").as_bytes()),
            TraceEvent::Sent(frame) | TraceEvent::Returned { frame, .. } | TraceEvent::Query(frame) => {
                inner.hash_bytes(at_ms, node, frame_tail(frame))
            }
            TraceEvent::Ended => inner.hash_bytes(at_ms, node, b"ended"),
            TraceEvent::Refused => inner.hash_bytes(at_ms, node, b"refused"),
            TraceEvent::LogoutSent { app, .. } => inner.hash_bytes(at_ms, node, app.as_bytes()),
            TraceEvent::Booted { .. }
            | TraceEvent::Wrote(_)
            | TraceEvent::Persisted(_)
            | TraceEvent::PersistedUnacknowledged(_)
            | TraceEvent::Published { .. } => {}
            TraceEvent::Secrets(_)
            | TraceEvent::LinkAttack(_)
            | TraceEvent::StorageViolation(_)
            | TraceEvent::Admitted { .. }
            | TraceEvent::Tap(_) => {}
            TraceEvent::WriteEnded(_) | TraceEvent::WritesFailed | TraceEvent::Torn(_) | TraceEvent::Traffic(_) => {}
        }
        inner.unchecked.push(TraceEntry { at_ms, node, what });
    }

    /// Adds bytes to the hash of the run, without passing them to the checks.
    pub(super) fn hash_bytes(&self, at_ms: u64, node: usize, what: &[u8]) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).hash_bytes(at_ms, node, what);
    }

    /// Adds a forged frame to the hash of the run, under a node whose process did not send it.
    pub(super) fn hash_frame(&self, at_ms: u64, node: usize, frame: &[u8]) {
        self.hash_bytes(at_ms, node, frame_tail(frame));
    }

    /// Takes out the events that the checks have not seen yet.
    pub(super) fn take_unchecked(&self) -> Vec<TraceEntry> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner).unchecked)
    }

    /// Whether an event requires a new sample of the faults. Traffic is recorded only for the history, and must not
    /// affect the checks.
    pub(super) fn has_unchecked(&self) -> bool {
        let record = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        record.unchecked.iter().any(|entry| !matches!(entry.what, TraceEvent::Traffic(_) | TraceEvent::Tap(_)))
    }

    pub(super) fn hash(&self) -> [u8; 32] {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner).hasher.finalize().as_bytes()
    }
}

fn frame_tail(frame: &[u8]) -> &[u8] {
    &frame[frame.len().saturating_sub(FRAME_TAIL_BYTES)..]
}

impl TraceState {
    fn hash_bytes(&mut self, at_ms: u64, node: usize, what: &[u8]) {
        self.hasher.update(&at_ms.to_le_bytes());
        self.hasher.update(&(node as u64).to_le_bytes());
        self.hasher.update(&(what.len() as u64).to_le_bytes());
        self.hasher.update(what);
        if let Some(steps) = &mut self.steps {
            let words = std::str::from_utf8(what).map_or_else(|_| "frame".to_owned(), str::to_owned);
            let what = format!("{}.{:03} n{} {words}", at_ms / 1000, at_ms % 1000, node + 1);
            steps.push(TraceStep { what, hash: *self.hasher.finalize().as_bytes() });
        }
    }
}
