//! Draws the network faults of each exchange from the plan's weather. The draw depends on the link, and on how many
//! exchanges that link has carried. This module also keeps old frames for replays. It sends nothing itself.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use symbolon_engine::Reseed;
use symbolon_engine::faults::{LinkFaults, MessageKeys, MessageRates};
use symbolon_server::runtime::ports::{Outgoing, Payload};

use super::drawn::Drawn;
use crate::plan::verb::flip;
use crate::plan::{KeyedRng, Plan};
use crate::worlds::links::Busy;
use crate::worlds::stage::conditions::{HostFaults, transfer_ms};
use crate::worlds::weather::message_rates;

const LINK: u64 = 300;
const KEPT: usize = 48;
/// The keys of the draws for a request. Key 1 decides the loss of its reply, and key 2 whether a loss is silent.
const KEYS: MessageKeys =
    MessageKeys { loss: 0, duplicate: 3, duplicate_delay: 4, slow: 5, slow_delay: 6, latency: 7 };

/// The source of the delays, losses and damage that exchanges between nodes suffer.
pub(super) struct NetworkFaults {
    plan: crate::plan::FaultProfile,
    chance: Drawn,
    nodes: Vec<String>,
    sky: Mutex<Sky>,
}

/// The part of the weather that changes in a run.
#[derive(Default)]
pub(super) struct Sky {
    /// True once the faults of the weather have ended. Latency stays.
    pub is_clear: bool,
    pub clogged: LinkFaults,
    pub hosts: Vec<HostFaults>,
    /// The links whose receiver refused the latest exchange with 401 or 403.
    pub refusing: BTreeSet<(usize, usize)>,
    /// The number of exchanges that have begun on each link, which selects the random draw for the next one.
    begun: BTreeMap<(usize, usize), u64>,
    busy: Busy,
    heard: VecDeque<Vec<u8>>,
}

#[derive(Clone, Copy)]
pub(super) struct ExchangeFate {
    pub link: (usize, usize),
    pub request_lost: bool,
    pub reply_lost: bool,
    /// True if the sender gets no error when the request or its reply is lost.
    pub silent: bool,
    /// If the request is duplicated, the delay of the second copy.
    pub twice_ms: Option<u64>,
    pub slow_ms: u64,
    pub damage_request: Damage,
    pub damage_reply: Damage,
}

#[derive(Clone, Copy)]
pub(super) struct Damage {
    flipped: Option<KeyedRng>,
    cut_off: Option<KeyedRng>,
}

impl NetworkFaults {
    pub(super) fn new(plan: &Plan, reseed: Option<Reseed>) -> NetworkFaults {
        let chance = Drawn { chance: KeyedRng::of(plan.seed, 50).at(LINK), reseed };
        NetworkFaults { plan: plan.weather, chance, nodes: plan.nodes.clone(), sky: Mutex::default() }
    }

    pub(super) fn sky(&self) -> MutexGuard<'_, Sky> {
        self.sky.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Decides what happens to the exchange that this node begins now.
    pub(super) fn fate(&self, from: usize, request: &Outgoing, at_ms: u64) -> ExchangeFate {
        let host = request.origin.trim_start_matches("http://");
        let to = self.nodes.iter().position(|node| node == host).unwrap_or(from);
        let mut sky = self.sky();
        sky.refusing.remove(&(from, to));
        let number = sky.begun.entry((from, to)).or_default();
        *number += 1;
        let chance = self.chance.at_ms(at_ms).at((from * 1000 + to) as u64).at(*number);
        let rough = !sky.is_clear;
        let drawn = |at: u64, rate: u64| rough && chance.at(at).permille(rate);
        let damage = |at: u64| Damage {
            flipped: drawn(at, self.plan.corrupt).then(|| chance.at(at + 1)),
            cut_off: drawn(at + 2, self.plan.truncated).then(|| chance.at(at + 3)),
        };
        // Turmoil adds the ordinary latency.
        let rates = MessageRates { latency_ms: (0, 0), ..message_rates(&self.plan, self.plan.lost_requests, !rough) };
        let delivery = rates.draw_with_keys(chance, KEYS);
        let bytes = bytes_of(request).len();
        let narrow_ms = if rough { sky.busy.wait_ms((from, to), bytes, &self.plan, at_ms) } else { 0 };
        ExchangeFate {
            link: (from, to),
            request_lost: delivery.lost,
            reply_lost: drawn(1, self.plan.lost_replies),
            silent: drawn(2, self.plan.silent),
            twice_ms: delivery.duplicate_after_ms,
            slow_ms: delivery.delay_ms + narrow_ms + transfer_ms(&sky.hosts, (from, to), bytes),
            damage_request: damage(10),
            damage_reply: damage(20),
        }
    }

    /// Records the status with which an exchange was refused. One that arrives at the sender's timeout is ignored,
    /// because the sender may have given up already.
    pub(super) fn note_refusal(&self, link: (usize, usize), status: u16, time_left: Duration) {
        if matches!(status, 401 | 403) && time_left > Duration::from_millis(10) {
            self.sky().refusing.insert(link);
        }
    }

    pub(super) fn hear(&self, frame: &[u8]) {
        let mut sky = self.sky();
        if sky.is_clear {
            return;
        }
        if sky.heard.len() == KEPT {
            sky.heard.pop_front();
        }
        sky.heard.push_back(frame.to_vec());
    }

    /// A recorded gossip frame, `back` frames before the latest one that was sent.
    pub(super) fn heard(&self, back: u64) -> Option<Vec<u8>> {
        let sky = self.sky();
        let at = sky.heard.len().checked_sub(1 + usize::try_from(back).ok()?)?;
        sky.heard.get(at).cloned()
    }

    pub(super) fn has_silent_address(&self, host: &str) -> bool {
        self.nodes.iter().zip(&self.sky().hosts).any(|(name, faults)| name == host && faults.has_silent_address)
    }

    pub(super) fn is_clogged(&self, link: (usize, usize)) -> bool {
        self.sky().clogged.has(link)
    }
}

impl Damage {
    pub(super) fn alters(&self) -> bool {
        self.flipped.is_some() || self.cut_off.is_some()
    }

    pub(super) fn apply(&self, frame: &mut Vec<u8>) {
        if let Some(chance) = self.flipped {
            flip(frame, chance);
        }
        if let Some(chance) = self.cut_off {
            frame.truncate(chance.below(frame.len() as u64) as usize);
        }
    }
}

pub(super) fn bytes_of(request: &Outgoing) -> &[u8] {
    let (Payload::Body(frame) | Payload::Header(frame)) = &request.payload;
    frame
}
