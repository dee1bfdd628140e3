//! Records when this node's `[policies]` section began to require two-factor authentication.

use crate::config::Policies;
use crate::replica::Replica;
use crate::request::Change;
use crate::state::{CollectionValue, FilePolicyStart};

impl Replica {
    /// Starts the grace period of each audience that no node's file has named before.
    pub(in crate::replica) fn start_policy_grace_periods(&mut self) {
        let view = self.journal.head();
        // A stale or unconfirmed database may lack a start time that a peer has already recorded.
        if !view.is_caught_up || view.own_recovery_mark().is_some() {
            return;
        }
        let audiences = view.config.policies.iter().flat_map(Policies::audiences);
        let new = audiences.filter(|audience| view.value(FilePolicyStart::COLLECTION, audience).is_none());
        let start = FilePolicyStart { since: self.clock.wall() };
        let changes: Vec<Change> = new.filter_map(|audience| Change::put(audience, &start).ok()).collect();
        changes.into_iter().for_each(|change| self.apply_change(change, &mut Default::default()));
    }
}
