//! Merges concurrent edits of claim mappings. An app's mapping adds a value to tokens, but it also hides the
//! claim's default value, so its removal is not always the stricter change.

use std::collections::BTreeSet;

use super::rules::{ConflictPolicy, Merger};
use crate::compact::CollectTree;
use crate::state::claim_mapping::ClaimMappings;
use crate::state::{ClaimMapping, ClaimSource, ClaimTarget, Claims, Client};

/// Merges an app's mappings. `mapped_claims_only` must already be merged.
pub(super) fn merge_app_mappings(ours: &mut Client, theirs: &Client, merger: &mut Merger<'_>) {
    let has_defaults = ours.mapped_claims_only != Some(true);
    merge_mappings(&mut ours.claim_mappings, &theirs.claim_mappings, has_defaults, merger);
}

/// Each mapping is a unit. `hides_defaults` states whether a mapping hides the default value of its claim.
pub(super) fn merge_mappings(
    ours: &mut ClaimMappings,
    theirs: &ClaimMappings,
    hides_defaults: bool,
    merger: &mut Merger<'_>,
) {
    let hides = |it: &ClaimMapping| it.source == ClaimSource::Omit || hides_defaults && it.claim.is_some();
    for name in ours.keys().chain(theirs.keys()).cloned().collect_tree::<BTreeSet<_>>() {
        let (mut own, other) = (ours.remove(&name), theirs.get(&name).cloned());
        if merger.merge_unless_conflict("claim_mappings", Some(&name), &mut own, &other) {
            own = match (own, other, merger.conflict_policy) {
                (Some(own), Some(other), policy) => intersect_mappings(&own, &other).or_else(|| match policy {
                    ConflictPolicy::Ours => Some(own),
                    ConflictPolicy::Theirs => Some(other),
                    ConflictPolicy::TrustNeither => {
                        // One mapping cannot hide two claims.
                        merger.has_unsafe_conflict |= hides(&own) && hides(&other) && own.claim != other.claim;
                        [own, other].into_iter().find(hides).map(to_omit_mapping)
                    }
                }),
                (own, other, ConflictPolicy::TrustNeither) => own.or(other).filter(hides).map(to_omit_mapping),
                // Only the configuration files have the mapping.
                (Some(own), None, _) => Some(own).filter(|it| it.source == ClaimSource::Omit),
                (None, other, ConflictPolicy::Theirs) => other.filter(hides),
                (None, other, ConflictPolicy::Ours) => other.filter(hides).map(to_omit_mapping),
            };
        }
        ours.extend(own.map(|mapping| (name, mapping)));
    }
}

/// A mapping that hides what this one hides, and sends nothing.
fn to_omit_mapping(mapping: ClaimMapping) -> ClaimMapping {
    let path = Vec::from_iter(mapping.path_before_placeholder().iter().map(|name| name.replace('.', "\\.")));
    let claim = if path.is_empty() { "resource_access".to_owned() } else { path.join(".") };
    ClaimMapping { claim: Some(claim), ..ClaimMapping::default() }
}

/// What two mappings both send, if they differ only in their targets or in having a scope.
fn intersect_mappings(own: &ClaimMapping, other: &ClaimMapping) -> Option<ClaimMapping> {
    let scope = own.scope.clone().or(other.scope.clone());
    let is_common = |target: ClaimTarget| match own.source {
        ClaimSource::Omit => own.applies_to(target) || other.applies_to(target),
        _ => own.applies_to(target) && other.applies_to(target),
    };
    let [own, other] =
        [own, other].map(|it| ClaimMapping { scope: it.scope.clone().or(scope.clone()), ..it.clone() });
    let is_alike = ClaimMapping { targets: own.targets.clone(), ..other } == own;
    with_targets(own, is_common).filter(|_| is_alike)
}

/// The mapping with exactly the targets that satisfy a condition, unless none does.
fn with_targets(mut mapping: ClaimMapping, applies: impl Fn(ClaimTarget) -> bool) -> Option<ClaimMapping> {
    let possible = mapping.source.targets().iter().copied();
    if possible.clone().any(|target| applies(target) != mapping.applies_to(target)) {
        mapping.targets = Some(possible.filter(|target| applies(*target)).collect_tree());
    }
    Some(mapping).filter(|it| it.targets.as_ref().is_none_or(|targets| !targets.is_empty()))
}

/// If the files edit a mapping, keeps the scope that was added to it by hand and the removal of its targets.
pub(super) fn keep_manual_restrictions(wanted: &mut ClaimMappings, applied: &ClaimMappings, current: &ClaimMappings) {
    for (name, mapping) in wanted.iter_mut().filter(|(_, it)| it.source != ClaimSource::Omit) {
        let (Some(applied), Some(current)) = (applied.get(name), current.get(name)) else {
            continue;
        };
        if mapping.scope == applied.scope && current.scope.is_some() {
            mapping.scope.clone_from(&current.scope);
        }
        let remains = |it| mapping.applies_to(it) && (current.applies_to(it) || !applied.applies_to(it));
        *mapping = with_targets(mapping.clone(), remains).unwrap_or_else(|| current.clone());
    }
}

impl Merger<'_> {
    /// An entry reveals roles, but also restricts its scope to their holders. An empty entry is the strictest.
    pub(in crate::state) fn merge_scope_roles(
        &mut self,
        field: &str,
        ours: &mut Option<Claims>,
        theirs: &Option<Claims>,
    ) {
        if ours == theirs {
            return;
        }
        let mut merged = Claims::new();
        for scope in ours.iter().chain(theirs).flat_map(Claims::keys).collect_tree::<BTreeSet<_>>() {
            let [mut own, other] = [&*ours, theirs].map(|all| all.as_ref()?.get(scope).cloned());
            if self.merge_unless_conflict(field, Some(scope), &mut own, &other) {
                own = match (own, other) {
                    (Some(own), Some(other)) => Some(own.into_iter().filter(|role| other.contains(role)).collect()),
                    _ if self.conflict_policy == ConflictPolicy::TrustNeither => Some(Vec::new()),
                    (_, other) => other,
                };
            }
            merged.extend(own.map(|roles| (scope.clone(), roles)));
        }
        *ours = (!merged.is_empty()).then_some(merged);
    }
}
