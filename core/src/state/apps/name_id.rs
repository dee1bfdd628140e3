//! Looks up and checks the custom claims that SAML apps use as a user's `NameID`.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use minicbor::Decoder;

use crate::compact::CollectTree;
use crate::crdt::Cell;
use crate::state::name::normalize_name;
use crate::state::store::chunked_set::ChunkedSet;
use crate::state::{Client, CollectionValue, Profile, UserRange, Value, View};

/// The CBOR key of [`Profile::claims`].
const CLAIMS_CBOR_KEY: u32 = 17;
/// The most claims that are indexed. For further ones, a lookup reads every profile.
const MAX_INDEXED_CLAIMS: usize = 32;

/// The hash of a claim's normalized value, and a user who has or had that value.
type ClaimPosting = (u64, Arc<str>);

/// The users by their values of each claim that has been a `NameID` since the node started. Former values stay, so
/// callers check the profile.
#[derive(Clone, Default)]
pub(in crate::state) struct NameIdIndex(Vec<(Arc<str>, ChunkedSet<ClaimPosting>)>);

impl NameIdIndex {
    /// Adds the values in a user's profile cell.
    pub(in crate::state) fn index_profile(&mut self, user: &Arc<str>, cell: &Cell<Value>) {
        for (claim, postings) in &mut self.0 {
            for_each_value(cell, claim, |value| postings.insert((hash_value(value), user.clone())));
        }
    }

    fn postings_for(&self, claim: &str) -> Option<&ChunkedSet<ClaimPosting>> {
        self.0.iter().find(|(indexed, _)| **indexed == *claim).map(|(_, postings)| postings)
    }
}

impl Client {
    /// The custom claim that is this app's SAML `NameID`.
    pub(crate) fn name_id_claim(&self) -> Option<&str> {
        self.saml_name_id.as_deref()?.strip_prefix("claim:")
    }
}

impl Profile {
    /// The user's own values of a custom claim.
    pub(crate) fn claim_values(&self, claim: &str) -> &[String] {
        self.claims.as_ref().and_then(|claims| claims.get(claim)).map_or(&[], Vec::as_slice)
    }
}

impl View {
    /// The claims that are the `NameID` of some app.
    pub(crate) fn name_id_claims(&self) -> impl Iterator<Item = &str> {
        self.mapping_apps().filter_map(Client::name_id_claim)
    }

    /// Whether storing this profile changes a claim that is a `NameID`.
    pub(in crate::state) fn changes_name_id(&self, user: &str, after: &Profile) -> bool {
        let before = |claim| self.user(user).map(|user| user.profile.claim_values(claim)).unwrap_or_default();
        self.name_id_claims().any(|claim| before(claim) != after.claim_values(claim))
    }

    /// Indexes the claim that an app uses as its `NameID`, unless it is indexed already.
    pub(super) fn index_name_id_claim(&mut self, app: &str) {
        let versions = self.cell(Client::COLLECTION, app).into_iter().flat_map(Cell::siblings);
        let claims = versions.filter_map(|version| version.value.read::<Client>()?.name_id_claim());
        for claim in claims.map(Arc::<str>::from).collect_tree::<BTreeSet<_>>() {
            let index = self.aliases.name_id_index();
            if index.postings_for(&claim).is_some() || index.0.len() == MAX_INDEXED_CLAIMS {
                continue;
            }
            let mut postings = Vec::new();
            for (user, cell) in self.profile_cells(&UserRange::after("")) {
                for_each_value(cell, &claim, |value| postings.push((hash_value(value), user.clone())));
            }
            postings.sort_unstable();
            postings.dedup();
            self.aliases.name_id_index_mut().0.push((claim, ChunkedSet::from_sorted(&postings)));
        }
    }

    /// Whether any other user, even a disabled one, has this value of a claim. Values are compared like usernames,
    /// because many service providers ignore case.
    pub(crate) fn other_user_has_claim(&self, claim: &str, value: &str, user: &str) -> bool {
        let wanted = normalize_name(value);
        let is_same = |other: &str| normalize_name(other) == wanted;
        let is_rival = |other: &str| {
            other != user
                && self.user(other).is_some_and(|it| it.profile.claim_values(claim).iter().any(|it| is_same(it)))
        };
        if let Some(postings) = self.aliases.name_id_index().postings_for(claim) {
            let first = (hash_value(value), Arc::default());
            return postings.iter_after(&first).take_while(|it| it.0 == first.0).any(|(_, other)| is_rival(other));
        }
        // Decoded profiles stay in memory, so only candidates are decoded.
        self.profile_cells(&UserRange::after("")).any(|(other, cell)| {
            cell.siblings().any(|it| has_claim_value(it.value.raw(), claim, is_same).unwrap_or(true))
                && is_rival(other)
        })
    }
}

fn hash_value(value: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    normalize_name(value).hash(&mut hasher);
    hasher.finish()
}

/// Passes each value of a claim in a profile's concurrent versions to `visit`.
fn for_each_value(cell: &Cell<Value>, claim: &str, mut visit: impl FnMut(&str)) {
    for version in cell.siblings() {
        let outcome = has_claim_value(version.value.raw(), claim, |value| {
            visit(value);
            false
        });
        // A missed value would let two users share a NameID, so an unexpected encoding is decoded in full.
        if outcome != Some(false)
            && let Some(profile) = version.value.read::<Profile>()
        {
            profile.claim_values(claim).iter().map(String::as_str).for_each(&mut visit);
        }
    }
}

/// Whether an encoded profile has a matching value of the claim; `None` if its encoding is unexpected.
fn has_claim_value(profile: &[u8], claim: &str, mut matches: impl FnMut(&str) -> bool) -> Option<bool> {
    let mut decoder = Decoder::new(profile);
    for _ in 0..decoder.map().ok()?? {
        if decoder.u32().ok()? != CLAIMS_CBOR_KEY {
            decoder.skip().ok()?;
            continue;
        }
        for _ in 0..decoder.map().ok()?? {
            if decoder.str().ok()? == claim {
                return Some(decoder.array_iter::<&str>().ok()?.any(|value| value.ok().is_none_or(&mut matches)));
            }
            decoder.skip().ok()?;
        }
    }
    Some(false)
}
