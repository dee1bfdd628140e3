//! The time that links between nodes need to carry large messages. Their faults are in [`symbolon_engine::faults`].

use std::collections::BTreeMap;

use crate::plan::FaultProfile;

/// A list of directed links, each as the indices of its sender and its receiver.
pub type Links = Vec<(usize, usize)>;

/// Links of limited bandwidth, each with the time until which it is busy.
#[derive(Default)]
pub struct Busy(BTreeMap<(usize, usize), u64>);

impl Busy {
    /// Queues a message on a link, and returns the time until it is transmitted, including the wait for earlier
    /// messages. The time is 0 if the weather sets no bandwidth limit.
    pub fn wait_ms(&mut self, link: (usize, usize), bytes: usize, weather: &FaultProfile, at_ms: u64) -> u64 {
        if weather.bandwidth == 0 {
            return 0;
        }
        let busy = self.0.entry(link).or_default();
        *busy = (*busy).max(at_ms) + (bytes as u64 * 1000).div_ceil(weather.bandwidth * 1024);
        *busy - at_ms
    }
}
