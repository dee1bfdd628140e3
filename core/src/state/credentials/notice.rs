//! Notices, which announce the write of a [revocation mark](super::mark) ahead of bulk data.
//!
//! A mark arrives with its delta, which can take minutes, whereas expiring entries are sent at once. A node that has the
//! notice but not the write cannot validate the credentials that the write may revoke, and reports that it is
//! unavailable. No credential records a notice: the node may just have accepted the password that the delta replaces.

use std::time::Duration;

use crate::crdt::{Dot, Hlc, VersionVector};
use crate::state::{EntryId, EntryKind, EntryValue, RevocationMark, View, WriteVector};
use crate::time::Wall;

/// How long a notice applies. The write may have been lost with its node, so a notice must not apply indefinitely.
pub const NOTICE_TTL: Duration = Duration::from_secs(3600);

/// The length of the part of a notice's ID that identifies the mark. The rest identifies the writing replica.
const MARK_HASH_BYTES: usize = 12;
/// Follows the value of a withdrawn notice, which then wins the merge against the notice, but not against a later one.
const WITHDRAWN_SUFFIX: u8 = 1;

/// The announcement of one write. Each replica has one entry for each mark, in which its latest write wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RevocationNotice {
    /// The write.
    pub dot: Dot,
    /// Its timestamp, by which stamps name it.
    pub timestamp: Hlc,
}

fn entry_id(mark_hash: &blake3::Hash, suffix: &[u8]) -> EntryId {
    let mut id = [0; 16];
    id[..MARK_HASH_BYTES].copy_from_slice(&mark_hash.as_bytes()[..MARK_HASH_BYTES]);
    id[MARK_HASH_BYTES..].copy_from_slice(&suffix[..16 - MARK_HASH_BYTES]);
    EntryId::new(EntryKind::REVOCATION_NOTICE, id)
}

impl RevocationNotice {
    /// The entry for a write of the mark with this cell ID. A later write of the replica has a greater value.
    pub(crate) fn to_entry(self, mark_id: &str) -> (EntryId, EntryValue) {
        let replica = blake3::hash(&WriteVector::singleton(self.dot.replica, 1).to_bytes());
        let mut value = WriteVector::singleton(self.dot.replica, self.dot.seq).to_bytes();
        value.extend(self.timestamp.0.to_be_bytes());
        (entry_id(&blake3::hash(mark_id.as_bytes()), replica.as_bytes()), EntryValue::new(&value))
    }

    /// Reads the value of an entry. `None` if the notice was withdrawn.
    pub fn read(value: &EntryValue) -> Option<RevocationNotice> {
        let (write, timestamp) = value.bytes().split_last_chunk()?;
        let (replica, seq) = WriteVector::from_bytes(write)?.0.iter().next()?;
        Some(RevocationNotice { dot: replica.dot(seq), timestamp: Hlc(u64::from_be_bytes(*timestamp)) })
    }
}

impl View {
    /// Whether a write of this mark is announced that neither this node nor the issuer of a stamp has received.
    pub(super) fn awaits_revocation(&self, mark: RevocationMark<'_>, known: &VersionVector, now: Wall) -> bool {
        let is_unknown = |notice: RevocationNotice| known.get(notice.dot.replica) < notice.timestamp.0;
        self.pending_notices(&mark.id(), now).any(|(_, _, notice)| is_unknown(notice))
            || mark.substitute().is_some_and(|mark| self.awaits_revocation(mark, &VersionVector::new(), now))
    }

    /// The entries that withdraw a mark's pending notices, each with its expiry. A new write of the mark revokes what
    /// they protect, so repeating a revocation that was lost with its node ends the wait for it.
    pub(crate) fn notice_withdrawals(&self, mark_id: &str, now: Wall) -> Vec<(EntryId, Wall, EntryValue)> {
        let withdraw = |(id, expiry, notice): (EntryId, Wall, RevocationNotice)| {
            let (_, value) = notice.to_entry(mark_id);
            (id, expiry, EntryValue::new(&[value.bytes(), &[WITHDRAWN_SUFFIX]].concat()))
        };
        self.pending_notices(mark_id, now).map(withdraw).collect()
    }

    /// The notices for the writes that one of these vectors lacks, except those that will last a while longer.
    pub(crate) fn notices_due(&self, vectors: &[VersionVector], now: Wall) -> Vec<(EntryId, EntryValue)> {
        let mut notices = Vec::new();
        for id in self.ids(RevocationMark::COLLECTION, "") {
            let writes = self.cell(RevocationMark::COLLECTION, id).into_iter().flat_map(|cell| cell.siblings());
            let missing = writes.filter(|write| vectors.iter().any(|vector| !vector.knows(write.dot)));
            notices
                .extend(missing.map(|write| RevocationNotice { dot: write.dot, timestamp: write.hlc }.to_entry(id)));
        }
        notices.retain(|(entry, _)| self.entries.expiry(entry) < Some(now.after(NOTICE_TTL / 2)));
        notices
    }

    /// The unexpired notices of a mark whose writes this node lacks, each with its entry and its expiry.
    fn pending_notices(
        &self,
        mark_id: &str,
        now: Wall,
    ) -> impl Iterator<Item = (EntryId, Wall, RevocationNotice)> + use<'_> {
        let hash = blake3::hash(mark_id.as_bytes());
        let entries = self.entries.range(entry_id(&hash, &[0; 16])..=entry_id(&hash, &[u8::MAX; 16]));
        let current = entries.filter(move |(_, expiry)| !self.has_expired(*expiry, now));
        let notices =
            current.filter_map(|(id, expiry)| Some((*id, expiry, RevocationNotice::read(self.entries.get(id)?)?)));
        notices.filter(|(_, _, notice)| !self.cells.vector().knows(notice.dot))
    }
}
