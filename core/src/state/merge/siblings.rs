//! Merges the concurrently written versions (siblings) of one stored object, and derives the edit history of the
//! write that replaces them.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::copied_grants::{without_grant_basis, without_stale_grants};
use super::history::{EditHistory, MergeUnit, MergeUnitSet};
use super::rules::{ChangedSide, ConflictPolicy};
use super::{CombinedValue, Editable, changed_fields, changed_units, is_valid_and_safe, merge_values};
use crate::codec;
use crate::compact::{CollectTree, CompactSort};
use crate::crdt::{Cell, Dot, Sibling};
use crate::mutants::mutate;
use crate::state::{
    Client, ClusterPolicies, Collection, ExchangeRule, Group, Profile, ScimRecord, Scope, StoredSection,
    TrustedIssuer, Value,
};

/// The concurrent values of an object, the latest last.
pub(super) type ConcurrentVersions<'a> = [Sibling<&'a Value>];

/// The result of merging the concurrent values of a cell.
#[derive(Debug)]
pub(in crate::state) struct MergeResult {
    /// `None` if a value has no history. Readers then apply the collection's conflict rule.
    pub value: Option<Value>,
    /// The fields in which an edit was discarded.
    pub conflicts: BTreeSet<String>,
    /// Whether the merge is unsafe, so that `value` grants less than its fields' rules would.
    pub is_suspended: bool,
}

