//! The working state for applying one object of a declarative configuration. Changes go to a copy of the state, and
//! are merged with the manual changes of administrators.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::{ApplyRun, DesiredObject, Fields};
use crate::compact::CollectTree;
use crate::crdt::Dot;
use crate::fault::Invalid;
use crate::request::{Change, Context, Decision, EarlyExit, Refusal, SideEffect};
use crate::state::{
    AppDenial, AppRule, AppliedMark, CellId, ClusterPolicies, Collection, CollectionValue, Editable, Exposure,
    Ownership, View, keep_stricter_changes, status,
};

/// The collections in which it matters whether a configuration or an administrator wrote a restriction.
const ORIGIN_TRACKED_COLLECTIONS: [Collection; 4] =
    [status::USERS, status::CLIENTS, AppRule::COLLECTION, AppDenial::COLLECTION];

pub(super) type DraftResult<T = ()> = Result<T, EarlyExit<Refusal>>;
pub(super) type NameSet = BTreeSet<String>;

pub(super) struct Draft<'a> {
    /// The context with the state before the step.
    pub on: &'a Context<'a>,
    pub run: &'a ApplyRun,
    pub object: &'a DesiredObject,
    pub key: &'a str,
    /// Whether the step is only planned, so that slow work can be left out.
    pub is_plan: bool,
    /// Whether the object existed, and the configuration did not own it.
    pub is_foreign: bool,
    /// The state after the changes so far.
    pub state: View,
    pub changes: Vec<Change>,
    /// The ownership record, which the step updates.
    pub record: Ownership,
    /// The keys of the secrets that change.
    pub new_secrets: Vec<String>,
    pub notes: Vec<(&'static str, String)>,
}

impl Draft<'_> {
    pub fn context(&self) -> Context<'_> {
        Context { state: &self.state, ..*self.on }
    }

    pub fn decide(&mut self, decision: &impl Decision<Fault = Refusal>) -> DraftResult {
        // Only a promotion by hand accepts credentials that a lesser role could have chosen. This one leaves the role
        // withheld, and so has no such side effect.
        let confirmed = self.on.confirmed.with(SideEffect::ExposedCredentials);
        let (_, mut changes) = decision.evaluate(&Context { confirmed, ..self.context() })?;
        changes.retain(|change| !matches!(change, Change::Put(cell, _) if cell.collection == Exposure::COLLECTION));
        changes.into_iter().try_for_each(|change| self.write(change))
    }

    /// Makes a change, followed by its mark if it is a restriction.
    pub fn write(&mut self, change: Change) -> DraftResult {
        let mark =
            change.cell().filter(|cell| ORIGIN_TRACKED_COLLECTIONS.contains(&cell.collection)).map(AppliedMark::id);
        let is_restriction = matches!(&change, Change::Put(_, value) if *value != status::reinstated_value());
        change.preview(&mut self.state);
        self.changes.push(change);
        match mark {
            Some(id) if is_restriction => self.write(Change::put(id, &AppliedMark {})?),
            Some(id) => self.write(Change::remove::<AppliedMark>(&id)),
            None => Ok(()),
        }
    }

    /// Discards all changes so far.
    pub fn reset(&mut self) {
        (self.state, self.changes) = (self.on.state.clone(), Vec::new());
    }

    pub fn add_note(&mut self, code: &'static str, subject: &str) {
        self.notes.push((code, subject.to_owned()));
    }

    pub(crate) fn should_overwrite(&self) -> bool {
        self.run.overwrite
    }

    /// Whether the step may lift the restriction in a cell.
    pub(crate) fn may_lift_restriction(&self, collection: Collection, id: &str) -> bool {
        self.should_overwrite() || self.state.is_restricted_by_apply(collection, id)
    }

    /// Records the access that the files grant. Returns the part of it that an administrator has withdrawn, and the
    /// access that only an administrator has granted.
    pub(crate) fn merge_access(&mut self, wanted: &NameSet, current: &NameSet) -> (NameSet, NameSet) {
        let (mut withdrawn, mut added) = (NameSet::new(), NameSet::new());
        if !self.should_overwrite() && !self.is_foreign {
            withdrawn = &(&self.record.granted | &self.record.withdrawn) - current;
            added = &(current - &self.record.granted) - wanted;
        }
        (self.record.granted, self.record.withdrawn) = (wanted.clone(), &withdrawn - wanted);
        (&withdrawn & wanted, added)
    }

    /// Records the value that the files state, and returns the one to apply, which keeps the protective changes that
    /// were made outside the files. `show` converts both to the fields that the notes name.
    pub(crate) fn reconcile<T: Editable>(
        &mut self,
        wanted: &T,
        current: Option<&T>,
        show: impl Fn(&T) -> Fields,
    ) -> DraftResult<T> {
        // Values that look the same in the files can differ in internal fields.
        let recorded =
            self.record.last_applied::<T>().map(|it| if show(&it) == show(wanted) { wanted.clone() } else { it });
        let applied = recorded.as_ref().or(current.filter(|_| self.is_unchanged_since_older_run(T::COLLECTION)));
        let is_forced = self.should_overwrite() || self.is_foreign;
        let problem = "the files cannot be combined with a change that was made outside them: update the files, or use --overwrite";
        let lifetime_s = self.state.access_ttl().as_secs();
        let (result, stricter) = match current.filter(|current| !is_forced && *current != wanted) {
            Some(current) => keep_stricter_changes(applied, wanted, current, lifetime_s)
                .ok_or_else(|| Invalid::new("conflict", problem))?,
            None => (wanted.clone(), wanted.clone()),
        };
        let (declared, kept, stricter) = (show(wanted), show(&result), show(&stricter));
        for field in declared.keys().chain(kept.keys()).collect_tree::<BTreeSet<_>>() {
            if declared.get(field) != kept.get(field) {
                let code = match (applied.is_some(), kept.get(field) == stricter.get(field)) {
                    (true, true) => "field_changed",
                    (true, false) => "replacement_kept",
                    (false, true) => "stricter_kept",
                    // The files or an administrator may have made the replacement. The current value grants nothing
                    // new, whereas the common part of both can be an empty list, which may lift a restriction.
                    (false, false) => "current_kept",
                };
                self.add_note(code, field);
            }
        }
        if recorded.as_ref() != Some(wanted) && (applied.is_some() || declared == kept) {
            self.record.set_applied(wanted);
        }
        Ok(result)
    }

    /// An older build records no applied value, but its runs leave the object as the files state it.
    fn is_unchanged_since_older_run(&self, collection: Collection) -> bool {
        let id = if collection == ClusterPolicies::COLLECTION { ClusterPolicies::ID } else { self.key };
        let cells = [CellId::new(collection, id), CellId::of::<Ownership>(self.ownership_id())];
        let [Some(object), Some(record)] = cells.map(|id| self.on.state.cells.get(&id)) else { return false };
        // Only a write by the same replica is certain to have been visible to the run.
        let precedes_run = |dot: Dot| record.context().any(|run| run.replica == dot.replica && run.seq > dot.seq);
        self.record.applied.is_none() && object.siblings().all(|sibling| precedes_run(sibling.dot))
    }

    /// Whether the wanted secret applies. It does not if an administrator has set a different one.
    pub(crate) fn should_apply_secret(&mut self, key: &str, current: Option<&[u8]>, wanted: &[u8]) -> bool {
        if current.is_some_and(|current| current != wanted && !self.is_secret_from_config(key, current))
            && !self.should_overwrite()
        {
            self.add_note("secret_rotated", key);
            return false;
        }
        if current != Some(wanted) {
            self.new_secrets.push(key.to_owned());
        }
        self.record_secret(key, wanted);
        true
    }

    /// Whether the configuration has set this secret.
    pub(crate) fn is_secret_from_config(&self, key: &str, secret: &[u8]) -> bool {
        self.record.secrets.contains(&secret_fingerprint(key, secret))
    }

    pub(crate) fn record_secret(&mut self, key: &str, secret: &[u8]) {
        self.record.secrets.retain(|entry| entry.split(':').next() != Some(key));
        self.record.secrets.insert(secret_fingerprint(key, secret));
    }

    /// The value of a secret that the step has to store. Only a plan can do without it.
    pub(crate) fn required_secret(&self, key: &str) -> Result<Option<&str>, Invalid> {
        match self.object.secrets.get(key) {
            Some(None) if !self.is_plan => Err(Invalid::new(key.to_owned(), "the value of this secret is required")),
            secret => Ok(secret.and_then(Option::as_ref).map(|secret| secret.as_str())),
        }
    }
}

