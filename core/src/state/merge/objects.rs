//! The merge rules of profiles, groups, scopes, trusted issuers and exchange rules.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use super::Editable;
use super::claim_mappings::{keep_manual_restrictions, merge_mappings};
use super::rules::{ConflictPolicy, Merger, merge_fields};
use crate::compact::CollectTree;
use crate::state::{ClaimTypes, Claims, ExchangeRule, Group, Profile, ScimRecord, Scope, TrustedIssuer};

type TypedClaims = (Option<Claims>, Option<ClaimTypes>);

impl Merger<'_> {
    /// Attributes merge like custom claims.
    pub(in crate::state) fn merge_attributes(
        &mut self,
        field: &str,
        ours: &mut Option<Claims>,
        theirs: &Option<Claims>,
    ) {
        let mut merged = (ours.take(), None);
        self.merge_claims(field, &mut merged, &(theirs.clone(), None));
        *ours = merged.0;
    }

    /// Each claim is a unit, with its type. If both sides changed it, the values that both have remain.
    fn merge_claims(&mut self, field: &str, ours: &mut TypedClaims, theirs: &TypedClaims) {
        if ours == theirs {
            return;
        }
        let (mut claims, mut types) = (Claims::new(), ClaimTypes::new());
        for name in ours.0.iter().chain(&theirs.0).flat_map(Claims::keys).collect_tree::<BTreeSet<_>>() {
            let [mut claim, other] = [&*ours, theirs].map(|(claims, types)| {
                Some((claims.as_ref()?.get(name)?.clone(), types.as_ref().and_then(|types| types.get(name)).cloned()))
            });
            if self.merge_unless_conflict(field, Some(name), &mut claim, &other) {
                claim = claim.zip(other).and_then(|(mut claim, other)| {
                    claim.0.retain(|value| other.0.contains(value));
                    if claim.0.is_empty() {
                        (self.conflict_policy == ConflictPolicy::Theirs).then_some(other)
                    } else {
                        Some(claim)
                    }
                });
            }
            if let Some((values, json_type)) = claim {
                claims.insert(name.clone(), values);
                types.extend(json_type.map(|json_type| (name.clone(), json_type)));
            }
        }
        *ours = ((!claims.is_empty()).then_some(claims), (!types.is_empty()).then_some(types));
    }
}

/// Removes the values of claims that were applied before, and have been removed since.
pub(super) fn keep_claim_removals(
    claims: &mut Option<Claims>,
    types: &mut Option<ClaimTypes>,
    [applied, current]: [&Option<Claims>; 2],
) {
    for (name, values) in applied.iter().flatten() {
        let remains =
            |value: &String| current.as_ref().and_then(|all| all.get(name)).is_some_and(|it| it.contains(value));
        let Some(all) = claims else { return };
        let Some(wanted) = all.get_mut(name).filter(|it| !it.is_empty()) else { continue };
        wanted.retain(|value| !values.contains(value) || remains(value));
        if wanted.is_empty() {
            all.remove(name);
            types.iter_mut().for_each(|types| _ = types.remove(name));
            claims.take_if(|it| it.is_empty());
            types.take_if(|it| it.is_empty());
        }
    }
}

impl Editable for ScimRecord {
    fn merge(&mut self, theirs: &ScimRecord, merger: &mut Merger<'_>) {
        // The cell's ID determines the other fields.
        let ScimRecord { attributes, source: _, id: _, sub: _ } = self;
        for name in attributes.keys().chain(theirs.attributes.keys()).cloned().collect_tree::<BTreeSet<_>>() {
            let mut value = attributes.remove(&name);
            merger.later_wins(&name, &mut value, &theirs.attributes.get(&name).cloned());
            attributes.extend(value.map(|value| (name, value)));
        }
        // Both edits came from one source, so an administrator has nothing to choose.
        merger.conflicts.clear();
    }

    fn remove_grants(&mut self) {}

    fn describe(&self) -> Json {
        self.all_attributes().into()
    }
}

impl Editable for Profile {
    fn merge(&mut self, theirs: &Profile, merger: &mut Merger<'_>) {
        merge_fields! { Profile, self, theirs, merger;
            merge_address: email + email_verified, phone_number + phone_number_verified;
            merge_claims: claims + claim_types;
            merge_attributes: attributes;
            true_wins: protected, has_chosen_username;
            later_wins: name + chosen_name, given_name, family_name, middle_name, nickname, profile, picture, website,
                gender, birthdate, zoneinfo, locale, address;
            => except sub
        }
        self.sub = self.sub.or(theirs.sub);
    }

