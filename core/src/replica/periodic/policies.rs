//! Records when this node's `[policies]` section began to require two-factor authentication, and when the cluster
//! began to require regular sign-ins at upstream providers.

use crate::config::Policies;
use crate::replica::Replica;
use crate::request::Change;
use crate::state::{CollectionValue, FilePolicyStart, UpstreamIdentity};

impl Replica {
    /// Starts the grace period of each audience that no node's file has named before, and that of providers' users.
    pub(in crate::replica) fn start_policy_grace_periods(&mut self) {
        let view = self.journal.head();
        // A stale or unconfirmed database may lack a start time that a peer has already recorded.
        if !view.is_caught_up || view.own_recovery_mark().is_some() {
            return;
        }
        let audiences = view.config.policies.iter().flat_map(Policies::audiences);
        let has_provider_users =
            view.upstreams().next().is_some() && view.ids(UpstreamIdentity::COLLECTION, "").next().is_some();
        let ids = audiences.chain(has_provider_users.then(|| FilePolicyStart::PROVIDER_CONFIRMATION.to_owned()));
        let new = ids.filter(|id| view.value(FilePolicyStart::COLLECTION, id).is_none());
        let start = FilePolicyStart { since: self.clock.wall() };
        let changes: Vec<Change> = new.filter_map(|id| Change::put(id, &start).ok()).collect();
        changes.into_iter().for_each(|change| self.apply_change(change, &mut Default::default()));
    }
}
