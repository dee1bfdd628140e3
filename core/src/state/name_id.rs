//! Looks up and checks the custom claims that SAML apps use as a user's `NameID`.

use std::collections::BTreeSet;

use minicbor::Decoder;

use super::name::normalize_name;
use super::{Client, Profile, UserRange, View};

/// The CBOR key of [`Profile::claims`].
const CLAIMS_KEY: u32 = 17;

impl Client {
    /// The custom claim that is this app's SAML `NameID`.
    pub fn name_id_claim(&self) -> Option<&str> {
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
    pub(super) fn changes_name_id(&self, user: &str, after: &Profile) -> bool {
        let before = |claim| self.user(user).map(|user| user.profile.claim_values(claim)).unwrap_or_default();
        self.name_id_claims().any(|claim| before(claim) != after.claim_values(claim))
    }

    /// All users' values of a claim, normalized like usernames. This reads every profile, including concurrent versions.
    pub(crate) fn claim_values_in_use(&self, claim: &str) -> BTreeSet<String> {
        let mut values = BTreeSet::new();
        for (_, cell) in self.profile_cells(&UserRange::after("")) {
            for version in cell.siblings() {
                has_value(version.value.raw(), claim, |value| {
                    values.insert(normalize_name(value));
                    false
                });
            }
        }
        values
    }

    /// Whether any other user, even a disabled one, has this value of a claim. Values are compared like usernames,
    /// because many service providers ignore case.
    pub(crate) fn is_claim_of_another(&self, claim: &str, value: &str, user: &str) -> bool {
        let wanted = normalize_name(value);
        let is_same = |other: &str| normalize_name(other) == wanted;
        self.profile_cells(&UserRange::after("")).any(|(other, cell)| {
            // Decoded profiles stay in memory, so only candidates are decoded.
            **other != *user
                && cell.siblings().any(|it| has_value(it.value.raw(), claim, is_same).unwrap_or(true))
                && self.user(other).is_some_and(|it| it.profile.claim_values(claim).iter().any(|it| is_same(it)))
        })
    }
}

/// Whether an encoded profile has a matching value of the claim; `None` if its encoding is unexpected.
fn has_value(profile: &[u8], claim: &str, mut matches: impl FnMut(&str) -> bool) -> Option<bool> {
    let mut decoder = Decoder::new(profile);
    for _ in 0..decoder.map().ok()?? {
        if decoder.u32().ok()? != CLAIMS_KEY {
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
