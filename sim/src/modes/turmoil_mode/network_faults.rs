//! Samples each exchange's faults from the fault profile, keyed by the link and its exchange count. It also captures
//! frames for replay.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use symbolon_engine::Reseed;
use symbolon_engine::faults::{LinkFaults, MessageKeys, MessageRates};
use symbolon_server::runtime::ports::{Payload, PeerRequest};

use super::rng::ReseedableRng;
use crate::environment::conditions::{HostFaults, transfer_ms};
use crate::modes::links::LinkQueues;
use crate::modes::message_faults::message_rates;
use crate::plan::{KeyedRng, Plan};
use crate::runner::actions::flip_bit;

const LINK_STREAM: u64 = 300;
const MAX_CAPTURED_FRAMES: usize = 48;
/// The keys of the draws for a request. Key 1 decides the loss of its reply, and key 2 whether a loss is silent.
const RNG_KEYS: MessageKeys =
    MessageKeys { loss: 0, duplicate: 3, duplicate_delay: 4, slow: 5, slow_delay: 6, latency: 7 };

/// The source of the delays, losses and damage that exchanges between nodes suffer.
pub(super) struct NetworkFaults {
    profile: crate::plan::FaultProfile,
    rng: ReseedableRng,
    nodes: Vec<String>,
    state: Mutex<FaultState>,
}

/// The network state that changes during a run.
#[derive(Default)]
pub(super) struct FaultState {
    /// True once random faults have ended. Latency still applies.
    pub is_healed: bool,
    pub clogged: LinkFaults,
    pub hosts: Vec<HostFaults>,
    /// The links whose receiver refused the latest exchange with 401 or 403.
    pub refusing: BTreeSet<(usize, usize)>,
    /// The number of exchanges that have begun on each link, which selects the random draw for the next one.
    exchange_counts: BTreeMap<(usize, usize), u64>,
    bandwidth: LinkQueues,
    captured: VecDeque<Vec<u8>>,
}

#[derive(Clone, Copy)]
pub(super) struct ExchangeFaults {
    pub link: (usize, usize),
    pub request_lost: bool,
    pub reply_lost: bool,
    /// True if the sender gets no error when the request or its reply is lost.
    pub silent: bool,
    /// If the request is duplicated, the delay of the second copy.
    pub twice_ms: Option<u64>,
    pub slow_ms: u64,
    pub damage_request: FrameDamage,
    pub damage_reply: FrameDamage,
}

#[derive(Clone, Copy)]
pub(super) struct FrameDamage {
    flipped: Option<KeyedRng>,
    truncated: Option<KeyedRng>,
}

impl NetworkFaults {
    pub(super) fn new(plan: &Plan, reseed: Option<Reseed>) -> NetworkFaults {
        let rng = ReseedableRng { rng: KeyedRng::new(plan.seed, 50).at(LINK_STREAM), reseed };
        NetworkFaults { profile: plan.weather, rng, nodes: plan.nodes.clone(), state: Mutex::default() }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, FaultState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Decides what happens to the exchange that this node begins now.
    pub(super) fn sample_faults(&self, from: usize, request: &PeerRequest, at_ms: u64) -> ExchangeFaults {
        let host = request.origin.trim_start_matches("http://");
        let to = self.nodes.iter().position(|node| node == host).unwrap_or(from);
        let mut state = self.state();
        state.refusing.remove(&(from, to));
        let number = state.exchange_counts.entry((from, to)).or_default();
        *number += 1;
        let rng = self.rng.at_ms(at_ms).at((from * 1000 + to) as u64).at(*number);
        let is_faulty = !state.is_healed;
        let occurs = |at: u64, rate: u64| is_faulty && rng.at(at).permille(rate);
        let damage = |at: u64| FrameDamage {
            flipped: occurs(at, self.profile.corrupt).then(|| rng.at(at + 1)),
            truncated: occurs(at + 2, self.profile.truncated).then(|| rng.at(at + 3)),
        };
        // Turmoil adds the ordinary latency.
        let rates = MessageRates {
            latency_ms: (0, 0),
            ..message_rates(&self.profile, self.profile.lost_requests, !is_faulty)
        };
        let delivery = rates.generate_with_keys(rng, RNG_KEYS);
        let bytes = request_frame(request).len();
        let queue_ms = if is_faulty { state.bandwidth.wait_ms((from, to), bytes, &self.profile, at_ms) } else { 0 };
        ExchangeFaults {
            link: (from, to),
            request_lost: delivery.lost,
            reply_lost: occurs(1, self.profile.lost_replies),
            silent: occurs(2, self.profile.silent),
            twice_ms: delivery.duplicate_after_ms,
            slow_ms: delivery.delay_ms + queue_ms + transfer_ms(&state.hosts, (from, to), bytes),
            damage_request: damage(10),
            damage_reply: damage(20),
        }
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

    pub(super) fn has_silent_address(&self, host: &str) -> bool {
        self.nodes.iter().zip(&self.state().hosts).any(|(name, faults)| name == host && faults.has_silent_address)
    }

    pub(super) fn is_clogged(&self, link: (usize, usize)) -> bool {
        self.state().clogged.has_fault(link)
    }
}

impl FrameDamage {
    pub(super) fn alters_bytes(&self) -> bool {
        self.flipped.is_some() || self.truncated.is_some()
    }

    pub(super) fn apply(&self, frame: &mut Vec<u8>) {
        if let Some(rng) = self.flipped {
            flip_bit(frame, rng);
        }
        if let Some(rng) = self.truncated {
            frame.truncate(rng.below(frame.len() as u64) as usize);
        }
    }
}

pub(super) fn request_frame(request: &PeerRequest) -> &[u8] {
    let (Payload::Body(frame) | Payload::Header(frame)) = &request.payload;
    frame
}
