//! Links between nodes: their faults, and the time that they need to carry large messages.

use std::collections::BTreeMap;

use crate::plan::Weather;

/// A list of directed links, each as the indices of its sender and its receiver.
pub type Links = Vec<(usize, usize)>;

/// All links from and to a node, in a run with this many nodes.
pub fn links_of(node: usize, nodes: usize) -> Links {
    (0..nodes).filter(|other| *other != node).flat_map(|other| [(node, other), (other, node)]).collect()
}

/// Links with faults, each with the number of its faults. A link works again when the last of them has ended.
#[derive(Default)]
pub struct Faulty(BTreeMap<(usize, usize), u32>);

impl Faulty {
    /// Adds one fault to each of these links.
    pub fn add(&mut self, links: &[(usize, usize)]) {
        links.iter().for_each(|link| *self.0.entry(*link).or_default() += 1);
    }

    /// Removes one fault from each of these links.
    pub fn remove(&mut self, links: &[(usize, usize)]) {
        for link in links {
            let times = self.0.remove(link).unwrap_or(0);
            if times > 1 {
                self.0.insert(*link, times - 1);
            }
        }
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    pub fn has(&self, link: (usize, usize)) -> bool {
        self.0.contains_key(&link)
    }

    /// Whether a link from or to this node has a fault.
    pub fn touches(&self, node: usize) -> bool {
        self.0.keys().any(|(from, to)| *from == node || *to == node)
    }
}

/// Links of limited bandwidth, each with the time until which it is busy.
#[derive(Default)]
pub struct Busy(BTreeMap<(usize, usize), u64>);

impl Busy {
    /// Queues a message on a link, and returns the time until it is transmitted, including the wait for earlier
    /// messages. The time is 0 if the weather sets no bandwidth limit.
    pub fn wait_ms(&mut self, link: (usize, usize), bytes: usize, weather: &Weather, at_ms: u64) -> u64 {
        if weather.bandwidth == 0 {
            return 0;
        }
        let busy = self.0.entry(link).or_default();
        *busy = (*busy).max(at_ms) + (bytes as u64 * 1000).div_ceil(weather.bandwidth * 1024);
        *busy - at_ms
    }
}
