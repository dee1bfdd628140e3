//! An expectation: what must come to hold on which nodes, and within what time. An expectation only observes, and
//! changes nothing.

use serde::{Deserialize, Serialize};

use super::{On, Span, Vantage};

/// An expectation. All its conditions must come to hold within a time limit, which begins when the plan reaches the
/// expectation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expect {
    /// The heading of a scene that begins with this expectation.
    pub scene: Option<String>,
    /// How long the expectation may take to hold; if absent, it must hold at once.
    pub within: Option<Span>,
    #[serde(default)]
    pub on: On,
    /// If `true`, the nodes must hold the same state.
    pub converged: Option<bool>,
    pub ready: Option<bool>,
    pub client: Option<ClientIs>,
    pub scope: Option<ScopeIs>,
    pub token: Option<TokenIs>,
    pub session: Option<SessionIs>,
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
pub struct ClientIs {
    pub id: String,
    pub is: Presence,
    /// The `client_name` that the client must have on the node, if the name matters.
    pub name: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScopeIs {
    pub id: String,
    pub is: Presence,
}

/// The expected result of introspecting a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenIs {
    pub id: String,
    pub is: Activity,
    pub by: Vantage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Activity {
    /// `{"active": true, …}`.
    Active,
    /// `{"active": false}`.
    Inactive,
}

/// Whether the cookie of a session is accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SessionIs {
    pub id: String,
    pub is: Pulse,
}

/// Whether a cookie opens a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Pulse {
    Alive,
    Dead,
}

impl Expect {
    pub fn title(&self) -> String {
        let mut parts = Vec::new();
        if let Some(client) = &self.client {
            let name = client.name.as_ref().map(|name| format!(" as {name:?}")).unwrap_or_default();
            parts.push(format!("client {} is {}{name}", client.id, client.is.word()));
        }
        if let Some(scope) = &self.scope {
            parts.push(format!("scope {} is {}", scope.id, scope.is.word()));
        }
        if let Some(token) = &self.token {
            let is = if token.is == Activity::Active { "active" } else { "inactive" };
            parts.push(format!("token {} is {is}", token.id));
        }
        if let Some(session) = &self.session {
            let is = if session.is == Pulse::Alive { "alive" } else { "dead" };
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
    pub fn word(self) -> &'static str {
        match self {
            Presence::Visible => "visible",
            Presence::Gone => "gone",
        }
    }
}
