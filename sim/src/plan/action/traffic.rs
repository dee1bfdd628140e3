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
