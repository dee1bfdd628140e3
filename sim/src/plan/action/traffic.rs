//! Sustained traffic: each round gets a token on one node and introspects it on the next, rotating over nodes and clients.

use serde::{Deserialize, Serialize};

use crate::plan::Span;

/// Token traffic across the nodes of the step. Only live mode supports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Traffic {
    #[serde(rename = "traffic")]
    pub span: Span,
    /// The duration of the traffic in a short run.
    pub short: Option<Span>,
    pub clients: Vec<String>,
    /// The number of request loops that run concurrently.
    #[serde(default = "default_concurrency")]
    pub loops: usize,
    /// The pause of a loop after each round.
    pub gap: Option<Span>,
    /// How long a client waits for one node's response. The default and maximum is 5 s.
    pub timeout: Option<Span>,
    /// Whether a request that a node cannot serve is retried on the step's other nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failover: bool,
    /// Whether the loops continue during the following steps. The next traffic step ends them, and reports their results.
    #[serde(default, rename = "keep-running", skip_serializing_if = "std::ops::Not::not")]
    pub keep_running: bool,
}

fn default_concurrency() -> usize {
    4
}

impl Traffic {
    /// How long the traffic lasts, in a short run or in a full one.
    pub fn duration(&self, short: bool) -> Span {
        self.short.filter(|_| short).unwrap_or(self.span)
    }
}
