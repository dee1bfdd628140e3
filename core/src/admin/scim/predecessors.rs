//! Keeps a source from lifting an administrator's restriction by deleting a user and creating them again.

use super::{StepResult, Transaction};
use crate::admin::SetDisabled;
use crate::admin::merged_users::{inherit_restrictions, record_merge};
use crate::request::Change;
use crate::state::{ScimFact, ScimMark, ScimRecord, Sub, UserMerge};

impl Transaction<'_> {
    /// Records the deletion of a user, for the next one with the same identity.
    pub(super) fn record_predecessor(&mut self, key: &str, record: &ScimRecord) {
        let Some(sub) = record.sub else { return };
        let identity = record.identity(self.kind);
        let mut marks = vec![ScimFact::Predecessor.id(&record.source, &identity, &format!("{sub} {key}"))];

        // The deletion removes the user's status and scheduled offboarding.
        if self.on.state.is_disabled_locally(key) || self.on.state.offboarding_schedule(key).is_some() {
            marks.push(ScimFact::Blocked.id(&record.source, &identity, ""));
        }
        self.write(marks.into_iter().map(Change::scim_mark).collect());
    }

    /// Gives a new user the restrictions of their predecessors. Each of those counts as a merged duplicate, so that a
    /// restriction that arrives later suspends the user.
    pub(super) fn succeed_predecessors(&mut self, key: &str, record: &ScimRecord) -> StepResult {
        let Some(sub) = record.sub else { return Ok(()) };
        let before = self.on.state;
        let identity = record.identity(self.kind);

        let blocked = ScimFact::Blocked.id(&record.source, &identity, "");
        let mut changes = Vec::from_iter(Change::remove_if_present::<ScimMark>(before, &blocked));
        let mut is_disabled = before.has_scim_mark(&blocked);

        for mark in before.scim_marks(ScimFact::Predecessor, &record.source, &identity) {
            changes.push(Change::remove::<ScimMark>(&ScimFact::Predecessor.id(&record.source, &identity, mark)));
            let Some((Some(former_sub), former)) = mark.split_once(' ').map(|(sub, key)| (Sub::parse(sub), key))
            else {
                continue;
            };
            // A status names no subject. Once another user has the key, it describes that user.
            is_disabled |= before.is_disabled_locally(former) && before.get::<Sub>(former).is_none();
            let merge = UserMerge::new(sub, former, former_sub);
            changes.push(record_merge(before, key, merge.clone())?);

            // These merges are not renewed, so one that suspended the predecessor also suspends the user.
            for earlier in before.merges_into(former, former_sub) {
                changes.push(Change::remove::<UserMerge>(&earlier.id(former)));
                let mut moved = earlier.with_user(sub);
                moved.groups.clear();
                changes.push(Change::put(moved.id(key), &moved)?);
            }
            changes.extend(inherit_restrictions(before, key, &merge)?);
        }

        self.write(changes);
        if is_disabled {
            self.run(&SetDisabled { name: key.to_owned(), disabled: true })?;
        }
        Ok(())
    }
}
