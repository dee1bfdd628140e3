//! Evidence that the issuer URL keeps working while a node is down. It informs administrators, and affects no request.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::crdt::NodeId;
use crate::fault::Invalid;
use crate::state::text::{MAX_URI_BYTES, check_text};
use crate::state::{Collection, CollectionValue, Guard, Permission, Value, View};
use crate::time::Wall;

/// The maximum number of nodes that one record lists.
pub(crate) const MAX_FAILOVER_NODES: usize = 64;
/// The ID of a member's drill result is this prefix and the node ID.
const DRILL_PREFIX: &str = "drill/";

/// Evidence that is weaker than a drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailoverEvidence {
    /// Several nodes answered a routing check at the issuer URL.
    Observed,
    /// An administrator confirmed failover.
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

/// The nodes to which an issuer URL was found to lead. In a drill, those that answered while a member was down.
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
    /// The longest gap in service. Present only for a drill that passed.
    #[n(3)]
    pub gap_ms: Option<u32>,
    /// True if the machine served no requests before it went down, so that no other had to take over.
    #[n(4)]
    pub(crate) was_standby: Option<bool>,
}

impl FailoverRecord {
    pub(crate) fn drill_id(node: NodeId) -> String {
        format!("{DRILL_PREFIX}{node}")
    }

    pub(crate) fn shows_takeover(&self) -> bool {
        self.gap_ms.is_some() && self.was_standby != Some(true)
    }

    /// Scripts may run drills, but only a signed-in administrator can confirm failover without one.
    pub(in crate::state) fn guard(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
        let guard = if id.starts_with(DRILL_PREFIX) { Guard::Ordinary } else { Guard::NoToken };
        guard.permissions(state, id, value)
    }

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

    /// The result of the latest drill in which this node's machine was down, if it is about the current issuer URL. A
    /// pass lapses when all the nodes that took over are gone.
    pub fn drill_record(&self, node: NodeId) -> Option<&FailoverRecord> {
        let record = self.get::<FailoverRecord>(&FailoverRecord::drill_id(node))?;
        let has_survivor = self.current_nodes().any(|other| other != node && record.covers(other));
        (record.issuer == self.config.issuer && (has_survivor || record.gap_ms.is_none())).then_some(record)
    }

    /// Whether every member has passed the drill, and at least one of them with a takeover. Machines that all have the
    /// floating address each serve their own drill, and so pass without one.
    pub fn is_failover_verified(&self) -> bool {
        let has_passed = |node| self.drill_record(node).is_some_and(|record| record.gap_ms.is_some());
        let shows_takeover = |node| self.drill_record(node).is_some_and(FailoverRecord::shows_takeover);
        self.current_nodes().all(has_passed) && self.current_nodes().any(shows_takeover)
    }
}
