//! Marks the forward auth hosts that an earlier release stored without a mark, so that they are retired when no app
//! lists them any longer.

use crate::replica::Replica;
use crate::request::Change;

/// The maximum number of hosts that one round of maintenance marks.
const MARK_BATCH: usize = 1000;

impl Replica {
    pub(in crate::replica) fn mark_app_hosts(&mut self) {
        let view = self.journal.head();
        // A stale or unconfirmed database may list a host that an administrator has released since.
        if !view.is_caught_up || view.own_recovery_mark().is_some() {
            return;
        }

        let due = view.unmarked_hosts().take(MARK_BATCH);
        for change in Vec::from_iter(due.filter_map(|(host, app)| Change::mark_host(host, app))) {
            self.apply_change(change, &mut Default::default());
        }
    }
}
