//! The import record: a text file beside the identity that lists the users whom the node has imported from its users
//! file. It survives the loss of the database, so it also proves that the node had one.

use std::collections::BTreeSet;

use crate::codec::WireFault;
use crate::crdt::NodeId;

const HEADER: &str = "symbolon-imports-v1";
const JOINING_LINE: &str = "state joining";
const SERVING_LINE: &str = "state serving";

/// The largest record that is read, in bytes: enough for 250,000 names of the maximum length.
pub const MAX_BYTES: usize = 64 << 20;
/// The key of the only row of the imports table.
pub const KEY: &[u8] = b"imports";

/// What a node remembers about its users file outside its database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportRecord {
    /// The node that the record belongs to. A record that a former identity left behind is ignored.
    pub node: NodeId,
    /// True if the node was created to join an existing cluster, and no member has confirmed its state yet.
    pub is_joining: bool,
    /// The login names that this node never imports again. They contain no control characters.
    pub users: BTreeSet<String>,
}

impl ImportRecord {
    /// The content of the file.
    pub fn to_bytes(&self) -> Vec<u8> {
        let state = if self.is_joining { JOINING_LINE } else { SERVING_LINE };
        let users: String = self.users.iter().map(|name| format!("user {name}\n")).collect();
        format!("{HEADER}\nnode {}\n{state}\n{users}", self.node).into_bytes()
    }

    /// Parses [`ImportRecord::to_bytes`].
    ///
    /// # Errors
    /// If the bytes are malformed, truncated within a line, or longer than [`MAX_BYTES`].
    pub fn from_bytes(bytes: &[u8]) -> Result<ImportRecord, WireFault> {
        let malformed = WireFault("malformed import record");
        let text = std::str::from_utf8(bytes).ok().filter(|text| text.len() <= MAX_BYTES && text.ends_with('\n'));
        let mut lines = text.ok_or(malformed)?.lines();
        if lines.next() != Some(HEADER) {
            return Err(malformed);
        }
        let node = lines.next().and_then(|line| line.strip_prefix("node ")?.parse().ok()).ok_or(malformed)?;
        let is_joining = match lines.next() {
            Some(JOINING_LINE) => true,
            Some(SERVING_LINE) => false,
            _ => return Err(malformed),
        };
        let users: Option<_> = lines.map(|line| line.strip_prefix("user ").map(str::to_owned)).collect();
        Ok(ImportRecord { node, is_joining, users: users.ok_or(malformed)? })
    }
}