/// The operations of an editable collection, for code that does not know its type.
pub(super) struct EditableKind {
    pub collection: Collection,
    pub needs_resolution: bool,
    pub merge: fn(&ConcurrentVersions<'_>) -> Option<MergeResult>,
    pub attach_history: fn(&ConcurrentVersions<'_>, &[Dot], &Value, Dot) -> Option<Value>,
    pub prefer_version: fn(&ConcurrentVersions<'_>, &Value) -> Option<Value>,
    pub describe: fn(&Value) -> Json,
}

pub(super) const EDITABLE_KINDS: &[EditableKind] = &[
    editable_kind_for::<Client>(),
    editable_kind_for::<Profile>(),
    editable_kind_for::<Group>(),
    editable_kind_for::<Scope>(),
    editable_kind_for::<ScimRecord>(),
    editable_kind_for::<TrustedIssuer>(),
    editable_kind_for::<ExchangeRule>(),
    editable_kind_for::<StoredSection>(),
    editable_kind_for::<ClusterPolicies>(),
];

const fn editable_kind_for<T: Editable>() -> EditableKind {
    let describe: fn(&Value) -> Json = |value| value.read().map_or(Json::Null, T::describe);
    EditableKind {
        collection: T::COLLECTION,
        needs_resolution: T::NEEDS_RESOLUTION,
        merge: merge::<T>,
        attach_history: attach_history::<T>,
        prefer_version: prefer_version::<T>,
        describe,
    }
}

/// Unlike [`Value::read`], this does not keep the decoded value in memory.
fn decode<T: Editable>(value: &Value) -> Option<T> {
    codec::from_cbor(value.raw()).ok().filter(|value: &T| value.check().is_ok())
}

fn decode_all<T: Editable>(versions: &ConcurrentVersions<'_>) -> Option<Vec<T>> {
    let corrected = versions.iter().map(|version| {
        let value = decode::<T>(version.value)?;
        Some(without_stale_grants(*version, &value).unwrap_or(value))
    });
    corrected.collect()
}

/// Merges all values, the oldest first. `None` unless each has a history.
fn merge_all<T: Editable>(
    versions: &ConcurrentVersions<'_>,
    values: &[T],
) -> Option<(CombinedValue<T>, EditHistory)> {
    let single = |(version, value): (&Sibling<&Value>, &T)| {
        Some((
            CombinedValue { value: value.clone(), conflicts: BTreeSet::new(), has_unsafe_conflict: false },
            EditHistory::from_sibling(*version)?,
        ))
    };
    let all: Vec<_> = versions.iter().zip(values).map(single).collect::<Option<_>>()?;
    // An edit of an object that was deleted and created again must not affect the new object.
    let is_superseded =
        Vec::from_iter(all.iter().map(|(_, own)| all.iter().any(|(_, other)| other.is_recreation_of(own))));
    let mut all = Vec::from_iter(
        all.into_iter().zip(is_superseded).filter_map(|(one, is_superseded)| (!is_superseded).then_some(one)),
    );
    all.compact_sort_by_key(|(one, _)| one.value.creation_identity());
    all.into_iter().reduce(|(theirs, their_history), (ours, our_history)| {
        let mut merged = merge_pair((&ours.value, &our_history), (&theirs.value, &their_history));
        merged.conflicts.extend(theirs.conflicts);
        merged.has_unsafe_conflict |= theirs.has_unsafe_conflict;
        (merged, their_history.join(&our_history))
    })
}

fn merge_pair<T: Editable>(
    (ours, our_history): (&T, &EditHistory),
    (theirs, their_history): (&T, &EditHistory),
) -> CombinedValue<T> {
    let (mut by_us, mut by_them) =
        (our_history.changes_unseen_by(their_history), their_history.changes_unseen_by(our_history));
    // Creating the same object on two nodes, as one import does, changes nothing on either.
    let is_same_creation =
        !our_history.creations().is_empty() && our_history.creations() == their_history.creations();
    if !is_same_creation && ours.creation_identity() != theirs.creation_identity() {
        // Our object keeps the name. Edits of the other can only restrict it.
        by_them.0.retain(|unit| !unit.is_creation() && *unit != MergeUnit::ALL);
        let merged = merge_values(ours, theirs, ConflictPolicy::Ours, &mut |_, unit| {
            if by_them.overlaps(unit) { ChangedSide::Both } else { ChangedSide::Ours }
        });
        return CombinedValue { conflicts: changed_fields(ours, theirs), ..merged };
    }
    for units in [&mut by_us, &mut by_them] {
        units.0.retain(|unit| !(is_same_creation && unit.is_creation()));
    }
    merge_values(ours, theirs, ConflictPolicy::TrustNeither, &mut |_, unit| match (
        by_us.overlaps(unit),
        by_them.overlaps(unit),
    ) {
        (true, false) => ChangedSide::Ours,
        (false, true) => ChangedSide::Theirs,
        // If neither history explains a difference, it is also treated as a conflict.
        _ => ChangedSide::Both,
    })
}

fn merge<T: Editable>(versions: &ConcurrentVersions<'_>) -> Option<MergeResult> {
    let values = decode_all::<T>(versions)?;
    let latest = values.last()?;
    if values.iter().all(|value| value == latest) {
        // Nothing is left to merge, but readers must not see a stale grant in a stored version.
        let stale = versions.iter().find(|version| decode::<T>(version.value).as_ref() != Some(latest))?;
        let value = Value::edit(latest, stale.value).ok();
        return Some(MergeResult { value, conflicts: BTreeSet::new(), is_suspended: false });
    }

    let differences = || values.iter().flat_map(|value| changed_fields(latest, value)).collect_tree();
    let Some((merged, _)) = mutate!(LatestEditWins, merge_all(versions, &values), { None }) else {
        return Some(MergeResult { value: None, conflicts: differences(), is_suspended: false });
    };
    let (CombinedValue { mut value, mut conflicts, has_unsafe_conflict }, former) = (merged, versions.last()?.value);
    let is_usable = is_valid_and_safe(&value, &Vec::from_iter(&values)) && Value::edit(&value, former).is_ok();
    if !is_usable {
        conflicts = differences();
    }
    let is_suspended = has_unsafe_conflict || !is_usable;
    // Fail closed: the object loses its grants until the conflict is resolved.
    if is_suspended {
        if T::NEEDS_RESOLUTION && value.check().is_err() {
            value.clone_from(latest);
        }
        value.remove_grants();
    }
    let value = Value::edit(&value, former).unwrap_or_else(|_| Value::from_bytes(&codec::to_cbor(&value)));
    Some(MergeResult { value: Some(value), conflicts, is_suspended })
}

/// Merges the values that a section has had since its last removal.
pub(in crate::state) fn merge_section(cell: &Cell<Value>, removals: u32) -> Option<MergeResult> {
    let is_current = |it: &Sibling<&Value>| it.value.read().is_some_and(|it: &StoredSection| it.removals == removals);
    let mut versions = Vec::from_iter(cell.siblings().filter(is_current));
    versions.compact_sort_by_key(|version| (version.hlc, version.dot));
    merge::<StoredSection>(&versions)
}

/// Adds the history to a new value, which the write `dot` stores in place of `versions`.
fn attach_history<T: Editable>(
    versions: &ConcurrentVersions<'_>,
    context: &[Dot],
    value: &Value,
    dot: Dot,
) -> Option<Value> {
    let (mut new, values) = (decode::<T>(value)?, decode_all::<T>(versions).unwrap_or_default());
    // Keeping the merged value of a conflict is a choice too, which a concurrent resolution must not override.
    let resolve = |(merged, history): (CombinedValue<T>, EditHistory)| {
        let resolved = MergeUnitSet(
            merged
                .conflicts
                .iter()
                .filter(|_| merged.value == new)
                .map(|field| MergeUnit::for_field(field, None))
                .collect_tree(),
        );
        (merged.value, history.record_write(&resolved, dot))
    };
    let base = merge_all(versions, &values).map(resolve).or_else(|| {
        let writes = Vec::from_iter(versions.iter().map(|version| version.dot));
        Some((values.last()?.clone(), EditHistory::new(context, MergeUnit::ALL, &writes)))
    });
    let base = base.or_else(|| Some((new.initial_value().filter(|_| context.is_empty())?, EditHistory::default())));
    let history = match base.filter(|(base, _)| base.creation_identity() == new.creation_identity()) {
        Some((base, history)) => history.record_write(&changed_units(&base, &new), dot),
        // The removal left no history, so this write also stands for it.
        None if new.initial_value().is_some() => EditHistory::new(context, MergeUnit::ALL, &[dot]),
        None => {
            new.clear_identity();
            EditHistory::new(context, MergeUnit::creation(&codec::to_cbor(&new)), &[dot])
        }
    };
    Some(history.attach_to(&without_grant_basis(value), dot))
}

/// One version, with every merged field that neither conflicts nor makes it unsafe.
fn prefer_version<T: Editable>(versions: &ConcurrentVersions<'_>, version: &Value) -> Option<Value> {
    let (values, mut result) = (decode_all::<T>(versions)?, decode::<T>(version)?);
    let (merged, _) = merge_all(versions, &values)?;
    let fields = &changed_fields(&result, &merged.value) - &merged.conflicts;
    // A field may become safe only after another one.
    for next in fields.iter().chain(&fields) {
        let mut choose = |field: &str, _| if field == next { ChangedSide::Theirs } else { ChangedSide::Ours };
        let CombinedValue { value, has_unsafe_conflict, .. } =
            merge_values(&result, &merged.value, ConflictPolicy::Ours, &mut choose);
        if !has_unsafe_conflict && is_valid_and_safe(&value, &Vec::from_iter(&values)) {
            result = value;
        }
    }
    Value::edit(&result, version).ok()
}
