//! Maintains the replicated audit log: sends peers the entries that gossip did not deliver, transfers this node's log
//! to a peer before it leaves the cluster, and deletes expired entries.
//!
//! A handover assigns IDs to the node's unreplicated entries, such as sign-ins, and repairs one reachable peer. If the
//! node has evicted entries, it first records that gap in an `evict_audit_entries` entry, so that its peers keep
//! reporting it. The last entry, `hand_over_audit_log`, shows that the handover was complete.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use symbolon_base::ports::AuditLog;
use symbolon_core::crdt::NodeId;
use symbolon_core::gossip::audit_repair::{
    AuditRepair, EXPIRY_INTERVAL, KeyRange, MAX_KEYS_PER_RANGE, MAX_RANGES, advance_expiry_clock, deletable_before,
};
use symbolon_core::request::Actor;
use symbolon_core::time::{Tick, Wall};
use symbolon_core::wire::audit::{AuditEntry, MAX_ENTRY_BYTES};
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_core::wire::compression::compress;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::repair_query::{COMPRESSED_KIND, KIND, RepairRequest};
use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause between two transactions, in which the replica can commit.
const TRANSACTION_PAUSE: Duration = Duration::from_millis(10);
/// A query ends with the entry that exceeds this size. Compression offsets the escaping, so the query fits its limit.
const QUERY_BYTES: usize = 64 << 10;
/// A smaller query is not worth compressing.
const MIN_COMPRESSED_BYTES: usize = 4 << 10;
/// How long one request to leave works on the handover.
const HANDOVER_TIME_SLICE: Duration = Duration::from_secs(5);

/// The peers whose logs differ from this node's by more than the latest entries.
#[derive(Default)]
pub(crate) struct AuditBacklogs(Mutex<BTreeSet<NodeId>>);

impl Component for AuditBacklogs {
    fn new(_: BucketHashKey) -> AuditBacklogs {
        AuditBacklogs::default()
    }
}

impl AuditBacklogs {
    fn record_differences(&self, peer: NodeId, ranges: usize) {
        // One range differs whenever an entry is in transit.
        self.0.lock().unwrap_or_else(PoisonError::into_inner).extend((ranges > 1).then_some(peer));
    }

    fn clear(&self, peer: NodeId) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&peer);
    }

    /// The alarm, if there is a backlog for a peer that can still receive it.
    pub(crate) fn alarm(&self, can_receive: impl Fn(&NodeId) -> bool) -> Option<(&'static str, String)> {
        let detail = "this node is still copying its audit log to a peer: keep it running until this alarm clears";
        let peers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        peers.iter().any(can_receive).then(|| ("audit_backlog", detail.to_owned()))
    }
}

/// Runs for as long as the node does.
pub async fn maintain_audit_log(app: Arc<App>) {
    let (mut tasks, mut peers) = (JoinSet::new(), BTreeMap::<NodeId, AbortHandle>::new());
    tasks.spawn(delete_expired(app.clone()));
    loop {
        let members = app.members.other_members();
        peers.extract_if(.., |peer, _| !members.contains(peer)).for_each(|(_, task)| task.abort());
        for peer in members {
            peers.entry(peer).or_insert_with(|| tasks.spawn(run_repair_loop(app.clone(), peer)));
        }
        tasks.try_join_next();
        sleep(POLL_INTERVAL).await;
    }
}

async fn delete_expired(app: Arc<App>) {
    loop {
        sleep(EXPIRY_INTERVAL).await;
        if let Err(problem) = run_expiry_pass(&app).await {
            tracing::warn!(problem, "cannot delete expired audit entries");
        }
    }
}

