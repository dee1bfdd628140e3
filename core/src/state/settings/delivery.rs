//! The replicated status of deliveries to SCIM apps and webhooks: why a destination fails, and which nodes are sending.

use std::time::Duration;

use minicbor::{Decode, Encode};

use crate::crdt::{Cell, NodeId, VersionVector};
use crate::fault::Invalid;
use crate::state::text::check_text;
use crate::state::{Activity, Collection, CollectionValue, SectionName, StoredSection, View, WriteKind};
use crate::time::Wall;

/// A provisioning target or a webhook.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Destination {
    /// The section that configures it.
    pub section: SectionName,
    /// Distinguishes it from earlier destinations with the same name.
    pub generation: String,
}

impl Destination {
    /// The ID of its failure record, and the prefix of its other records. Hashing bounds its length.
    pub(crate) fn id(&self) -> String {
        blake3::hash(format!("{}/{}", self.section, self.generation).as_bytes()).to_hex()[..24].to_owned()
    }

    /// Each node has its own activity record, so that no write hides another node's.
    pub(crate) fn activity_id(&self, node: NodeId) -> String {
        format!("{}/{node}", self.id())
    }
}

/// A destination's failure, or one node's activity there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct DeliveryRecord {
    /// Set in a failure record.
    #[n(0)]
    pub failure: Option<DeliveryFailure>,
    /// In an activity record, when the destination last responded to the node.
    #[n(1)]
    pub active_ms: u64,
}

/// Why a whole destination fails. Times are in milliseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct DeliveryFailure {
    /// The first failure since the last success.
    #[n(0)]
    pub since_ms: u64,
    /// The latest error.
    #[n(1)]
    pub problem: String,
    /// The time that `Retry-After` named, or 0.
    #[n(2)]
    pub not_before_ms: u64,
}

impl DeliveryFailure {
    pub(crate) const MAX_PROBLEM_BYTES: usize = 256;
    /// One mistaken response must not delay deactivations for days.
    pub(crate) const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);
    /// How long a failure lasts before it raises an alarm. This is longer than a receiver's restart.
    pub const ALARM_DELAY: Duration = Duration::from_secs(300);

    /// Whether the failure has lasted long enough for an alarm.
    pub fn is_persistent(&self, now: Wall) -> bool {
        now.since(Wall(self.since_ms)) >= DeliveryFailure::ALARM_DELAY
    }
}

impl CollectionValue for DeliveryRecord {
    const COLLECTION: Collection = Collection(79);
    const NAME: &'static str = "deliveries";

    fn check(&self) -> Result<(), Invalid> {
        self.failure.iter().try_for_each(|it| check_text("problem", &it.problem, DeliveryFailure::MAX_PROBLEM_BYTES))
    }
}

impl View {
    /// Whether this node may deliver: it must not know that it lacks changes, and must be able to record progress.
    pub fn may_deliver(&self) -> bool {
        self.may(Activity::Validate) && self.may(Activity::Write(WriteKind::Ordinary))
    }

    /// A value that changes with the cells and the replicated audit entries, which are what deliveries report.
    pub fn delivery_version(&self) -> (VersionVector, u64) {
        (self.cells.vector().clone(), self.recent_audit.last_number())
    }

    /// When a destination's settings last changed.
    pub fn destination_modified(&self, destination: &Destination) -> Option<Wall> {
        self.written(StoredSection::COLLECTION, &destination.section.to_string())
    }

    /// A destination's current failure, on whichever node it occurred.
    pub fn delivery_failure(&self, destination: &Destination) -> Option<&DeliveryFailure> {
        self.get::<DeliveryRecord>(&destination.id())?.failure.as_ref()
    }

    /// Whether only these nodes recorded a destination's failure.
    pub fn is_failure_of(&self, destination: &Destination, nodes: &[NodeId]) -> bool {
        self.live_writes(DeliveryRecord::COLLECTION, &destination.id()).all(|dot| nodes.contains(&dot.replica.node))
    }

    /// The remainder of the longest `Retry-After` that any node has received from a destination.
    pub fn delivery_wait(&self, destination: &Destination, now: Wall) -> Option<Duration> {
        let records = self.cell(DeliveryRecord::COLLECTION, &destination.id())?.siblings();
        let failures = records.filter_map(|record| record.value.read::<DeliveryRecord>()?.failure.as_ref());
        // Only a wrong clock can have recorded a longer wait.
        let limit = DeliveryFailure::MAX_RETRY_AFTER + self.config.gossip.max_clock_drift * 2;
        failures.map(|it| Wall(it.not_before_ms).since(now)).filter(|wait| !wait.is_zero() && *wait <= limit).max()
    }

    /// A value that changes when another node writes this cell; 0 if none has.
    pub(crate) fn peer_progress(&self, collection: Collection, id: &str) -> u64 {
        let ops = self.cell(collection, id).into_iter().flat_map(Cell::ops);
        ops.filter(|op| op.dot.replica.node != self.identity.node).map(|op| op.hlc.0).fold(0, u64::wrapping_add)
    }

    /// A value that changes while another node delivers to this destination.
    pub fn peer_activity(&self, destination: &Destination) -> u64 {
        let ids = self.pinned.keys().map(|peer| destination.activity_id(*peer));
        ids.map(|id| self.peer_progress(DeliveryRecord::COLLECTION, &id)).fold(0, u64::wrapping_add)
    }
}
