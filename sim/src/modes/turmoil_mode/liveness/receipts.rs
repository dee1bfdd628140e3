//! Checks the invariant `receipts`: a change with a write concern gets an accurate replication receipt. Each peer in
//! the receipt has the change on its disk, and the node waits until enough peers have it or the timeout expires, but
//! no longer. A revocation without a write concern waits for a peer that has restarted.
//!
//! The change's audit entry must be on the same disks. The check cannot tell concurrent changes on one node apart.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, anyhow, ensure};
use serde::Deserialize;
use symbolon_core::crdt::ArrivalCursor;
use symbolon_core::replica::{Row, Table};
use symbolon_core::wire::audit::AuditEntry;
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_core::wire::row;

use super::super::event_loop::{STEP_MS, TurmoilWorld};
use super::HttpExchange;
use super::period::TOLERANCE_MS;
use crate::model::postcondition::Postcondition;
use crate::plan::action::MAX_DISK_DELAY;
use crate::plan::{KeyedRng, Plan, StepAction};

/// The purpose of the random draws for write concerns.
const WRITE_CONCERN_STREAM: u64 = 70;
/// The query that the CLI sends unless the operator gives `--wait`.
const CLI_DEFAULT_QUERY: &str = "wait=all&timeout_ms=500";
/// The timeouts that callers choose. The longest leaves a slow disk time to commit before the caller gives up.
const TIMEOUTS_MS: [u64; 4] = [20, 300, 1000, 2400];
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

/// The query with a write concern that a step sends now, if it sends one.
pub(in super::super) fn with_write_concern(
    plan: &Plan,
    action: &StepAction,
    node: usize,
    at_ms: u64,
) -> Option<String> {
    let rng = KeyedRng::new(plan.seed, WRITE_CONCERN_STREAM).at(at_ms).at(node as u64);
    // The routes that create password links and node invitations return no receipt.
    if matches!(action, StepAction::Invite(_) | StepAction::Reset(_) | StepAction::InviteNode(_))
        || !rng.permille(plan.callers.wait_permille)
    {
        return None;
    }
    let holders = match rng.at(0).below(6) {
        0 => return Some(CLI_DEFAULT_QUERY.into()),
        1 => "all".into(),
        2 => "majority".into(),
        // The greatest number is one more than the node has peers.
        _ => rng.at(1).between(1, plan.nodes.len() as u64).to_string(),
    };
    let timeout_ms = TIMEOUTS_MS[rng.at(2).below(TIMEOUTS_MS.len() as u64) as usize];
    Some(format!("wait={holders}&timeout_ms={timeout_ms}"))
}

/// A durable write that contains a caller's change, recognized by its line in the audit log.
pub(super) struct DurableChange {
    at_ms: u64,
    /// Whether the change is to cells. Otherwise it is to expiring entries, or to the node's own record.
    has_cells: bool,
    /// The version vector entries, expiring entries and replicated audit entries of the write.
    rows: Vec<Row>,
}

