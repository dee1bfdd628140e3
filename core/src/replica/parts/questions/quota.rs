//! Quotas for entries that every node stores, so that no single client fills the memory of all nodes. Each node counts for itself.

use std::collections::BTreeMap;

use crate::keys::MAX_ACCESS_TTL;
use crate::state::EntryId;
use crate::time::Tick;

/// The most owners that are counted at one time; beyond this limit the counts are reset.
const MAX_OWNERS: usize = 65_536;

/// For each owner, the number of entries, and the start of the period in which they are counted.
#[derive(Default)]
pub struct Quotas(BTreeMap<EntryId, (u32, Tick)>);

impl Quotas {
    /// Counts one more entry against an owner's quota; false if it is beyond the quota.
    pub fn affords(&mut self, owner: EntryId, quota: u32, now: Tick) -> bool {
        if self.0.len() >= MAX_OWNERS && !self.0.contains_key(&owner) {
            self.0.clear();
        }
        let (count, since) = self.0.entry(owner).or_insert((0, now));
        if now.since(*since) >= MAX_ACCESS_TTL {
            (*count, *since) = (0, now);
        }
        *count = count.saturating_add(1);
        *count <= quota
    }
}
