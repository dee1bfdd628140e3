//! The faults of the network between nodes. Turmoil applies the sampled latency to every TCP segment, and
//! [`FaultyNet`](super::network::FaultyNet) applies all other faults to whole messages.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use symbolon_engine::Reseed;
use symbolon_engine::faults::LinkFaults;
use symbolon_server::runtime::ports::{Payload, PeerRequest};

use super::network::PORT;
use super::rng::ReseedableRng;
use crate::active_mutant::ActiveMutant;
use crate::environment::conditions::HostFaults;
use crate::modes::abandoned_peers::AbandonedPeers;
use crate::modes::message_faults::{MessageFaults, message_rates, sample_probe_ms};
use crate::modes::message_sampler::{MessageSampler, Transmission, link_rng};
use crate::plan::{DurationRange, FaultProfile, KeyedRng, Plan};

const LINK_STREAM: u64 = 300;
/// The key of a link's latencies. Its messages are numbered from 1.
const LATENCY_RNG_KEY: u64 = 0;
const MAX_CAPTURED_FRAMES: usize = 48;

/// The source of the delays, losses and damage that exchanges between nodes suffer.
pub(super) struct NetworkFaults {
    profile: FaultProfile,
    rng: ReseedableRng,
    nodes: Vec<String>,
    state: Mutex<FaultState>,
}

/// The network state that changes during a run.
#[derive(Default)]
pub(super) struct FaultState {
    /// True once random faults have ended. Latency still applies.
    pub is_healed: bool,
    pub cut: LinkFaults,
    pub clogged: LinkFaults,
    pub hosts: Vec<HostFaults>,
    /// The nodes without a process.
    pub stopped: Vec<usize>,
    /// The links whose receiver refused the latest exchange with 401 or 403.
    pub refusing: BTreeSet<(usize, usize)>,
    pub abandoned: AbandonedPeers,
    /// The links of the gossip requests that their receivers have blocked in the latest step of time.
    pub blocked_requests: Vec<(usize, usize)>,
    pub sampler: MessageSampler,
    captured: VecDeque<Vec<u8>>,
}

