//! Turns the facts that a replica reports into log lines and counters.

use std::time::{Duration, UNIX_EPOCH};

use metrics::Counter;
use symbolon_core::admin::{EndEverything, EndSession, EndSessions};
use symbolon_core::ask::Question;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_core::state::Unconfirmed;
use symbolon_core::time::Wall;
use tokio::time::Instant;
use tracing::{debug, error, info, warn};

use super::Meters;
use super::outage::StoreOutage;
use super::refusals::LoggedRefusals;

/// Logs and counts facts.
pub struct Facts {
    changes: Counter,
    merged_cells: Counter,
    learned: Counter,
    divergences: Counter,
    impersonations: Counter,
    restored: Counter,
    persist_errors: Counter,
    /// Counters of the sessions that were ended on this node, by the kind of request that ended them.
    ended: [(&'static str, Counter); 3],
    refusals: LoggedRefusals,
    outage: StoreOutage,
}

impl Facts {
    /// Registers the counters with `meters`.
    pub fn new(meters: &Meters) -> Facts {
        let ended = |(question, whose)| (question, meters.count("symbolon_sessions_ended_total", [("of", whose)]));
        Facts {
            changes: meters.counter("symbolon_changes_total"),
            merged_cells: meters.counter("symbolon_merged_cells_total"),
            learned: meters.counter("symbolon_learned_entries_total"),
            divergences: meters.counter("symbolon_divergences_total"),
            impersonations: meters.counter("symbolon_impersonations_total"),
            restored: meters.counter("symbolon_restored_changes_total"),
            persist_errors: meters.counter("symbolon_persist_errors_total"),
            ended: [(EndSession::NAME, "session"), (EndSessions::NAME, "user"), (EndEverything::NAME, "everybody")]
                .map(ended),
            refusals: LoggedRefusals::default(),
            outage: StoreOutage::default(),
        }
    }

    /// Logs how many lines about refused frames were left out. Must be called every few seconds.
    pub fn upkeep(&self, now: Instant) {
        self.refusals.upkeep(now);
    }

    /// Reports that the store failed, or cannot be reopened.
    pub fn store_failed(&self, problem: &str) {
        self.persist_errors.increment(1);
        self.outage.failed(problem);
    }

    /// Records whether the replica is down after a store failure, or is running again.
    pub fn store_is_down(&self, is_down: bool) {
        self.outage.set(is_down);
    }

    fn changed(&self, request: &str) {
        self.changes.increment(1);
        if let Some((_, ended)) = self.ended.iter().find(|(question, _)| *question == request) {
            ended.increment(1);
        }
    }

    /// Logs one fact, and counts it if it has a counter.
    pub fn note(&self, fact: &Fact) {
        match fact {
            Fact::Booted { incarnation, cells } => info!(incarnation = incarnation.0, cells, "booted"),
            Fact::Changed { actor, request, subject } => {
                self.changed(request);
                info!(actor = %actor, request, subject, "changed");
            }
            Fact::Merged { from, cells, full } => {
                self.merged_cells.increment(*cells as u64);
                debug!(%from, cells, full, "merged");
            }
            Fact::PutOff { from } => debug!(%from, "a delta was put off until the records of its authors arrive"),
            Fact::BrokenOff { from, parts, after_ms } => debug!(%from, parts, after_ms, "a delta was given up"),
            Fact::Learned { from, entries } => {
                self.learned.increment(*entries as u64);
                debug!(%from, entries, "received revocations");
            }
            Fact::Rejected { from, reason } => self.refusals.note(*from, *reason),
            Fact::RoundFailed { with, reason } => debug!(%with, reason = why(*reason), "exchange failed"),
            Fact::PeerLost { peer, name, reason, silent_ms } => {
                let silent_s = silent_ms / 1000;
                warn!(%peer, %name, reason = why(*reason), silent_s, "peer lost");
            }
            Fact::PeerBack { peer, name, away_ms } => {
                info!(%peer, %name, away_s = away_ms / 1000, "peer is back");
            }
            Fact::Joined { node } => info!(%node, "a node joined the cluster"),
            Fact::Parted { node } => warn!(%node, "a node left the cluster, or was put out"),
            Fact::InvitedTwice { one, other } => {
                error!(%one, %other, "two nodes joined through one invitation: if you know only one, put the other out");
            }
            Fact::KeyStage { kid, stage } => info!(%kid, stage, "signing key"),
            Fact::WrappingKey { id, how } => info!(id, how, "wrapping key"),
            Fact::Dropped { cells } => debug!(cells, "empty cells dropped"),
            Fact::Diverged { with } => {
                self.divergences.increment(1);
                error!(%with, "equal vectors, different digests: state has diverged from this peer");
            }
            Fact::Restored { from, ops } => {
                self.restored.increment(*ops);
                let words = "peers hold changes of this node that its database does not: they come back now";
                let why = "the database was put back to an older copy; if nobody did that, somebody else has this node's identity";
                warn!(%from, ops, why, "{words}");
            }
            Fact::PutBack { made, is_alone } => begun_from_backup(*made, *is_alone),
            Fact::Unconfirmed { cause, is_alone } => log_unconfirmed(*cause, *is_alone),
            Fact::Confirmed { by } => info!(peer = %by, "a peer has confirmed this node's database"),
            Fact::Impersonated { from, what } => {
                self.impersonations.increment(1);
                let right = "put this node out: symbolon cluster expel NAME --compromised";
                error!(%from, what, right, "somebody else signs in this node's name: its identity was copied");
            }
            Fact::Superseded { by, stops: false } => {
                let why = "its clock went back before this start, or another process has its identity";
                warn!(by = by.0, why, "a newer incarnation of this node is known; continuing under a new one")
            }
            Fact::Superseded { by, .. } => {
                error!(by = by.0, "another process runs with the identity of this node; this one stops");
            }
            Fact::Readiness { .. } if self.outage.is_on() => {}
            Fact::Readiness { reasons } if reasons.is_empty() => info!("ready"),
            Fact::Readiness { reasons } => warn!(reasons = reasons.join(", "), "not ready"),
            Fact::Apart { reason: Some(reason) } => {
                warn!(reason, "not part of the cluster; /readyz keeps callers away")
            }
            Fact::Apart { reason: None } => info!("no longer apart from the cluster"),
            Fact::StoreFailed { reason } => self.store_failed(reason),
            Fact::Unsound => error!("the data on disk does not match its digest; starting with an empty database"),
        }
    }
}

fn begun_from_backup(made: Wall, is_alone: bool) {
    let since = httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_millis(made.0));
    match is_alone {
        true => warn!(
            since,
            "restored from a backup, and no other node knows what changed since: that is lost, and everybody signs in anew"
        ),
        false => info!(since, "restored from a backup: waiting for a peer with an intact database"),
    }
}

fn log_unconfirmed(cause: Unconfirmed, is_alone: bool) {
    let remedy = match (cause, is_alone) {
        (Unconfirmed::Joining, _) => {
            let remedy = "introduce it with `symbolon cluster bootstrap`, or start a new cluster with `symbolon node accept-database`";
            return warn!(remedy, "this node has no users until it has synchronized with its cluster");
        }
        (_, true) => {
            "stop the node and run `symbolon restore`, or continue with the current data by running `symbolon node accept-database`"
        }
        (_, false) => {
            "start a peer with an intact database; if there is none, run `symbolon node accept-database` on the node with the best data"
        }
    };
    error!(?cause, remedy, "this node does not serve until its database is confirmed");
}

/// The reason why an exchange failed.
fn why(refusal: Option<Reject>) -> &'static str {
    refusal.map_or("unreachable", Reject::name)
}
