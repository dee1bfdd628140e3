//! Remembers the nodes that presented an admission by a former member. Such a node may be a legitimate member that
//! this node missed before it expelled the inviter, so the operator must learn of it.
//!
//! An expelled node can invent any number of them. The list is therefore bounded, and neither stored nor replicated.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::crdt::NodeId;
use crate::state::{RejectedInvitee, Roster};
use crate::time::Tick;

/// When the list is full, further nodes are rejected without being listed. The alarm is raised either way.
const MAX_REJECTED_INVITEES: usize = 16;
/// A rejected node that is running presents itself again within two heartbeats.
const RETENTION_HEARTBEATS: u32 = 4;

struct Rejection {
    invitee: RejectedInvitee,
    at: Tick,
}

/// The latest rejection of each invitee of a former member.
#[derive(Default)]
pub(crate) struct RejectedInvitees(BTreeMap<NodeId, Rejection>);

impl RejectedInvitees {
    pub(crate) fn record(&mut self, invitee: RejectedInvitee, now: Tick) {
        if self.0.len() < MAX_REJECTED_INVITEES || self.0.contains_key(&invitee.node) {
            self.0.insert(invitee.node, Rejection { invitee, at: now });
        }
    }

    /// Forgets the nodes that have stopped, and those that the operator has kept or expelled.
    pub(crate) fn prune(&mut self, roster: &Roster, heartbeat: Duration, now: Tick) {
        self.0.retain(|node, rejection| {
            let is_decided = roster.is_member(*node) || roster.is_removed(*node);
            !is_decided && now.since(rejection.at) < heartbeat * RETENTION_HEARTBEATS
        });
    }

    pub(crate) fn list(&self) -> Vec<RejectedInvitee> {
        self.0.values().map(|rejection| rejection.invitee.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_list_ignores_new_nodes_and_refreshes_listed_ones() {
        let invitee = |id| RejectedInvitee {
            node: NodeId([id; 16]),
            name: "n".into(),
            address: "".into(),
            inviters: Vec::new(),
        };
        let heartbeat = Duration::from_secs(30);
        let mut rejected = RejectedInvitees::default();

        (0..=u8::MAX).for_each(|id| rejected.record(invitee(id), Tick::default()));
        assert_eq!(rejected.list().len(), MAX_REJECTED_INVITEES);

        let later = Tick::default().after(heartbeat * RETENTION_HEARTBEATS);
        rejected.record(invitee(0), later);
        rejected.prune(&Roster::default(), heartbeat, later);
        assert_eq!(rejected.list(), [invitee(0)]);
    }
}
