//! Determines which entries a search of the audit log may lack.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use symbolon_api::audit::{AuditGap, GapKind};
use symbolon_base::ports::{AuditSearch, Storage, StoreError, Workload};
use symbolon_core::crdt::NodeId;
use symbolon_core::request::Actor;
use symbolon_core::state::{StatementKind, View};
use symbolon_core::wire::audit::AuditEntry;

use super::MAX_RESPONSE_ENTRIES;
use crate::app::App;
use crate::node_name::name_or_id;

/// The maximum number of gaps that one node reports. The latest are kept.
const MAX_GAPS: usize = 64;

/// What one node knows about the completeness of the log.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AuditCoverage {
    pub(crate) gaps: Vec<AuditGap>,
    /// The former members whose logs were handed over.
    pub(crate) handed_over: BTreeSet<NodeId>,
}

impl App {
    /// Reads from the audit log, without waiting for queued entries.
    pub(crate) async fn read_audit_log<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Storage) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, String> {
        let storage = self.storage.clone();
        let read = self
            .blocking_pool
            .compute_as(Workload::AuditSearch, move || read(&*storage))
            .await
            .ok_or_else(|| "panic".to_owned());
        let read = read.and_then(|read| read.map_err(|problem| problem.to_string()));
        read.map_err(|problem| format!("cannot read the audit log: {problem}"))
    }

    /// Stores this node's `evicted` gap as an entry. It is derived from the unreplicated rows, which a handover converts.
    pub(crate) async fn record_eviction(&self, actor: &Actor) -> Result<(), String> {
        if let Some(until_ms) = self.read_audit_log(|storage| storage.audit_extent()).await?.evicted_until_ms {
            let (actor, action) = (actor.to_string(), "evict_audit_entries".into());
            let details = [("until_ms".to_owned(), Value::from(until_ms))].into_iter().collect();
            self.handle
                .write_audit_entry(&AuditEntry { actor, action, details, ..AuditEntry::default() }, self.now());
        }
        Ok(())
    }

    /// The gaps in this node's log, including the logs that were handed over to it.
    pub(crate) async fn audit_coverage(&self) -> Result<AuditCoverage, String> {
        let search =
            AuditSearch { markers: true, by_time: true, limit: MAX_RESPONSE_ENTRIES, ..AuditSearch::default() };
        let (extent, markers) =
            self.read_audit_log(move |storage| Ok((storage.audit_extent()?, storage.past(&search)?))).await?;
        let (view, mut coverage) = (self.handle.view(), AuditCoverage::default());
        let (own, cutoff_ms) = (view.identity.node, retention_cutoff_ms(self));
        // The statements show the age of the cluster, except those of `init --like`, which have no time.
        let statements =
            view.roster.statements().map(|statement| statement.made.0 as i64).filter(|made_ms| *made_ms > 0);
        let is_older = cutoff_ms > 0 && statements.chain(extent.started_ms).any(|at_ms| at_ms < cutoff_ms);
        // The retention may have been shorter, or the clock fast.
        let until_ms = is_older.then_some(cutoff_ms).max(extent.expired_until_ms);
        if until_ms.is_some() {
            coverage.gaps.push(AuditGap {
                kind: GapKind::Retention,
                node: None,
                name: None,
                since_ms: None,
                until_ms,
            });
        }
        if extent.evicted_until_ms.is_some() {
            coverage
                .gaps
                .push(AuditGap { until_ms: extent.evicted_until_ms, ..unbounded_gap(&view, GapKind::Evicted, own) });
        }
        for (_, at_ms, json) in markers {
            let entry: Value = serde_json::from_slice(&json).unwrap_or_default();
            let node = NodeId::deserialize(&entry["origin"]).unwrap_or(own);
            let kind = match entry["action"].as_str() {
                Some("hand_over_audit_log") => {
                    // A node that is still a member may have written more entries since.
                    coverage.handed_over.extend(view.roster.has_left(node).then_some(node));
                    continue;
                }
                Some("evict_audit_entries") => GapKind::Evicted,
                Some("lose_database") => GapKind::LostDatabase,
                _ => GapKind::RestoredDatabase,
            };
            if (node == own || view.roster.is_removed(node)) && coverage.gaps.len() < MAX_GAPS {
                let since_ms = entry["written_ms"].as_i64().filter(|backup_ms| *backup_ms < at_ms);
                let until_ms = entry["details"]["until_ms"].as_i64().or(Some(at_ms));
                let found = AuditGap { since_ms, until_ms, ..unbounded_gap(&view, kind, node) };
                // Each attempt at a handover records the eviction.
                match kind {
                    GapKind::Evicted => AuditGap::merge(&mut coverage.gaps, vec![found]),
                    _ => coverage.gaps.push(found),
                }
            }
        }
        Ok(coverage)
    }
}

fn retention_cutoff_ms(app: &App) -> i64 {
    app.now().0.saturating_sub(app.handle.view().audit_retention().as_millis() as u64) as i64
}

/// A gap in a node's log, without time limits.
pub(crate) fn unbounded_gap(view: &View, kind: GapKind, node: NodeId) -> AuditGap {
    let name = Some(name_or_id(view, node).to_string());
    AuditGap { kind, node: Some(node.to_string()), name, since_ms: None, until_ms: None }
}

/// The gaps for the nodes that were neither asked nor handed over their logs.
pub(crate) fn gaps_of_other_nodes(app: &App, is_covered: impl Fn(&NodeId) -> bool) -> Vec<AuditGap> {
    let view = app.handle.view();
    let removals = || view.roster.statements().filter(|statement| statement.word == StatementKind::Remove);
    let removed = removals().map(|statement| statement.subject());
    let nodes: BTreeSet<NodeId> = view.nodes.keys().copied().chain(removed).collect();
    let gaps = nodes.into_iter().filter(|node| !is_covered(node)).map(|node| {
        let own = removals().filter(|statement| statement.subject() == node && view.roster.is_removed(node));
        let until_ms = own.map(|statement| statement.made.0 as i64).max();
        let kind = if until_ms.is_some() { GapKind::FormerMember } else { GapKind::Unreachable };
        AuditGap { until_ms, ..unbounded_gap(&view, kind, node) }
    });
    // The record of a handover expires too.
    gaps.filter(|gap| gap.overlaps(retention_cutoff_ms(app), None)).collect()
}
