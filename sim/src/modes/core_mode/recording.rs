//! Reports the events of core mode to its recorder, if it has one. Nothing here changes the run.

use super::event_loop::CoreWorld;
use crate::history::{FrameDecoder, Index, MAX_ENTRIES, Recorder};

impl CoreWorld<'_> {
    pub(super) fn start_recording(&mut self) {
        let keys = self.nodes.iter().map(|node| &node.keys);
        let decoder = self.nodes.first().map(|node| FrameDecoder::new(node.envelope.clone(), &node.crypto, keys));
        let names = self.nodes.iter().map(|node| node.config.name.clone()).collect();
        let ids = self.nodes.iter().map(|node| node.keys.node()).collect();
        self.run.recorder = Some(Box::new(Recorder::new(names, ids, decoder)));
    }

    pub(super) fn with_recorder(&mut self, record: impl FnOnce(&mut Recorder)) {
        if let Some(recorder) = &mut self.run.recorder {
            record(recorder);
        }
    }

    pub(super) fn record_sent(&mut self, from: usize, to: usize, frame: &[u8], reply_to: Option<Index>) -> Index {
        self.run.recorder.as_mut().map_or(MAX_ENTRIES, |recorder| recorder.record_send(from, to, frame, reply_to))
    }

    pub(super) fn record_duplicate(&mut self, message: Index, to: usize) -> Index {
        self.run.recorder.as_mut().map_or(MAX_ENTRIES, |recorder| recorder.record_duplicate(message, to))
    }

    pub(super) fn record_clock(&mut self, node: usize, jumped: bool) {
        let at_ms = self.at_ms;
        let Some(recorder) = &mut self.run.recorder else {
            return;
        };
        let wall = self.nodes[node].now(at_ms).wall.0;
        let offset_ms = wall as i64 - self.run.conditions.calendar_ms(at_ms) as i64;
        recorder.record_clock(node, offset_ms, jumped);
    }
}
