//! Tracks which apps are down. An app that is down does not accept back-channel logout requests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use symbolon_core::request::{Work, WorkResult};

/// The true time at which each app's latest outage ends, by client ID. Clones share the table.
#[derive(Clone, Default)]
pub struct AppOutages(Arc<Mutex<BTreeMap<String, u64>>>);

impl AppOutages {
    pub fn add(&self, client_id: String, until_ms: u64) {
        let mut table = self.table();
        let end_ms = table.entry(client_id).or_default();
        *end_ms = until_ms.max(*end_ms);
    }

    /// The time from which all apps are reachable.
    pub fn end_ms(&self) -> u64 {
        self.table().values().copied().max().unwrap_or(0)
    }

    /// The result of this job if it is a request to an app that is down.
    pub(crate) fn outage_result(&self, work: &Work, now_ms: u64) -> Option<WorkResult> {
        let Work::Tell { app, .. } = work else { return None };
        let is_down = self.table().get(app).is_some_and(|until_ms| now_ms < *until_ms);
        is_down.then(|| WorkResult::Told { app: app.clone(), heard: false })
    }

    fn table(&self) -> MutexGuard<'_, BTreeMap<String, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
