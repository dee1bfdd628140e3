//! Encrypts and decrypts the messages between nodes (frames) using the replica's state. It also rejects frames from a
//! peer's earlier runs (incarnations), records peers' clock offsets, counts rejected frames, and signs the refusals
//! on which a peer must act.
//!
//! Replies are not checked against the clock window: the request's nonce proves freshness, and a node with a wrong
//! clock must be able to learn that it is wrong.

use super::parts::{Freshness, OpenedFrame, OutboundMessage, RejectedFrame};
use crate::crdt::{Incarnation, NodeId};
use crate::crypto::KemPublicKey;
use crate::envelope::Purpose;
use crate::fault::Reject;
use crate::gossip::Peer;
use crate::replica::{CallId, Effect, Fact, Replica};
use crate::time::Wall;
use crate::wire::message::{self, Body, FrameRefusal, Nonce};

impl Replica {
    /// Opens and checks a frame. Frames of former incarnations of a peer are refused.
    pub(in crate::replica) fn open_frame(
        &mut self,
        bytes: &[u8],
        purposes: &[Purpose],
        freshness: Freshness,
    ) -> Result<OpenedFrame, RejectedFrame> {
        let (view, now) = (self.journal.durable(), self.clock.wall());
        let opened = self.frames.open(bytes, purposes, freshness, view, now)?;
        let OpenedFrame { from, packet } = &opened;
        if freshness == Freshness::Timestamp {
            self.record_clock_offset(*from, packet.sent);
        }
        if Incarnation(packet.incarnation) < self.known_incarnation(*from) {
            return Err(RejectedFrame {
                from: Some(*from),
                reason: Reject::Superseded,
                verified_nonce: Some(packet.nonce),
            });
        }
        Ok(opened)
    }

    /// The greatest incarnation of a node that is known from its record or its frames.
    pub(in crate::replica) fn known_incarnation(&self, node: NodeId) -> Incarnation {
        let recorded = self.journal.head().nodes.get(&node).map_or(Incarnation(0), |record| record.incarnation);
        let observed = self.gossip.peers.get(&node).and_then(Peer::incarnation).unwrap_or(Incarnation(0));
        recorded.max(observed)
    }

    /// Encrypts a message body to a peer and signs it. Returns the frame and its nonce, which the reply will name, or
    /// `None` if the peer is not pinned or its KEM key is invalid.
    pub(in crate::replica) fn seal_frame(
        &self,
        to: NodeId,
        purpose: Purpose,
        body: Vec<u8>,
    ) -> Option<(Vec<u8>, Nonce)> {
        let view = self.journal.durable();
        let pinned = view.pinned.get(&to)?;
        let record = view.nodes.get(&to);
        self.seal_frame_for_key(to, record.map_or(&pinned.kem_key, |record| &record.kem_key), purpose, body)
    }

    /// Like [`Self::seal_frame`], but encrypts to the given KEM key, so the receiver need not be pinned.
    pub(in crate::replica) fn seal_frame_for_key(
        &self,
        to: NodeId,
        kem_key: &KemPublicKey,
        purpose: Purpose,
        body: Vec<u8>,
    ) -> Option<(Vec<u8>, Nonce)> {
        let incarnation = self.journal.durable().identity.incarnation;
        self.frames.seal(OutboundMessage { to, purpose, incarnation, sent: self.clock.wall(), body }, kem_key)
    }

    /// Refuses a peer's request and counts the refusal. It is signed if the sender is authenticated and must act on
    /// the reason.
    pub(in crate::replica) fn refuse_frame(&mut self, call: CallId, rejected: &RejectedFrame) {
        self.count_rejected_frame(rejected);
        let recipient = rejected.from.zip(rejected.verified_nonce).filter(|_| needs_signed_refusal(rejected.reason));
        let signed = recipient.and_then(|(from, answers)| {
            // The sender's own signed record proves to it that a newer incarnation exists.
            let evidence = self.journal.durable().nodes.get(&from).filter(|_| rejected.reason == Reject::Superseded);
            let record = evidence.map(|record| (record.raw.clone(), record.signature));
            let wins_tie = self.gossip.peers.get(&from).is_some_and(|peer| self.clock.wins_tie_against(peer));
            let is_clock_unproven = rejected.reason != Reject::Superseded && !wins_tie;
            let refusal = FrameRefusal { reason: rejected.reason, answers, record, is_clock_unproven };
            self.seal_frame(from, Purpose::SyncReply, message::encode(&Body::Refusal(refusal)))
        });

        // An upgrade must look like a partition. A node of wire version 2 does not become ready beside a peer that
        // rejects its version, but it does beside one that is unavailable.
        let reason = if rejected.reason == Reject::Version { Reject::Unavailable } else { rejected.reason };
        let outcome = signed.map(|(frame, _)| frame).ok_or(reason);
        self.out.push(Effect::Reply { call, outcome });
    }

    pub(in crate::replica) fn count_rejected_frame(&mut self, rejected: &RejectedFrame) {
        *self.gossip.stats.rejects.entry(rejected.reason).or_default() += 1;
        self.gossip.stats.unproven += u64::from(rejected.from.is_none());
        if let Some(peer) = rejected.from.and_then(|from| self.gossip.peers.get_mut(&from)) {
            *peer.stats.rejects.entry(rejected.reason).or_default() += 1;
            if rejected.reason == Reject::Version {
                peer.record_other_version();
            }
        }
        self.note(Fact::Rejected { from: rejected.from, reason: rejected.reason });
        self.update_readiness();
    }

    pub(in crate::replica) fn record_clock_offset(&mut self, from: NodeId, sent: Wall) {
        let offset = i64::try_from(sent.0).unwrap_or(i64::MAX).saturating_sub_unsigned(self.clock.wall().0);
        if let Some(peer) = self.gossip.peers.get_mut(&from) {
            peer.stats.clock_offset_ms = Some(offset);
        }
    }
}

/// Returns true for the reasons on which the refused node must act, and which are therefore signed.
fn needs_signed_refusal(reason: Reject) -> bool {
    matches!(reason, Reject::ClockDrift | Reject::Stale | Reject::Superseded)
}
