//! Describes the `one_way_link` alarm, and logs its start and its end.

use super::alarm::ReplicaAlarm;
use crate::fault::Message;
use crate::replica::{Fact, Replica};
use crate::state::Readiness;
use crate::wire::message::LinkStatus;

pub(super) const ALARM: &str = ReplicaAlarm::OneWayLink.code();

/// The problem and its remedy. The alarm lists the links before it.
pub(super) fn message() -> Message {
    Message::new(
        "alarm_one_way_link",
        "requests get no response, although they arrive in the opposite direction: open the destination's port in the \
         firewall, correct its http.address or, if it is behind NAT, connect the nodes through a tunnel",
        &[],
    )
}

impl Replica {
    /// The description of the alarm, if a link from or to this node fails in one direction.
    pub(super) fn describe_one_way_links(&self) -> Option<String> {
        let view = self.journal.durable();
        let own = &view.identity.name;

        let mut links = Vec::new();
        for peer in self.gossip.peers.values() {
            if peer.outbound_status() == LinkStatus::OneWay {
                links.push(format!("{own} → {}", self.peer_name(peer.node)));
            }
            if peer.inbound_status() == LinkStatus::OneWay {
                links.push(format!("{} → {own}", self.peer_name(peer.node)));
            }
        }

        // A node that takes no part in gossip would not notice a repair.
        if links.is_empty() || !self.speaks() || view.is_former_member() {
            return None;
        }

        Some(format!("({}) {}", links.join(", "), message().text))
    }

    /// Logs the alarm's description if it differs from the one in `former`.
    pub(super) fn log_one_way_links(&mut self, former: &Readiness, problem: Option<String>) {
        let logged = former.alarms.iter().find(|(name, _)| *name == ALARM).map(|(_, description)| description);
        if logged != problem.as_ref() {
            self.note(Fact::OneWayLinks { problem });
        }
    }
}
