//! Merges the copies of a resource that several nodes created under different names. The copy with the lowest key
//! remains, so that nodes which merge concurrently never delete each other's choice.

use serde_json::json;

use super::{StepResult, Transaction, deletion_mark, forget_resource, not_found};
use crate::admin::{EditGroup, EditUser, SetDisabled};
use crate::request::{Change, Context, Refusal};
use crate::state::{
    CellId, CollectionValue, Group, Membership, Namespace, OffboardingSchedule, Profile, ScimFact, ScimLookup,
    ScimMark, ScimRecord, ScimSource, Sub, SubjectOwner, status,
};

/// The changes that merge the copies of one resource; none if no resource needs that.
pub(crate) fn merge_next_copies(on: &Context<'_>) -> Vec<Change> {
    for (source, kind, id) in on.state.copied_scim_resources() {
        let Some(source) = on.state.scim_source(source) else { continue };
        let mut transaction = Transaction::new(on, source, kind);
        if transaction.settle(id).is_ok() && !transaction.changes.is_empty() {
            return transaction.changes;
        }
    }
    Vec::new()
}

/// The changes that give a provisioned duplicate's resource to an unmanaged user, and delete the duplicate. It becomes
/// a merged copy, so its concurrent deactivation on another node still reaches the user.
pub(in crate::admin) fn move_resource(
    on: &Context<'_>,
    source: ScimSource,
    duplicate: &str,
    user: &str,
) -> StepResult<Vec<Change>> {
    let kind = Namespace::Users;
    let record = on.state.scim_record(kind, duplicate).ok_or_else(|| Refusal::not_found("user", duplicate))?;
    let record = ScimRecord { sub: on.state.get::<Sub>(user).copied(), ..record.clone() };

    let mut transaction = Transaction::new(on, source, kind);
    // A removed source may have managed the user.
    transaction.write(forget_resource(on.state, kind, user));
    transaction.write(vec![Change::put(record.cell_id(kind, user), &record)?]);
    transaction.write(record.index_ids(kind, user).into_iter().map(Change::scim_mark).collect());
    transaction.merge_copy(user, &record, duplicate)?;
    Ok(transaction.changes)
}

impl<'a> Transaction<'a> {
    /// Finds a resource's key and record, and merges its other copies into it.
    pub(super) fn open(&mut self, id: &str) -> StepResult<(&'a str, &'a ScimRecord)> {
        let before = self.on.state;
        let copies = before.scim_matches(&self.source.name, self.kind, ScimLookup::Id, id);
        let &(key, record) = copies.iter().min_by_key(|it| it.0).ok_or_else(|| not_found(before, self.kind, id))?;
        for &(copy, _) in copies.iter().filter(|it| it.0 != key) {
            self.merge_copy(key, record, copy)?;
        }
        Ok((key, record))
    }

    /// Deletes a copy, after passing on its memberships and restrictions to `key`, which has this record.
    fn merge_copy(&mut self, key: &str, record: &ScimRecord, copy: &str) -> StepResult {
        let before = self.on.state;
        let id = record.id.as_str();

        self.inherit_memberships(id, key, copy)?;
        self.inherit_disabling(key, copy)?;
        self.inherit_offboarding(id, key, copy)?;
        if self.is_protected(copy) {
            self.set_protected(key, true)?;
            self.set_protected(copy, false)?;
        }
        // The resource still exists, so the marks about its ID stay. They also lead `settle` to the copy's key.
        let facts = [ScimFact::Granted, ScimFact::Retired, ScimFact::Attribute(self.kind, ScimLookup::Id)];
        let mut kept = Vec::from(facts.map(|fact| fact.id(&record.source, id, "")));
        kept.extend(before.scim_record(self.kind, copy).and_then(deletion_mark));
        kept.push(ScimFact::Orphan.id(&record.source, "", ""));
        let mut deletion = self.deletion(copy)?;
        deletion.retain(|it| it.cell().is_none_or(|cell| !kept.iter().any(|id| cell.id.starts_with(id.as_str()))));
        // The remaining user still has this subject, so it must not be reserved as that of a deleted one.
        if let Some(sub) = record.sub {
            let owner = CellId::of::<SubjectOwner>(sub.to_string());
            deletion.retain(|it| it.cell().is_none_or(|cell| *cell != owner));
        }
        self.write(deletion);
        Ok(())
    }

