//! The invariant `receipts`: what a response confirms is on the disks of its node and of every peer in its receipt,
//! and the receipt agrees with the request's write concern.

pub(crate) mod replica;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use symbolon_core::request::{Receipt, RequiredAcks, WriteConcern};

use crate::checks::{Evidence, Invariant};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "receipts",
    statement: "What a response confirms is on disk at its node and the peers in its receipt; `wait` is honored.",
    evidence: Evidence::Mutant("sent-counts-as-held"),
    observer: None,
};

/// Checks that a receipt is consistent with its write concern. `elapsed` is the duration of the request, or `None` if
/// a fault may have ended its wait.
///
/// # Errors
/// If the receipt miscounts the peers, or if the node stopped waiting too early.
pub fn check_receipt(concern: WriteConcern, receipt: &Receipt, elapsed: Option<Duration>) -> Result<()> {
    let Receipt { held_by, peers, concern_met, .. } = receipt;
    let replicas = held_by.len();
    ensure!(BTreeSet::from_iter(held_by).len() == replicas, "the receipt names a peer twice");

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

    if let Some(elapsed) = elapsed.filter(|_| !is_met && *peers > 0) {
        ensure!(elapsed >= concern.within, "the node waited for peers only {elapsed:?} of {:?}", concern.within);
    }
    Ok(())
}
