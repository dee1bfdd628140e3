//! The state of one node in core mode: its replica, in-memory disk, clock and incarnation number.

use std::sync::Arc;

use symbolon_core::config::Config;
use symbolon_core::crypto::Crypto;
use symbolon_core::envelope::Envelope;
use symbolon_core::replica::{Event, IdentityKeys, Replica, Row, WriteId};
use symbolon_core::state::View;
use symbolon_core::time::{Now, Wall};
use symbolon_engine::faults::{Pause, WriteQueue};

use crate::environment::crypto::{self, SeededRandom};
use crate::environment::disk::DiskContents;
use crate::modes::simulated::{self, Clock};
use crate::observation::DiskContinuity;
use crate::plan::{KeyedRng, Plan};

pub(super) struct CoreNode {
    pub config: Arc<Config>,
    pub keys: IdentityKeys,
    pub crypto: Crypto,
    pub envelope: Arc<dyn Envelope>,
    pub source: Arc<SeededRandom>,
    pub replica: Option<Replica>,
    /// The number of the incarnation. Events that belong to an earlier one are ignored.
    pub incarnation: u64,
    /// When this incarnation began, by the node's own clock.
    pub started_at: Wall,
    pub view: Option<Arc<View>>,
    /// The number of published views that changed the set of peers.
    pub peer_changes: u64,
    pub disk: CoreDisk,
    pub clock: Clock,
    /// The events that wait for the node, while it is paused.
    pub paused: Pause<Event>,
    /// Whether the file that names the cluster key is missing.
    pub lacks_cluster_key: bool,
    /// Whether the node's disk was replaced since its last incarnation.
    pub continuity: DiskContinuity,
    /// The time of the node's next tick on the heap, if there is one.
    pub tick_at: Option<u64>,
    /// The true time of the node's last tick.
    pub ticked_at: u64,
    /// The number of further ticks in the millisecond `ticked_at`. Too many of them reveal an endless loop.
    pub ticks: u32,
    pub requests_sent: u64,
}

/// A disk, and the writes that are on their way to it.
#[derive(Default)]
pub(super) struct CoreDisk {
    pub stored: DiskContents,
    /// Whether a commit of the running process has failed.
    pub has_failed: bool,
    pub is_stalled: bool,
    /// The number of the commit that waits for the end of the stall.
    pub blocked_commit: Option<u64>,
    pub writes: WriteQueue<(WriteId, Vec<Row>)>,
}

impl CoreNode {
    pub(super) fn new(plan: &Plan, index: usize) -> CoreNode {
        let source = Arc::new(SeededRandom::new(KeyedRng::new(plan.seed, 100).at(index as u64).to_u64()));
        let crypto = crypto::fake_crypto(source.clone());
        CoreNode {
            config: Arc::new(simulated::node_config(plan, index, super::CLUSTER_NAME, "https")),
            keys: IdentityKeys::generate(&crypto),
            crypto,
            envelope: super::envelope::for_plan(plan),
            source,
            replica: None,
            incarnation: 0,
            started_at: Wall(0),
            view: None,
            peer_changes: 0,
            disk: CoreDisk::default(),
            clock: Clock::new(plan, index),
            paused: Pause::default(),
            lacks_cluster_key: plan.late_cluster_key && index == 0,
            continuity: DiskContinuity::Kept,
            tick_at: None,
            ticked_at: 0,
            ticks: 0,
            requests_sent: 0,
        }
    }

    /// The readings of both clocks at this true time.
    pub(super) fn now(&self, at_ms: u64) -> Now {
        self.clock.now(at_ms)
    }
}