    /// Also applies the deletion, restrictions and new groups of a copy on a node that had not received the merge.
    fn settle(&mut self, id: &str) -> StepResult {
        let before = self.on.state;
        let is_retired = before.has_scim_mark(&ScimFact::Retired.id(&self.source.name, id, ""));
        let disabled = before.scim_marks(ScimFact::Disabled, &self.source.name, id);
        if is_retired && before.scim_matches(&self.source.name, self.kind, ScimLookup::Id, id).is_empty() {
            // A disabling that was concurrent with the deletion leaves its mark behind.
            for copy in disabled {
                self.remove_disabled_mark(id, copy);
            }
            return Ok(());
        }
        let (key, record) = self.open(id)?;
        // Groups have no subject, so what remains under a group's name may belong to a later group.
        let is_user = self.kind == Namespace::Users;
        let is_deleted = |copy: &&str| is_user && before.get::<Sub>(copy).is_none();
        let fact = ScimFact::Attribute(self.kind, ScimLookup::Id);
        let keys = before.scim_marks(fact, &record.source, id);
        // A status names no subject. Once another person has had the name, it no longer describes the copy.
        for &copy in &keys {
            let is_taken = is_user && before.get::<Sub>(copy).is_some();
            if is_taken && before.scim_record(self.kind, copy).is_none_or(|other| other.id != id) {
                self.write(vec![Change::remove::<ScimMark>(&fact.id(&record.source, id, copy))]);
            }
        }
        let deleted = Vec::from_iter(keys.into_iter().filter(is_deleted));
        for &copy in &deleted {
            self.inherit_memberships(id, key, copy)?;
            self.inherit_offboarding(id, key, copy)?;
            if self.inherit_disabling(key, copy)? {
                self.write(vec![Change::reinstate(status::USERS, copy)]);
            }
            let profile = self.subject_of(id, copy).and_then(|sub| before.of_person::<Profile>(sub, copy));
            if profile.is_some_and(|profile| profile.protected == Some(true)) {
                self.set_protected(key, true)?;
                self.write(vec![Change::remove::<Profile>(copy)]);
            }
        }
        for copy in disabled.into_iter().filter(|copy| *copy != key) {
            // Until the name is reused, its status decides, because an older build leaves the mark when it enables.
            if self.remove_disabled_mark(id, copy) && !deleted.contains(&copy) {
                self.disable_like(key, copy)?;
            }
        }
        if is_retired {
            if !self.is_protected(key) {
                self.write(self.deletion(key)?);
            } else if self.kind == Namespace::Users && !self.state.is_disabled_locally(key) {
                self.run(&SetDisabled { name: key.to_owned(), disabled: true })?;
            }
        }
        Ok(())
    }

    /// Removes a copy's [`ScimFact::Disabled`] mark, and returns whether it still existed.
    fn remove_disabled_mark(&mut self, id: &str, copy: &str) -> bool {
        let mark = ScimFact::Disabled.id(&self.source.name, id, copy);
        let exists = self.state.has_scim_mark(&mark);
        if exists {
            self.write(vec![Change::remove::<ScimMark>(&mark)]);
        }
        exists
    }

    /// The subject in the values of a user's copy. That of a deleted copy was the resource's ID.
    fn subject_of(&self, id: &str, copy: &str) -> Option<Sub> {
        self.state.get::<Sub>(copy).copied().or_else(|| Sub::parse(id)).filter(|_| self.kind == Namespace::Users)
    }

