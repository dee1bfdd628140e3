//! Checks that two digests are equal if and only if the live states are equal.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use symbolon_core::crdt::Digest;
use symbolon_core::state::View;

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "digests",
    statement: "Two nodes have the same digest if and only if they have the same state.",
    evidence: Evidence::Mutant("digest-of-keys-alone"),
    observer: Some(|_| Box::new(DigestCheck::default())),
    only_in: None,
};

/// One in this many views with changed cells is checked, because each check walks the whole state.
const SAMPLE_EVERY: u64 = 8;

#[derive(Default)]
struct DigestCheck {
    views_seen: u64,
    verdicts: u64,
    by_root: BTreeMap<Digest, [u8; 32]>,
    by_state: BTreeMap<[u8; 32], Digest>,
}

impl DigestCheck {
    fn check_digest(&mut self, view: &View) -> Result<()> {
        self.verdicts += 1;
        let (root, state) = (view.cells.root(), hash_live_state(view));
        let same_state = *self.by_root.entry(root).or_insert(state) == state;
        let same_digest = *self.by_state.entry(state).or_insert(root) == root;
        ensure!(same_state, "two different states have the same digest");
        ensure!(same_digest, "the same state has two different digests");
        Ok(())
    }
}

impl Check for DigestCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::PUBLISHED
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn observe(&mut self, _: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let Observation::Published { before, after, .. } = observation else { return Ok(()) };
        if before.cells.vector() == after.cells.vector() && before.cells.root() == after.cells.root() {
            return Ok(());
        }
        self.views_seen += 1;
        if self.views_seen.is_multiple_of(SAMPLE_EVERY) { self.check_digest(after) } else { Ok(()) }
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        end.nodes.iter().try_for_each(|state| self.check_digest(state.view))
    }
}

/// A hash of the live values of all cells, including concurrent ones. The bytes are collected and hashed in one call,
/// which is faster than hashing each value.
fn hash_live_state(view: &View) -> [u8; 32] {
    let mut bytes = Vec::with_capacity(256 * view.cells.len());
    for (key, cell) in view.cells.iter() {
        for sibling in cell.siblings() {
            bytes.push(key.collection.0);
            bytes.extend_from_slice(key.id.as_bytes());
            bytes.extend_from_slice(&sibling.dot.replica.node.0);
            bytes.extend_from_slice(&sibling.dot.replica.incarnation.0.to_be_bytes());
            bytes.extend_from_slice(&sibling.dot.seq.to_be_bytes());
            bytes.extend_from_slice(sibling.value.raw());
        }
    }
    *blake3::hash(&bytes).as_bytes()
}
