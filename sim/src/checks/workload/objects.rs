//! Checks whole objects for the invariant `edits`: every field that a node shows must follow from the versions that
//! the writing nodes had.
//!
//! A version is the object as its writer showed it after the write. The check knows no field's merge rule, except that
//! of addresses. `fields` predicts which side wins a conflict, for the fields that operations edit deliberately.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};
use serde_json::{Value, json};
use symbolon_core::crdt::{Cell, Dot, VersionVector};
use symbolon_core::state::{CellId, Sub, View};

use super::EDITS;
use crate::checks::{Check, KindSet};
use crate::observation::{Moment, Observation};
use crate::workload::Workload;
use crate::workload::client::TIMEOUT;
use crate::workload::model::EventStatus;
use crate::workload::operations::EditedObject;

/// Each of these forms one field with its `_verified` flag.
const ADDRESSES: [&str; 2] = ["email", "phone_number"];

/// An object's values by path. Each element of a list, and each entry of a map, is a field of its own.
type Fields = BTreeMap<String, Value>;

struct Version {
    write: Dot,
    /// The writes of this object that the writer had received, including this one.
    seen: VersionVector,
    /// `None` for a creation, after a conflict, or if it was not observed. The write may then have changed any field.
    before: Option<Fields>,
    /// `None` for a deletion.
    after: Option<Fields>,
    /// For a user, the account that had the name on the writing node.
    account: Option<Sub>,
}

struct ObjectHistory {
    object: EditedObject,
    cell: CellId,
    versions: Vec<Version>,
    /// False once a write has first appeared in a conflict, so that its version is unknown.
    is_complete: bool,
}

/// The versions of the objects that operations share.
pub(crate) struct ObjectCheck {
    workload: Workload,
    histories: Vec<ObjectHistory>,
}

impl ObjectCheck {
    pub(crate) fn new(workload: Workload) -> ObjectCheck {
        let history = |object: EditedObject| ObjectHistory {
            object,
            cell: object.cell(),
            versions: Vec::new(),
            is_complete: true,
        };
        ObjectCheck { workload, histories: EditedObject::all().map(history).collect() }
    }
}

impl Workload {
    /// Whether a node may commit several requests together, of which one can revert another.
    fn has_overlapping_requests(&self, Moment { node, at_ms, .. }: Moment<'_>) -> bool {
        let model = self.model();
        let recent = model.events.iter().rev().take_while(|it| it.began_ms + TIMEOUT.as_millis() as u64 > at_ms);
        recent.filter(|it| it.node == node && it.status == EventStatus::Uncertain).count() > 1
    }
}

impl Check for ObjectCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let (before, after) = match observation {
            Observation::Booted { view, .. } => (None, view),
            Observation::Published { before, after, .. } if before.cells.vector() != after.cells.vector() => {
                (Some(&***before), after)
            }
            _ => return Ok(()),
        };
        for history in self.histories.iter_mut().filter(|it| it.is_complete) {
            let Some(cell) = after.cells.get(&history.cell) else { continue };
            let former = before.and_then(|view| view.cells.get(&history.cell));
            if former.is_some_and(|former| former.context().eq(cell.context())) {
                continue;
            }
            let shown = history.read(after);
            let account = history.account(after);
            let writes = Vec::from_iter(cell.siblings().map(|sibling| sibling.dot));
            let latest = Vec::from_iter(history.versions.iter().filter(|it| writes.contains(&it.write)));
            match (&writes[..], shown) {
                (&[write], shown) if latest.is_empty() => {
                    // A write that ends a conflict also chooses the merged values.
                    let is_only_change = write.replica.node == after.identity.node
                        && former.is_some_and(|it| it.siblings().count() == 1 && is_only_new_write(it, cell, write))
                        && !self.workload.has_overlapping_requests(moment);
                    let before = before.filter(|_| is_only_change).and_then(|view| history.read(view));
                    let mut seen = VersionVector::new();
                    cell.context().for_each(|dot| seen.raise(dot.replica, dot.seq));
                    history.versions.push(Version { write, seen, before, after: shown, account });
                }
                _ if latest.len() < writes.len() => history.is_complete = false,
                // `fields` checks whether the object exists.
                (_, None) | ([], _) => {}
                (_, Some(shown)) => {
                    let kind = if latest.len() == 1 { "single" } else { "concurrent" };
                    self.workload.model().tally.increment("outcome", &format!("compare-object {kind}"));
                    self.workload.model().tally.add_verdicts(EDITS.name, 1);
                    if let Some(problem) = find_problem(&history.versions, &latest, &shown, account) {
                        bail!("{}: {problem}", history.object.label());
                    }
                }
            }
        }
        Ok(())
    }
}

