//! The `when` of a step, which starts it at an event on a node instead of at a time.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use super::{NodeSelector, Span, is_default};

/// The event for which a step waits. The plan continues meanwhile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Anchor {
    pub event: AnchorEvent,
    /// The nodes whose events count. By default, those of the step.
    pub on: Option<NodeSelector>,
    /// Which of these events starts the step. By default, the next one.
    pub nth: Option<NonZeroU64>,
    /// The time from the event to the step.
    #[serde(default, skip_serializing_if = "is_default")]
    pub delay: Span,
    /// After this time without the event, the step starts anyway.
    pub timeout: Option<Span>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AnchorEvent {
    /// The node has passed a write to its disk, which has not committed it yet.
    Write,
    /// The same, while an earlier write is pending too.
    QueuedWrite,
    /// A write is durable, and the replica does not know that yet.
    Durable,
    /// The node has responded to a step's request.
    Response,
    /// The node's request to a peer is in flight.
    Request,
    /// The node is about to send a query to a peer, as it does to repair an audit log. Turmoil mode only.
    Query,
    /// The node's reply to a peer is in flight.
    Reply,
    /// The node has received a part of a transfer, other than the last.
    Part,
    /// The node has merged changes or revocations of a peer.
    Merge,
    RoundFailed,
    /// The replica has booted.
    Start,
    /// The node begins to catch up, after a start or another gap.
    CatchUp,
    CaughtUp,
    /// A step has injected a fault into the node.
    Fault,
    /// The `for` of such a fault is over, or a step has healed, restarted or resumed the node.
    FaultEnd,
}

impl AnchorEvent {
    /// The name in plans and reports.
    pub(crate) fn name(self) -> String {
        let name = toml::Value::try_from(self).expect("an event is a string");
        name.as_str().unwrap_or_default().to_owned()
    }
}

impl Anchor {
    /// Waits for the next such event on the nodes of the step, without a time limit.
    pub(crate) fn new(event: AnchorEvent) -> Anchor {
        Anchor { event, on: None, nth: None, delay: Span::default(), timeout: None }
    }

    pub(crate) fn names_node(&self, node: &str) -> bool {
        self.on.as_ref().is_some_and(|on| on.names_node(node))
    }
}