impl NetworkFaults {
    pub(super) fn new(plan: &Plan, mutant: Option<ActiveMutant>, reseed: Option<Reseed>) -> NetworkFaults {
        let rng = ReseedableRng { rng: KeyedRng::new(plan.seed, 50).at(LINK_STREAM), reseed };
        let state = FaultState {
            abandoned: AbandonedPeers::new(mutant),
            sampler: MessageSampler::new(plan),
            ..FaultState::default()
        };
        NetworkFaults { profile: plan.faults, rng, nodes: plan.nodes.clone(), state: Mutex::new(state) }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, FaultState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a node begins an exchange, and returns the link of its request.
    pub(super) fn begin_exchange(&self, from: usize, request: &PeerRequest) -> (usize, usize) {
        let to = self.node_at(&request.origin).unwrap_or(from);
        self.state().refusing.remove(&(from, to));
        (from, to)
    }

    /// Samples the faults of a message. Its delay excludes the latency, which turmoil adds.
    pub(super) fn sample_faults(&self, message: Transmission) -> MessageFaults {
        let profile = FaultProfile { latency: DurationRange::default(), ..self.profile };
        let rng = self.rng.at_ms(message.at_ms);
        let state = &mut *self.state();
        state.sampler.sample(message, &profile, &state.hosts, state.is_healed, rng)
    }

    /// Samples the delay of a probe beyond the latency. Returns `None` if the probe gets no answer.
    pub(super) fn sample_probe_delay_ms(&self, from: usize, origin: &str, at_ms: u64) -> Option<u64> {
        let to = self.node_at(origin)?;
        let is_discarded = self.state().abandoned.discards_request((from, to), at_ms);
        if is_discarded || self.blocks_inbound(to) || self.is_clogged((from, to)) || self.is_clogged((to, from)) {
            return None;
        }

        let profile = FaultProfile { latency: DurationRange::default(), ..self.profile };
        sample_probe_ms(&profile, self.state().is_healed, (from, to), at_ms, self.rng.at_ms(at_ms))
    }

    pub(super) fn node_at(&self, origin: &str) -> Option<usize> {
        let (host, _) = host_and_port(origin);
        self.nodes.iter().position(|node| node == host)
    }

    /// Whether the node that had this origin has changed its address since.
    pub(super) fn is_former_address(&self, origin: &str) -> bool {
        let (host, port) = host_and_port(origin);
        self.listener_port(host, port).is_none()
    }

    /// The port to which a peer's connection is forwarded, or `None` for a node's former address. A node always
    /// listens on the same port, so that its clients are unaffected by a change.
    pub(super) fn listener_port(&self, host: &str, port: u16) -> Option<u16> {
        let node = self.nodes.iter().position(|node| node == host);
        match node.and_then(|node| self.state().hosts.get(node)?.changed_port) {
            Some(current) => (port == current).then_some(PORT),
            None => Some(port),
        }
    }

    /// Samples the latency of the next segments between two nodes.
    pub(super) fn sample_latency_ms(&self, pair: (usize, usize), at_ms: u64) -> u64 {
        let rng = link_rng(self.rng.at_ms(at_ms), pair).at(LATENCY_RNG_KEY).at(at_ms);
        message_rates(&self.profile, 0, true).generate(rng).delay_ms
    }

    /// Whether the sender of a request gets no error if its connection fails now.
    pub(super) fn is_failure_silent(&self, (from, to): (usize, usize), faults: &MessageFaults) -> bool {
        let state = self.state();
        let is_cut = state.cut.has_fault((from, to)) || state.cut.has_fault((to, from));
        state.hosts[to].is_silent || (is_cut && faults.silent)
    }

    /// Records the status with which an exchange was refused. One that arrives at the sender's timeout is ignored,
    /// because the sender may have given up already.
    pub(super) fn record_refusal(&self, link: (usize, usize), status: u16, time_left: Duration) {
        if matches!(status, 401 | 403) && time_left > Duration::from_millis(10) {
            self.state().refusing.insert(link);
        }
    }

    pub(super) fn capture_frame(&self, frame: &[u8]) {
        let mut state = self.state();
        if state.is_healed {
            return;
        }
        if state.captured.len() == MAX_CAPTURED_FRAMES {
            state.captured.pop_front();
        }
        state.captured.push_back(frame.to_vec());
    }

    /// A recorded gossip frame, `back` frames before the latest one that was sent.
    pub(super) fn captured_frame(&self, back: u64) -> Option<Vec<u8>> {
        let state = self.state();
        let at = state.captured.len().checked_sub(1 + usize::try_from(back).ok()?)?;
        state.captured.get(at).cloned()
    }

    /// The host that accepts the connections which this host cannot accept.
    pub(super) fn fallback_host(&self, host: &str) -> Option<String> {
        let fallback = self.state().hosts.get(self.node_at(host)?)?.address_fallback?;
        Some(self.nodes[fallback].clone())
    }

    pub(super) fn blocks_inbound(&self, node: usize) -> bool {
        self.state().hosts.get(node).is_some_and(|host| host.blocks_inbound)
    }

    pub(super) fn is_stopped(&self, host: &str) -> bool {
        self.node_at(host).is_some_and(|node| self.state().stopped.contains(&node))
    }

    pub(super) fn has_silent_address(&self, host: &str) -> bool {
        self.nodes.iter().zip(&self.state().hosts).any(|(name, faults)| name == host && faults.has_silent_address)
    }

    pub(super) fn is_clogged(&self, link: (usize, usize)) -> bool {
        self.state().clogged.has_fault(link)
    }
}

fn host_and_port(origin: &str) -> (&str, u16) {
    let authority = origin.trim_start_matches("http://");
    let with_port = authority.split_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    with_port.unwrap_or((authority, PORT))
}

pub(super) fn request_frame(request: &PeerRequest) -> &[u8] {
    let (Payload::Body(frame) | Payload::Header(frame)) = &request.payload;
    frame
}