async fn run_expiry_pass(app: &App) -> Result<(), String> {
    let Some(clock_ms) = app.with_audit_log(|log| log.expiry_clock_ms()).await? else { return Ok(()) };
    let clock = advance_expiry_clock(Wall(clock_ms.max(0) as u64), app.handle.view().entries.purge_mark(), app.now());
    while app.handle.not_ready_reasons().is_empty() {
        let before_ms = deletable_before(&app.handle.view(), clock).0 as i64;
        if app.with_audit_log(move |log| log.delete_before(before_ms)).await? == 0 {
            return app.with_audit_log(move |log| log.set_expiry_clock(clock.0 as i64)).await;
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

async fn run_repair_loop(app: Arc<App>, peer: NodeId) {
    let mut repair = AuditRepair::default();
    loop {
        sleep(POLL_INTERVAL).await;
        if !repair.poll_comparison_due(&app.handle.view(), peer, app.clock.now().tick) {
            continue;
        }
        let row = repair.last_row.unwrap_or(i64::MAX);
        let attempt = async {
            repair.record_added_rows(app.with_audit_log(move |log| log.added_after(row)).await?);
            send_missing(&app, peer, &mut repair.position).await
        };
        if let Err(problem) = attempt.await {
            tracing::debug!(%peer, problem, "cannot compare the audit log");
        }
        repair.end_attempt(&app.handle.view(), app.clock.now().tick);
    }
}

async fn send(app: &App, peer: NodeId, request: RepairRequest) -> Result<Vec<KeyRange>, String> {
    let query = serde_json::to_vec(&request).map_err(|problem| problem.to_string())?;
    let (kind, query) = match query.len() >= MIN_COMPRESSED_BYTES {
        true => (COMPRESSED_KIND, compress(&query)),
        false => (KIND, query),
    };
    let answer = app.members.send_query(peer, kind, &query).await.map_err(|error| error.to_string())?;
    serde_json::from_slice(&answer).map_err(|problem| problem.to_string())
}

/// Sends the entries after `position` that the peer lacks. `position` records the progress, and is `None` at the end.
async fn send_missing(app: &App, peer: NodeId, position: &mut Option<AuditKey>) -> Result<(), String> {
    while let Some(mut after) = *position {
        let keys =
            app.with_audit_log(move |log| log.keys(after, AuditKey::MAX, MAX_RANGES * MAX_KEYS_PER_RANGE)).await?;
        let next_range = |keys: &[AuditKey]| KeyRange::new(after, keys).inspect(|range| after = range.last);
        let ranges = Vec::from_iter(keys.chunks(MAX_KEYS_PER_RANGE).filter_map(next_range));
        if !ranges.is_empty() {
            let differing = send(app, peer, RepairRequest { ranges, entries: Vec::new() }).await?;
            app.component::<AuditBacklogs>().record_differences(peer, differing.len());
            for range in differing {
                let sent = position.insert(range.after);
                // Only the keys that were compared: entries that arrive meanwhile may come from this very peer.
                let mut unsent =
                    Vec::from_iter(keys.iter().copied().filter(|key| range.after < *key && *key <= range.last));
                while let Some(reached) = send_entries(app, peer, unsent.clone()).await? {
                    *sent = reached;
                    unsent.retain(|key| *key > reached);
                }
            }
        }
        *position = (keys.len() == MAX_RANGES * MAX_KEYS_PER_RANGE).then_some(after);
    }
    app.component::<AuditBacklogs>().clear(peer);
    Ok(())
}

/// Sends one query with the first of these entries, and returns the key that it reached, or `None` if there are none.
async fn send_entries(app: &App, peer: NodeId, keys: Vec<AuditKey>) -> Result<Option<AuditKey>, String> {
    if keys.is_empty() {
        return Ok(None);
    }
    let read = move |log: &dyn AuditLog| {
        let (mut entries, mut bytes, mut reached) = (Vec::new(), 0, None);
        for key in keys {
            let entry = log.entry(key)?.filter(|entry| entry.len() < 2 * MAX_ENTRY_BYTES).unwrap_or_default();
            (bytes, reached) = (bytes + entry.len(), Some(key));
            entries.extend(String::from_utf8(entry).map(|entry| (key.0, entry)));
            if bytes > QUERY_BYTES {
                break;
            }
        }
        Ok((entries, reached))
    };
    let (entries, reached) = app.with_audit_log(read).await?;
    send(app, peer, RepairRequest { entries, ranges: Vec::new() }).await?;
    Ok(reached)
}

/// The progress of a handover, which can take several requests.
#[derive(Clone, Copy, Default, PartialEq)]
struct HandoverProgress {
    peer: Option<NodeId>,
    /// The time of the latest request. An abandoned handover starts again.
    continued_at: Tick,
    /// The last local row that was made replicated.
    row: i64,
    position: Option<AuditKey>,
    /// Whether the entry that ends the handover was written.
    is_closed: bool,
}

/// Locked while a request continues the handover.
#[derive(Default)]
struct Handover(tokio::sync::Mutex<HandoverProgress>);

impl Component for Handover {
    fn new(_: BucketHashKey) -> Handover {
        Handover::default()
    }
}

impl App {
    /// Continues to copy the whole audit log to one peer. Returns `complete`, `in_progress` or `failed`.
    pub(crate) async fn hand_over_audit_log(&self, actor: &Actor) -> &'static str {
        let Ok(mut progress) = self.component::<Handover>().0.try_lock() else { return "in_progress" };
        let (peer, now) = (self.choose_recipient().await, self.clock.now().tick);
        if peer != progress.peer || now.since(progress.continued_at) > 4 * HANDOVER_TIME_SLICE {
            *progress = HandoverProgress { peer, ..HandoverProgress::default() };
        }
        progress.continued_at = now;
        let before = *progress;
        let state = match timeout(HANDOVER_TIME_SLICE, continue_handover(self, actor, &mut progress)).await {
            // The step timed out but made progress, so the next request continues from there.
            Err(_) if *progress != before => return "in_progress",
            Ok(Ok(())) => "complete",
            // The peer has just responded, so the failure may be transient.
            Ok(Err(_)) if *progress != before => return "in_progress",
            Ok(Err(_)) | Err(_) => "failed",
        };
        *progress = HandoverProgress::default();
        state
    }

    async fn choose_recipient(&self) -> Option<NodeId> {
        let (mut peers, stats) = (self.members.other_members(), self.handle.gossip_stats().await.unwrap_or_default());
        peers.sort_by_key(|peer| stats.peers.get(peer).map(|it| it.failures));
        // Together with a step, these timeouts stay below that of the CLI.
        for (peer, limit) in peers.into_iter().zip([3 * POLL_INTERVAL, POLL_INTERVAL]) {
            if let Ok(Ok(_)) = timeout(limit, send(self, peer, RepairRequest::default())).await {
                return Some(peer);
            }
        }
        None
    }
}

async fn continue_handover(app: &App, actor: &Actor, progress: &mut HandoverProgress) -> Result<(), String> {
    let peer = progress.peer.ok_or_else(String::new)?;
    if progress.row == 0 {
        app.record_eviction(actor).await?;
    }
    loop {
        if progress.position.is_none() {
            app.handle.flush_audit_log().await;
            replicate_local_entries(app, &mut progress.row).await?;
            progress.position = Some(AuditKey::default());
        }
        send_missing(app, peer, &mut progress.position).await?;
        if std::mem::replace(&mut progress.is_closed, true) {
            return Ok(());
        }
        // A second pass sends this entry, and those that were added meanwhile.
        let subject = app.handle.view().identity.name.to_string();
        let (actor, action) = (actor.to_string(), "hand_over_audit_log".into());
        app.handle.write_audit_entry(&AuditEntry { actor, action, subject, ..AuditEntry::default() }, app.now());
    }
}

/// Makes the node's own entries replicated, from the one after `row` to the one that is the last now.
async fn replicate_local_entries(app: &App, row: &mut i64) -> Result<(), String> {
    let (last, _) = app.with_audit_log(|log| log.added_after(i64::MAX)).await?;
    while *row < last {
        let (after, view) = (*row, app.members.view());
        *row = app.with_audit_log(move |log| log.replicate_own(after, &view.identity)).await?.unwrap_or(last);
        sleep(TRANSACTION_PAUSE).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backlog_alarm_lasts_from_a_large_difference_to_the_end_of_the_repair() {
        let (backlogs, peer) = (AuditBacklogs::default(), NodeId([1; 16]));
        for (ranges, is_raised) in [(1, false), (2, true), (0, true)] {
            backlogs.record_differences(peer, ranges);
            assert_eq!(backlogs.alarm(|_| true).is_some(), is_raised);
        }
        assert!(backlogs.alarm(|_| false).is_none());
        backlogs.clear(peer);
        assert!(backlogs.alarm(|_| true).is_none());
    }
}
