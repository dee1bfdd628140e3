//! The invariant `transport`: unless a fault affects two nodes, a request reaches the peer's replica once, and that
//! replica's response returns, within a few network delays. This covers HTTP and the replica link at both ends.
//!
//! The simulator loses, delays and corrupts single messages before or after the transport handles them, so those
//! faults exempt nothing.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use symbolon_core::admission;
use symbolon_core::fault::Reject;
use symbolon_core::replica::{CallId, Effect};

use super::ExchangeResult;
use crate::checks::gossip::monitor::Input;
use crate::checks::{Evidence, Invariant, OnlyIn, Scene, Violation};
use crate::environment::STEP_MS;
use crate::environment::conditions::{FaultConditions, TOLERANCE_MS};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "transport",
    statement: "Between connected nodes, a request arrives once, and its response returns, without delay.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: Some(OnlyIn::Turmoil("core mode replaces the transports and the peer endpoints")),
};

/// An exchange may find that its link and its pooled connection are closed, and then open a new connection.
const MAX_NETWORK_DELAYS: u64 = 10;
/// After a fault, the segments that close its connections are in transit for this many network delays.
const SETTLING_DELAYS: u64 = 4;
/// A connection to a host's second address begins this long after one to its silent address.
pub(crate) const ADDRESS_FALLBACK_MS: u64 = 250;
/// Turmoil does not retransmit, so a cut can leave a replica link blocked. It ends at the latest when its handshake
/// or its close times out, or else its first request.
const LINK_TIMEOUT_MS: u64 = 10_000;

/// A request or a probe that a node passes to its transport.
#[derive(Clone, Copy)]
pub struct Exchange {
    pub to: usize,
    /// The hash of the request. A probe has none.
    pub frame: Option<u64>,
    pub timeout_ms: u64,
    /// Whether a replica link with the peer is open.
    pub has_link: bool,
    /// Whether the endpoint may reject the request because of a rate limit.
    pub is_rate_limited: bool,
}

struct OpenExchange {
    exchange: Exchange,
    sent_ms: u64,
    end: Option<(u64, ExchangeResult)>,
}

/// The transmissions of one frame to one node.
#[derive(Default)]
struct Delivery {
    /// How often the sender, the network or an attacker has sent it.
    copies: usize,
    arrivals: Vec<Arrival>,
}

struct Arrival {
    at_ms: u64,
    response: Option<(u64, ExchangeResult)>,
}

/// When faults last affected two nodes.
#[derive(Clone, Copy, Default)]
struct PairFaults {
    latest: Option<(u64, &'static str)>,
    cut_ms: Option<u64>,
    /// A request on their replica link timed out, which closes it. Its other requests are sent again over HTTP.
    reset_ms: Option<u64>,
    silent_address_ms: Option<u64>,
}

/// Follows the exchanges between all nodes.
#[derive(Default)]
pub struct TransportCheck {
    /// By the sender, and its number for the exchange.
    open: BTreeMap<(usize, u64), OpenExchange>,
    /// By the receiver, and the hash of the frame.
    deliveries: BTreeMap<(usize, u64), Delivery>,
    /// For each request that a replica has not responded to, its hash and the index of its arrival.
    calls: BTreeMap<(usize, CallId), (u64, usize)>,
    /// For each node whose store works, the time of its replica's first durable write.
    available_ms: BTreeMap<usize, u64>,
    faults: BTreeMap<(usize, usize), PairFaults>,
}

fn pair(one: usize, other: usize) -> (usize, usize) {
    (one.min(other), one.max(other))
}

impl TransportCheck {
    /// Records the faults that are active now.
    pub(crate) fn record_faults(&mut self, at_ms: u64, conditions: &FaultConditions) {
        let nodes = 0..conditions.hosts.len();
        for (from, to) in nodes.clone().flat_map(|from| nodes.clone().map(move |to| (from, to))) {
            let faults = conditions.faults(from);
            let is_cut = faults.blocked.contains(&to);
            let causes = [
                (faults.process.is_none(), "node down"),
                (faults.is_paused, "node paused"),
                (is_cut, "link cut"),
                (conditions.attacks.is_cloned(from), "node cloned"),
                (conditions.attacks.disrupts(from, to, at_ms), "link attacked"),
            ];

            let recorded = self.faults.entry(pair(from, to)).or_default();
            if let Some((_, cause)) = causes.into_iter().find(|(is_active, _)| *is_active) {
                recorded.latest = Some((at_ms, cause));
            }
            if is_cut {
                recorded.cut_ms = Some(at_ms);
            }
            if conditions.hosts[from].has_silent_address {
                recorded.silent_address_ms = Some(at_ms);
            }
        }
    }

