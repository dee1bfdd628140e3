//! The fault state of the live network: cut and clogged links, the fault profile, and frames captured for replay. The
//! [`super::proxy`] in front of each node consults it and transfers the bytes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::watch;

use symbolon_engine::faults::LinkFaults;

use crate::modes::links::LinkQueues;
use crate::modes::message_faults::MessageFaults;
use crate::plan::{FaultProfile, KeyedRng};

const LINK_RNG_STREAM: u64 = 300;
/// The number of old frames that are kept for replays.
const MAX_CAPTURED_FRAMES: usize = 48;

/// A link from one node to another, by their indices in the plan.
pub(crate) type DirectedLink = (usize, usize);

/// The network state of a run, which all proxies share.
pub struct Network {
    rng: KeyedRng,
    started_at: Instant,
    state: Mutex<NetworkState>,
    changed: watch::Sender<()>,
}

/// The faults of the links.
#[derive(Default)]
pub(super) struct LiveLinkFaults {
    pub cut: LinkFaults,
    pub clogged: LinkFaults,
}

#[derive(Default)]
struct NetworkState {
    /// The indices of the nodes, by the ids that they give in their requests.
    members: BTreeMap<String, usize>,
    profile: FaultProfile,
    faults: LiveLinkFaults,
    /// Nodes to which requests are refused, though their own requests pass.
    inbound_blocked: BTreeSet<usize>,
    refused: u64,
    sent: BTreeMap<DirectedLink, u64>,
    bandwidth: LinkQueues,
    frames: VecDeque<Vec<u8>>,
}

impl Network {
    /// Creates a network without faults. The seed decides its random draws.
    pub fn new(seed: u64) -> Network {
        let (changed, _) = watch::channel(());
        Network {
            rng: KeyedRng::new(seed, 0).at(LINK_RNG_STREAM),
            started_at: Instant::now(),
            state: Mutex::default(),
            changed,
        }
    }

    /// Changes which links are cut or clogged.
    pub(super) fn update_faults(&self, change: impl FnOnce(&mut LiveLinkFaults)) {
        change(&mut self.state().faults);
        self.changed.send_replace(());
    }

    /// Whether a link from or to this node is cut or clogged.
    pub(super) fn has_link_fault(&self, node: usize) -> bool {
        let state = self.state();
        state.faults.cut.affects_node(node) || state.faults.clogged.affects_node(node)
    }

    /// Refuses all requests to a node, while its own requests and their replies pass.
    pub fn block_inbound(&self, node: usize) {
        self.state().inbound_blocked.insert(node);
    }

    /// Lets requests to a node pass again.
    pub fn unblock_inbound(&self, node: usize) {
        self.state().inbound_blocked.remove(&node);
    }

    /// The number of requests that were rejected because inbound traffic to their node was blocked.
    pub fn blocked_request_count(&self) -> u64 {
        self.state().refused
    }

    /// Sets the latency and fault rates for subsequent messages.
    pub(super) fn set_profile(&self, profile: FaultProfile) {
        self.state().profile = profile;
    }

    /// Disables random faults and keeps the base latency.
    pub(super) fn clear_random_faults(&self) {
        let mut state = self.state();
        state.profile = FaultProfile { latency: state.profile.latency, ..FaultProfile::default() };
    }

    /// A recorded frame for a replay, `back` frames before the latest one. If there are too few, the oldest is
    /// returned.
    pub(super) fn captured_frame(&self, back: u64) -> Option<Vec<u8>> {
        let state = self.state();
        let last = state.frames.len().checked_sub(1)?;
        state.frames.get(last.saturating_sub(usize::try_from(back).unwrap_or(last))).cloned()
    }

    /// Remembers which node has this id.
    pub(super) fn register_node(&self, id: String, node: usize) {
        self.state().members.insert(id, node);
    }

    /// The node that has this id.
    pub(super) fn node_index(&self, id: &str) -> Option<usize> {
        self.state().members.get(id).copied()
    }

    /// Whether requests to this node are refused. It counts the refusals.
    pub(super) fn reject_if_blocked(&self, to: usize) -> bool {
        let mut state = self.state();
        let refuses = state.inbound_blocked.contains(&to);
        state.refused += u64::from(refuses);
        refuses
    }

    pub(super) fn capture_frame(&self, frame: &[u8]) {
        let mut state = self.state();
        if state.frames.len() == MAX_CAPTURED_FRAMES {
            state.frames.pop_front();
        }
        state.frames.push_back(frame.to_vec());
    }

    /// Draws the delay and the faults for a request of this size on a link.
    pub(super) fn sample_request_faults(&self, link: DirectedLink, bytes: usize) -> MessageFaults {
        self.sample_faults(link, bytes, |profile| profile.lost_requests)
    }

    /// Draws the delay and the faults for a reply of this size on a link.
    pub(super) fn sample_reply_faults(&self, link: DirectedLink, bytes: usize) -> MessageFaults {
        self.sample_faults(link, bytes, |profile| profile.lost_replies)
    }

    fn sample_faults(&self, link: DirectedLink, bytes: usize, lost: fn(&FaultProfile) -> u64) -> MessageFaults {
        let mut state = self.state();
        let count = state.sent.entry(link).or_default();
        *count += 1;
        let rng = self.rng.at((link.0 * 1000 + link.1) as u64).at(*count);
        let (profile, at_ms) = (state.profile, self.started_at.elapsed().as_millis() as u64);
        let mut faults = MessageFaults::sample(&profile, lost(&profile), false, rng);
        faults.span_ms += state.bandwidth.wait_ms(link, bytes, &profile, at_ms);
        faults
    }

    /// Waits out the delay of a message, and any clog of its link. Returns false if the message is lost.
    pub(super) async fn transmit(&self, link: DirectedLink, faults: &MessageFaults) -> bool {
        tokio::time::sleep(Duration::from_millis(faults.span_ms)).await;
        // Changes are noticed from here on, so none is missed between the check and the wait.
        let mut changed = self.changed.subscribe();
        while self.state().faults.clogged.has_fault(link) && changed.changed().await.is_ok() {}
        !faults.lost && !self.state().faults.cut.has_fault(link)
    }

    fn state(&self) -> MutexGuard<'_, NetworkState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
