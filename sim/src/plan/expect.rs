//! Expectations in a plan: conditions that must become true on given nodes within a time limit. An expectation only
//! observes, except that the operator may sign in to use the admin API.

mod alarm;
mod api;
mod mismatch;
mod status;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use self::alarm::{AlarmExpectation, AlarmState};
pub use self::api::ApiExpectation;
pub(crate) use self::mismatch::{Mismatch, UNMET_PREFIX, check_readiness, describe_agreement, describe_divergence};
pub use self::status::StatusExpectation;
pub(crate) use self::status::StatusField;
use super::{IntrospectingClient, NodeSelector, Plan, PlanItem, Span};

/// An expectation. All its conditions must become true within a time limit, which starts when the plan reaches it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expect {
    /// The heading of a scene that begins with this expectation.
    pub scene: Option<String>,
    /// How long the expectation may take to hold; if absent, it must hold at once.
    pub within: Option<Span>,
    /// How long the expectation must stay true on all its nodes, once it is.
    #[serde(rename = "for")]
    pub period: Option<Span>,
    #[serde(default)]
    pub on: NodeSelector,
    /// Whether the nodes must have the same state. With `false`, at least two of them must differ.
    pub converged: Option<bool>,
    pub ready: Option<bool>,
    pub client: Option<ClientExpectation>,
    pub scope: Option<ScopeExpectation>,
    pub token: Option<TokenExpectation>,
    pub session: Option<SessionExpectation>,
    pub user: Option<Box<UserExpectation>>,
    pub alarm: Option<AlarmExpectation>,
    pub api: Option<Box<ApiExpectation>>,
    pub status: Option<Box<StatusExpectation>>,
}

/// A user's status and memberships on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UserExpectation {
    /// Any name with which the user can sign in.
    pub id: String,
    pub is: UserStatus,
    /// All of the user's groups, if they matter.
    pub groups: Option<BTreeSet<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum UserStatus {
    Enabled,
    Disabled,
    /// The user never arrived, or was deleted.
    Gone,
}

impl UserStatus {
    /// `is_disabled` is `None` for a user who does not exist.
    pub(crate) fn of(is_disabled: Option<bool>) -> UserStatus {
        match is_disabled {
            Some(false) => UserStatus::Enabled,
            Some(true) => UserStatus::Disabled,
            None => UserStatus::Gone,
        }
    }

    fn as_str(self) -> &'static str {
        match self {
            UserStatus::Enabled => "enabled",
            UserStatus::Disabled => "disabled",
            UserStatus::Gone => "gone",
        }
    }
}

fn describe_groups(groups: &BTreeSet<String>) -> String {
    if groups.is_empty() {
        return "in no group".into();
    }
    format!("in {}", Vec::from_iter(groups.iter().map(String::as_str)).join(" and "))
}

/// Whether administrators see a client or a scope on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Presence {
    Visible,
    /// Administrators do not see the object on the node: it never arrived, or was deleted.
    Gone,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientExpectation {
    pub id: String,
    pub is: Presence,
    /// The `client_name` that the client must have on the node, if the name matters.
    pub name: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScopeExpectation {
    pub id: String,
    pub is: Presence,
}

/// The expected result of introspecting a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenExpectation {
    pub id: String,
    pub is: TokenActivity,
    pub by: IntrospectingClient,
    /// Claims with text values that the token itself must contain.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub claims: BTreeMap<String, String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TokenActivity {
    /// `{"active": true, …}`.
    Active,
    /// `{"active": false}`.
    Inactive,
}

/// Whether the cookie of a session is accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SessionExpectation {
    pub id: String,
    pub is: SessionLiveness,
}

/// Whether a session's cookie is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SessionLiveness {
    Alive,
    Dead,
}

impl TokenActivity {
    fn as_str(self) -> &'static str {
        if self == TokenActivity::Active { "active" } else { "inactive" }
    }
}

impl SessionLiveness {
    fn as_str(self) -> &'static str {
        if self == SessionLiveness::Alive { "alive" } else { "dead" }
    }
}

