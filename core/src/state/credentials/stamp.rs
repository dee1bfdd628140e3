//! Stamps: what a credential records of the [revocation marks](super::mark) on which it depends.
//!
//! A write of a mark is named by its replica and its timestamp. Timestamps are compared only within one replica, whose
//! writes of a mark always increase, so clock skew has no effect. A credential is revoked on every node where a mark has
//! a live write that its stamp lacks, however late that write or the credential arrives.

use std::cmp::Reverse;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::bytes::ByteVec;

use crate::compact::CompactSort;
use crate::config::MAX_STAY_TTL;
use crate::crdt::{Cell, Hlc, Incarnation, NodeId, Op, ReplicaId, VersionVector};
use crate::state::{RevocationMark, Value, View, WriteVector};
use crate::time::Wall;

/// The most writes of one mark that a stamp lists, at 32 bytes each. Converted cutoffs can add twice as many.
const MAX_LISTED_WRITES: usize = 4;

/// The writes that a credential's issuer knew, for each mark in an order that the kind of credential defines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RevocationStamp(pub Vec<WriteVector>);

/// Where a credential is kept, which determines how its stamp is compared.
#[derive(Clone, Copy, Debug)]
pub(super) enum StampOrigin {
    /// A cookie, token or link. Its issuer may have had later writes than this node.
    Presented,
    /// A cell, which never arrives before the writes that it records. They must match exactly, so that an expelled node
    /// cannot have left a credential that lists future writes.
    Stored { created: Wall },
}

impl RevocationStamp {
    /// Returns true if no mark had a write, which is the normal case.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|writes| writes.0.is_empty())
    }

    /// For an exchanged token: the part for the original client, and for that client's access to the user's data.
    pub(crate) fn for_original_client(&self) -> RevocationStamp {
        // The first four positions belong to the token's own client and user, as in `RevocationMark::of_access`.
        RevocationStamp(self.0.iter().skip(4).cloned().collect())
    }

    /// The stamp as text: base64url for each mark, separated by periods.
    pub fn to_text(&self) -> String {
        let texts: Vec<String> = self.0.iter().map(|writes| URL_SAFE_NO_PAD.encode(writes.to_bytes())).collect();
        texts.join(".")
    }

    /// Reads [`RevocationStamp::to_text`].
    pub fn parse(text: &str) -> Option<RevocationStamp> {
        let writes = |text: &str| WriteVector::from_bytes(&URL_SAFE_NO_PAD.decode(text).ok()?);
        text.split('.').map(writes).collect::<Option<_>>().map(RevocationStamp)
    }

    /// The stamp that a credential records as text. Unreadable text counts as empty, so that any write revokes it.
    pub(crate) fn from_text(text: &str) -> RevocationStamp {
        RevocationStamp::parse(text).unwrap_or_default()
    }

    /// Like [`RevocationStamp::from_text`], for one mark in the encoding of [`WriteVector`].
    pub(crate) fn from_bytes(bytes: &[u8]) -> RevocationStamp {
        RevocationStamp(vec![WriteVector::from_bytes(bytes).unwrap_or_default()])
    }
}

/// The writes themselves if there are few, and otherwise one entry whose node ID is a hash of all. Omitting a write
/// would revoke the credential at once. With a hash, it is valid on the nodes that have the same writes as its issuer.
fn summarize(writes: &VersionVector) -> VersionVector {
    if writes.len() <= MAX_LISTED_WRITES {
        return writes.clone();
    }

    let hash = blake3::hash(&WriteVector(writes.clone()).to_bytes());
    let node = NodeId(std::array::from_fn(|at| hash.as_bytes()[at]));
    let latest = writes.iter().map(|(_, timestamp)| timestamp).max().unwrap_or_default();
    WriteVector::singleton(ReplicaId { node, incarnation: Incarnation(0) }, latest).0
}

/// Whether a stamp has each of the writes by `is_listed`, or their summary.
fn records_all(known: &VersionVector, writes: &VersionVector, is_listed: impl Fn(u64, u64) -> bool) -> bool {
    writes.iter().all(|(replica, timestamp)| is_listed(known.get(replica), timestamp))
        || writes.len() > MAX_LISTED_WRITES && known.covers(&summarize(writes))
}

