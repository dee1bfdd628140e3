//! The JSON line format of a recording, which is a node's log of replica events. This module performs no I/O and
//! reads no clock.
//!
//! Recordings omit who changed what, so that they can be shared.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Fact;
use crate::crdt::NodeId;
use crate::request::Actor;
use crate::state::View;
use crate::time::Wall;

/// The version of recordings that this build writes and reads.
pub const VERSION: u32 = 1;

/// A line of a recording. A caller that parses a line must keep its text for as long as the program runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct RecordingLine {
    /// The node's own clock.
    #[serde(rename = "at_ms")]
    pub at: Wall,
    /// What happened.
    #[serde(flatten)]
    pub what: RecordedEvent,
}

/// The content of a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", bound(deserialize = "'de: 'static"))]
pub enum RecordedEvent {
    /// The first line of each file, and of each incarnation.
    Recording(RecordingHeader),
    /// The digest of the node's cells has changed to this value.
    Digest(String),
    /// A log event from the replica.
    Fact(Fact),
    /// How far the clocks of peers are ahead of this node's clock, in milliseconds, less the time that a message took.
    /// This line also shows that the node runs.
    Clocks(BTreeMap<NodeId, i64>),
    /// The node stopped, and nothing is missing before this line.
    Stopped,
}

/// Identifies the node that wrote a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingHeader {
    /// The [`VERSION`] of the lines that follow.
    pub version: u32,
    /// The node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// The digest of its cells.
    pub digest: String,
    /// True if an incarnation that began in the previous file continues in this one.
    pub goes_on: bool,
}

impl RecordingHeader {
    /// The header line for an incarnation that begins with this view.
    pub fn from_view(view: &View) -> RecordingHeader {
        let identity = &view.identity;
        let (name, digest) = (identity.name.to_string(), view.cells.root().to_string());
        RecordingHeader { version: VERSION, node: identity.node, name, digest, goes_on: false }
    }
}

/// The placeholder for the actor in facts that are read from a recording, since recordings never name the caller.
pub(super) fn anonymous_actor() -> Actor {
    Actor::Anonymous(String::new())
}

/// Serializes shared strings as plain JSON strings.
pub(super) mod text {
    use serde::{Deserializer, Serializer};

    use super::{Arc, Deserialize};

    pub fn serialize<S: Serializer>(text: &Arc<str>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(text)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<str>, D::Error> {
        String::deserialize(deserializer).map(Arc::from)
    }
}
