//! Repairs what a SCIM source's concurrent requests to different nodes leave behind. Every node does so
//! independently, with the same result.

use crate::admin::merged_users::inherit_next_restrictions;
use crate::admin::scim::merge_next_copies;
use crate::login::provisioned::{follow_group_mappings, withdraw_unmapped_memberships};
use crate::replica::Replica;
use crate::replica::audit::implicit::cell_name;
use crate::replica::replication::parts::ChangeScope;
use crate::request::{Change, Context, WorkResults};
use crate::state::{CollectionValue, ScimMark, Sub};
use crate::wire::audit::MAX_ENTRIES;

/// The maximum number of users without a role whose mapped memberships one round of maintenance checks.
const MAX_CHECKED_USERS: usize = 250;
/// The maximum number of resources whose copies one round of maintenance merges.
const MAX_MERGED_RESOURCES: usize = 100;

impl Replica {
    pub(in crate::replica) fn repair_provisioned_users(&mut self) {
        // The rest of a transfer may protect a copy or change its memberships.
        let is_receiving = self.gossip.peers.keys().any(|node| self.awaits_changes_of(*node));
        let mut is_done = false;
        for _ in 0..MAX_MERGED_RESOURCES {
            let state = self.journal.head();
            let on = Context::new(state, WorkResults::none(), self.clock.now(), &self.crypto);
            let mut changes = if is_receiving { Vec::new() } else { merge_next_copies(&on) };
            if changes.is_empty() && !is_receiving {
                changes = inherit_next_restrictions(&on);
            }
            is_done = changes.is_empty();
            follow_group_mappings(state, &mut changes);
            self.commit_scim_repair("scim_merge", changes);
            if is_done {
                break;
            }
        }
        let withdrawals = self.check_mapped_memberships(is_receiving || !is_done);
        self.commit_scim_repair("scim_withdraw", withdrawals);
    }

    /// Checks the users with a role and the next batch of the others, and returns the necessary removals.
    fn check_mapped_memberships(&mut self, awaits_merge: bool) -> Vec<Change> {
        let state = self.journal.head();
        if state.ids(ScimMark::COLLECTION, "").next().is_none() {
            return Vec::new();
        }
        let mut users: Vec<&str> = Vec::new();
        if let Some(after) = self.upkeep.take_mapping_cursor(state.cells.vector()) {
            users.extend(state.ids(Sub::COLLECTION, &after).take(MAX_CHECKED_USERS).map(|user| &**user));
            self.upkeep.set_mapping_cursor(users.get(MAX_CHECKED_USERS - 1).map(|user| (*user).to_owned()));
        }
        withdraw_unmapped_memberships(state, &users, awaits_merge)
    }

    fn commit_scim_repair(&mut self, action: &'static str, changes: Vec<Change>) {
        if changes.is_empty() {
            return;
        }
        let (mut draft, mut basis) = (self.draft_operator_audit(action, &changes), ChangeScope::default());
        draft.entry.actor = format!("node {}", self.journal.head().identity.name);
        draft.entry.entries = changes.iter().filter_map(Change::cell).take(MAX_ENTRIES).map(cell_name).collect();
        changes.into_iter().for_each(|change| self.apply_change(change, &mut basis));
        self.commit_audit(draft, basis.cells);
    }
}