impl View {
    /// The stamp of a credential that is issued now, and depends on these marks.
    pub fn stamp(&self, marks: &[RevocationMark<'_>]) -> RevocationStamp {
        RevocationStamp(marks.iter().map(|mark| self.stamp_of(*mark)).collect())
    }

    /// The stamp for one mark, in the encoding of [`WriteVector`].
    pub(crate) fn encoded_stamp(&self, mark: RevocationMark<'_>) -> ByteVec {
        self.stamp_of(mark).to_bytes().into()
    }

    fn stamp_of(&self, mark: RevocationMark<'_>) -> WriteVector {
        self.stamp_with(mark, Vec::new())
    }

    /// Like [`View::stamp_of`], and lists writes that this node has not received as far as they fit.
    fn stamp_with(&self, mark: RevocationMark<'_>, unreceived: Vec<(ReplicaId, u64)>) -> WriteVector {
        let mut known = summarize(&self.live_mark_writes(mark));
        let room = MAX_LISTED_WRITES - known.len();
        known.extend(unreceived.into_iter().take(room));

        // A replaced write is still live on a node that lacks the latest one.
        let mut replaced = Vec::from_iter(self.mark_history(mark).filter(|(_, op)| op.value.is_none()));
        replaced.compact_sort_by_key(|(_, op)| Reverse(op.hlc));
        replaced.truncate(MAX_LISTED_WRITES - known.len());
        known.extend(replaced.into_iter().map(|(name, op)| (name, op.hlc.0)));

        let cutoffs = self.converted_cutoffs(mark);
        known.join(&summarize(&cutoffs));
        known.extend(self.awaited_changes(mark, &cutoffs).take(MAX_LISTED_WRITES));
        WriteVector(known)
    }

    /// The revocations of a mark that are in effect: its live writes and its converted cutoffs.
    pub fn revocations(&self, mark: RevocationMark<'_>) -> WriteVector {
        let mut all = self.converted_cutoffs(mark);
        all.join(&self.live_mark_writes(mark));
        WriteVector(all)
    }

    pub(in crate::state) fn live_mark_writes(&self, mark: RevocationMark<'_>) -> VersionVector {
        self.mark_history(mark).filter(|(_, op)| op.value.is_some()).map(|(name, op)| (name, op.hlc.0)).collect()
    }

    /// The latest write of each replica, including replaced ones, with the name under which a stamp lists it.
    fn mark_history(&self, mark: RevocationMark<'_>) -> impl Iterator<Item = (ReplicaId, &Op<Value>)> {
        let ops =
            |mark: RevocationMark<'_>| self.cell(RevocationMark::COLLECTION, &mark.id()).map_or(&[][..], Cell::ops);
        // A replica can write both cells, so the substitute's writes are listed under another incarnation.
        let alias = |replica: ReplicaId| ReplicaId { incarnation: Incarnation(!replica.incarnation.0), ..replica };
        let substitutes = mark.substitute().map_or(&[][..], ops).iter().map(move |op| (alias(op.dot.replica), op));
        ops(mark).iter().map(|op| (op.dot.replica, op)).chain(substitutes)
    }

    /// Whether a mark has a revocation that the issuer of this part of a stamp did not know.
    pub(super) fn is_revoked_by(&self, mark: RevocationMark<'_>, known: &VersionVector, origin: StampOrigin) -> bool {
        let has_writes = records_all(known, &self.live_mark_writes(mark), |listed, write| match origin {
            StampOrigin::Presented => listed >= write,
            StampOrigin::Stored { .. } => listed == write,
        });

        let cutoffs = self.converted_cutoffs(mark);
        let has_cutoffs = records_all(known, &cutoffs, |listed, cutoff| match origin {
            // A backup, or a node that was off, can contribute a cutoff that had expired on the creating node.
            StampOrigin::Stored { created } if Hlc(cutoff).wall() <= created.before(MAX_STAY_TTL) => true,
            _ => listed >= cutoff,
        });
        !has_writes || !has_cutoffs || self.was_issued_during_revocation(mark, known)
    }

    /// The stamp of a user's session that continues after it has itself revoked the user, with a write whose timestamp
    /// is `written`. Any other revocation that the session lacks still applies.
    pub(crate) fn stamp_after_own_revocation(
        &self,
        user: &str,
        stamp: &RevocationStamp,
        written: u64,
    ) -> RevocationStamp {
        let mark = RevocationMark::User(user);
        let [cluster, mut of_user] = [0, 1].map(|index| stamp.0.get(index).cloned().unwrap_or_default());
        let own = ReplicaId { node: self.identity.node, incarnation: self.identity.incarnation };
        let own_write = self.mark_history(mark).find(|(name, op)| *name == own && op.hlc.0 <= written);

        if let Some((_, op)) = own_write {
            of_user.0.raise(own, op.hlc.0);
            if !self.is_revoked_by(mark, &of_user.0, StampOrigin::Presented) {
                // A new stamp keeps the cookie from growing with each revocation.
                let mut received = self.stamp_of(mark).0;
                received.extend(self.mark_history(mark).map(|(name, op)| (name, op.hlc.0)));
                of_user = self.stamp_with(mark, of_user.0.changes_since(&received));
            }
        }
        RevocationStamp(vec![cluster, of_user])
    }
}