impl ObjectHistory {
    fn account(&self, view: &View) -> Option<Sub> {
        let EditedObject::User(name) = self.object else { return None };
        view.user(name).map(|user| user.sub)
    }

    fn read(&self, view: &View) -> Option<Fields> {
        self.object.read(view).filter(Value::is_object).map(split_into_fields)
    }
}

fn is_only_new_write<V: Clone>(before: &Cell<V>, after: &Cell<V>, write: Dot) -> bool {
    after.context().all(|dot| dot == write || before.context().any(|former| former == dot))
}

fn split_into_fields(mut object: Value) -> Fields {
    fn add(fields: &mut Fields, path: String, value: &Value) {
        match value {
            Value::Null => {}
            Value::Object(map) => map.iter().for_each(|(key, it)| add(fields, format!("{path}.{key}"), it)),
            Value::Array(items) => fields.extend(items.iter().map(|it| (format!("{path}[{it}]"), json!("present")))),
            Value::String(scopes) if path == "scope" => add(fields, path, &scopes.split(' ').collect()),
            _ => _ = fields.insert(path, value.clone()),
        }
    }
    let mut fields = Fields::new();
    let Some(object) = object.as_object_mut() else { return fields };
    for key in ADDRESSES {
        let is_verified = object.remove(&format!("{key}_verified"));
        fields.extend(object.remove(key).map(|it| (key.to_owned(), json!({ key: it, "verified": is_verified }))));
    }
    object.iter().for_each(|(key, value)| add(&mut fields, key.clone(), value));
    fields
}

impl Version {
    fn value(&self, field: &str) -> Option<&Value> {
        self.after.as_ref()?.get(field)
    }

    fn may_change(&self, field: &str) -> bool {
        self.before.as_ref().is_none_or(|before| before.get(field) != self.value(field))
    }
}

/// Compares what a node shows with the `latest` versions that it has received.
fn find_problem(versions: &[Version], latest: &[&Version], shown: &Fields, account: Option<Sub>) -> Option<String> {
    // "A deletion wins over concurrent edits, and can win over a concurrent deletion and re-creation."
    if latest.iter().any(|version| version.after.is_none()) {
        return None;
    }
    // "Of two users with one name, one remains." It inherits nothing if only versions of the other are left.
    if latest.iter().all(|version| version.account != account) {
        return shown.keys().next().map(|field| format!("{field} is inherited from another account with this name"));
    }
    let received = Vec::from_iter(versions.iter().filter(|it| latest.iter().any(|last| last.seen.knows(it.write))));
    // "Creating an object writes all its fields", and edits of another object with the same name need not apply.
    let is_common = |version: &Version| latest.iter().all(|last| last.seen.knows(version.write));
    let is_exact = received.iter().all(|version| version.before.is_some() || is_common(version));
    let all = latest.iter().flat_map(|version| &version.after).chain([shown]);
    BTreeSet::from_iter(all.flat_map(Fields::keys)).into_iter().find_map(|field| {
        let (actual, mut values) = (shown.get(field), Vec::from_iter(latest.iter().map(|it| it.value(field))));
        let changes = Vec::from_iter(received.iter().filter(|version| version.may_change(field)));
        let is_replaced = |it: &Version| changes.iter().any(|by| by.write != it.write && by.seen.knows(it.write));
        let last_changes = Vec::from_iter(changes.iter().filter(|it| !is_replaced(it)));
        if let ([change], true) = (&last_changes[..], is_exact && latest.len() > 1) {
            values = vec![change.value(field)];
        } else if ADDRESSES.contains(&field.as_str()) && latest.len() > 1 {
            // "An email address or phone number: The later one applies, unverified."
            let is_conflict = last_changes.iter().any(|it| it.value(field) != last_changes[0].value(field));
            let is_certain = is_conflict && is_exact && last_changes.iter().all(|it| it.before.is_some());
            let address = |value: Option<&Value>| value.map(|it| it[field].clone());
            let is_unverified = actual.is_none_or(|it| it["verified"] != true);
            if is_certain && !is_unverified {
                return Some(format!("{field} is verified, although two nodes changed it concurrently"));
            }
            if is_unverified && values.iter().any(|value| address(*value) == address(actual)) {
                return None;
            }
        }
        let describe = |value: &Option<&Value>| value.map_or("absent".to_owned(), Value::to_string);
        let expected = || Vec::from_iter(BTreeSet::from_iter(values.iter().map(describe))).join(" or ");
        (!values.contains(&actual))
            .then(|| format!("{field} is {}, although the received edits leave it {}", describe(&actual), expected()))
    })
}

