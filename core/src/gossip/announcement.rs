//! What one message shows about its sender's data, after this node has merged and stored the message.

use crate::crdt::VersionVector;

/// The sender's data, compared with this node's.
#[derive(Clone, Debug)]
pub(crate) struct Announcement {
    /// The sender's cells. It is empty if it could not be decoded.
    pub vector: VersionVector,
    pub age: VectorAge,
    /// True if this node has all of the sender's expiring entries.
    pub has_entries: bool,
    /// True if this node has the sender's node records, or newer ones.
    pub has_records: bool,
    /// True if the sender has more expiring entries to send.
    pub has_backlog: bool,
}

/// The time that a message's version vector describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VectorAge {
    /// The vector refers to one that this node does not know, or was meant for its former incarnation.
    Unreadable,
    /// The time when the sender cut the delta with this number, which may be long ago.
    Delta(u64),
    /// The time of the message.
    Current,
}