fn secret_fingerprint(key: &str, secret: &[u8]) -> String {
    format!("{key}:{}", blake3::hash(secret).to_hex())
}

/// The merge patch that sets the wanted fields and removes the removable others; `None` if they already match.
pub(super) fn diff_as_patch(wanted: &Fields, current: &Fields, is_removable: impl Fn(&str) -> bool) -> Option<Json> {
    let mut patch = wanted.clone();
    let removed = current.keys().filter(|field| !wanted.contains_key(*field) && is_removable(field));
    // In a merge patch, null removes a field (RFC 7396).
    patch.extend(removed.map(|field| (field.clone(), Json::Null)));
    if patch.iter().all(|(field, value)| current.get(field) == Some(value)) {
        return None;
    }
    null_omitted_fields(&mut patch, current);
    Some(Json::Object(patch))
}

/// Makes each object in a merge patch replace the current one, at every level.
fn null_omitted_fields(patch: &mut Fields, current: &Fields) {
    for (field, value) in patch {
        if let (Json::Object(members), Some(Json::Object(former))) = (value, current.get(field)) {
            null_omitted_fields(members, former);
            for name in former.keys() {
                members.entry(name.clone()).or_insert(Json::Null);
            }
        }
    }
}

/// Reads a field that lists names.
pub(super) fn read_name_set(fields: &Fields, field: &'static str) -> Result<NameSet, Invalid> {
    let list = fields.get(field).map_or(Ok(NameSet::new()), |list| serde_json::from_value(list.clone()));
    list.map_err(|_| Invalid::new(field, "must be a list of names, in brackets"))
}

/// A copy of the fields without those that are named.
pub(super) fn without_fields(fields: &Fields, names: &[&str]) -> Fields {
    let mut fields = fields.clone();
    fields.retain(|field, _| !names.contains(&field.as_str()));
    fields
}
