//! Converts the replicated state of store version 2. The conversion consists of ordinary writes, which every node makes
//! to its own database. Each removes what it converts, so an interrupted conversion is repeated at the next start.

use crate::admin::merged_users::convert_merges;
use crate::login::former_origins::convert_origins;
use crate::replica::{Fact, Replica};
use crate::state::Value;

impl Replica {
    /// Makes the cutoffs permanent. This only restricts access, so it need not wait until the database is confirmed.
    pub(in crate::replica) fn convert_cutoffs(&mut self) {
        let view = self.journal.head().clone();
        for (entry, cell, cutoffs) in view.unconverted_cutoffs() {
            self.write(cell, Value::of(&cutoffs).expect("converted cutoffs are within the size of a value"));
            self.journal.forget_entry(entry);
        }
    }

    /// Converts merges and the origins of memberships. An unconfirmed database waits, because its writes could restore
    /// memberships whose deletion markers the peers have purged.
    pub(in crate::replica) fn convert_accounts(&mut self) {
        if self.recovery.recovery_mark().is_some() {
            return;
        }
        let mut changes = 0;
        for convert in [convert_origins, convert_merges] {
            for change in convert(self.journal.head()) {
                self.apply_change(change, &mut Default::default());
                changes += 1;
            }
        }
        if changes > 0 {
            self.note(Fact::Converted { changes });
        }
    }
}
