//! Limits a server's concurrent connections. At the limit, a new connection evicts an idle one from the network with
//! the most connections. A network that uses half of all slots and has a stalled request or response gets no more.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// How long to wait for an evicted connection to close. If it has received a request meanwhile, another one is chosen
/// after this time.
const EVICTION_WAIT: Duration = Duration::from_millis(100);
/// The minimum idle time before eviction. Any sooner, a request may be in transit.
const MIN_IDLE_MS: u64 = 1_000;
/// A request or response that takes longer than this counts as stalled, as in a Slowloris attack.
const STALLED_AFTER_MS: u64 = 2_000;

/// The connections that a server has at one time.
pub(crate) struct ConnectionLimits {
    capacity: u32,
    free_slots: Arc<Semaphore>,
    created_at: Instant,
    next_id: AtomicU64,
    connections: Mutex<ConnectionsByNetwork>,
}

/// Connections by the network of the caller, and by their numbers.
type ConnectionsByNetwork = BTreeMap<IpAddr, BTreeMap<u64, Arc<ConnectionActivity>>>;

/// The state of one connection, by which the server chooses which to close.
struct ConnectionActivity {
    /// When the caller last began or ended a request, in milliseconds after [`ConnectionLimits::created_at`].
    last_activity_ms: AtomicU64,
    is_busy: AtomicBool,
    /// Whether writing is blocked because the client is not reading the response.
    is_write_stalled: Arc<AtomicBool>,
    eviction_signal: Notify,
}

/// The slot of a connection. It is free again once this value is dropped.
pub(crate) struct ConnectionSlot {
    limits: Arc<ConnectionLimits>,
    activity: Arc<ConnectionActivity>,
    key: (IpAddr, u64),
    _permit: OwnedSemaphorePermit,
}

impl ConnectionLimits {
    /// Allows this many connections at one time.
    pub(crate) fn new(max: usize) -> Arc<ConnectionLimits> {
        let max = u32::try_from(max).unwrap_or(u32::MAX);
        let free = Arc::new(Semaphore::new(max as usize));
        Arc::new(ConnectionLimits {
            capacity: max,
            free_slots: free,
            created_at: Instant::now(),
            next_id: AtomicU64::new(0),
            connections: Mutex::default(),
        })
    }

    /// Acquires a slot for a new connection. If none is free, it evicts an idle connection or waits. Returns `None`
    /// if the caller's network uses half of all slots and is stalling the server.
    pub(crate) async fn acquire(self: &Arc<ConnectionLimits>, caller: IpAddr) -> Option<ConnectionSlot> {
        let network = caller_network(caller);
        let permit = loop {
            if self.free_slots.available_permits() == 0 && !self.evict_idle(network) {
                return None;
            }
            if let Ok(permit) = tokio::time::timeout(EVICTION_WAIT, self.free_slots.clone().acquire_owned()).await {
                break permit.expect("the semaphore is never closed");
            }
        };
        let key = (network, self.next_id.fetch_add(1, Ordering::Relaxed));
        let (since, is_busy) = (AtomicU64::new(self.now_ms()), AtomicBool::new(false));
        let activity = Arc::new(ConnectionActivity {
            last_activity_ms: since,
            is_busy,
            is_write_stalled: Arc::default(),
            eviction_signal: Notify::new(),
        });
        self.connections().entry(key.0).or_default().insert(key.1, activity.clone());
        Some(ConnectionSlot { limits: self.clone(), activity, key, _permit: permit })
    }

    /// Waits until all connections have ended.
    pub(crate) async fn wait_until_empty(&self) {
        // All permits are available only once every connection has released its own.
        self.free_slots.acquire_many(self.capacity).await.map(drop).unwrap_or_default();
    }

