//! Expectations in a plan: conditions that must become true on given nodes within a time limit. An expectation only
//! observes and changes nothing.

use serde::{Deserialize, Serialize};

use super::{IntrospectingClient, NodeSelector, Span};

/// An expectation. All its conditions must become true within a time limit, which starts when the plan reaches it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expect {
    /// The heading of a scene that begins with this expectation.
    pub scene: Option<String>,
    /// How long the expectation may take to hold; if absent, it must hold at once.
    pub within: Option<Span>,
    #[serde(default)]
    pub on: NodeSelector,
    /// If `true`, the nodes must hold the same state.
    pub converged: Option<bool>,
    pub ready: Option<bool>,
    pub client: Option<ClientExpectation>,
    pub scope: Option<ScopeExpectation>,
    pub token: Option<TokenExpectation>,
    pub session: Option<SessionExpectation>,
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

impl Expect {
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
            let is = if token.is == TokenActivity::Active { "active" } else { "inactive" };
            parts.push(format!("token {} is {is}", token.id));
        }
        if let Some(session) = &self.session {
            let is = if session.is == SessionLiveness::Alive { "alive" } else { "dead" };
            parts.push(format!("session {} is {is}", session.id));
        }
        if let Some(ready) = self.ready {
            parts.push(if ready { "ready" } else { "not ready" }.into());
        }
        if self.converged.is_some() {
            parts.push("nodes have converged".into());
        }
        parts.join(", ")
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