#[cfg(test)]
mod tests {
    use symbolon_core::crdt::{NodeId, ReplicaId};

    use super::*;

    fn patched(patch: &Value) -> Fields {
        let mut user = json!({ "name": "Jan", "email": "jan@a.example", "email_verified": true, "for": ["a", "b"] });
        patch.as_object().into_iter().flatten().for_each(|(key, value)| user[key] = value.clone());
        split_into_fields(user)
    }

    /// The problem with a merge, after two nodes have patched one user concurrently.
    fn check_merge(patches: [Value; 2], merged: Value) -> Option<String> {
        let replica = |node| ReplicaId { node: NodeId([node; 16]), ..ReplicaId::default() };
        let version = |node, before, patch: &Value| {
            let mut seen = VersionVector::new();
            [0, node].into_iter().for_each(|node| seen.raise(replica(node), 1));
            Version { write: replica(node).dot(1), seen, before, after: Some(patched(patch)), account: None }
        };
        let edit = |node, patch| version(node, Some(patched(&Value::Null)), patch);
        let versions = [version(0, None, &Value::Null), edit(1, &patches[0]), edit(2, &patches[1])];
        find_problem(&versions, &[&versions[1], &versions[2]], &patched(&merged), None)
    }

    #[test]
    fn profile_must_be_shown_for_its_own_account_only() {
        let profile = patched(&Value::Null);
        let [own, other] = [1, 2].map(|id| Some(Sub([id; 16])));
        let write = ReplicaId::default().dot(1);
        let version =
            Version { write, seen: VersionVector::new(), before: None, after: Some(profile.clone()), account: own };

        assert_eq!(find_problem(&[], &[&version], &profile, own), None);
        assert_eq!(find_problem(&[], &[&version], &Fields::new(), other), None);
        assert!(find_problem(&[], &[&version], &Fields::new(), own).is_some());
        assert!(find_problem(&[], &[&version], &profile, other).is_some());
    }

    #[test]
    fn concurrently_changed_address_must_be_unverified() {
        let patches = || [json!({ "email": "jan@b.example" }), json!({ "email": "jan@c.example" })];
        assert_eq!(check_merge(patches(), json!({ "email": "jan@c.example", "email_verified": false })), None);
        assert!(check_merge(patches(), json!({ "email": "jan@c.example" })).is_some());
        assert!(check_merge(patches(), json!({ "email_verified": false })).is_some());
    }

    #[test]
    fn merge_must_keep_each_sides_change_and_all_other_fields() {
        let patches = || [json!({ "name": "Jo" }), json!({ "for": ["a"] })];
        assert_eq!(check_merge(patches(), json!({ "name": "Jo", "for": ["a"] })), None);
        for wrong in [
            json!({ "name": "Jo" }),
            json!({ "for": ["a"] }),
            json!({ "name": "Jo", "for": [] }),
            json!({ "name": "Jo", "for": ["a"], "email_verified": false }),
            json!({ "name": "Jo", "for": ["a"], "protected": true }),
        ] {
            assert!(check_merge(patches(), wrong.clone()).is_some(), "{wrong}");
        }
    }
}
