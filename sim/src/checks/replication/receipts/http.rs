//! Checks the receipts of HTTP responses. In addition to the common rules, a node waits not much longer than the
//! timeout, and a revocation without a write concern waits for a peer that has restarted.
//!
//! The change's audit entry must be on the same disks. The check cannot tell concurrent changes on one node apart.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use serde::Deserialize;
use symbolon_core::crdt::ArrivalCursor;
use symbolon_core::replica::{Row, Table};
use symbolon_core::request::{Receipt, RequiredAcks, WriteConcern};
use symbolon_core::wire::audit::AuditEntry;
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_core::wire::row;

use super::{check_concern_met, check_distinct_peers, check_stored, check_wait, find_peer};
use crate::checks::availability::http::{HttpExchange, HttpScene};
use crate::environment::STEP_MS;
use crate::environment::conditions::{FaultPeriods, TOLERANCE_MS};
use crate::model::postcondition::Postcondition;
use crate::plan::action::MAX_DISK_DELAY;

/// The time that a request may spend in lookups at peers before its change is made: three of 400 ms.
const LOOKUPS_MS: u64 = 1200;
/// The time that one request to leave may spend on handing over the audit log, before its timeout begins.
const HANDOVER_MS: u64 = 9000;
/// Manual: "During its first two seconds, a node delays HTTP requests until it is ready".
const STARTUP_HOLD_MS: u64 = 2000;
/// The time that a revocation without a write concern waits for reachable peers.
const DEFAULT_WAIT_MS: u64 = 200;
/// The final path segments below `/api/admin/users/` at which a `DELETE` or `PUT` always revokes.
const REVOCATIONS: [(&str, &str); 3] = [("DELETE", "/sessions"), ("DELETE", "/factors"), ("PUT", "/disabled")];
/// A node that has been ready for this many message delays has contacted all of its peers.
const CONTACT_DELAYS: u64 = 12;

/// A durable write that contains a caller's change, recognized by its line in the audit log.
pub(crate) struct DurableChange {
    at_ms: u64,
    /// Whether the change is to cells. Otherwise it is to expiring entries, or to the node's own record.
    has_cells: bool,
    /// The version vector entries, expiring entries and replicated audit entries of the write.
    rows: Vec<Row>,
}

impl DurableChange {
    pub(crate) fn from_rows(rows: &[Row], at_ms: u64) -> Option<DurableChange> {
        let lines = rows.iter().filter(|row| row.table == Table::Audit).filter_map(|row| row.value.as_deref());
        let mut lines = lines.filter_map(|line| serde_json::from_slice::<AuditEntry>(line).ok());
        let line = lines.find(|line| line.node.is_none() && line.refused.is_none())?;
        let is_kept = |row: &&Row| match (row.table, &row.value) {
            (Table::Audit, Some(line)) => AuditKey::from_encoded(0, line).is_some(),
            (table, value) => matches!(table, Table::Marks | Table::Expiring) && value.is_some(),
        };
        Some(DurableChange {
            at_ms,
            has_cells: !line.entries.is_empty(),
            rows: rows.iter().filter(is_kept).cloned().collect(),
        })
    }

    /// Whether the disk of `peer` contains this change of `author`.
    fn is_stored_on_peer(&self, scene: &HttpScene<'_>, author: usize, peer: usize) -> bool {
        let author = scene.hosts.id(author);
        let rows = scene.hosts.rows(peer);
        // Wrong clocks make entries expire, and later statements about members replace earlier ones.
        let may_drop_entries =
            scene.conditions.on_any_node(FaultPeriods::had_wrong_clock) || scene.conditions.may_have_nonmembers();

        let sequence = |value: &[u8]| row::read_mark(value).ok().map(|(sequence, _)| sequence);
        self.rows.iter().all(|written| match written.table {
            Table::Marks if self.has_cells && row::read_mark_key(&written.key).is_ok_and(|id| id.node == author) => {
                // A row that cannot be read was torn after the peer had stored it.
                let is_covered = |stored| Some(stored) >= written.value.as_deref().and_then(sequence);
                let stored = rows.get(&(Table::Marks, written.key.clone()));
                stored.is_some_and(|stored| sequence(stored).is_none_or(is_covered))
            }
            Table::Expiring if !self.has_cells && !may_drop_entries => {
                rows.contains_key(&(Table::Expiring, written.key.clone()))
            }
            Table::Audit => rows.contains_key(&(Table::Audit, written.key.clone())),
            _ => true,
        })
    }
}