impl Expect {
    /// Whether a part of the expectation is visible only through a node's HTTP server.
    pub(crate) fn needs_http(&self) -> bool {
        self.api.is_some() || self.alarm.as_ref().is_some_and(|alarm| !alarm.is_in_view())
    }

    /// Whether a paused node fails the expectation. The other keys apply to its last state.
    pub(crate) fn needs_running_node(&self) -> bool {
        self.user.is_some()
            || self.alarm.is_some()
            || self.api.is_some()
            || self.status.is_some()
            || self.period.is_some()
    }

    /// Rejects a matching response that arrived after the deadline, because the state may have changed in between.
    pub(crate) fn check_response_time(&self, elapsed_ms: u64) -> Result<(), String> {
        match self.within.filter(|within| elapsed_ms > within.ms()) {
            Some(within) => Err(format!(
                "{UNMET_PREFIX}`{}` within {within}, but the matching response arrived after {elapsed_ms} ms; \
                 increase `within`, which must also cover the check's own requests across the network",
                self.title()
            )),
            None => Ok(()),
        }
    }

    pub fn title(&self) -> String {
        let mut parts = Vec::new();
        if let Some(client) = &self.client {
            let name = client.name.as_ref().map(|name| format!(" as {name:?}")).unwrap_or_default();
            parts.push(format!("client {} is {}{name}", client.id, client.is.as_str()));
        }
        if let Some(scope) = &self.scope {
            parts.push(format!("scope {} is {}", scope.id, scope.is.as_str()));
        }
        if let Some(token) = &self.token {
            parts.push(format!("token {} is {}", token.id, token.is.as_str()));
            parts.extend(token.claims.iter().map(|(name, value)| format!("with claim {name}={value}")));
        }
        if let Some(session) = &self.session {
            parts.push(format!("session {} is {}", session.id, session.is.as_str()));
        }
        if let Some(user) = &self.user {
            let groups = user.groups.as_ref().map(|it| format!(" and {}", describe_groups(it))).unwrap_or_default();
            parts.push(format!("user {} is {}{groups}", user.id, user.is.as_str()));
        }
        if let Some(alarm) = &self.alarm {
            parts.push(format!("alarm {} is {}", alarm.id, alarm.is.as_str()));
        }
        parts.extend(self.api.as_ref().map(|api| api.title()));
        parts.extend(self.status.as_ref().map(|status| status.title()));
        if let Some(ready) = self.ready {
            parts.push(if ready { "ready" } else { "not ready" }.into());
        }
        if let Some(converged) = self.converged {
            parts.push(if converged { "nodes have converged" } else { "nodes differ" }.into());
        }
        let period = self.period.filter(|_| !parts.is_empty()).map(|period| format!(" (throughout {period})"));
        parts.join(", ") + &period.unwrap_or_default()
    }
}

/// States how closely a period was observed, where changes between two samples go unnoticed.
pub(crate) fn describe_sampling(period: Span, samples: u64) -> String {
    format!("sampled {samples} times, about every {} ms", period.ms() / samples.saturating_sub(1).max(1))
}

impl Plan {
    /// Rejects the period of the expectation on `line` if a later step is due before `end_ms`. That step would start
    /// late, so the expectation would not observe its effect.
    pub(crate) fn check_period_end(&self, line: usize, end_ms: u64) -> Result<(), String> {
        self.acts.iter().filter(|entry| entry.line > line).try_for_each(|entry| match &entry.what {
            PlanItem::Step(super::Step { at: Some(at), .. }) if at.ms() < end_ms => Err(format!(
                "the step on line {} is due at {at}, but cannot start until the period on line {line} ends; \
                 shorten `for`, or increase `at`",
                entry.line
            )),
            _ => Ok(()),
        })
    }
}

impl Presence {
    pub fn as_str(self) -> &'static str {
        match self {
            Presence::Visible => "visible",
            Presence::Gone => "gone",
        }
    }
}
