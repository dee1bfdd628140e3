//! The import of the users file. The file is bootstrap data: each user is imported once, and only into a state that is
//! known to be current, so that the file never undoes a deletion or a password change.

use crate::admin::import_users;
use crate::config::StaticUser;
use crate::crdt::Hlc;
use crate::mutants::{Mutant, trigger};
use crate::replica::{Replica, Table};
use crate::request::Change;
use crate::state::{CollectionValue, Sub, UsersFileMarker};
use crate::wire::imports;

impl Replica {
    /// Examines the users file, at boot and after a reload. New users are imported at once on a lone node, and otherwise
    /// after the next synchronization with an unmarked peer.
    pub(in crate::replica) fn schedule_users_import(&mut self) {
        if self.journal.has_failed() {
            return;
        }
        self.record_imports();
        if self.journal.head().config.users.iter().any(|user| self.is_importable(user)) {
            self.recovery.await_confirmation(self.clock.tick());
            self.gossip.peers.values_mut().for_each(|peer| peer.urgent = true);
        }
        if !self.clock.is_doubtful() {
            self.advance_recovery();
        }
    }

    /// Imports the users that neither the cluster nor this node's import record knows.
    pub(in crate::replica) fn import_users_file(&mut self) {
        let view = self.journal.head();
        let users = view.config.users.iter().filter(|user| self.is_importable(user));
        let changes = import_users(view, users, self.clock.wall());
        let adds_users = changes.iter().filter_map(Change::cell).any(|cell| cell.collection == Sub::COLLECTION);
        let draft = adds_users.then(|| self.draft_operator_audit("import_users_file", &changes));
        for change in changes {
            let (cell, value) = match change {
                Change::Put(cell, value) => (cell, value),
                Change::Remove(cell) => {
                    self.remove(cell);
                    continue;
                }
                _ => unreachable!("an import only changes cells"),
            };
            // The marker's timestamp dates the import. Of concurrent subject identifiers the earliest wins, so the
            // lowest timestamp would give an import precedence.
            let is_dated = [UsersFileMarker::COLLECTION, Sub::COLLECTION].contains(&cell.collection);
            match is_dated {
                true => self.write(cell, value),
                false => {
                    self.clear_inherited_ownership(&cell);
                    // With the lowest timestamp, the file's value loses against every concurrent edit.
                    self.journal.write(cell, value, Hlc::LOWEST);
                }
            }
        }
        if let Some(draft) = draft {
            self.commit_audit(draft, true);
        }
        self.record_imports();
    }

    /// Adds the users of the file that the cluster has imported to the import record, and stores the record if it changed.
    /// A user who was created before the import counts too, since the file must not revive them either.
    pub(in crate::replica) fn record_imports(&mut self) {
        let view = self.journal.head();
        let is_known =
            |name: &str| view.get::<UsersFileMarker>(name).is_some() || view.user_with_same_name(name).is_some();
        for user in view.config.users.iter().filter(|user| is_known(&user.name)) {
            self.recovery.record_import(&user.name);
        }
        if let Some(record) = self.recovery.take_changed_record() {
            self.journal.put_row(Table::Imports, imports::KEY.to_vec(), Some(record.to_bytes()));
        }
    }

    /// Writes the import markers that an accepted database lacks, so that no other node imports these users again.
    pub(in crate::replica) fn replicate_import_record(&mut self) {
        let lost = self
            .recovery
            .imported_names()
            .iter()
            .filter(|name| self.journal.head().get::<UsersFileMarker>(name).is_none());
        let origins: Vec<Change> =
            lost.filter_map(|name| Change::put(name.as_str(), &UsersFileMarker {}).ok()).collect();
        origins.into_iter().for_each(|origin| self.apply_change(origin, &mut Default::default()));
    }

    /// For a user who already exists, an import writes only the marker, so the import record does not prevent it.
    fn is_importable(&self, user: &StaticUser) -> bool {
        let is_recorded = trigger(Mutant::UsersFileReimported, self.recovery.imported_names().contains(&user.name));
        let view = self.journal.head();
        view.get::<UsersFileMarker>(&user.name).is_none()
            && (!is_recorded || view.user_with_same_name(&user.name).is_some())
    }
}