/// A receipt as the admin API returns it.
#[derive(Deserialize)]
struct ReceiptBody {
    changed: bool,
    held_by: Vec<String>,
    peers: usize,
    concern_met: bool,
    #[serde(default)]
    not_a_member: bool,
    /// The state of the handover of the audit log, if the node is leaving.
    audit_log: Option<String>,
}

impl ReceiptBody {
    fn to_receipt(&self) -> Result<Receipt> {
        let held_by = self.held_by.iter().map(|id| id.parse().ok()).collect::<Option<_>>();
        Ok(Receipt {
            changed: self.changed,
            held_by: held_by.context("the receipt has a malformed node ID")?,
            peers: self.peers,
            concern_met: self.concern_met,
            is_former_member: self.not_a_member,
            ..Receipt::default()
        })
    }
}

/// The write concern in the query of a request to the admin API, if it has one with a timeout.
fn parse_concern(query: &str) -> Option<WriteConcern> {
    let parameters: BTreeMap<&str, &str> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
    let holders = match *parameters.get("wait")? {
        "majority" => RequiredAcks::Majority,
        wait => wait.parse().map_or(RequiredAcks::All, RequiredAcks::AtLeast),
    };
    Some(WriteConcern { holders, within: Duration::from_millis(parameters.get("timeout_ms")?.parse().ok()?) })
}

/// Checks the successful response to a request with a write concern.
pub(crate) fn check_response(scene: &HttpScene<'_>, exchange: &HttpExchange) -> Result<()> {
    let Some(reply) = exchange.reply.as_ref().filter(|reply| reply.status.is_success()) else { return Ok(()) };
    let query = exchange.request.path.split_once('?').filter(|(route, _)| route.starts_with("/api/admin/"));
    let Some((_, query)) = query else { return Ok(()) };
    let Some(concern) = parse_concern(query) else { return Ok(()) };

    check_body(scene, exchange, concern, &reply.body)
        .map_err(|problem| anyhow!("answered {}?{query}, but {problem}", exchange.method_and_path()))
}

fn check_body(scene: &HttpScene<'_>, exchange: &HttpExchange, concern: WriteConcern, body: &[u8]) -> Result<()> {
    let body: ReceiptBody = serde_json::from_slice(body).ok().context("the response has no receipt")?;
    let receipt = body.to_receipt()?;
    check_distinct_peers(&receipt)?;
    check_replicated(scene, exchange, &receipt)?;

    // An unfinished handover has changed nothing yet, and the caller repeats the request.
    if body.audit_log.as_deref() == Some("in_progress") {
        ensure!(!receipt.changed, "the receipt reports a change before the end of the handover");
        return Ok(());
    }

    check_counts(scene, exchange, &receipt, concern)?;
    let handover_ms = if body.audit_log.is_some() { HANDOVER_MS } else { 0 };
    check_response_time(scene, exchange, &receipt, concern, handover_ms)
}