    /// Records that a node's store has failed, or that its process has ended.
    pub(crate) fn record_stop(&mut self, node: usize) {
        self.available_ms.remove(&node);
        self.open.retain(|(from, _), _| *from != node);
        self.calls.retain(|(to, _), _| *to != node);
    }

    /// Records that an attacker sends this frame.
    pub(crate) fn record_copy(&mut self, to: usize, frame: u64) {
        self.deliveries.entry((to, frame)).or_default().copies += 1;
    }

    pub fn record_start(&mut self, from: usize, number: u64, at_ms: u64, exchange: Exchange) {
        if let Some(frame) = exchange.frame {
            self.record_copy(exchange.to, frame);
        }
        self.open.insert((from, number), OpenExchange { exchange, sent_ms: at_ms, end: None });
    }

    pub fn record_end(&mut self, from: usize, number: u64, at_ms: u64, result: ExchangeResult) {
        if let Some(open) = self.open.get_mut(&(from, number)) {
            open.end = Some((at_ms, result));
        }
    }

    /// Records an event that a replica has handled, and its effects.
    pub fn record_step(&mut self, node: usize, at_ms: u64, input: Input, effects: &[Effect]) {
        if let Input::Written(_) = input {
            self.available_ms.entry(node).or_insert(at_ms);
        }
        if let Input::Request { call, hash } = input
            && let Some(delivery) = self.deliveries.get_mut(&(node, hash))
        {
            self.calls.insert((node, call), (hash, delivery.arrivals.len()));
            delivery.arrivals.push(Arrival { at_ms, response: None });
        }

        for effect in effects {
            if let Effect::Reply { call, outcome } = effect
                && let Some((hash, index)) = self.calls.remove(&(node, *call))
                && let Some(delivery) = self.deliveries.get_mut(&(node, hash))
            {
                delivery.arrivals[index].response = Some((at_ms, ExchangeResult::from_response(outcome)));
            }
        }
    }

    /// Checks the exchanges that have ended, or have outlasted their timeout.
    ///
    /// # Errors
    /// If no fault explains the result or the duration of one.
    pub fn check(&mut self, scene: &Scene<'_>) -> Result<(), Violation> {
        let is_over = |open: &OpenExchange| {
            open.end.is_some() || scene.at_ms > open.sent_ms + open.exchange.timeout_ms + TOLERANCE_MS
        };
        for ((from, _), open) in Vec::from_iter(self.open.extract_if(.., |_, open| is_over(open))) {
            let Exchange { to, frame, timeout_ms, has_link, .. } = open.exchange;
            let (ended_ms, result) = open.end.unwrap_or((open.sent_ms + timeout_ms, ExchangeResult::NO_RESPONSE));

            if let Some(cause) = self.find_fault(scene, from, &open) {
                scene.tally.add_exempt(INVARIANT.name, cause, 1);
            } else {
                scene.tally.add_verdicts(INVARIANT.name, 1);
                let kind = if frame.is_some() { "request to" } else { "probe of" };
                self.check_exchange(scene, from, &open, (ended_ms, result)).map_err(|problem| {
                    let names = [from, to].map(|node| scene.name(node));
                    INVARIANT.violation(format!("{}'s {kind} {} {problem}", names[0], names[1])).on(from)
                })?;
            }

            if has_link && result == ExchangeResult::NO_RESPONSE {
                self.faults.entry(pair(from, to)).or_default().reset_ms = Some(ended_ms);
            }
        }
        Ok(())
    }

