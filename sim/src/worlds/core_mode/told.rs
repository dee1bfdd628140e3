//! Reports the events of core mode to its recorder, if it has one. Nothing here changes the run.

use super::world::CoreWorld;
use crate::history::{MOST, Opener, Place, Recorder};

impl CoreWorld<'_> {
    pub(super) fn record(&mut self) {
        let keys = self.nodes.iter().map(|node| &node.keys);
        let opener = self.nodes.first().map(|node| Opener::new(node.envelope.clone(), &node.crypto, keys));
        let names = self.nodes.iter().map(|node| node.config.name.clone()).collect();
        let ids = self.nodes.iter().map(|node| node.keys.node()).collect();
        self.run.recorder = Some(Box::new(Recorder::new(names, ids, opener)));
    }

    pub(super) fn told(&mut self, tell: impl FnOnce(&mut Recorder)) {
        if let Some(recorder) = &mut self.run.recorder {
            tell(recorder);
        }
    }

    pub(super) fn told_sent(&mut self, from: usize, to: usize, frame: &[u8], answers: Option<Place>) -> Place {
        self.run.recorder.as_mut().map_or(MOST, |recorder| recorder.sent(from, to, frame, answers))
    }

    pub(super) fn told_again(&mut self, message: Place, to: usize) -> Place {
        self.run.recorder.as_mut().map_or(MOST, |recorder| recorder.again(message, to))
    }

    pub(super) fn told_clock(&mut self, node: usize, jumped: bool) {
        let at_ms = self.at_ms;
        let Some(recorder) = &mut self.run.recorder else {
            return;
        };
        let wall = self.nodes[node].now(at_ms).wall.0;
        let offset_ms = wall as i64 - self.run.conditions.calendar_ms(at_ms) as i64;
        recorder.clock(node, offset_ms, jumped);
    }
}
