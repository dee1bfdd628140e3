//! Limits the requests to each server, so that one that hangs cannot occupy the capacity of the others.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::Semaphore;

/// The maximum number of concurrent requests to one server.
const MAX_CONCURRENT: usize = 16;
/// The maximum number of running and waiting requests for one server. Each may occupy one of the replica's places for
/// slow work, which password sign-ins need too.
const MAX_PENDING: usize = 256;

/// The slots of the servers that have pending requests. Each such request has one reference.
#[derive(Default)]
pub(super) struct ServerSlots(Mutex<BTreeMap<String, Weak<Semaphore>>>);

impl ServerSlots {
    /// Counts a request as pending until the returned semaphore is dropped. The request must acquire a permit from it.
    pub(super) fn enqueue(&self, authority: &str) -> Result<Arc<Semaphore>, String> {
        let mut servers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        servers.retain(|_, slots| slots.strong_count() > 0);
        let known = servers.entry(authority.to_owned()).or_default();
        if known.strong_count() >= MAX_PENDING {
            return Err(format!("{MAX_PENDING} requests are already waiting for {authority}: check that server"));
        }
        let slots = known.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(MAX_CONCURRENT)));
        *known = Arc::downgrade(&slots);
        Ok(slots)
    }
}
