//! Tracks which apps are down. An app that is down does not accept back-channel logout requests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use symbolon_core::request::{Work, WorkResult};

/// Each app's latest outage, by client ID. Clones share the table.
#[derive(Clone, Default)]
pub struct AppOutages(Arc<Mutex<BTreeMap<String, Outage>>>);

#[derive(Default)]
struct Outage {
    /// The true time at which it ends.
    until_ms: u64,
    /// The status with which the app responds meanwhile, if it responds.
    status: Option<u16>,
}

impl AppOutages {
    pub fn add(&self, client_id: String, until_ms: u64, status: Option<u16>) {
        let mut table = self.table();
        let outage = table.entry(client_id).or_default();
        *outage = Outage { until_ms: until_ms.max(outage.until_ms), status };
    }

    /// The time from which all apps are reachable.
    pub fn end_ms(&self) -> u64 {
        self.table().values().map(|outage| outage.until_ms).max().unwrap_or(0)
    }

    /// The result of this job if it is a request to an app that is down.
    pub(crate) fn outage_result(&self, work: &Work, now_ms: u64) -> Option<WorkResult> {
        let Work::SendLogoutToken { app, .. } = work else { return None };
        let status = self.table().get(app).filter(|outage| now_ms < outage.until_ms)?.status;
        Some(WorkResult::LogoutTokenSent { app: app.clone(), status })
    }

    fn table(&self) -> MutexGuard<'_, BTreeMap<String, Outage>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
