//! Decides what happens to the messages between nodes: which links are cut or clogged, and what the weather does to
//! each message. It also keeps old frames for replays. It moves no bytes; a [`super::proxy`] in front of each node asks
//! it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::watch;

use symbolon_engine::faults::LinkFaults;

use crate::plan::{FaultProfile, KeyedRng};
use crate::worlds::links::Busy;
use crate::worlds::weather::MessageFaults;

const LINK: u64 = 300;
/// The number of old frames that are kept for replays.
const KEPT: usize = 48;

/// A link from one node to another, by their indices in the plan.
pub type Route = (usize, usize);

/// The network of a run, which all proxies ask.
pub struct Network {
    chance: KeyedRng,
    begin: Instant,
    state: Mutex<NetworkState>,
    changed: watch::Sender<()>,
}

/// The faults of the links.
#[derive(Default)]
pub(super) struct Faults {
    pub cut: LinkFaults,
    pub clogged: LinkFaults,
}

#[derive(Default)]
struct NetworkState {
    /// The indices of the nodes, by the ids that they give in their requests.
    members: BTreeMap<String, usize>,
    weather: FaultProfile,
    faults: Faults,
    /// Nodes to which requests are refused, though their own requests pass.
    shut: BTreeSet<usize>,
    refused: u64,
    sent: BTreeMap<Route, u64>,
    busy: Busy,
    frames: VecDeque<Vec<u8>>,
}

impl Network {
    /// Creates a network without faults. The seed decides its random draws.
    pub fn new(seed: u64) -> Network {
        let (changed, _) = watch::channel(());
        Network { chance: KeyedRng::of(seed, 0).at(LINK), begin: Instant::now(), state: Mutex::default(), changed }
    }

    /// Changes which links are cut or clogged.
    pub(super) fn change(&self, change: impl FnOnce(&mut Faults)) {
        change(&mut self.state().faults);
        self.changed.send_replace(());
    }

    /// Refuses all requests to a node, while its own requests and their replies pass.
    pub fn shut(&self, node: usize) {
        self.state().shut.insert(node);
    }

    /// Lets requests to a node pass again.
    pub fn open(&self, node: usize) {
        self.state().shut.remove(&node);
    }

    /// The number of requests that were refused because a node was shut.
    pub fn refused(&self) -> u64 {
        self.state().refused
    }

    /// Sets the weather: the latency and the rates of random faults for all later messages.
    pub(super) fn blow(&self, weather: FaultProfile) {
        self.state().weather = weather;
    }

    /// Ends the faults of the weather. The ordinary latency stays.
    pub(super) fn calm(&self) {
        let mut state = self.state();
        state.weather = FaultProfile { latency: state.weather.latency, ..FaultProfile::default() };
    }

    /// A recorded frame for a replay, `back` frames before the latest one. If there are too few, the oldest is
    /// returned.
    pub(super) fn old_frame(&self, back: u64) -> Option<Vec<u8>> {
        let state = self.state();
        let last = state.frames.len().checked_sub(1)?;
        state.frames.get(last.saturating_sub(usize::try_from(back).unwrap_or(last))).cloned()
    }

    /// Remembers which node has this id.
    pub(super) fn admit(&self, id: String, node: usize) {
        self.state().members.insert(id, node);
    }

    /// The node that has this id.
    pub(super) fn member(&self, id: &str) -> Option<usize> {
        self.state().members.get(id).copied()
    }

    /// Whether requests to this node are refused. It counts the refusals.
    pub(super) fn refuses(&self, to: usize) -> bool {
        let mut state = self.state();
        let refuses = state.shut.contains(&to);
        state.refused += u64::from(refuses);
        refuses
    }

    pub(super) fn keep(&self, frame: &[u8]) {
        let mut state = self.state();
        if state.frames.len() == KEPT {
            state.frames.pop_front();
        }
        state.frames.push_back(frame.to_vec());
    }

    /// Draws the delay and the faults for a request of this size on a link.
    pub(super) fn request(&self, link: Route, bytes: usize) -> MessageFaults {
        self.fate(link, bytes, |weather| weather.lost_requests)
    }

    /// Draws the delay and the faults for a reply of this size on a link.
    pub(super) fn reply(&self, link: Route, bytes: usize) -> MessageFaults {
        self.fate(link, bytes, |weather| weather.lost_replies)
    }

    fn fate(&self, link: Route, bytes: usize, lost: fn(&FaultProfile) -> u64) -> MessageFaults {
        let mut state = self.state();
        let count = state.sent.entry(link).or_default();
        *count += 1;
        let chance = self.chance.at((link.0 * 1000 + link.1) as u64).at(*count);
        let (weather, at_ms) = (state.weather, self.begin.elapsed().as_millis() as u64);
        let mut fate = MessageFaults::of(&weather, lost(&weather), false, chance);
        fate.span_ms += state.busy.wait_ms(link, bytes, &weather, at_ms);
        fate
    }

    /// Waits out the delay of a message, and any clog of its link. Returns false if the message is lost.
    pub(super) async fn passes(&self, link: Route, fate: &MessageFaults) -> bool {
        tokio::time::sleep(Duration::from_millis(fate.span_ms)).await;
        // Changes are noticed from here on, so none is missed between the check and the wait.
        let mut changed = self.changed.subscribe();
        while self.state().faults.clogged.has(link) && changed.changed().await.is_ok() {}
        !fate.lost && !self.state().faults.cut.has(link)
    }

    fn state(&self) -> MutexGuard<'_, NetworkState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