/// Checks that a revocation which returns before its default timeout has reached a peer that has restarted.
pub(crate) fn check_default_wait(scene: &HttpScene<'_>, exchange: &HttpExchange) -> Result<()> {
    let (node, asked_ms, request) = (exchange.node, exchange.asked_ms, &exchange.request);
    let is_revocation = request.path.starts_with("/api/admin/users/")
        && REVOCATIONS.iter().any(|(method, end)| request.method == *method && request.path.ends_with(end));
    let is_early = exchange.answered_ms - asked_ms + TOLERANCE_MS < DEFAULT_WAIT_MS;
    if !is_revocation || !is_early || !exchange.reply.as_ref().is_some_and(|reply| reply.status.is_success()) {
        return Ok(());
    }
    let changes = scene.timelines[node].changes.iter().filter(|change| change.at_ms + TOLERANCE_MS >= asked_ms);
    for peer in (0..scene.timelines.len()).filter(|peer| *peer != node && has_returned(scene, node, *peer, asked_ms))
    {
        ensure!(
            changes.clone().any(|change| change.is_stored_on_peer(scene, node, peer)),
            "answered {} without waiting for {}, which has restarted and is reachable",
            exchange.method_and_path(),
            scene.plan.nodes[peer]
        );
    }
    Ok(())
}

/// Whether the start of `peer` is the latest change of the faults, and the peer had certainly contacted `node` by
/// `asked_ms`.
fn has_returned(scene: &HttpScene<'_>, node: usize, peer: usize, asked_ms: u64) -> bool {
    let HttpScene { conditions, plan, .. } = *scene;
    let started_ms = conditions.started_ms(peer);
    let delay_ms = plan.faults.latency.max.ms() + STEP_MS + plan.faults.commit.max.ms();
    let ready_ms = asked_ms.saturating_sub(CONTACT_DELAYS * delay_ms);
    let is_connected = |from: usize, to: usize| {
        let (timeline, to) = (&scene.timelines[from], scene.hosts.id(to));
        let interruptions = [timeline.startup, timeline.peers_changed, timeline.superseded];
        conditions.hosts[from] == Default::default()
            && !interruptions.iter().any(|period| period.maybe_active_since(ready_ms))
            && timeline.view.as_ref().is_some_and(|view| view.pinned.contains_key(&to))
            && timeline.failed_rounds_ms.get(&to).is_none_or(|failed_ms| *failed_ms < started_ms)
    };
    conditions.changed_ms() == started_ms
        && conditions.can_communicate(node, peer)
        && !(conditions.is_lossy() || conditions.has_occurred(|faults| faults.hostile))
        && is_connected(node, peer)
        && is_connected(peer, node)
}

/// The node and every peer that the receipt names have stored the change.
fn check_replicated(scene: &HttpScene<'_>, exchange: &HttpExchange, receipt: &Receipt) -> Result<()> {
    let HttpExchange { node, asked_ms, .. } = *exchange;
    let timeline = &scene.timelines[node];
    // Requests may be concurrent, so the change of this one is any of those that became durable meanwhile.
    let changes = || timeline.changes.iter().rev().take_while(|change| change.at_ms + TOLERANCE_MS >= asked_ms);
    ensure!(!receipt.changed || changes().next().is_some(), "its own disk does not contain the change");

    // A hostile member may acknowledge anything, and a clone shares its ID with another node.
    if scene.conditions.has_occurred(|faults| faults.hostile) {
        return Ok(());
    }

    for id in &receipt.held_by {
        let peer = find_peer(scene.plan, node, |peer| scene.hosts.id(peer) == *id)?;
        if !receipt.changed {
            check_earlier_changes(scene, exchange, peer)
                .map_err(|problem| anyhow!("despite the receipt, {problem}"))?;
            continue;
        }

        let may_be_lost = scene.conditions.periods(peer).data_loss.maybe_active_since(asked_ms)
            || timeline.superseded.maybe_active_since(asked_ms);
        ensure!(
            may_be_lost || changes().any(|change| change.is_stored_on_peer(scene, node, peer)),
            "the receipt names {}, whose disk does not contain the change",
            scene.plan.nodes[peer]
        );
    }
    Ok(())
}