    /// The fault that may have affected an exchange.
    fn find_fault(&self, scene: &Scene<'_>, from: usize, open: &OpenExchange) -> Option<&'static str> {
        let is_recent = |at_ms: u64| at_ms + SETTLING_DELAYS * network_delay_ms(scene) >= open.sent_ms;
        let latest = self.faults.get(&pair(from, open.exchange.to)).and_then(|faults| faults.latest);
        if let Some((_, cause)) = latest.filter(|(at_ms, _)| is_recent(*at_ms)) {
            return Some(cause);
        }

        let is_starting = |node| self.available_ms.get(node).is_none_or(|since_ms| is_recent(*since_ms));
        [from, open.exchange.to].iter().any(is_starting).then_some("replica starting")
    }

    /// Whether the exchange may have begun on a replica link that was blocked, or that a node had to close.
    fn may_have_lost_link(&self, scene: &Scene<'_>, from: usize, open: &OpenExchange) -> bool {
        let to = open.exchange.to;
        let faults = self.faults.get(&pair(from, to)).copied().unwrap_or_default();
        let timeout_ms = scene.plan.gossip.config().round_timeout.as_millis() as u64;
        let is_within = |at_ms: Option<u64>, span_ms| at_ms.is_some_and(|at_ms| at_ms + span_ms >= open.sent_ms);
        let admits = |node, peer| {
            let Some(view) = scene.hosts.view(node) else { return false };
            view.pinned.get(&scene.hosts.id(peer)).is_some_and(|peer| admission::may_speak(view, peer))
        };

        open.exchange.has_link
            && (is_within(faults.cut_ms, LINK_TIMEOUT_MS + timeout_ms)
                || is_within(faults.reset_ms, SETTLING_DELAYS * network_delay_ms(scene))
                || !(admits(from, to) && admits(to, from)))
    }

    fn check_exchange(
        &self,
        scene: &Scene<'_>,
        from: usize,
        open: &OpenExchange,
        (ended_ms, result): (u64, ExchangeResult),
    ) -> Result<()> {
        let Exchange { to, frame, timeout_ms, is_rate_limited, .. } = open.exchange;
        let delivery = frame.and_then(|frame| self.deliveries.get(&(to, frame)));
        let arrivals = delivery.iter().flat_map(|delivery| &delivery.arrivals);
        let arrivals = Vec::from_iter(arrivals.filter(|arrival| arrival.at_ms + TOLERANCE_MS >= open.sent_ms));

        let took_ms = ended_ms - open.sent_ms;
        let handling_ms = |arrival: &&Arrival| {
            arrival.response.map_or(ended_ms, |(responded_ms, _)| responded_ms).saturating_sub(arrival.at_ms)
        };
        let handling_ms = arrivals.iter().map(handling_ms).max().unwrap_or(0);

        if !self.may_have_lost_link(scene, from, open) {
            let silent_ms = self.faults.get(&pair(from, to)).and_then(|faults| faults.silent_address_ms);
            let connect_ms = if silent_ms >= Some(open.sent_ms) { ADDRESS_FALLBACK_MS } else { 0 };
            let transit_ms = took_ms.saturating_sub(handling_ms);
            ensure!(
                transit_ms <= MAX_NETWORK_DELAYS * network_delay_ms(scene) + connect_ms,
                "was in transit for {transit_ms} ms without a fault, and ended with {result}"
            );
            ensure!(
                arrivals.len() <= delivery.map_or(0, |delivery| delivery.copies),
                "arrived {} times without a fault",
                arrivals.len()
            );
        }

        // An endpoint gives up on a slow replica shortly before the sender would.
        let is_replica_slow = 2 * handling_ms >= scene.plan.gossip.config().round_timeout.as_millis() as u64;
        let responses = Vec::from_iter(arrivals.iter().filter_map(|arrival| Some(arrival.response?.1)));
        let is_explained = responses.contains(&result)
            || result == ExchangeResult::ProbeAnswered
            || (result == ExchangeResult::NO_RESPONSE && took_ms + TOLERANCE_MS >= timeout_ms)
            || (result == ExchangeResult::rejection(Reject::Busy) && is_replica_slow)
            || (result == ExchangeResult::rejection(Reject::Unavailable) && is_rate_limited);
        let expected = responses.last().map_or(String::new(), |response| format!(" instead of {response}"));
        ensure!(is_explained, "ended after {took_ms} ms without a fault, with {result}{expected}");
        Ok(())
    }
}

/// The longest time that a TCP segment takes. It arrives only at the beginning of a step.
fn network_delay_ms(scene: &Scene<'_>) -> u64 {
    scene.plan.faults.latency.max.ms() + STEP_MS
}