    fn keep_unedited_parts(&mut self, applied: &Profile, current: &Profile, merger: &Merger<'_>) {
        keep_claim_removals(&mut self.claims, &mut self.claim_types, [&applied.claims, &current.claims]);
        keep_claim_removals(&mut self.attributes, &mut None, [&applied.attributes, &current.attributes]);
        let is_replaced = |[wanted, applied, current]: [&Option<String>; 3]| {
            merger.conflict_policy == ConflictPolicy::Theirs
                && wanted.is_some()
                && wanted == applied
                && wanted != current
        };
        if is_replaced([&self.email, &applied.email, &current.email]) {
            (self.email, self.email_verified) = (current.email.clone(), current.email_verified);
        }
        if is_replaced([&self.phone_number, &applied.phone_number, &current.phone_number]) {
            (self.phone_number, self.phone_number_verified) =
                (current.phone_number.clone(), current.phone_number_verified);
        }
    }

    /// The user can still sign in, so the other merged fields stay.
    fn remove_grants(&mut self) {
        (self.claims, self.claim_types, self.attributes) = (None, None, None);
    }

    fn describe(&self) -> Json {
        json!(self)
    }
}

impl Editable for Group {
    fn merge(&mut self, theirs: &Group, merger: &mut Merger<'_>) {
        merge_fields! { Group, self, theirs, merger;
            merge_claims: claims + claim_types;
            merge_attributes: attributes;
            true_wins: protected;
            later_wins: description;
        }
    }

    fn keep_unedited_parts(&mut self, applied: &Group, current: &Group, _: &Merger<'_>) {
        keep_claim_removals(&mut self.claims, &mut self.claim_types, [&applied.claims, &current.claims]);
        keep_claim_removals(&mut self.attributes, &mut None, [&applied.attributes, &current.attributes]);
    }

    fn remove_grants(&mut self) {
        (self.claims, self.claim_types, self.attributes) = (None, None, None);
    }

    fn describe(&self) -> Json {
        json!(self)
    }
}

impl Editable for Scope {
    fn merge(&mut self, theirs: &Scope, merger: &mut Merger<'_>) {
        merge_fields! { Scope, self, theirs, merger; later_wins: description; => except claim_mappings }
        // A scope's mapping hides nothing, so its removal is always the stricter change.
        merge_mappings(&mut self.claim_mappings, &theirs.claim_mappings, false, merger);
    }

    fn keep_unedited_parts(&mut self, applied: &Scope, current: &Scope, _: &Merger<'_>) {
        keep_manual_restrictions(&mut self.claim_mappings, &applied.claim_mappings, &current.claim_mappings);
    }

    fn remove_grants(&mut self) {
        self.claim_mappings.clear();
    }

    fn without_copied_grants(&self) -> Option<Scope> {
        (!self.claim_mappings.is_empty()).then(|| Scope { description: self.description.clone(), ..Scope::default() })
    }

    fn describe(&self) -> Json {
        json!(self)
    }
}

impl Editable for TrustedIssuer {
    const NEEDS_RESOLUTION: bool = true;

    fn merge(&mut self, theirs: &TrustedIssuer, merger: &mut Merger<'_>) {
        merge_fields! { TrustedIssuer, self, theirs, merger;
            merge_credentials: issuer + jwks + jwks_uri, audience;
            merge_grant_map: subjects;
            lesser_wins: introspected;
        }
    }

    /// A subject has a meaning only at the issuer for which it was entered.
    fn is_safe(&self, sources: &[&TrustedIssuer]) -> bool {
        let same = || sources.iter().filter(|source| source.issuer == self.issuer);
        self.subjects.keys().all(|subject| same().any(|source| source.subjects.contains_key(subject)))
    }

    fn remove_grants(&mut self) {
        (self.subjects, self.introspected) = Default::default();
    }

    fn describe(&self) -> Json {
        json!(self)
    }
}

impl Editable for ExchangeRule {
    const NEEDS_RESOLUTION: bool = true;

    fn merge(&mut self, theirs: &ExchangeRule, merger: &mut Merger<'_>) {
        merge_fields! { ExchangeRule, self, theirs, merger; merge_grants: audience, scopes; }
    }

    /// A rule without an audience is invalid, so it permits nothing.
    fn remove_grants(&mut self) {
        self.audience.clear();
    }

    fn describe(&self) -> Json {
        json!(self)
    }
}