    /// Closes the connection that has been idle for longest, from the network with the most connections. If none is
    /// idle, the new caller has to wait. Returns false if the new caller gets no slot.
    fn evict_idle(&self, newcomer: IpAddr) -> bool {
        let (taken, now) = (self.connections(), self.now_ms());
        let max = taken.values().map(BTreeMap::len).max().unwrap_or_default();
        let candidates = taken.values().filter(|connections| connections.len() == max).flat_map(BTreeMap::values);
        let idle = candidates.filter(|activity| activity.is_idle() && activity.elapsed_ms(now) >= MIN_IDLE_MS);
        if let Some(activity) = idle.max_by_key(|activity| activity.elapsed_ms(now)) {
            activity.eviction_signal.notify_one();
            return true;
        }
        !self.is_stalled_by(&taken, newcomer)
    }

    /// Whether a network uses half of all slots and has a stalled connection.
    fn is_stalled_by(&self, taken: &ConnectionsByNetwork, network: IpAddr) -> bool {
        let now = self.now_ms();
        let is_stalled =
            |activity: &Arc<ConnectionActivity>| !activity.is_idle() && activity.elapsed_ms(now) >= STALLED_AFTER_MS;
        let own = taken.get(&network).filter(|own| own.len() >= (self.capacity as usize).div_ceil(2));
        own.is_some_and(|own| own.values().any(is_stalled))
    }

    fn connections(&self) -> MutexGuard<'_, ConnectionsByNetwork> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now_ms(&self) -> u64 {
        self.created_at.elapsed().as_millis() as u64
    }
}

impl ConnectionActivity {
    /// Whether the connection has no request in progress and no unread response.
    fn is_idle(&self) -> bool {
        !self.is_busy.load(Ordering::Relaxed) && !self.is_write_stalled.load(Ordering::Relaxed)
    }

    /// How long the connection has been idle, or busy, in milliseconds.
    fn elapsed_ms(&self, now: u64) -> u64 {
        now.saturating_sub(self.last_activity_ms.load(Ordering::Relaxed))
    }
}

impl ConnectionSlot {
    /// Counts the connection for this caller, and no longer for the load balancer that forwarded it. Returns false if the caller gets no slot: no
    /// other one is free, and their network has half of all connections and holds up the server.
    pub(crate) fn reassign_to_caller(&mut self, caller: IpAddr) -> bool {
        self.unregister();
        self.key.0 = caller_network(caller);
        let mut taken = self.limits.connections();
        let has_slot =
            self.limits.free_slots.available_permits() > 0 || !self.limits.is_stalled_by(&taken, self.key.0);
        taken.entry(self.key.0).or_default().insert(self.key.1, self.activity.clone());
        has_slot
    }

    fn unregister(&self) {
        let (mut taken, (network, number)) = (self.limits.connections(), self.key);
        if let Entry::Occupied(mut connections) = taken.entry(network) {
            connections.get_mut().remove(&number);
            if connections.get().is_empty() {
                connections.remove();
            }
        }
    }

    /// The flag that the stream must set while the client is not reading the response.
    pub(crate) fn write_stall_flag(&self) -> Arc<AtomicBool> {
        self.activity.is_write_stalled.clone()
    }

    /// The caller has sent a request, so the connection is not idle until the response is ready.
    pub(crate) fn begin_request(&self) {
        self.set_busy(true);
    }

    pub(crate) fn end_request(&self) {
        self.set_busy(false);
    }

    fn set_busy(&self, is_busy: bool) {
        self.activity.last_activity_ms.store(self.limits.now_ms(), Ordering::Relaxed);
        self.activity.is_busy.store(is_busy, Ordering::Relaxed);
    }

    /// Resolves when a new caller needs the slot, and this connection is idle.
    pub(crate) async fn wait_for_eviction(&self) {
        loop {
            self.activity.eviction_signal.notified().await;
            // A request may have arrived since this connection was chosen, and must not be interrupted.
            if self.activity.is_idle() {
                return;
            }
        }
    }
}

/// The network of a caller: a single IPv4 address, or the /48 prefix of an IPv6 site.
fn caller_network(caller: IpAddr) -> IpAddr {
    match caller.to_canonical() {
        IpAddr::V4(address) => IpAddr::V4(address),
        // One IPv6 site controls a whole prefix, and could otherwise use a new address for each connection.
        IpAddr::V6(address) => IpAddr::V6((u128::from(address) >> 80 << 80).into()),
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.unregister();
    }
}
