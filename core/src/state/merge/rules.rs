//! The rules for merging one field of two concurrent edits. Each rule updates `ours`, the later edit, from `theirs`.

use std::collections::{BTreeMap, BTreeSet};

use super::history::MergeUnit;
use crate::compact::CollectTree;

/// The element that stands for the order of a list. No real element contains a control character.
const ORDER_ELEMENT: &str = "\0";

/// Which side changed a unit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangedSide {
    Ours,
    Theirs,
    Both,
}

/// What happens if both sides changed a key or an address, so that neither value is the stricter.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ConflictPolicy {
    TrustNeither,
    Ours,
    Theirs,
}

/// A merge of two values in progress.
pub(crate) struct Merger<'a> {
    changed_side: &'a mut dyn FnMut(&str, MergeUnit) -> ChangedSide,
    pub(super) conflict_policy: ConflictPolicy,
    pub(super) conflicts: BTreeSet<String>,
    /// Whether a conflict has no safe result.
    pub(super) has_unsafe_conflict: bool,
    /// The lifetime of an app's access tokens if it sets none. Nodes may configure different ones, so concurrent
    /// edits merge with the built-in default.
    pub(super) default_lifetime_s: u64,
}

/// Applies a rule to each field of a struct. Each line has the rule, an optional name, and one or more fields that
/// form a unit. The fields after `except` are left to the caller. Names are part of the stored format.
macro_rules! merge_fields {
    ($type:ident, $ours:expr, $theirs:expr, $merger:expr;
     $($rule:ident: $($($name:literal =)? $first:ident $(+ $more:ident)*),+;)+ $(=> except $($other:ident),+)?) => {{
        let $type { $($($first, $($more,)*)+)+ $($($other: _,)+)? } = &mut *$ours;
        $($(merge_fields!(@unit $merger, $theirs, $rule, [$($name,)? stringify!($first)][0], $first $(, $more)*);)+)+
    }};
    (@unit $merger:expr, $theirs:expr, $rule:ident, $name:expr, $field:ident) => {
        $merger.$rule($name, $field, &$theirs.$field)
    };
    (@unit $merger:expr, $theirs:expr, $rule:ident, $name:expr, $($field:ident),+) => {{
        let mut bundle = ($(std::mem::take($field)),+);
        $merger.$rule($name, &mut bundle, &($($theirs.$field.to_owned()),+));
        ($(*$field),+) = bundle;
    }};
}
pub(super) use merge_fields;

