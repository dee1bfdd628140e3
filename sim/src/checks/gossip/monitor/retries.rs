//! The parts of `promptness` and `economy` that concern a peer that does not respond: gossip resumes soon after the
//! fault, and the peer is not flooded meanwhile.

use symbolon_core::gossip::PUSH_PEERS;
use symbolon_core::replica::ExchangeId;

use super::economy::{self, Copies};
use super::{GossipMonitor, Input, Round, promptness};
use crate::checks::{Scene, Violation};

/// Manual: "probes it once per second".
const PROBE_INTERVAL_MS: u64 = 1000;

/// A process's attempts to reach one peer again.
#[derive(Default)]
pub(super) struct Retries {
    /// The second request of the open round.
    hedge: Option<Round>,
    /// When the latest round failed without a response, until the next round begins.
    unanswered_ms: Option<u64>,
    probed_ms: Option<u64>,
    /// Until this time, a request of the latest hedged round may be in transit, so that data may be sent again.
    unsettled_until_ms: u64,
}

impl Retries {
    pub(super) fn record_failure(&mut self, scene: &Scene<'_>, has_response: bool) {
        self.hedge = None;
        self.unanswered_ms = (!has_response).then_some(scene.at_ms);
    }
}

impl GossipMonitor {
    pub(super) fn check_probe(&mut self, scene: &Scene<'_>, peer: usize) -> Result<(), Violation> {
        let process = &mut self.processes[scene.node];
        if process.counts.has_removed_peer {
            return Ok(());
        }

        let link = &mut process.links[peer];
        let name = scene.name(peer);
        if link.is_working && link.round.is_none() {
            return Err(
                economy::INVARIANT.violation(format!("{name} was probed, although it has answered every request"))
            );
        }
        match link.retries.probed_ms.replace(scene.at_ms).map(|probed_ms| scene.at_ms - probed_ms) {
            Some(gap_ms) if gap_ms < PROBE_INTERVAL_MS => {
                Err(economy::INVARIANT.violation(format!("{name} was probed twice within {gap_ms} ms")))
            }
            _ => Ok(()),
        }
    }

    /// Records the request that begins a round, or that restarts one after an answered probe.
    pub(super) fn record_request(&mut self, scene: &Scene<'_>, input: Input, round: Round) -> Result<(), Violation> {
        let peer = round.request.to;
        let process = &mut self.processes[scene.node];
        let link = &mut process.links[peer];

        if link.round.is_some() && link.retries.hedge.is_none() && matches!(input, Input::ProbeAnswer) {
            link.retries.hedge = Some(round);
            link.retries.unsettled_until_ms =
                scene.at_ms + scene.plan.gossip.config().round_timeout.as_millis() as u64;
            self.record_disturbance(scene.node, peer);
            return Ok(());
        }

        let was_open = link.round.replace(round).is_some();
        let unanswered_ms = link.retries.unanswered_ms.take();
        if scene.at_ms < link.retries.unsettled_until_ms {
            link.copies = Copies::default();
            self.processes[peer].links[scene.node].copies = Copies::default();
        }
        if self.processes[scene.node].counts.has_removed_peer {
            return Ok(());
        }
        if was_open {
            return Err(
                economy::INVARIANT.violation(format!("two rounds with {} are open at once", scene.name(peer)))
            );
        }
        unanswered_ms.map_or(Ok(()), |failed_ms| check_retry_delay(scene, peer, failed_ms))
    }

    /// Of a round's two requests, only the one that is answered first counts.
    pub(super) fn resolve_hedge(&mut self, scene: &Scene<'_>, answered: ExchangeId) {
        for link in &mut self.processes[scene.node].links {
            if let Some(hedge) = link.retries.hedge.take_if(|hedge| hedge.exchange == answered) {
                link.round = Some(hedge);
            } else if link.round.as_ref().is_some_and(|round| round.exchange == answered) {
                link.retries.hedge = None;
            }
        }
    }
}

/// Checks for how long the peer was reachable before the round that begins now.
fn check_retry_delay(scene: &Scene<'_>, peer: usize, failed_ms: u64) -> Result<(), Violation> {
    let profile = &scene.plan.faults;
    let is_lossy = profile.lost_requests > 0 || profile.lost_replies > 0;
    if is_lossy || scene.plan.nodes.len() > PUSH_PEERS + 1 || !scene.conditions.can_communicate(scene.node, peer) {
        return Ok(());
    }

    let round_trip_ms = 2 * (profile.latency.max.ms() + profile.slow.up_to.ms());
    let reachable_ms = scene.at_ms - failed_ms.max(scene.conditions.changed_ms());
    if reachable_ms > PROBE_INTERVAL_MS + 2 * round_trip_ms {
        let name = scene.name(peer);
        return Err(promptness::INVARIANT
            .violation(format!("{name} was reachable for {reachable_ms} ms before gossip resumed")));
    }
    Ok(())
}
