//! Models the time that links between nodes need to transmit large messages. Link faults are in
//! [`symbolon_engine::faults`].

use std::collections::BTreeMap;

use crate::plan::FaultProfile;

/// Links of limited bandwidth, each with the time until which it is busy.
#[derive(Default)]
pub(crate) struct LinkQueues(BTreeMap<(usize, usize), u64>);

impl LinkQueues {
    /// Queues a message and returns the time until it is transmitted, including the wait for earlier messages.
    /// Returns 0 if the fault profile has no bandwidth limit.
    pub(crate) fn wait_ms(&mut self, link: (usize, usize), bytes: usize, profile: &FaultProfile, at_ms: u64) -> u64 {
        if profile.bandwidth == 0 {
            return 0;
        }
        let busy = self.0.entry(link).or_default();
        *busy = (*busy).max(at_ms) + (bytes as u64 * 1000).div_ceil(profile.bandwidth * 1024);
        *busy - at_ms
    }
}
