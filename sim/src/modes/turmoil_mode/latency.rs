//! Gives the links between nodes the latencies of core mode. Turmoil's own distribution is exponential, so most of
//! its values lie near the minimum. Each link therefore gets a fixed latency, which is sampled again after every use.

use std::net::IpAddr;
use std::time::Duration;

use turmoil::Sim;

use super::network_faults::NetworkFaults;

pub(super) struct LinkLatencies {
    /// The address of each node.
    addresses: Vec<IpAddr>,
}

impl LinkLatencies {
    /// Samples the first latency of each link between these nodes.
    pub(super) fn new(sim: &Sim<'_>, network: &NetworkFaults, nodes: &[String]) -> LinkLatencies {
        let latencies = LinkLatencies { addresses: nodes.iter().map(|node| sim.lookup(node.as_str())).collect() };
        for one in 0..nodes.len() {
            for other in one + 1..nodes.len() {
                latencies.resample(sim, network, (one, other), 0);
            }
        }
        latencies
    }

    /// Samples a new latency for each link with a segment in flight. That segment keeps its arrival time.
    pub(super) fn resample_busy_links(&self, sim: &Sim<'_>, network: &NetworkFaults, at_ms: u64) {
        let mut busy = Vec::new();
        sim.links(|links| {
            for mut link in links {
                if link.next().is_some() {
                    let (one, other) = link.pair();
                    busy.extend(self.node_at(one).zip(self.node_at(other)));
                }
            }
        });

        for pair in busy {
            self.resample(sim, network, pair, at_ms);
        }
    }

    fn resample(&self, sim: &Sim<'_>, network: &NetworkFaults, pair: (usize, usize), at_ms: u64) {
        // A segment without latency is never in flight, so its link would keep that latency permanently.
        let latency = Duration::from_millis(network.sample_latency_ms(pair, at_ms).max(1));
        sim.set_link_latency(self.addresses[pair.0], self.addresses[pair.1], latency);
    }

    fn node_at(&self, address: IpAddr) -> Option<usize> {
        self.addresses.iter().position(|other| *other == address)
    }
}