    /// Moves the copy's memberships, if the source manages both the user and the group.
    fn inherit_memberships(&mut self, id: &str, key: &str, copy: &str) -> StepResult {
        let (before, prefix, groups) = (self.on.state, Membership::id_prefix(copy), [copy]);
        let ids: Vec<&str> = match self.kind {
            Namespace::Users => {
                let ids = before.ids(Membership::COLLECTION, &prefix);
                ids.take_while(|id| id.starts_with(&prefix)).map(|id| &**id).collect()
            }
            Namespace::Groups => before.memberships_in(&groups).collect(),
        };
        for (cell, (member, group)) in ids.into_iter().filter_map(|cell| Some((cell, Membership::parse(cell)?))) {
            let (user, target) = if self.kind == Namespace::Users { (key, group) } else { (member, key) };
            let sub = before.get::<Sub>(user).copied();
            let is_member =
                self.subject_of(id, copy).or(sub).and_then(|sub| before.of_person::<Membership>(sub, cell));
            if is_member.is_some() && self.owns(Namespace::Users, user) && self.owns(Namespace::Groups, target) {
                let moved = Membership::id(user, target);
                // A removal after the merge wins over an addition to the deleted copy.
                let is_late = before.get::<Sub>(member).is_none();
                let was_removed = is_late && before.had_deletion_marker(&CellId::of::<Membership>(moved.as_str()));
                // The mapping grants its group again. A moved membership could lose its grant and outlast the mapping.
                let is_mapped = before.scim_record(Namespace::Users, user).is_some_and(|record| {
                    before.has_scim_mark(&ScimFact::Granted.id(&record.source, &record.id, group))
                });
                if !was_removed && !is_mapped {
                    self.write(vec![Change::put(moved, &Membership { sub })?]);
                }
                self.write(vec![Change::remove::<Membership>(cell)]);
            }
        }
        Ok(())
    }

    fn is_protected(&self, key: &str) -> bool {
        match self.kind {
            Namespace::Users => self.state.user(key).is_some_and(|user| user.profile.protected == Some(true)),
            Namespace::Groups => self.state.get::<Group>(key).is_some_and(|group| group.protected == Some(true)),
        }
    }

    fn set_protected(&mut self, key: &str, protected: bool) -> StepResult {
        let (name, fields) = (key.to_owned(), json!({ "protected": protected }));
        match self.kind {
            Namespace::Users => self.run(&EditUser { name, profile: fields, password: None }),
            Namespace::Groups => self.run(&EditGroup { name, fields }),
        }
    }

    /// Moves the copy's scheduled offboarding to the user, unless their own is earlier.
    fn inherit_offboarding(&mut self, id: &str, key: &str, copy: &str) -> StepResult {
        let schedule = self.subject_of(id, copy).and_then(|sub| self.state.offboarding_schedule_of(sub, copy));
        if let Some(schedule) = schedule.cloned()
            && let Some(sub) = self.state.get::<Sub>(key).copied()
        {
            if self.state.offboarding_schedule(key).is_none_or(|own| own.at > schedule.at) {
                self.write(vec![Change::put(key, &OffboardingSchedule { sub, ..schedule })?]);
            }
            self.write(vec![Change::remove::<OffboardingSchedule>(copy)]);
        }
        Ok(())
    }

    /// Disables a user if the copy is disabled, and returns whether it is.
    fn inherit_disabling(&mut self, key: &str, copy: &str) -> StepResult<bool> {
        let is_disabled = self.kind == Namespace::Users && self.state.is_denied(status::USERS, copy);
        if is_disabled {
            self.disable_like(key, copy)?;
        }
        Ok(is_disabled)
    }

    /// Disables a user. The source can enable them again only if it alone disabled the copy.
    fn disable_like(&mut self, key: &str, copy: &str) -> StepResult {
        match self.state.is_disabled_by_scim(copy) {
            true => self.set_status(key, false),
            false => self.run(&SetDisabled { name: key.to_owned(), disabled: true }),
        }
    }
}
