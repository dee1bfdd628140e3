//! The parts of `promptness` and `economy` that concern a peer that does not respond: gossip resumes soon after the
//! fault, and the peer is not flooded meanwhile.

use std::collections::BTreeSet;

use symbolon_core::crdt::NodeId;
use symbolon_core::gossip::PUSH_PEERS;
use symbolon_core::replica::ExchangeId;
use symbolon_core::time::Tick;

use super::economy::{self, Copies};
use super::{GossipMonitor, Input, Round, promptness};
use crate::checks::runtime::transport::ADDRESS_FALLBACK_MS;
use crate::checks::{Scene, Violation};

/// Manual: "probes it once per second".
const PROBE_INTERVAL_MS: u64 = 1000;
/// Manual: "If three such rounds fail at once, the backoff applies until a probe goes unanswered."
const MAX_FUTILE_RETRIES: u32 = 3;

/// A process's attempts to reach one peer again.
#[derive(Default)]
pub(super) struct Retries {
    /// The second request of the open round.
    hedge: Option<Round>,
    /// When the latest round failed without a response, until the next round begins.
    unanswered_ms: Option<u64>,
    probed_ms: Option<u64>,
    /// The times of the probes since the latest round that have no answer.
    unanswered_probes: BTreeSet<u64>,
    /// The rounds that answered probes have started since a round succeeded.
    probed_rounds: u32,
    /// Until this time, a request of the latest hedged round may be in transit, so that data may be sent again.
    unsettled_until_ms: u64,
}

impl Retries {
    pub(super) fn record_success(&mut self) {
        self.probed_rounds = 0;
    }

    pub(super) fn record_failure(&mut self, scene: &Scene<'_>, has_response: bool) {
        self.hedge = None;
        self.unanswered_ms = (!has_response).then_some(scene.at_ms);
    }
}

impl GossipMonitor {
    pub(super) fn record_probe_answer(&mut self, scene: &Scene<'_>, peer: NodeId, sent: Tick) {
        if let Some(peer) = self.index_of(peer) {
            self.processes[scene.node].links[peer].retries.unanswered_probes.remove(&sent.0);
        }
    }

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

        link.retries.unanswered_probes.insert(scene.at_ms);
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
        let is_after_probe = matches!(input, Input::ProbeAnswer { .. });

        if link.round.is_some() && link.retries.hedge.is_none() && is_after_probe {
            link.retries.hedge = Some(round);
            link.retries.unsettled_until_ms =
                scene.at_ms + scene.plan.gossip.config().round_timeout.as_millis() as u64;
            self.record_disturbance(scene.node, peer);
            return Ok(());
        }

        let was_open = link.round.replace(round).is_some();
        // A probe that was lost shows as little of the peer as a round that failed.
        let lost_probe_ms = std::mem::take(&mut link.retries.unanswered_probes).pop_last().unwrap_or(0);
        let unanswered_ms = link.retries.unanswered_ms.take().map(|failed_ms| failed_ms.max(lost_probe_ms));
        let unanswered_ms = unanswered_ms.filter(|_| link.retries.probed_rounds < MAX_FUTILE_RETRIES);
        link.retries.probed_rounds += u32::from(is_after_probe);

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
    if scene.plan.nodes.len() > PUSH_PEERS + 1 || !scene.conditions.can_communicate(scene.node, peer) {
        return Ok(());
    }

    let round_trip_ms = 2 * (profile.latency.max.ms() + profile.slow.up_to.ms() + scene.hosts.step_ms());
    // Only whole nodes open connections.
    let connect_ms = if scene.hosts.step_ms() > 0 { ADDRESS_FALLBACK_MS } else { 0 };
    let reachable_ms = scene.at_ms.saturating_sub(failed_ms.max(scene.conditions.changed_ms()));
    if reachable_ms > PROBE_INTERVAL_MS + 2 * round_trip_ms + connect_ms {
        let name = scene.name(peer);
        return Err(promptness::INVARIANT
            .violation(format!("{name} was reachable for {reachable_ms} ms before gossip resumed")));
    }
    Ok(())
}
