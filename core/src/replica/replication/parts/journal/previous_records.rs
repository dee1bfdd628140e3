//! Retains the node records of previous incarnations. A node whose disk was lost or restored from a backup may no
//! longer publish keys whose tokens are still valid, and may publish keys that it had already retired. So every node
//! keeps the last record of each such incarnation and replicates it. The record is dropped when the missing keys are
//! published again or their last token has expired, and no retired key is published as usable.
//!
//! Which records are kept depends only on the records that this node has seen and on the time.

use std::sync::Arc;
use std::time::Duration;

use super::Journal;
use crate::config::{MAX_FORMER_INCARNATIONS, RECORD_LEASE};
use crate::crdt::{Incarnation, NodeId};
use crate::crypto::JwsAlgorithm;
use crate::keys::MAX_ACCESS_TTL;
use crate::replica::Table;
use crate::state::{KeyStage, NodeRecord, PublishedKey, View};
use crate::time::Wall;
use crate::wire::row;

impl Journal {
    /// Keeps a record that is not the current one of its node, if it belongs to another incarnation and is still
    /// needed.
    pub(crate) fn retain_previous_record(&mut self, record: Arc<NodeRecord>, now: Wall) {
        let incarnation = (record.node, record.incarnation);
        let is_later = self.head.former.get(&incarnation).is_none_or(|known| known.version < record.version);
        if is_later && self.is_record_needed(&record, now) {
            self.store_previous_record(record);
            self.prune_previous_records(Some(incarnation.0), now);
        }
    }

    /// Returns true if the record names a key that may have signed tokens and is missing in the node's current
    /// record, or if it shows that a usable key in the current record was retired before.
    ///
    /// Only ES256 keys count. A build that knows no others must come to the same decision, because nodes compare by a
    /// digest which records they keep.
    fn is_record_needed(&self, record: &NodeRecord, now: Wall) -> bool {
        let Some(current) = self.head.nodes.get(&record.node) else {
            return false;
        };
        let is_missing = |key: &PublishedKey| current.token_key(&key.kid).is_none();
        let is_required = |key| is_missing(key) && last_token_expiry_of(&self.head, record, key) > now;
        let is_revived = |key: &PublishedKey| is_unretired(key) && is_retired_in(record, key);
        current.incarnation != record.incarnation
            && (es256_keys(record).any(is_required) || es256_keys(current).any(is_revived))
    }

    /// Drops records that are no longer needed, for one node or for all. For one node, it also drops the oldest
    /// beyond [`MAX_FORMER_INCARNATIONS`].
    pub(crate) fn prune_previous_records(&mut self, node: Option<NodeId>, now: Wall) {
        let (first, last) = (node.unwrap_or(NodeId([0; 16])), node.unwrap_or(NodeId([0xff; 16])));
        let kept = self.head.former.range((first, Incarnation(0))..=(last, Incarnation(u64::MAX)));
        let obsolete =
            kept.filter(|(_, record)| !self.is_record_needed(record, now)).map(|(incarnation, _)| *incarnation);
        for (node, incarnation) in obsolete.collect::<Vec<_>>() {
            self.drop_previous_record(node, incarnation);
        }
        let kept = node.into_iter().flat_map(|node| former_records_of(&self.head, node));
        let kept: Vec<Incarnation> = kept.map(|record| record.incarnation).collect();
        for incarnation in kept.iter().take(kept.len().saturating_sub(MAX_FORMER_INCARNATIONS)) {
            self.drop_previous_record(first, *incarnation);
        }
    }

    fn store_previous_record(&mut self, record: Arc<NodeRecord>) {
        let (node, incarnation) = (record.node, record.incarnation);
        self.put_row(Table::Records, row::previous_record_key(node, incarnation), Some(row::encode_record(&record)));
        self.head.former.insert((node, incarnation), record);
        self.pending.keys = true;
    }

    fn drop_previous_record(&mut self, node: NodeId, incarnation: Incarnation) {
        self.put_row(Table::Records, row::previous_record_key(node, incarnation), None);
        self.head.former.remove(&(node, incarnation));
        self.pending.keys = true;
    }
}

/// The records of other incarnations of a node.
pub(crate) fn former_records_of(view: &View, node: NodeId) -> impl Iterator<Item = &Arc<NodeRecord>> {
    let incarnations = (node, Incarnation(0))..=(node, Incarnation(u64::MAX));
    view.former.range(incarnations).map(|(_, record)| record)
}

/// The time when the last token of a key expires, for a key in a record of another incarnation. The later stages
/// of that key are unknown: an upcoming key may have become active, and an active key may have signed until the
/// record's lease ended.
pub(crate) fn last_token_expiry_of(view: &View, record: &NodeRecord, key: &PublishedKey) -> Wall {
    let slack: Duration = view.config.gossip.max_clock_drift * 2;
    let end = record.signed.after(RECORD_LEASE).after(MAX_ACCESS_TTL).after(slack);
    match key.stage {
        KeyStage::Upcoming | KeyStage::Active => end,
        KeyStage::Retiring(until) => until.min(end),
    }
}

fn es256_keys(record: &NodeRecord) -> impl Iterator<Item = &PublishedKey> {
    record.token_keys.iter().filter(|key| key.algorithm() == JwsAlgorithm::Es256)
}

/// Returns true if this key signs tokens or may do so later.
pub fn is_unretired(key: &PublishedKey) -> bool {
    !matches!(key.stage, KeyStage::Retiring(_))
}

/// Returns true if a record of another incarnation shows that this key was retired or forgotten. No key is forgotten
/// within [`MAX_ACCESS_TTL`] of its publication, so a record that was signed before that and does not name the key
/// proves nothing.
pub(crate) fn is_retired_in(record: &NodeRecord, key: &PublishedKey) -> bool {
    match record.token_key(&key.kid) {
        Some(known) => !is_unretired(known),
        None => key.published.after(MAX_ACCESS_TTL) <= record.signed,
    }
}
