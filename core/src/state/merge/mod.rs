//! Merges concurrent edits of an object field by field.
//!
//! A *unit* is a field, an element of a list, or a bundle of fields that only make sense together. Each stored value has
//! a [history](history) of the last write to each unit. A change that only one side made wins. If both sides changed a
//! unit, its [rule](rules) selects the stricter value.
//!
//! `Editable::merge` also finds the units that a write changes, and decides what `apply` preserves. A merged value is
//! cached in the view, and never written back automatically, because that could undo a concurrent deletion. Access
//! rules have no history, because a rule with an unknown field admits no one.
//!
//! `docs/internals/data-formats.md` specifies the encoding of histories and deletion markers.

mod apps;
mod claim_mappings;
mod copied_grants;
mod history;
mod index;
mod objects;
mod rules;
mod settings;
mod siblings;

use std::collections::BTreeSet;

use serde_json::Value as Json;

pub(super) use self::copied_grants::COLLECTIONS_WITH_COPIED_GRANTS;
use self::history::{MergeUnit, MergeUnitSet};
pub(super) use self::index::is_deleted;
pub(crate) use self::index::suspension_error;
pub use self::index::{ConflictVersion, EditConflict, MergeIndex};
pub(super) use self::rules::Merger;
use self::rules::{ChangedSide, ConflictPolicy};
pub(super) use self::siblings::merge_section;
use super::CollectionValue;

/// An object that administrators or users edit.
pub(crate) trait Editable: CollectionValue + Clone {
    /// Whether an unsafe merge blocks edits until an administrator has chosen a version.
    const NEEDS_RESOLUTION: bool = false;

    /// The value of an object that exists before its first write and after its removal.
    fn initial_value(&self) -> Option<Self> {
        None
    }

    /// Applies the rule of each field. Implementations use a macro that requires a rule for every field.
    fn merge(&mut self, theirs: &Self, merger: &mut Merger<'_>);

    /// For a unit of which a configuration edited only one part, keeps the protective changes to the other parts.
    fn keep_unedited_parts(&mut self, _applied: &Self, _current: &Self, _merger: &Merger<'_>) {}

    /// Restores the `wanted` value of each list that became empty, if an empty list stands for a different grant.
    fn restore_emptied_lists(&mut self, _wanted: &Self) {}

    /// Whether a merged value is consistent, and not laxer than all the values from which it was made.
    fn is_safe(&self, _sources: &[&Self]) -> bool {
        true
    }

    /// Removes what the object grants, because its merge is unsafe.
    fn remove_grants(&mut self);

    /// The object without the grants that earlier releases [copied instead of merging](copied_grants), if it has any.
    fn without_copied_grants(&self) -> Option<Self> {
        None
    }

    /// Distinguishes objects that were created under one name. The greater one keeps the name.
    fn creation_identity(&self) -> Option<(u64, [u8; 16])> {
        None
    }

    /// Clears the fields that differ each time that the same object is created.
    fn clear_identity(&mut self) {}

    /// The fields for an administrator, without secrets.
    fn describe(&self) -> Json;
}

/// The result of merging two values.
struct CombinedValue<T> {
    value: T,
    /// The fields that both sides changed differently.
    conflicts: BTreeSet<String>,
    has_unsafe_conflict: bool,
}

/// Merges two values. `choose` is called with the field and the unit of each difference.
fn merge_values<T: Editable>(
    ours: &T,
    theirs: &T,
    conflict_policy: ConflictPolicy,
    choose: &mut dyn FnMut(&str, MergeUnit) -> ChangedSide,
) -> CombinedValue<T> {
    let (mut value, mut merger) = (ours.clone(), Merger::new(conflict_policy, choose));
    value.merge(theirs, &mut merger);
    CombinedValue { value, conflicts: merger.conflicts, has_unsafe_conflict: merger.has_unsafe_conflict }
}

/// The units in which two values differ.
fn changed_units<T: Editable>(one: &T, other: &T) -> MergeUnitSet {
    let mut units = MergeUnitSet::default();
    merge_values(one, other, ConflictPolicy::Ours, &mut |_, unit| {
        units.0.insert(unit);
        ChangedSide::Ours
    });
    units
}

fn changed_fields<T: Editable>(one: &T, other: &T) -> BTreeSet<String> {
    merge_values(one, other, ConflictPolicy::Ours, &mut |_, _| ChangedSide::Both).conflicts
}

fn is_valid_and_safe<T: Editable>(value: &T, sources: &[&T]) -> bool {
    value.check().is_ok() && value.is_safe(sources)
}

/// The value that a configuration applies. What changed between `applied` and `wanted` takes effect. Elsewhere, the
/// `current` value stays if it is stricter, or if it is a new key or address.
///
/// The second value keeps only what is known to be stricter. Returns `None` if the edits and the current value cannot
/// be combined.
pub(crate) fn keep_stricter_changes<T: Editable>(
    applied: Option<&T>,
    wanted: &T,
    current: &T,
    default_lifetime_s: u64,
) -> Option<(T, T)> {
    let edited = applied.map(|applied| changed_units(applied, wanted)).unwrap_or_default();
    let merge = |conflict_policy: ConflictPolicy, otherwise: ChangedSide| {
        let mut choose = |_: &str, unit| if edited.overlaps(unit) { ChangedSide::Ours } else { otherwise };
        let (mut value, mut merger) = (wanted.clone(), Merger::new(conflict_policy, &mut choose));
        merger.default_lifetime_s = default_lifetime_s;
        value.merge(current, &mut merger);
        if let Some(applied) = applied {
            value.keep_unedited_parts(applied, current, &merger);
        }
        (value, merger.has_unsafe_conflict)
    };
    let kept = [ChangedSide::Both, ChangedSide::Theirs].into_iter().find_map(|otherwise| {
        let (value, has_unsafe_conflict) = merge(ConflictPolicy::Theirs, otherwise);
        // An invalid value in the files is reported by the request that stores it.
        (!has_unsafe_conflict && (is_valid_and_safe(&value, &[wanted, current]) || wanted.check().is_err()))
            .then_some(value)
    })?;
    let mut stricter = merge(ConflictPolicy::Ours, ChangedSide::Both).0;
    stricter.restore_emptied_lists(wanted);
    Some((kept, stricter))
}
