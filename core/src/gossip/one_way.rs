//! Detects a link on which only one of two nodes can open rounds, such as a link to a node behind NAT.
//!
//! Only the node whose rounds fail can observe this, so it reports the status in its replies. The other node then opens
//! a round in every interval, which proves that it is still running, and fetches the changes that cannot be pushed.
//!
//! The alarm requires more evidence than [`Peer::is_behind_one_way_link`], which only ends a wait and also counts
//! rejections.

use super::peer::Peer;
use crate::config::GossipConfig;
use crate::time::Tick;
use crate::wire::message::LinkStatus;

/// How often a request of the peer must follow an unanswered round. An ordinary outage causes this twice at most: when
/// it ends, and when the round that was open at that time fails.
const MIN_OCCURRENCES: u32 = 3;
/// The occurrences must span this many round timeouts, because a peer that starts or stops refuses connections while
/// it sends requests.
const MIN_ROUND_TIMEOUTS: u32 = 2;
/// A slow or lossy link also fails several rounds in a row, but almost never loses this many messages in a row.
const MIN_CONSECUTIVE_LOSSES: u32 = 12;
/// This many occurrences suffice even if probes are answered, as they are by a broken proxy or by the wrong node.
const CONCLUSIVE_OCCURRENCES: u32 = 16;
/// After this many failed rounds without a message, the peer may be unreachable in both directions.
const OUTAGE_AFTER_FAILURES: u32 = 3;

/// What is known about each direction of the link to one peer.
pub(super) struct LinkDirections {
    first_seen: Tick,
    has_sent_request: bool,
    /// True if a round got no response after the peer's last message.
    has_unanswered_round: bool,
    /// The rounds and probes without a response, since the last response to either.
    consecutive_losses: u32,
    outbound: Outbound,
    /// The status of the peer's rounds with this node, from its last reply.
    inbound: LinkStatus,
}

/// The status of this node's rounds with the peer.
#[derive(Clone, Copy)]
enum Outbound {
    Normal,
    Suspect { since: Tick, occurrences: u32 },
    OneWay,
}

impl LinkDirections {
    pub fn new(first_seen: Tick) -> LinkDirections {
        LinkDirections {
            first_seen,
            has_sent_request: false,
            has_unanswered_round: false,
            consecutive_losses: 0,
            outbound: Outbound::Normal,
            inbound: LinkStatus::Normal,
        }
    }

    /// Discards the failed rounds, because the peer has responded, or an outage explains them.
    pub(crate) fn reset_outbound(&mut self) {
        self.has_unanswered_round = false;
        self.consecutive_losses = 0;
        self.outbound = Outbound::Normal;
    }

    /// Records a round or a probe that got no response.
    pub fn record_loss(&mut self) {
        self.consecutive_losses = self.consecutive_losses.saturating_add(1);
    }

    pub(crate) fn record_probe_answer(&mut self) {
        self.consecutive_losses = 0;
    }
}

impl Peer {
    /// Records an authentic request of the peer.
    pub(crate) fn record_link_request(&mut self, config: &GossipConfig, now: Tick) {
        let link = &mut self.directions;
        link.has_sent_request = true;
        if link.inbound == LinkStatus::Suspect {
            link.inbound = LinkStatus::Normal;
        }

        if !std::mem::take(&mut link.has_unanswered_round) {
            return;
        }
        link.outbound = match link.outbound {
            Outbound::Normal => Outbound::Suspect { since: now, occurrences: 1 },
            Outbound::Suspect { since, occurrences } => {
                let occurrences = occurrences.saturating_add(1);
                let has_lasted = now.since(since) >= config.round_timeout * MIN_ROUND_TIMEOUTS;
                let is_silent = link.consecutive_losses >= MIN_CONSECUTIVE_LOSSES;
                let required = if is_silent { MIN_OCCURRENCES } else { CONCLUSIVE_OCCURRENCES };
                if has_lasted && occurrences >= required {
                    Outbound::OneWay
                } else {
                    Outbound::Suspect { since, occurrences }
                }
            }
            Outbound::OneWay => Outbound::OneWay,
        };
    }

    /// Records an authentic reply of the peer, with the status that it reports.
    pub(crate) fn record_link_reply(&mut self, reported: LinkStatus) {
        self.directions.reset_outbound();
        self.directions.inbound = reported;
    }

    /// Records a failed round, after [`Peer::record_failure`] has counted it.
    pub(crate) fn record_link_failure(&mut self, was_rejected: bool, config: &GossipConfig, now: Tick) {
        if self.failures_since_contact() >= OUTAGE_AFTER_FAILURES {
            self.directions.inbound = LinkStatus::Normal;

            // A peer that ignores the reported status sends a request only once per heartbeat.
            if self.is_quiet_for(config.heartbeat * 2, now) {
                self.directions.reset_outbound();
            }
        }

        if was_rejected {
            self.directions.reset_outbound();
        } else {
            self.directions.has_unanswered_round = true;
            self.directions.record_loss();
        }
    }

    /// The status of this node's rounds with the peer.
    pub(crate) fn outbound_status(&self) -> LinkStatus {
        match self.directions.outbound {
            Outbound::Normal => LinkStatus::Normal,
            Outbound::Suspect { .. } => LinkStatus::Suspect,
            Outbound::OneWay => LinkStatus::OneWay,
        }
    }

    /// The status of the peer's rounds with this node.
    pub(crate) fn inbound_status(&self) -> LinkStatus {
        self.directions.inbound
    }

    /// Returns true if a round must not wait for the heartbeat, because the peer may be unable to open one.
    pub(super) fn needs_link_check(&self, config: &GossipConfig, now: Tick) -> bool {
        let link = &self.directions;

        // After a join or a start, one round asks a peer that has sent no request whether it has tried.
        let due = link.first_seen.after(config.round_timeout * MIN_ROUND_TIMEOUTS);
        let is_untested = !link.has_sent_request && now >= due && self.last_exchange.is_some_and(|at| at < due);

        is_untested || link.inbound != LinkStatus::Normal
    }
}
