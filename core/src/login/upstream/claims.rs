//! Reads the claims of an upstream account, whatever names and shapes its provider uses.

use serde_json::{Map, Value};

use super::ExternalIdentity;
use crate::config::Upstream;

/// The maximum length of an upstream claim that is copied into a profile.
const MAX_CLAIM_BYTES: usize = 256;

impl ExternalIdentity {
    /// Applies the provider's claim mapping. A standard claim whose source is missing is removed.
    pub(crate) fn map_claims(upstream: &Upstream, claims: &mut Map<String, Value>) {
        // All sources are read before any claim is replaced, so that one mapping cannot affect another.
        let mapped: Vec<_> =
            upstream.claims.iter().map(|(claim, source)| (claim, find_claim(claims, source).cloned())).collect();
        // The provider's flag applies only to its `email` claim.
        if mapped.iter().any(|(claim, value)| *claim == "email" && value.as_ref() != claims.get("email")) {
            claims.remove("email_verified");
        }
        for (claim, value) in mapped {
            match value {
                Some(value) => claims.insert(claim.clone(), value),
                None => claims.remove(claim),
            };
        }
    }

    /// Whether the provider sent its groups claim, even if that is empty.
    pub fn has_groups_claim(&self, upstream: &Upstream) -> bool {
        find_claim(&self.claims, &upstream.groups_claim).is_some()
    }

    /// Whether the groups claim contains values that are not names, such as objects in an array. They grant nothing.
    pub fn has_unreadable_groups(&self, upstream: &Upstream) -> bool {
        match find_claim(&self.claims, &upstream.groups_claim) {
            Some(Value::Array(values)) => !values.iter().all(Value::is_string),
            other => matches!(other, Some(Value::Bool(_) | Value::Number(_))),
        }
    }

    /// Whether the provider leaves the groups out because there are too many. Entra ID does so, and names an address where they could be asked for.
    pub fn has_group_overage(&self, upstream: &Upstream) -> bool {
        let claim = &upstream.groups_claim;
        let is_elsewhere = self.claims.get("_claim_names").is_some_and(|names| names.get(claim).is_some());
        let has_some = self.claims.get("hasgroups").is_some_and(is_true) && claim == "groups";
        !self.has_groups_claim(upstream) && (is_elsewhere || has_some)
    }

    /// Whether the provider reports the email address as verified, and is trusted to do so.
    pub(super) fn has_verified_email(&self, upstream: &Upstream) -> bool {
        upstream.trusts_email && self.claims.get("email_verified").is_some_and(is_true)
    }

    /// The value that a SCIM source's `externalId` must equal. A user could enter another's address, so that must be
    /// verified.
    pub(in crate::login) fn link_value(&self, upstream: &Upstream, claim: &str) -> Option<String> {
        match claim {
            "sub" => Some(self.subject.clone()),
            "email" if !self.has_verified_email(upstream) => None,
            _ => find_claim(&self.claims, claim)?.as_str().filter(|value| !value.is_empty()).map(str::to_owned),
        }
    }

    /// A claim that is text and fits into a profile.
    pub(super) fn string_claim(&self, claim: &str) -> Option<String> {
        let text = self.claims.get(claim)?.as_str()?;
        let fits = !text.is_empty() && text.len() <= MAX_CLAIM_BYTES && !text.chars().any(char::is_control);
        fits.then(|| text.to_owned())
    }

    /// The names in a claim: one string, the strings in an array, or the keys of an object that are not false or null.
    pub(super) fn list_claim(&self, claim: &str) -> Vec<&str> {
        match find_claim(&self.claims, claim) {
            Some(Value::String(value)) => vec![value.as_str()],
            Some(Value::Array(values)) => values.iter().filter_map(Value::as_str).collect(),
            Some(Value::Object(values)) => {
                let set = values.iter().filter(|(_, value)| !matches!(value, Value::Null | Value::Bool(false)));
                set.map(|(name, _)| name.as_str()).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Finds a claim by its name or by a path such as `realm_access.roles`. Names may contain dots themselves, as URLs do,
/// so the longest matching name wins at each level.
fn find_claim<'a>(claims: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
    let below = |(dot, _)| find_claim(claims.get(&path[..dot])?.as_object()?, &path[dot + 1..]);
    claims.get(path).or_else(|| path.rmatch_indices('.').find_map(below))
}

/// Some providers send booleans as text.
fn is_true(value: &Value) -> bool {
    value == &Value::Bool(true) || value == "true" || value == "1"
}
