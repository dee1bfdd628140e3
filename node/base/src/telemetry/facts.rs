//! Converts the replica's events ([`Fact`]) into log messages and counters.

use std::sync::atomic::{AtomicBool, Ordering};

use metrics::Counter;
use symbolon_core::admin::{EndSession, EndSessions, RevokeEverything};
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_core::request::Actor;
use symbolon_core::request::Question;
use symbolon_core::state::RecoveryMark;
use symbolon_core::time::Wall;
use tokio::time::Instant;
use tracing::{debug, error, info, warn};

use super::Metrics;
use super::outage::StoreOutage;
use super::refusals::RejectionLogLimiter;
use crate::formats::date;

/// The reasons for which every healthy node is briefly not ready after it starts.
const STARTUP_REASONS: [&str; 4] = ["starting", "no_signing_key", "no_wrapping_key", "catching_up"];

/// Logs and counts facts.
pub struct EventLogger {
    changes: Counter,
    merged_cells: Counter,
    learned: Counter,
    divergences: Counter,
    impersonations: Counter,
    restored: Counter,
    persist_errors: Counter,
    /// Counters of the sessions that were ended on this node, by the kind of request that ended them.
    sessions_ended: [(&'static str, Counter); 3],
    refusals: RejectionLogLimiter,
    outage: StoreOutage,
    has_been_ready: AtomicBool,
}

impl EventLogger {
    /// Registers the counters with `meters`.
    pub fn new(meters: &Metrics) -> EventLogger {
        let ended =
            |(question, scope)| (question, meters.labeled_counter("symbolon_sessions_ended_total", [("of", scope)]));
        EventLogger {
            changes: meters.counter("symbolon_changes_total"),
            merged_cells: meters.counter("symbolon_merged_cells_total"),
            learned: meters.counter("symbolon_learned_entries_total"),
            divergences: meters.counter("symbolon_divergences_total"),
            impersonations: meters.counter("symbolon_impersonations_total"),
            restored: meters.counter("symbolon_restored_changes_total"),
            persist_errors: meters.counter("symbolon_persist_errors_total"),
            sessions_ended: [
                (EndSession::NAME, "session"),
                (EndSessions::NAME, "user"),
                (RevokeEverything::NAME, "everybody"),
            ]
            .map(ended),
            refusals: RejectionLogLimiter::default(),
            outage: StoreOutage::default(),
            has_been_ready: AtomicBool::new(false),
        }
    }

    /// Logs how many lines about refused frames were left out. Must be called every few seconds.
    pub fn flush_suppressed(&self, now: Instant) {
        self.refusals.flush_suppressed(now);
    }

    /// Reports that the store failed, or cannot be reopened.
    pub fn store_failed(&self, problem: &str) {
        self.persist_errors.increment(1);
        self.outage.report_failure(problem);
    }

    /// Records whether the replica is down after a store failure, or is running again.
    pub(crate) fn set_store_down(&self, is_down: bool) {
        self.outage.set_down(is_down);
    }

    fn count_change(&self, request: &str) {
        self.changes.increment(1);
        if let Some((_, ended)) = self.sessions_ended.iter().find(|(question, _)| *question == request) {
            ended.increment(1);
        }
    }

    fn log_change(&self, actor: &Actor, request: &str, subject: &str, request_id: Option<&str>) {
        // The driver reports the change once it is durable, outside the request's task.
        let _span = super::request_span(request_id).entered();
        self.count_change(request);
        info!(actor = %actor, request, subject, "changed");
    }

    fn log_readiness(&self, reasons: &[&str]) {
        let is_starting = !self.has_been_ready.fetch_or(reasons.is_empty(), Ordering::Relaxed);
        if reasons.is_empty() {
            info!("ready");
        } else if is_starting && reasons.iter().all(|reason| STARTUP_REASONS.contains(reason)) {
            info!(reasons = reasons.join(", "), "not ready");
        } else {
            warn!(reasons = reasons.join(", "), "not ready");
        }
    }

    /// Logs one fact, and counts it if it has a counter.
    pub fn log_event(&self, fact: &Fact) {
        match fact {
            Fact::Converted { changes } => info!(changes, "conversion step 3 of 3: storing the converted data"),
            Fact::Booted { incarnation, cells } => info!(incarnation = incarnation.0, cells, "booted"),
            Fact::Changed { actor, request, subject, request_id } => {
                self.log_change(actor, request, subject, request_id.as_deref());
            }
            Fact::CredentialsChanged { .. } => {}
            Fact::Merged { from, cells, full } => {
                self.merged_cells.increment(*cells as u64);
                debug!(%from, cells, full, "merged");
            }
            Fact::DeltaDeferred { from } => debug!(%from, "delta deferred until the records of its authors arrive"),
            Fact::DeltaAborted { from, parts, after_ms } => {
                debug!(%from, parts, after_ms, "incomplete delta discarded")
            }
            Fact::Learned { from, entries } => {
                self.learned.increment(*entries as u64);
                debug!(%from, entries, "received revocations");
            }
            Fact::Rejected { from, reason } => self.refusals.log_rejection(*from, *reason),
            Fact::RoundFailed { with, reason } => debug!(%with, reason = failure_reason(*reason), "exchange failed"),
            Fact::PeerLost { peer, name, reason, silent_ms } => {
                warn!(%peer, %name, reason = failure_reason(*reason), silent_s = silent_ms / 1000, "peer is unreachable");
            }
            Fact::PeerBack { peer, name, away_ms } => {
                info!(%peer, %name, away_s = away_ms / 1000, "peer is reachable again");
            }
            Fact::OneWayLinks { problem: Some(problem) } => warn!(problem, "a link works in one direction only"),
            Fact::OneWayLinks { problem: None } => info!("the one_way_link alarm has ended"),
            Fact::Joined { node } => info!(%node, "a node joined the cluster"),
            Fact::MemberRemoved { node } => warn!(%node, "a node left the cluster or was expelled"),
            Fact::InvitedTwice { one, other } => {
                error!(%one, %other, "two nodes joined with the same invitation: expel any you do not recognize");
            }
            Fact::KeyStage { kid, stage } => info!(%kid, stage, "signing key changed stage"),
            Fact::WrappingKey { id, how } => info!(id, how, "wrapping key updated"),
            Fact::Dropped { cells } => debug!(cells, "tombstones dropped"),
            Fact::Diverged { with } => {
                self.divergences.increment(1);
                error!(%with, "state has diverged from this peer: the version vectors match but the digests differ");
            }
            Fact::Restored { from, ops } => {
                self.restored.increment(*ops);
                let message = "recovering this node's changes from peers, because its database lacks them";
                let why = "the database was replaced with an older copy, or this node's identity is compromised";
                warn!(%from, ops, why, "{message}");
            }
            Fact::RestoredFromBackup { made: backup_time, is_alone } => log_restore(*backup_time, *is_alone),
            Fact::RolledBack { is_alone } => log_rollback(*is_alone),
            Fact::Unconfirmed { cause, is_alone } => log_unconfirmed_database(*cause, *is_alone),
            Fact::Confirmed { by } => info!(peer = %by, "a peer has confirmed this node's database"),
            Fact::Impersonated { from, what } => {
                self.impersonations.increment(1);
                let right = "expel this node: symbolon node expel NAME --compromised";
                error!(%from, what, right, "this node's identity is compromised: a copy was used to sign data");
            }
            Fact::Superseded { by, stops } => log_superseded(by.0, *stops),
            // Every retried boot reports the same reasons, which would flood the log.
            Fact::Readiness { .. } if self.outage.is_down() => {}
            Fact::Readiness { reasons } => self.log_readiness(reasons),
            Fact::Isolated { reason: Some(reason) } => {
                warn!(reason, "this node is isolated from the cluster; /readyz reports it as not ready")
            }
            Fact::Isolated { reason: None } => info!("this node is no longer isolated from the cluster"),
            Fact::StoreFailed { reason } => self.store_failed(reason),
            Fact::DigestMismatch => {
                error!("the data on disk does not match its digest; starting with an empty database")
            }
        }
    }
}

fn log_restore(backup_time: Wall, is_alone: bool) {
    let since = date::date_time(backup_time);
    match is_alone {
        true => warn!(
            since,
            "restored from a backup with no peers to sync from: later changes are lost, and all users must sign in \
             again"
        ),
        false => info!(since, "restored from a backup: waiting for a peer with an intact database"),
    }
}

fn log_superseded(by: u64, is_clone: bool) {
    if is_clone {
        let remedy = "stop one of the two; if you keep this one, run `symbolon node clear-clone`";
        error!(by, remedy, "another process has this node's identity; no longer serving or replicating");
    } else {
        let why = "the clock was set back before the node started, or another process uses this identity";
        warn!(by, why, "found a newer incarnation of this node; continuing with a new incarnation");
    }
}

fn log_rollback(is_alone: bool) {
    let remedy =
        "stop the node and run `symbolon restore` with a newer backup, or run `symbolon node accept-database`";
    match is_alone {
        true => error!(remedy, "the database was rolled back and may lack revocations, so this node does not serve"),
        false => warn!("the database was rolled back: waiting for a peer with an intact database"),
    }
}

fn log_unconfirmed_database(cause: RecoveryMark, is_alone: bool) {
    let remedy = match (cause, is_alone) {
        (RecoveryMark::Joining, _) => {
            let remedy = "connect it to its peers with `symbolon node bootstrap`, or start a new cluster with \
                 `symbolon node accept-database`";
            return warn!(remedy, "this node has no users until it has synchronized with its cluster");
        }
        (_, true) => {
            "stop the node and run `symbolon restore`, or continue with the current data by running `symbolon node accept-database`"
        }
        (_, false) => {
            "start a peer with an intact database; if there is none, run `symbolon node accept-database` on the node \
             with the most complete data"
        }
    };
    error!(?cause, remedy, "this node will not serve requests until its database is confirmed");
}

/// The reason why an exchange failed.
fn failure_reason(refusal: Option<Reject>) -> &'static str {
    refusal.map_or("unreachable", Reject::name)
}
