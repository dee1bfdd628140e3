//! Evidence that the issuer URL keeps working while a node is down. It informs administrators, and affects no request.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use super::text::{MAX_URI_BYTES, check_text};
use super::{Collection, CollectionValue, View};
use crate::crdt::NodeId;
use crate::fault::Invalid;
use crate::time::Wall;

/// The maximum number of nodes that one record lists.
pub(crate) const MAX_FAILOVER_NODES: usize = 64;

/// How failover was established.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailoverEvidence {
    /// Several nodes answered a test at the issuer URL.
    Observed,
    /// An administrator confirmed it, because a test cannot observe a standby node.
    Confirmed,
}

impl FailoverEvidence {
    /// The ID of its [`FailoverRecord`].
    pub(crate) fn id(self) -> &'static str {
        match self {
            FailoverEvidence::Observed => "observed",
            FailoverEvidence::Confirmed => "confirmed",
        }
    }
}

/// The nodes to which an issuer URL was found to lead.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct FailoverRecord {
    #[n(0)]
    pub(crate) issuer: String,
    /// When the test ran, or the administrator confirmed.
    #[n(1)]
    pub at: Wall,
    /// The IDs of the nodes.
    #[n(2)]
    pub(crate) nodes: BTreeSet<String>,
}

impl FailoverRecord {
    /// Whether the evidence covers this node.
    pub fn covers(&self, node: NodeId) -> bool {
        self.nodes.contains(&node.to_string())
    }
}

impl CollectionValue for FailoverRecord {
    const COLLECTION: Collection = Collection(97);
    const NAME: &'static str = "failover_records";

    fn check(&self) -> Result<(), Invalid> {
        check_text("issuer", &self.issuer, MAX_URI_BYTES)?;
        if self.nodes.len() > MAX_FAILOVER_NODES {
            return Err(Invalid::new("nodes", format!("must contain at most {MAX_FAILOVER_NODES} items")));
        }
        self.nodes.iter().try_for_each(|node| check_text("nodes", node, 32))
    }
}

impl View {
    /// This node, and its peers that have neither left nor been expelled.
    pub fn current_nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        let nodes = [self.identity.node].into_iter().chain(self.pinned.keys().copied());
        nodes.filter(|node| !self.roster.is_removed(*node))
    }

    /// The record of this kind, as long as it is about the current issuer URL and covers two current nodes.
    pub fn failover_record(&self, evidence: FailoverEvidence) -> Option<&FailoverRecord> {
        let record = self.get::<FailoverRecord>(evidence.id())?;
        let covered = self.current_nodes().filter(|node| record.covers(*node)).count();
        (record.issuer == self.config.issuer && covered >= 2).then_some(record)
    }
}
