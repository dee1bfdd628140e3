//! Repairs what a SCIM source's concurrent requests to different nodes leave behind. Every node does so
//! independently, with the same result.

use super::Replica;
use super::implicit_audit::cell_name;
use super::parts::ChangeScope;
use crate::admin::scim::merge_next_copies;
use crate::login::provisioned::{follow_group_mappings, withdraw_unmapped_roles};
use crate::request::{Change, Context, WorkResults};
use crate::wire::audit::MAX_ENTRIES;

impl Replica {
    pub(super) fn repair_provisioned_users(&mut self) {
        self.commit_scim_repair("scim_withdraw", withdraw_unmapped_roles(self.journal.head()));
        let state = self.journal.head();
        let on = Context { state, known: &WorkResults::default(), now: self.clock.now(), crypto: &self.crypto };
        let mut changes = merge_next_copies(&on);
        follow_group_mappings(state, &mut changes);
        self.commit_scim_repair("scim_merge", changes);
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
