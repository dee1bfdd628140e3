//! Stores the audit entries that another member sends, and compares its ranges with this node's.

use serde::{Deserialize, Serialize};
use symbolon_base::ports::{AuditLog, StoreError, Workload};
use symbolon_core::gossip::audit_repair::{KeyRange, MAX_KEYS_PER_RANGE, MAX_RANGES};
use symbolon_core::query::Query;
use symbolon_core::wire::audit_copy::stored_form;
use symbolon_core::wire::compression::decompress;

use crate::app::App;

pub(crate) const KIND: &str = "audit";
/// The same query with a compressed request.
pub(crate) const COMPRESSED_KIND: &str = "audit_compressed";

/// The response lists the ranges that differ, and confirms that the entries are durable.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RepairRequest {
    pub entries: Vec<(i64, String)>,
    pub ranges: Vec<KeyRange>,
}

impl App {
    /// Runs a job on the audit log. Without a log, the result is the default value.
    pub(crate) async fn with_audit_log<T: Default + Send + 'static>(
        &self,
        job: impl FnOnce(&dyn AuditLog) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, String> {
        let storage = (!self.handle.is_down()).then(|| self.storage.clone()).ok_or(UNAVAILABLE)?;
        let run = move || storage.audit_log()?.map_or_else(|| Ok(T::default()), |log| job(&*log));
        self.blocking_pool
            .compute_as(Workload::AuditUpkeep, run)
            .await
            .ok_or(UNAVAILABLE)?
            .map_err(|problem| problem.to_string())
    }
}

const UNAVAILABLE: &str = "the node's store is unavailable";

pub(crate) async fn handle_query(app: &App, query: &Query) -> Result<Vec<u8>, String> {
    // A leaving node concludes from a complete handover that its changes have replicated, too.
    if app.handle.view().readiness.peers_with_other_version.contains(&query.from) {
        return Err("the nodes run different versions".to_owned());
    }

    let request = match &*query.kind {
        COMPRESSED_KIND => decompress(&query.question).map_err(|e| format!("invalid request: {e}"))?,
        _ => query.question.to_vec(),
    };
    let RepairRequest { entries, ranges } =
        serde_json::from_slice(&request).map_err(|e| format!("invalid request: {e}"))?;
    let (own, mut keys) = (app.handle.view().identity.node, Vec::new());
    for (at_ms, entry) in entries {
        // Refusing a damaged entry would block all later ones.
        let Some((key, entry)) = stored_form(at_ms, entry.as_bytes(), own) else { continue };
        app.handle.copy_audit_entry(key.to_bytes(), entry).await;
        keys.push(key);
    }
    app.handle.flush_audit_log().await;
    let compare = move |log: &dyn AuditLog| {
        // Audit writes are best-effort, so the entries are read back before they are acknowledged.
        for key in keys {
            if log.entry(key)?.is_none() {
                return Ok(None);
            }
        }
        let mut differing = Vec::new();
        for (index, range) in ranges.into_iter().enumerate() {
            if index >= MAX_RANGES
                || KeyRange::new(range.after, &log.keys(range.after, range.last, MAX_KEYS_PER_RANGE + 1)?)
                    != Some(range)
            {
                differing.push(range);
            }
        }
        Ok(Some(differing))
    };
    let differing = app.with_audit_log(compare).await?.ok_or(UNAVAILABLE)?;
    serde_json::to_vec(&differing).map_err(|problem| problem.to_string())
}
