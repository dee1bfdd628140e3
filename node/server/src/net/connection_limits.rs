//! Limits the connections of a server. When all are taken, a new caller replaces an idle connection from the network
//! with the most connections. A network that has half of all connections, and holds up the server with them, gets no
//! more.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// An idle connection that has to make room is closed within this time. If it sent a request at the last moment, another one is chosen after this
/// time.
const LEAVES_WITHIN: Duration = Duration::from_millis(100);
/// A connection is only closed for others if it has been idle for this long: sooner, a request may be on its way.
const IDLE_MS: u64 = 1_000;
/// A caller whose request or answer takes longer than this may hold up the server on purpose.
const DAWDLES_MS: u64 = 2_000;

/// The connections that a server has at one time.
pub(crate) struct ConnectionLimits {
    most: u32,
    free: Arc<Semaphore>,
    opened: Instant,
    next: AtomicU64,
    taken: Mutex<Taken>,
}

/// Connections by the network of the caller, and by their numbers.
type Taken = BTreeMap<IpAddr, BTreeMap<u64, Arc<Activity>>>;

/// The state of one connection, by which the server chooses which to close.
struct Activity {
    /// When the caller last began or ended a request, in milliseconds after [`ConnectionLimits::opened`].
    since: AtomicU64,
    is_asking: AtomicBool,
    /// Whether the caller has not read an answer yet.
    is_stuck: Arc<AtomicBool>,
    leaves: Notify,
}

/// The slot of a connection. It is free again once this value is dropped.
pub(crate) struct ConnectionSlot {
    limits: Arc<ConnectionLimits>,
    activity: Arc<Activity>,
    key: (IpAddr, u64),
    _permit: OwnedSemaphorePermit,
}

impl ConnectionLimits {
    /// Allows this many connections at one time.
    pub(crate) fn new(most: usize) -> Arc<ConnectionLimits> {
        let most = u32::try_from(most).unwrap_or(u32::MAX);
        let free = Arc::new(Semaphore::new(most as usize));
        Arc::new(ConnectionLimits {
            most,
            free,
            opened: Instant::now(),
            next: AtomicU64::new(0),
            taken: Mutex::default(),
        })
    }

    /// Takes a slot for a new connection. If none is free, an idle connection is closed, or the new one waits. `None` if the caller's own network
    /// has half of all connections, and holds up the server.
    pub(crate) async fn take(self: &Arc<ConnectionLimits>, caller: IpAddr) -> Option<ConnectionSlot> {
        let network = site_network(caller);
        let permit = loop {
            if self.free.available_permits() == 0 && !self.make_room(network) {
                return None;
            }
            if let Ok(permit) = tokio::time::timeout(LEAVES_WITHIN, self.free.clone().acquire_owned()).await {
                break permit.expect("the semaphore is never closed");
            }
        };
        let key = (network, self.next.fetch_add(1, Ordering::Relaxed));
        let (since, is_asking) = (AtomicU64::new(self.now()), AtomicBool::new(false));
        let activity = Arc::new(Activity { since, is_asking, is_stuck: Arc::default(), leaves: Notify::new() });
        self.taken().entry(key.0).or_default().insert(key.1, activity.clone());
        Some(ConnectionSlot { limits: self.clone(), activity, key, _permit: permit })
    }

    /// Waits until all connections have ended.
    pub(crate) async fn empty(&self) {
        self.free.acquire_many(self.most).await.map(drop).unwrap_or_default();
    }

    /// Closes the connection that has been idle for longest, from the network with the most connections. If none is
    /// idle, the new caller has to wait. Returns false if the new caller gets no slot.
    fn make_room(&self, newcomer: IpAddr) -> bool {
        let (taken, now) = (self.taken(), self.now());
        let most = taken.values().map(BTreeMap::len).max().unwrap_or_default();
        let crowded = taken.values().filter(|connections| connections.len() == most).flat_map(BTreeMap::values);
        let idle = crowded.filter(|activity| activity.is_idle() && activity.lasts(now) >= IDLE_MS);
        if let Some(activity) = idle.max_by_key(|activity| activity.lasts(now)) {
            activity.leaves.notify_one();
            return true;
        }
        !self.is_held_up(&taken, newcomer)
    }

    /// Whether a network has half of all connections, and holds up the server.
    fn is_held_up(&self, taken: &Taken, by: IpAddr) -> bool {
        let now = self.now();
        let dawdles = |activity: &Arc<Activity>| !activity.is_idle() && activity.lasts(now) >= DAWDLES_MS;
        let own = taken.get(&by).filter(|own| own.len() >= (self.most as usize).div_ceil(2));
        own.is_some_and(|own| own.values().any(dawdles))
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> u64 {
        self.opened.elapsed().as_millis() as u64
    }
}

impl Activity {
    /// Whether the connection has no request in progress and no unread response.
    fn is_idle(&self) -> bool {
        !self.is_asking.load(Ordering::Relaxed) && !self.is_stuck.load(Ordering::Relaxed)
    }

    /// How long the connection has been idle, or busy, in milliseconds.
    fn lasts(&self, now: u64) -> u64 {
        now.saturating_sub(self.since.load(Ordering::Relaxed))
    }
}

impl ConnectionSlot {
    /// Counts the connection for this caller, and no longer for the load balancer that forwarded it. Returns false if the caller gets no slot: no
    /// other one is free, and their network has half of all connections and holds up the server.
    pub(crate) fn belongs_to(&mut self, caller: IpAddr) -> bool {
        self.leave();
        self.key.0 = site_network(caller);
        let mut taken = self.limits.taken();
        let has_slot = self.limits.free.available_permits() > 0 || !self.limits.is_held_up(&taken, self.key.0);
        taken.entry(self.key.0).or_default().insert(self.key.1, self.activity.clone());
        has_slot
    }

    fn leave(&self) {
        let (mut taken, (network, number)) = (self.limits.taken(), self.key);
        if let Entry::Occupied(mut connections) = taken.entry(network) {
            connections.get_mut().remove(&number);
            if connections.get().is_empty() {
                connections.remove();
            }
        }
    }

    /// A flag that has to be true while the caller does not read an answer.
    pub(crate) fn is_stuck(&self) -> Arc<AtomicBool> {
        self.activity.is_stuck.clone()
    }

    /// The caller has sent a request, so the connection is not idle until the response is ready.
    pub(crate) fn begin_answer(&self) {
        self.turn(true);
    }

    pub(crate) fn end_answer(&self) {
        self.turn(false);
    }

    fn turn(&self, is_asking: bool) {
        self.activity.since.store(self.limits.now(), Ordering::Relaxed);
        self.activity.is_asking.store(is_asking, Ordering::Relaxed);
    }

    /// Resolves when a new caller needs the slot, and this connection is idle.
    pub(crate) async fn is_needed(&self) {
        loop {
            self.activity.leaves.notified().await;
            if self.activity.is_idle() {
                return;
            }
        }
    }
}

/// The network of a caller: a single IPv4 address, or the /48 prefix of an IPv6 site.
fn site_network(caller: IpAddr) -> IpAddr {
    match caller.to_canonical() {
        IpAddr::V4(address) => IpAddr::V4(address),
        IpAddr::V6(address) => IpAddr::V6((u128::from(address) >> 80 << 80).into()),
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.leave();
    }
}
