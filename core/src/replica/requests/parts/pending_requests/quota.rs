//! Limits how many replicated entries, such as token revocations, one client or user can create, so that none can
//! fill the memory of all nodes. Each node counts separately.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::keys::MAX_ACCESS_TTL;
use crate::state::CellId;
use crate::time::Tick;

/// The maximum number of owners that have a count of their own. Further owners share counts, so no count is ever
/// lost.
const MAX_TRACKED_OWNERS: usize = 65_536;
/// A full table is searched for finished periods at most this often.
const PRUNE_INTERVAL: Duration = Duration::from_secs(60);

/// The number of entries, and the start of the period in which they are counted.
type PeriodCount = (u32, Tick);

/// The counts of all owners.
#[derive(Default)]
pub(crate) struct Quotas {
    /// The counts by a hash of the owner's revocation mark.
    per_owner: BTreeMap<[u8; 16], PeriodCount>,
    /// The counts of owners that did not fit into `per_owner`, by the first two bytes of that hash.
    shared: BTreeMap<[u8; 2], PeriodCount>,
    last_pruned_at: Option<Tick>,
}

impl Quotas {
    /// Counts one more entry against an owner's quota; false if it is beyond the quota.
    pub(crate) fn try_consume(&mut self, owner: &CellId, quota: u32, now: Tick) -> bool {
        if self.per_owner.len() >= MAX_TRACKED_OWNERS
            && self.last_pruned_at.is_none_or(|pruned| now.since(pruned) >= PRUNE_INTERVAL)
        {
            self.per_owner.retain(|_, (_, since)| now.since(*since) < MAX_ACCESS_TTL);
            self.last_pruned_at = Some(now);
        }
        let hash = blake3::hash(owner.id.as_bytes());
        let owner: [u8; 16] = std::array::from_fn(|at| hash.as_bytes()[at]);
        let prefix = [owner[0], owner[1]];
        let (count, since) = if self.per_owner.len() < MAX_TRACKED_OWNERS || self.per_owner.contains_key(&owner) {
            // A new entry starts from the shared count, so that an owner's quota is not reset when the table has
            // space again.
            self.per_owner.entry(owner).or_insert_with(|| self.shared.get(&prefix).copied().unwrap_or((0, now)))
        } else {
            self.shared.entry(prefix).or_insert((0, now))
        };
        if now.since(*since) >= MAX_ACCESS_TTL {
            (*count, *since) = (0, now);
        }
        *count = count.saturating_add(1);
        *count <= quota
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner(number: usize) -> CellId {
        crate::state::RevocationMark::User(&number.to_string()).cell()
    }

    #[test]
    fn full_table_keeps_existing_counts_and_still_limits_new_owners() {
        let (mut quotas, now) = (Quotas::default(), Tick(0));
        for number in 0..MAX_TRACKED_OWNERS {
            assert!(quotas.try_consume(&owner(number), 1, now));
        }
        let late = owner(MAX_TRACKED_OWNERS + 7);
        assert!(quotas.try_consume(&late, 1, now));
        assert!(!quotas.try_consume(&late, 1, now));
        assert!(!quotas.try_consume(&owner(0), 1, now));

        assert!(quotas.try_consume(&late, 1, now.after(MAX_ACCESS_TTL)));
        assert_eq!(quotas.per_owner.len(), 1);
    }
}