impl DurableChange {
    pub(super) fn from_rows(rows: &[Row], at_ms: u64) -> Option<DurableChange> {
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
    fn is_stored_on_peer(&self, world: &TurmoilWorld, author: usize, peer: usize) -> bool {
        let (faults, place) = (&world.liveness.faults, &world.hosts[peer]);
        let (author, disk) = (world.hosts[author].keys().node(), place.disk());
        let sequence = |value: &[u8]| row::read_mark(value).ok().map(|(sequence, _)| sequence);
        self.rows.iter().all(|written| match written.table {
            Table::Marks if self.has_cells && row::read_mark_key(&written.key).is_ok_and(|id| id.node == author) => {
                // A row that cannot be read was torn after the peer had stored it.
                let is_covered = |stored| Some(stored) >= written.value.as_deref().and_then(sequence);
                let stored = disk.stored.rows.get(&(Table::Marks, written.key.clone()));
                stored.is_some_and(|stored| sequence(stored).is_none_or(is_covered))
            }
            // Wrong clocks make entries expire, and later statements about members replace earlier ones.
            Table::Expiring if !self.has_cells && !faults.clock && !faults.membership => {
                disk.stored.rows.contains_key(&(Table::Expiring, written.key.clone()))
            }
            Table::Audit => disk.stored.rows.contains_key(&(Table::Audit, written.key.clone())),
            _ => true,
        })
    }
}

#[derive(Deserialize)]
struct Receipt {
    changed: bool,
    held_by: Vec<String>,
    peers: usize,
    concern_met: bool,
    #[serde(default)]
    not_a_member: bool,
    audit_log: Option<String>,
}

/// Checks the successful response to a request with a write concern.
pub(super) fn check_receipt(world: &TurmoilWorld, exchange: &HttpExchange) -> Result<()> {
    let Some(reply) = exchange.reply.as_ref().filter(|reply| reply.status.is_success()) else { return Ok(()) };
    let query = exchange.request.path.split_once('?').filter(|(route, _)| route.starts_with("/api/admin/"));
    let Some((_, query)) = query else { return Ok(()) };
    let parameters: BTreeMap<&str, &str> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
    let timeout_ms = parameters.get("timeout_ms").and_then(|timeout| timeout.parse().ok());
    let (Some(wait), Some(timeout_ms)) = (parameters.get("wait"), timeout_ms) else { return Ok(()) };
    let checked = serde_json::from_slice(&reply.body).ok().context("without a receipt").and_then(|receipt| {
        check_replicated(world, exchange, &receipt)?;
        // An unfinished handover has changed nothing yet, and the caller repeats the request.
        if receipt.audit_log.as_deref() == Some("in_progress") {
            ensure!(!receipt.changed, "with a change before the end of the handover");
            return Ok(());
        }
        check_counts(world, exchange, &receipt, wait)?;
        check_response_time(world, exchange, &receipt, timeout_ms)
    });
    checked.map_err(|problem| anyhow!("answered {}?{query} {problem}", exchange.method_and_path()))
}

/// Checks that a revocation which returns before its default timeout has reached a peer that has restarted.
pub(super) fn check_default_wait(world: &TurmoilWorld, exchange: &HttpExchange) -> Result<()> {
    let (node, asked_ms, request) = (exchange.node, exchange.asked_ms, &exchange.request);
    let is_revocation = request.path.starts_with("/api/admin/users/")
        && REVOCATIONS.iter().any(|(method, end)| request.method == *method && request.path.ends_with(end));
    let is_early = exchange.answered_ms - asked_ms + TOLERANCE_MS < DEFAULT_WAIT_MS;
    if !is_revocation || !is_early || !exchange.reply.as_ref().is_some_and(|reply| reply.status.is_success()) {
        return Ok(());
    }
    let changes = world.liveness.nodes[node].changes.iter().filter(|change| change.at_ms + TOLERANCE_MS >= asked_ms);
    for peer in (0..world.hosts.len()).filter(|peer| *peer != node && has_returned(world, node, *peer, asked_ms)) {
        ensure!(
            changes.clone().any(|change| change.is_stored_on_peer(world, node, peer)),
            "answered {} without waiting for {}, which has restarted and is reachable",
            exchange.method_and_path(),
            world.run.plan.nodes[peer]
        );
    }
    Ok(())
}

/// Whether the start of `peer` is the latest change of the faults, and the peer had certainly contacted `node` by
/// `asked_ms`.
fn has_returned(world: &TurmoilWorld, node: usize, peer: usize, asked_ms: u64) -> bool {
    let (conditions, faults, plan) = (&world.run.conditions, &world.liveness.faults, &world.run.plan);
    let started_ms = conditions.started_ms(peer);
    let delay_ms = plan.weather.latency.max.ms() + STEP_MS + plan.weather.commit.max.ms();
    let ready_ms = asked_ms.saturating_sub(CONTACT_DELAYS * delay_ms);
    let is_connected = |from: usize, to: usize| {
        let (timeline, to) = (&world.liveness.nodes[from], world.hosts[to].keys().node());
        let interruptions = [timeline.startup, timeline.peers_changed, timeline.superseded];
        conditions.hosts[from] == Default::default()
            && !interruptions.iter().any(|period| period.maybe_active_since(ready_ms))
            && timeline.view.as_ref().is_some_and(|view| view.pinned.contains_key(&to))
            && timeline.failed_rounds_ms.get(&to).is_none_or(|failed_ms| *failed_ms < started_ms)
    };
    conditions.changed_ms() == started_ms
        && conditions.can_communicate(node, peer)
        && !(conditions.is_lossy() || faults.hostile)
        && is_connected(node, peer)
        && is_connected(peer, node)
}

/// The node and every peer that the receipt names have stored the change.
fn check_replicated(world: &TurmoilWorld, exchange: &HttpExchange, receipt: &Receipt) -> Result<()> {
    let (node, asked_ms, nodes) = (exchange.node, exchange.asked_ms, &world.liveness.nodes);
    // Requests may be concurrent, so the change of this one is any of those that became durable meanwhile.
    let changes = || nodes[node].changes.iter().rev().take_while(|change| change.at_ms + TOLERANCE_MS >= asked_ms);
    ensure!(!receipt.changed || changes().next().is_some(), "with a receipt for a change that is not on its disk");
    let distinct: BTreeSet<&String> = receipt.held_by.iter().collect();
    ensure!(distinct.len() == receipt.held_by.len(), "with a receipt that names a peer twice");
    // A hostile member may acknowledge anything, and a clone shares its ID with another node.
    if world.liveness.faults.hostile {
        return Ok(());
    }
    for id in distinct {
        let peer = (0..nodes.len()).find(|peer| *peer != node && world.hosts[*peer].keys().node().to_string() == *id);
        let peer = peer.context("with a receipt that names a node which is not its peer")?;
        if !receipt.changed {
            check_earlier_changes(world, exchange, peer)?;
            continue;
        }
        let may_be_lost =
            nodes[peer].data_loss.maybe_active_since(asked_ms) || nodes[node].superseded.maybe_active_since(asked_ms);
        ensure!(
            may_be_lost || changes().any(|change| change.is_stored_on_peer(world, node, peer)),
            "with a receipt that names {}, whose disk does not contain the change",
            world.run.plan.nodes[peer]
        );
    }
    Ok(())
}

/// A request that changed nothing relies on the node's earlier state, so a peer in its receipt must have that state.
fn check_earlier_changes(world: &TurmoilWorld, exchange: &HttpExchange, peer: usize) -> Result<()> {
    let timeline = &world.liveness.nodes[exchange.node];
    let earlier = timeline.recent_views.iter().rfind(|(since_ms, _)| since_ms + TOLERANCE_MS < exchange.asked_ms);
    let Some((since_ms, state)) = earlier else { return Ok(()) };

    // The peer may have acknowledged the state at any time before it lost its disk.
    if world.liveness.nodes[peer].data_loss.maybe_active_since(0) || timeline.data_loss.maybe_active_since(*since_ms)
    {
        return Ok(());
    }

    let host = &world.hosts[peer];
    let now = (!world.run.conditions.has_clock_fault_since(0)).then(|| host.clock().now(world.at_ms).wall);
    let outcome = Postcondition::of_state(state, ArrivalCursor(0)).check(&host.disk().stored.rows, now);
    outcome.map_err(|missing| {
        anyhow!("with a receipt that names {}, whose disk lacks {missing}", world.run.plan.nodes[peer])
    })
}

/// The number of peers is right, and `concern_met` is true exactly if enough of them are named.
fn check_counts(world: &TurmoilWorld, exchange: &HttpExchange, receipt: &Receipt, wait: &str) -> Result<()> {
    let (timeline, asked_ms) = (&world.liveness.nodes[exchange.node], exchange.asked_ms);
    let (held, peers) = (receipt.held_by.len(), receipt.peers);
    // A write that is under way or was lost may have changed the node's peers.
    let changes = [timeline.peers_changed, timeline.down, timeline.disk_failed];
    let is_stable =
        !changes.iter().any(|it| it.maybe_active_since(asked_ms)) && world.hosts[exchange.node].disk().is_idle();
    if let Some(view) = timeline.view.as_ref().filter(|_| is_stable) {
        ensure!(peers == view.pinned.len(), "with a receipt that counts {peers} of its {} peers", view.pinned.len());

        let is_member = view.roster.is_member(view.identity.node);
        ensure!(!(is_member && receipt.not_a_member), "with `not_a_member`, although it is a member");
    }
    let is_met = match (wait.parse::<usize>(), wait) {
        (Ok(wanted), _) => held >= wanted,
        _ if !is_stable => return Ok(()),
        _ if receipt.not_a_member => false,
        (_, "majority") => 2 * (held + 1) > peers + 1,
        _ => held == peers,
    };
    ensure!(receipt.concern_met == is_met, "with `concern_met: {}` for {held} of {peers} peers", receipt.concern_met);
    Ok(())
}

/// The node gave up neither before the timeout nor long after it.
fn check_response_time(
    world: &TurmoilWorld,
    exchange: &HttpExchange,
    receipt: &Receipt,
    timeout_ms: u64,
) -> Result<()> {
    let (timeline, asked_ms) = (&world.liveness.nodes[exchange.node], exchange.asked_ms);
    let (took_ms, weather) = (exchange.answered_ms - asked_ms, &world.run.plan.weather);
    // A node whose replica ends answers at once, with the peers that it has so far.
    let has_ended =
        [timeline.disk_failed, timeline.superseded, timeline.down].iter().any(|it| it.maybe_active_since(asked_ms));
    let has_waited = receipt.concern_met || receipt.peers == 0 || took_ms + TOLERANCE_MS >= timeout_ms;
    ensure!(has_waited || has_ended, "after only {took_ms} ms, although too few peers had the change");
    let is_delayed = timeline.paused.maybe_active_since(asked_ms)
        || timeline.slow_disk.maybe_active_since(asked_ms.saturating_sub(MAX_DISK_DELAY.ms()));
    // A message arrives only at the beginning of a step.
    let latest_ms = timeout_ms + LOOKUPS_MS + 6 * (weather.latency.max.ms() + STEP_MS + weather.commit.max.ms());
    let handover_ms = if receipt.audit_log.is_some() { HANDOVER_MS } else { 0 };
    let is_starting = timeline.boot.maybe_active_since(asked_ms.saturating_sub(STARTUP_HOLD_MS));
    let hold_ms = if is_starting { STARTUP_HOLD_MS } else { 0 };
    ensure!(took_ms <= hold_ms + latest_ms + handover_ms || is_delayed, "after {took_ms} ms, long after the timeout");
    Ok(())
}
