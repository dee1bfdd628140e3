//! The invariant `receipts`: what a response confirms is on the disks of its node and of every peer in its receipt,
//! and the receipt agrees with the request's write concern.
//!
//! The rules are here. `replica` applies them to the decision of each request in both modes, and `http` also to the
//! response that a client receives in turmoil mode.

pub(crate) mod http;
pub(crate) mod replica;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use symbolon_core::request::{Receipt, RequiredAcks, WriteConcern};
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;

use crate::checks::{Evidence, Invariant};
use crate::model::postcondition::Postcondition;
use crate::plan::Plan;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "receipts",
    statement: "What a response confirms is on disk at its node and the peers in its receipt; `wait` is honored.",
    evidence: Evidence::Mutant("sent-counts-as-held"),
    observer: None,
    only_in: None,
};

/// Checks that a receipt is consistent with its write concern. `elapsed` is the duration of the request, or `None` if
/// a fault may have ended its wait.
///
/// # Errors
/// If the receipt miscounts the peers, or if the node stopped waiting too early.
pub fn check_receipt(concern: WriteConcern, receipt: &Receipt, elapsed: Option<Duration>) -> Result<()> {
    check_distinct_peers(receipt)?;
    check_concern_met(concern, receipt)?;
    elapsed.map_or(Ok(()), |elapsed| check_wait(concern, receipt, elapsed))
}

fn check_distinct_peers(receipt: &Receipt) -> Result<()> {
    ensure!(BTreeSet::from_iter(&receipt.held_by).len() == receipt.held_by.len(), "the receipt names a peer twice");
    Ok(())
}

/// `concern_met` is true exactly if the receipt names enough peers.
fn check_concern_met(concern: WriteConcern, receipt: &Receipt) -> Result<()> {
    let Receipt { held_by, peers, concern_met, .. } = receipt;
    let replicas = held_by.len();

    let is_met = match concern.holders {
        RequiredAcks::AtLeast(required) => replicas >= required,
        RequiredAcks::Majority | RequiredAcks::All if receipt.is_former_member && replicas == 0 => false,
        RequiredAcks::Majority => 2 * (replicas + 1) > peers + 1,
        RequiredAcks::All => replicas == *peers,
        // A receipt does not show which peers were reachable.
        RequiredAcks::Reachable => *concern_met || replicas == *peers,
    };
    ensure!(
        *concern_met == is_met,
        "the receipt has `concern_met: {concern_met}` for {replicas} of {peers} peers and the write concern {:?}",
        concern.holders
    );
    Ok(())
}

/// A node with peers gives up on the write concern only after its timeout.
fn check_wait(concern: WriteConcern, receipt: &Receipt, elapsed: Duration) -> Result<()> {
    let has_waited = receipt.concern_met || receipt.peers == 0 || elapsed >= concern.within;
    ensure!(has_waited, "the node waited for peers only {elapsed:?} of {:?}", concern.within);
    Ok(())
}

/// The peer that a receipt of `node` names.
fn find_peer(plan: &Plan, node: usize, is_named: impl Fn(usize) -> bool) -> Result<usize> {
    let peer = (0..plan.nodes.len()).find(|peer| *peer != node && is_named(*peer));
    peer.context("the receipt names a node that is not a peer")
}

/// Compares a postcondition with the rows of a node. `now` is `None` if a wrong clock may have expired any entry.
fn check_stored(required: &Postcondition, name: &str, rows: &Disk, now: Option<Wall>) -> Result<()> {
    required.check(rows, now).map_err(|missing| anyhow!("the disk of {name} lacks {missing}"))
}
