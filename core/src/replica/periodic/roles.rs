//! Publishes in this node's record which groups confer the administrator and help desk roles, and stores that choice
//! in the replicated state.

use crate::replica::Replica;
use crate::request::Change;
use crate::state::RoleGroups;

impl Replica {
    pub(in crate::replica) fn maintain_role_groups(&mut self) {
        let view = self.journal.head();
        let due = view.role_groups_to_store().filter(|_| view.is_caught_up && view.own_recovery_mark().is_none());
        if self.journal.own_record().is_some_and(|own| own.role_groups != view.role_groups_to_announce()) {
            self.journal.rewrite_record(0);
        }
        if let Some(change) = due.and_then(|groups| Change::put(RoleGroups::ID, &groups).ok()) {
            self.apply_change(change, &mut Default::default());
        }
    }
}
