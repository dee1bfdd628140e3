//! Compares what a node shows with the typed expectations, and words the difference identically in all modes.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{
    ClientExpectation, Expect, Presence, ScopeExpectation, SessionExpectation, SessionLiveness, TokenActivity,
    TokenExpectation, UserExpectation, UserStatus, describe_groups,
};

/// How the description of every unmet expectation begins.
pub(crate) const UNMET_PREFIX: &str = "expected ";

/// The part of an expectation that a node does not meet.
#[derive(Debug, thiserror::Error)]
#[error("expected {expected}, but {actual}")]
pub(crate) struct Mismatch {
    /// Continues "expected", as in "token t to be inactive".
    pub expected: String,
    /// Continues "but on n1", as in "it is active".
    pub actual: String,
}

impl Mismatch {
    pub(crate) fn new(expected: impl Into<String>, actual: impl Into<String>) -> Mismatch {
        Mismatch { expected: expected.into(), actual: actual.into() }
    }

    pub(crate) fn describe(&self, node: &str) -> String {
        format!("{UNMET_PREFIX}{}, but on {node} {}", self.expected, self.actual)
    }
}

/// Describes nodes that should have converged.
pub(crate) fn describe_divergence(difference: &str) -> String {
    format!("{UNMET_PREFIX}the nodes to converge, but {difference}")
}

/// Describes nodes that should differ.
pub(crate) fn describe_agreement() -> String {
    format!("{UNMET_PREFIX}the nodes to differ, but they have the same state")
}

/// `unready` is the reason why the node is not ready, if it is not.
pub(crate) fn check_readiness(expected: bool, unready: Option<String>) -> Result<(), Mismatch> {
    match (expected, unready) {
        (true, Some(why)) => Err(Mismatch::new("the node to be ready", format!("it is not: {why}"))),
        (false, None) => Err(Mismatch::new("the node not to be ready", "it is ready")),
        _ => Ok(()),
    }
}

fn check_state(kind: &str, id: &str, expected: &str, actual: &str) -> Result<(), Mismatch> {
    match expected == actual {
        true => Ok(()),
        false => Err(Mismatch::new(format!("{kind} {id} to be {expected}"), format!("it is {actual}"))),
    }
}

fn check_presence(kind: &str, id: &str, expected: Presence, is_found: bool) -> Result<(), Mismatch> {
    let actual = match (expected, is_found) {
        (Presence::Visible, true) | (Presence::Gone, false) => return Ok(()),
        (Presence::Gone, true) => "it is still present",
        (Presence::Visible, false) => "it is not found",
    };
    Err(Mismatch::new(format!("{kind} {id} to be {}", expected.as_str()), actual))
}

impl Expect {
    /// The mismatch for a node that could not be examined at all.
    pub(crate) fn unchecked(&self, why: impl Into<String>) -> Mismatch {
        Mismatch::new(format!("`{}`", self.title()), why)
    }
}

impl ClientExpectation {
    /// `name` is `None` for a client that does not exist.
    pub(crate) fn check(&self, name: Option<&str>) -> Result<(), Mismatch> {
        check_presence("client", &self.id, self.is, name.is_some())?;
        match &self.name {
            Some(expected) if Some(expected.as_str()) != name => Err(Mismatch::new(
                format!("client {} to be named {expected:?}", self.id),
                name.map_or("it is not found".into(), |name| format!("it is named {name:?}")),
            )),
            _ => Ok(()),
        }
    }
}

impl ScopeExpectation {
    pub(crate) fn check(&self, is_found: bool) -> Result<(), Mismatch> {
        check_presence("scope", &self.id, self.is, is_found)
    }
}

impl TokenExpectation {
    /// `payload` contains the claims with which the token was issued.
    pub(crate) fn check_claims(&self, payload: &Value) -> Result<(), Mismatch> {
        let Some((name, value)) = self.claims.iter().find(|(name, value)| payload[*name] != **value) else {
            return Ok(());
        };
        let actual = payload.get(name).map_or("the claim is missing".into(), |found| format!("its value is {found}"));
        Err(Mismatch::new(format!("token {} to have the claim {name}={value}", self.id), actual))
    }

    pub(crate) fn check(&self, is_active: bool) -> Result<(), Mismatch> {
        let actual = if is_active { TokenActivity::Active } else { TokenActivity::Inactive };
        check_state("token", &self.id, self.is.as_str(), actual.as_str())
    }
}

impl SessionExpectation {
    pub(crate) fn check(&self, is_alive: bool) -> Result<(), Mismatch> {
        let actual = if is_alive { SessionLiveness::Alive } else { SessionLiveness::Dead };
        check_state("session", &self.id, self.is.as_str(), actual.as_str())
    }
}

impl UserExpectation {
    pub(crate) fn check(&self, status: UserStatus, groups: &BTreeSet<String>) -> Result<(), Mismatch> {
        let (expected, actual) = match &self.groups {
            _ if status != self.is => (self.is.as_str().into(), status.as_str().into()),
            Some(expected) if expected != groups => (describe_groups(expected), describe_groups(groups)),
            _ => return Ok(()),
        };
        Err(Mismatch::new(format!("user {} to be {expected}", self.id), format!("the user is {actual}")))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn expected_claim_must_be_present_with_its_value() {
        let expected = json!({ "id": "t", "is": "active", "claims": { "region": "eu" } });
        let expected: TokenExpectation = serde_json::from_value(expected).unwrap();

        assert!(expected.check_claims(&json!({ "region": "eu", "sub": "shop" })).is_ok());
        assert!(expected.check_claims(&json!({ "region": "us" })).is_err());
        assert!(expected.check_claims(&json!({})).is_err());
    }
}