/// A request that changed nothing relies on the node's earlier state, so a peer in its receipt must have that state.
fn check_earlier_changes(scene: &HttpScene<'_>, exchange: &HttpExchange, peer: usize) -> Result<()> {
    let faults = scene.conditions.periods(exchange.node);
    let timeline = &scene.timelines[exchange.node];
    let earlier = timeline.recent_views.iter().rfind(|(since_ms, _)| since_ms + TOLERANCE_MS < exchange.asked_ms);
    let Some((since_ms, state)) = earlier else { return Ok(()) };

    // The peer may have acknowledged the state at any time before it lost its disk.
    if scene.conditions.periods(peer).data_loss.has_occurred() || faults.data_loss.maybe_active_since(*since_ms) {
        return Ok(());
    }

    let required = Postcondition::of_state(state, ArrivalCursor(0));
    let now = (!scene.conditions.has_clock_fault_since(0)).then(|| scene.hosts.now(peer, scene.at_ms).wall);
    check_stored(&required, &scene.plan.nodes[peer], &scene.hosts.rows(peer), now)
}

/// The number of peers is right, and agrees with `concern_met`.
fn check_counts(
    scene: &HttpScene<'_>,
    exchange: &HttpExchange,
    receipt: &Receipt,
    concern: WriteConcern,
) -> Result<()> {
    let faults = scene.conditions.periods(exchange.node);
    let timeline = &scene.timelines[exchange.node];
    // A write that is under way or was lost may have changed the node's peers.
    let changes = [timeline.peers_changed, faults.down, faults.disk_failed];
    let is_stable =
        !changes.iter().any(|it| it.maybe_active_since(exchange.asked_ms)) && scene.hosts.is_disk_idle(exchange.node);

    if let Some(view) = timeline.view.as_ref().filter(|_| is_stable) {
        ensure!(
            receipt.peers == view.pinned.len(),
            "the receipt counts {} of its {} peers",
            receipt.peers,
            view.pinned.len()
        );

        let is_member = view.roster.is_member(view.identity.node);
        ensure!(!(is_member && receipt.is_former_member), "the receipt calls a member a former member");
    }

    let depends_on_peers = !matches!(concern.holders, RequiredAcks::AtLeast(_));
    if depends_on_peers && !is_stable { Ok(()) } else { check_concern_met(concern, receipt) }
}

/// The node gave up neither before the timeout nor long after it.
fn check_response_time(
    scene: &HttpScene<'_>,
    exchange: &HttpExchange,
    receipt: &Receipt,
    concern: WriteConcern,
    handover_ms: u64,
) -> Result<()> {
    let faults = scene.conditions.periods(exchange.node);
    let timeline = &scene.timelines[exchange.node];
    let asked_ms = exchange.asked_ms;
    let took_ms = exchange.answered_ms - asked_ms;

    // A node whose replica ends answers at once, with the peers that it has so far.
    let interruptions = [faults.disk_failed, timeline.superseded, faults.down];
    if !interruptions.iter().any(|it| it.maybe_active_since(asked_ms)) {
        check_wait(concern, receipt, Duration::from_millis(took_ms + TOLERANCE_MS))?;
    }

    let is_delayed = faults.paused.maybe_active_since(asked_ms)
        || faults.slow_disk.maybe_active_since(asked_ms.saturating_sub(MAX_DISK_DELAY.ms()));
    let is_starting = timeline.boot.maybe_active_since(asked_ms.saturating_sub(STARTUP_HOLD_MS));
    let hold_ms = if is_starting { STARTUP_HOLD_MS } else { 0 };
    // A message arrives only at the beginning of a step.
    let delay_ms = scene.plan.faults.latency.max.ms() + STEP_MS + scene.plan.faults.commit.max.ms();
    let latest_ms = concern.within.as_millis() as u64 + LOOKUPS_MS + 6 * delay_ms + hold_ms + handover_ms;
    ensure!(took_ms <= latest_ms || is_delayed, "only after {took_ms} ms, long after the timeout");
    Ok(())
}
