//! Changes to the cluster's policies.

use std::time::Duration;

use serde_json::{Value, json};

use super::apply_patch;
use crate::compact::CollectTree;
use crate::config::Policies;
use crate::fault::{Invalid, Message};
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{ClusterPolicies, CollectionValue, PolicyAuthor, View};

/// An administrator who requires two-factor authentication of themselves can enrol for at least this long.
const AUTHOR_ENROLMENT_GRACE: Duration = Duration::from_secs(24 * 3600);

/// Changes the cluster's policies.
#[derive(Debug)]
pub struct SetPolicies {
    /// A JSON object with keys of [`Policies`]. `null` restores a key's default.
    pub values: Value,
    /// Whether keys that are not named return to their defaults.
    pub replaces: bool,
    /// The login name of the administrator who makes the change; `None` for the operator.
    pub author: Option<String>,
}

impl SetPolicies {
    /// The policies that the cluster would have after this change.
    ///
    /// # Errors
    /// If a key is unknown, or its value is invalid.
    pub fn resulting_policies(&self, state: &View) -> Result<Policies, Refusal> {
        let base = if self.replaces { Policies::default() } else { state.cluster_policies() };
        let mut policies = apply_patch("policies", &base, &without_fixed_keys(&self.values)?)?;
        let keys = policies.two_factor_groups.iter().map(|group| state.group_key(group).to_owned());
        policies.two_factor_groups = keys.collect_tree();
        policies.check()?;
        Ok(policies)
    }

    fn policy_author(&self, on: &Context<'_>, policies: &Policies) -> Option<PolicyAuthor> {
        let (state, user) = (on.state, self.author.as_deref()?);
        let is_newly_covered = policies.applies_to_user(state, user) && !state.requires_two_factors(user);
        let sub = state.user(user).filter(|_| is_newly_covered && !state.is_enrolled(user))?.sub;
        Some(PolicyAuthor {
            sub,
            until: on.now.wall.after(AUTHOR_ENROLMENT_GRACE),
            resets: Some(state.known_resets(user, sub)),
        })
    }
}

fn without_fixed_keys(values: &Value) -> Result<Value, Invalid> {
    let mut values = values.clone();
    for key in Policies::FIXED {
        let value = values.as_object_mut().and_then(|values| values.remove(key));
        if !matches!(value, None | Some(Value::Null | Value::Bool(true))) {
            let problem = Message::new("policy_fixed", "this safeguard is always on: remove the key", &[]);
            return Err(Invalid::with_message(key, problem));
        }
    }
    Ok(values)
}

impl Decision for SetPolicies {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_policies";

    fn subject(&self) -> String {
        "policies".to_owned()
    }

    fn details(&self, before: &View) -> AuditDetails {
        let (Ok(policies), former) = (self.resulting_policies(before), json!(before.cluster_policies())) else {
            return AuditDetails::new();
        };
        let Value::Object(values) = json!(policies) else { return AuditDetails::new() };
        values.into_iter().filter(|(key, value)| former[key] != *value).collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, id) = (on.state, ClusterPolicies::ID);
        let (policies, former) = (self.resulting_policies(state)?, state.cluster_policies());
        let stored: Vec<&ClusterPolicies> = state.stored_policies().collect();
        // Concurrent values need a write to replace them, even if the effective policies do not change.
        if policies == former && stored.len() <= 1 && !state.has_conflict(ClusterPolicies::COLLECTION, id) {
            return Ok(((), Vec::new()));
        }
        if policies == Policies::default() {
            return Ok(((), vec![Change::remove::<ClusterPolicies>(id)]));
        }
        let since = |audience: String| {
            // An audience that is already covered keeps its start time, so that saving again does not restart its
            // grace period.
            let earliest = stored.iter().filter_map(|stored| stored.since.get(&audience)).min().copied();
            (audience, earliest.unwrap_or(on.now.wall))
        };
        let author =
            self.policy_author(on, &policies).or_else(|| stored.iter().find_map(|stored| stored.author.clone()));
        let value = ClusterPolicies { since: policies.audiences().map(since).collect_tree(), policies, author };
        Ok(((), vec![Change::put(id, &value)?]))
    }
}