impl<'a> Merger<'a> {
    pub(super) fn new(
        conflict_policy: ConflictPolicy,
        choose: &'a mut dyn FnMut(&str, MergeUnit) -> ChangedSide,
    ) -> Merger<'a> {
        Merger {
            changed_side: choose,
            conflict_policy,
            conflicts: BTreeSet::new(),
            has_unsafe_conflict: false,
            default_lifetime_s: 600,
        }
    }

    /// Merges one unit, and returns true if both sides changed it. Ours is then unchanged.
    pub(super) fn merge_unless_conflict<T: Clone + PartialEq>(
        &mut self,
        field: &str,
        element: Option<&str>,
        ours: &mut T,
        theirs: &T,
    ) -> bool {
        let side = if ours == theirs {
            ChangedSide::Ours
        } else {
            (self.changed_side)(field, MergeUnit::for_field(field, element))
        };
        match side {
            ChangedSide::Ours => {}
            ChangedSide::Theirs => ours.clone_from(theirs),
            ChangedSide::Both => _ = self.conflicts.insert(field.to_owned()),
        }
        side == ChangedSide::Both
    }

    /// The value with the greater rank is stricter.
    pub(super) fn merge_by_rank<T: Clone + PartialEq, R: Ord>(
        &mut self,
        field: &str,
        ours: &mut T,
        theirs: &T,
        rank: impl Fn(&T) -> R,
    ) {
        if self.merge_unless_conflict(field, None, ours, theirs) && rank(theirs) > rank(ours) {
            ours.clone_from(theirs);
        }
    }

    /// The field grants nothing, and the later value wins.
    pub(in crate::state) fn later_wins<T: Clone + PartialEq>(&mut self, field: &str, ours: &mut T, theirs: &T) {
        self.merge_unless_conflict(field, None, ours, theirs);
    }

    pub(super) fn greater_wins<T: Clone + Ord>(&mut self, field: &str, ours: &mut T, theirs: &T) {
        self.merge_by_rank(field, ours, theirs, T::clone);
    }

    pub(in crate::state) fn lesser_wins<T: Clone + Ord>(&mut self, field: &str, ours: &mut T, theirs: &T) {
        self.merge_by_rank(field, ours, theirs, |value| std::cmp::Reverse(value.clone()));
    }

    /// A flag whose stricter value is true.
    pub(in crate::state) fn true_wins(&mut self, field: &str, ours: &mut Option<bool>, theirs: &Option<bool>) {
        self.merge_by_rank(field, ours, theirs, |value| *value == Some(true));
    }

    /// A flag whose stricter value is false, whatever its default.
    pub(in crate::state) fn false_wins(&mut self, field: &str, ours: &mut Option<bool>, theirs: &Option<bool>) {
        self.merge_by_rank(field, ours, theirs, |value| value.map_or(1, |is_on| if is_on { 0 } else { 2 }));
    }

    /// An optional upper bound.
    pub(in crate::state) fn lower_limit_wins(&mut self, field: &str, ours: &mut Option<u32>, theirs: &Option<u32>) {
        self.merge_by_rank(field, ours, theirs, |value| value.map(std::cmp::Reverse));
    }

    /// The lifetime of access tokens.
    pub(in crate::state) fn merge_lifetime(&mut self, field: &str, ours: &mut Option<u32>, theirs: &Option<u32>) {
        let default = self.default_lifetime_s;
        self.merge_by_rank(field, ours, theirs, |value| std::cmp::Reverse(value.map_or(default, u64::from)));
    }

    /// Applies a rule without preferring their value, if that is known to be laxer.
    pub(super) fn apply_without_loosening(&mut self, is_theirs_laxer: bool, rule: impl FnOnce(&mut Self)) {
        let conflict_policy = self.conflict_policy;
        if is_theirs_laxer && conflict_policy == ConflictPolicy::Theirs {
            self.conflict_policy = ConflictPolicy::Ours;
        }
        rule(self);
        self.conflict_policy = conflict_policy;
    }

    /// Any value is stricter than none.
    pub(in crate::state) fn merge_constraint(
        &mut self,
        field: &str,
        ours: &mut Option<String>,
        theirs: &Option<String>,
    ) {
        self.merge_by_rank(field, ours, theirs, Option::is_some);
    }

    /// A value that affects access, but has no order. Returns true if neither side's value can be trusted.
    pub(in crate::state) fn merge_sensitive<T: Clone + PartialEq>(
        &mut self,
        field: &str,
        ours: &mut T,
        theirs: &T,
    ) -> bool {
        let is_contested = self.merge_unless_conflict(field, None, ours, theirs);
        if is_contested && self.conflict_policy == ConflictPolicy::Theirs {
            ours.clone_from(theirs);
        }
        is_contested && self.conflict_policy == ConflictPolicy::TrustNeither
    }

    /// Merges credentials, such as keys. Conflicting values suspend the object.
    pub(in crate::state) fn merge_credentials<T: Clone + PartialEq>(
        &mut self,
        field: &str,
        ours: &mut T,
        theirs: &T,
    ) {
        self.has_unsafe_conflict |= self.merge_sensitive(field, ours, theirs);
    }

    /// Merges an address and its verification. If the values conflict, the later one is kept as unverified.
    pub(super) fn merge_address(
        &mut self,
        field: &str,
        ours: &mut (Option<String>, Option<bool>),
        theirs: &(Option<String>, Option<bool>),
    ) {
        if self.merge_sensitive(field, ours, theirs) {
            ours.1 = ours.0.as_ref().map(|_| false);
        }
    }

    /// A list in which each element grants something, so that a removal wins.
    pub(in crate::state) fn merge_grants<L: StringList>(&mut self, field: &str, ours: &mut L, theirs: &L) {
        self.merge_elements(field, ours, theirs, false);
    }

    /// A list in which an addition wins.
    pub(in crate::state) fn merge_restrictions<L: StringList>(&mut self, field: &str, ours: &mut L, theirs: &L) {
        self.merge_elements(field, ours, theirs, true);
    }

    /// A list of grants whose absence grants everything, or the defaults.
    pub(in crate::state) fn merge_allowlist(
        &mut self,
        field: &str,
        ours: &mut Option<Vec<String>>,
        theirs: &Option<Vec<String>>,
    ) {
        match (ours.as_mut(), theirs) {
            (Some(ours), Some(theirs)) => self.merge_grants(field, ours, theirs),
            _ => self.merge_by_rank(field, ours, theirs, Option::is_some),
        }
    }

    /// A list of grants whose absence grants nothing.
    pub(in crate::state) fn merge_optional_grants(
        &mut self,
        field: &str,
        ours: &mut Option<Vec<String>>,
        theirs: &Option<Vec<String>>,
    ) {
        let mut merged = ours.clone().unwrap_or_default();
        self.merge_grants(field, &mut merged, &theirs.clone().unwrap_or_default());
        *ours = (!merged.is_empty() || ours.is_some() && theirs.is_some()).then_some(merged);
    }

    /// A map in which each entry grants something. An entry with conflicting values is removed.
    pub(super) fn merge_grant_map(
        &mut self,
        field: &str,
        ours: &mut BTreeMap<String, String>,
        theirs: &BTreeMap<String, String>,
    ) {
        for key in ours.keys().chain(theirs.keys()).cloned().collect_tree::<BTreeSet<_>>() {
            let mut value = ours.remove(&key);
            if !self.merge_unless_conflict(field, Some(&key), &mut value, &theirs.get(&key).cloned()) {
                ours.extend(value.map(|value| (key, value)));
            }
        }
    }

    fn merge_elements<L: StringList>(&mut self, field: &str, list: &mut L, theirs: &L, addition_wins: bool) {
        if list == theirs {
            return;
        }
        let (ours, theirs) = (Vec::from_iter(list.clone()), Vec::from_iter(theirs.clone()));
        let [in_ours, in_theirs] = [&ours, &theirs].map(BTreeSet::from_iter);
        let common = &in_ours & &in_theirs;
        let (mut kept, mut contested) = (common.clone(), BTreeSet::new());
        for element in in_ours.symmetric_difference(&in_theirs) {
            let mut is_present = in_ours.contains(element);
            if self.merge_unless_conflict(
                field,
                Some(element.as_str()),
                &mut is_present,
                &in_theirs.contains(element),
            ) {
                contested.insert(*element);
                is_present = addition_wins;
            }
            kept.extend(is_present.then_some(*element));
        }
        // If their removal stays, so do the grants that replaced it.
        if self.conflict_policy == ConflictPolicy::Theirs && !contested.is_subset(&in_theirs) {
            kept.extend(&contested & &in_theirs);
        }
        let [our_order, their_order] =
            [&ours, &theirs].map(|all| Vec::from_iter(all.iter().filter(|it| common.contains(it))));
        let mut order = our_order.clone();
        self.merge_unless_conflict(field, Some(ORDER_ELEMENT), &mut order, &their_order);
        let (first, second) = if order == our_order { (&ours, &theirs) } else { (&theirs, &ours) };
        // The other list's additions follow their predecessors, because a first element may be a default.
        let (mut merged, mut next) = (Vec::from_iter(first.iter().filter(|it| kept.contains(it))), 0);
        for element in second.iter().filter(|it| kept.contains(it)) {
            match merged.iter().position(|it| *it == element) {
                Some(position) => next = position,
                None => merged.insert(next, element),
            }
            next += 1;
        }
        *list = merged.into_iter().cloned().collect();
    }
}

pub(in crate::state) trait StringList:
    Clone + PartialEq + IntoIterator<Item = String> + FromIterator<String>
{
}

impl StringList for Vec<String> {}
impl StringList for BTreeSet<String> {}
