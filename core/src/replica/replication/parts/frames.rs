//! Encrypts and signs messages to other nodes (frames), and decrypts and verifies received ones. A frame is accepted
//! only if its sender is an admitted peer, and it is fresh and addressed to this node. This module does not act on
//! the content.

use std::sync::Arc;
use std::time::Duration;

use crate::admission;
use crate::config::{FRAME_WINDOW, MAX_FRAME_BYTES};
use crate::crdt::{Incarnation, NodeId};
use crate::crypto::{Crypto, KemPublicKey, PublicPoint, VerifyingKey};
use crate::envelope::{Envelope, ExpectedPacket, Packet, Purpose, ReplayWindow};
use crate::fault::Reject;
use crate::replica::IdentityKeys;
use crate::replica::startup::identity::VerifierCache;
use crate::state::{NodeRecord, View};
use crate::time::Wall;
use crate::wire::message::Nonce;

/// The part of the replica that opens and seals the frames of this node.
pub(crate) struct FrameCodec {
    envelope: Arc<dyn Envelope>,
    crypto: Crypto,
    keys: IdentityKeys,
    cluster: [u8; 16],
    verifiers: VerifierCache,
    replay: ReplayWindow,
}

/// A frame that passed all checks.
pub(crate) struct OpenedFrame {
    /// The peer that signed it.
    pub from: NodeId,
    /// Its content.
    pub packet: Packet,
}

/// A frame that failed a check.
pub(crate) struct RejectedFrame {
    /// The peer whose signature the frame has, or `None` if no signature was verified.
    pub from: Option<NodeId>,
    /// The check that failed.
    pub reason: Reject,
    /// The nonce of the frame, if its sender is authenticated. Only then can the refusal be signed.
    pub verified_nonce: Option<Nonce>,
}

/// The way in which a frame proves that it is fresh.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Freshness {
    /// For requests: the frame was sent recently, the sender's clock is close enough to ours, and the nonce is new.
    Timestamp,
    /// For replies: the message names the nonce of our request, which the caller checks. This needs no clock, so a
    /// node with a wrong clock can still receive the refusal that tells it so.
    EchoedNonce,
}

/// A message that is to be sealed.
pub(crate) struct OutboundMessage {
    /// Its receiver.
    pub to: NodeId,
    /// The kind of message.
    pub purpose: Purpose,
    /// The incarnation that sends it.
    pub incarnation: Incarnation,
    /// The time by our clock.
    pub sent: Wall,
    /// The encoded message.
    pub body: Vec<u8>,
}

impl FrameCodec {
    /// Prepares to open and seal frames in this encoding between the nodes of this cluster.
    pub(crate) fn new(
        envelope: Arc<dyn Envelope>,
        crypto: Crypto,
        keys: IdentityKeys,
        cluster: [u8; 16],
        now: Wall,
    ) -> FrameCodec {
        let replay = ReplayWindow::new(FRAME_WINDOW, now);
        FrameCodec { envelope, crypto, keys, cluster, verifiers: VerifierCache::default(), replay }
    }

    /// The id of the cluster, which frames, records and marks name.
    pub(crate) fn cluster(&self) -> &[u8; 16] {
        &self.cluster
    }

    /// Opens and checks a frame against a view. It changes only the replay window and a cache.
    pub(crate) fn open(
        &mut self,
        bytes: &[u8],
        purposes: &[Purpose],
        freshness: Freshness,
        view: &View,
        now: Wall,
    ) -> Result<OpenedFrame, RejectedFrame> {
        let anonymous = |reason| RejectedFrame { from: None, reason, verified_nonce: None };
        // The sender is not authenticated yet, so limit the input before parsing it.
        if bytes.len() > MAX_FRAME_BYTES {
            return Err(anonymous(Reject::Oversized));
        }
        let sealed = self.envelope.read(bytes).map_err(anonymous)?;
        let peer = admission::sender(view, &sealed.signer()).map_err(anonymous)?.clone();
        let from = peer.node;
        let key = self
            .verifiers
            .get_or_parse(&self.crypto, from, &peer.gossip_key)
            .ok_or(anonymous(Reject::BadSignature))?;
        let opened = sealed.open(&*key, &self.crypto, self.keys.decapsulation_key());
        // Anyone can copy a peer's key id into a frame, so only a valid signature names the sender.
        let is_signed = !matches!(opened, Err(Reject::BadSignature | Reject::UnknownSender));
        let unproven = |reason| RejectedFrame { from: is_signed.then_some(from), reason, verified_nonce: None };
        if !admission::may_speak(view, &peer) {
            return Err(unproven(Reject::NotAdmitted));
        }
        let packet = opened.map_err(unproven)?;
        let window = if freshness == Freshness::Timestamp { FRAME_WINDOW } else { Duration::MAX };
        let nonce = packet.nonce;
        let proven = |reason| RejectedFrame { from: Some(from), reason, verified_nonce: Some(nonce) };
        packet.check(&self.expected_packet(from, purposes), now, window).map_err(|reason| match reason {
            Reject::Stale => proven(reason),
            reason => unproven(reason),
        })?;
        if freshness == Freshness::Timestamp {
            if packet.sent.distance(now) > view.config.gossip.max_clock_drift {
                return Err(proven(Reject::ClockDrift));
            }
            self.replay.lower_origin(view.booted);
            // After a fast clock, no request passes. A signed refusal still shows the sender that the clocks agree.
            let was_fast = self.replay.floor(&packet.sender) > now.after(view.config.gossip.max_clock_drift);
            let refuse = |reason| if was_fast { proven(reason) } else { unproven(reason) };
            self.replay.check_packet(&packet, now).map_err(refuse)?;
        }
        Ok(OpenedFrame { from, packet })
    }

    /// Opens a frame from a former member. Ignores nodes for which `is_muted` returns true.
    pub(crate) fn open_from_former_member(
        &mut self,
        bytes: &[u8],
        view: &View,
        is_muted: impl Fn(NodeId) -> bool,
        now: Wall,
    ) -> Option<(Arc<NodeRecord>, Packet)> {
        let sealed = self.envelope.read(bytes).ok()?;
        let record = admission::outsider(view, &sealed.signer())?;
        let record = Some(record.clone()).filter(|record| !is_muted(record.node))?;
        let key = self.verifiers.get_or_parse(&self.crypto, record.node, &record.gossip_key)?;
        let packet = sealed.open(&*key, &self.crypto, self.keys.decapsulation_key()).ok()?;
        packet.check(&self.expected_packet(record.node, &[Purpose::Sync]), now, FRAME_WINDOW).ok()?;
        self.replay.check_packet(&packet, now).ok()?;
        Some((record, packet))
    }

    /// Opens the frame of a presentation with the key in the presenter's verified record. The frame need not be fresh:
    /// a replay changes nothing, and a node with a wrong clock can learn of its error only from a pinned peer.
    pub(crate) fn open_from_presenter(&self, bytes: &[u8], record: &NodeRecord, now: Wall) -> Result<Packet, Reject> {
        let key = self.verifier(record.node, &record.gossip_key).ok_or(Reject::BadSignature)?;
        let packet = self.envelope.read(bytes)?.open(&*key, &self.crypto, self.keys.decapsulation_key())?;
        packet.check(&self.expected_packet(record.node, &[Purpose::Sync]), now, Duration::MAX)?;
        Ok(packet)
    }

    fn expected_packet<'a>(&self, from: NodeId, purposes: &'a [Purpose]) -> ExpectedPacket<'a> {
        ExpectedPacket { cluster: self.cluster, sender: from.0, receiver: self.keys.node().0, purposes }
    }

    /// Encrypts a message to the owner of this KEM key, and signs it. Returns the frame and its nonce, which the
    /// reply will repeat, or `None` if the key is invalid.
    pub(crate) fn seal(&self, outbound: OutboundMessage, kem_key: &KemPublicKey) -> Option<(Vec<u8>, Nonce)> {
        let OutboundMessage { to, purpose, incarnation, sent, body } = outbound;
        let packet = Packet {
            purpose,
            cluster: self.cluster,
            sender: self.keys.node().0,
            receiver: to.0,
            incarnation: incarnation.0,
            sent,
            nonce: *self.crypto.bytes::<16>(),
            body,
        };
        let frame = self.envelope.seal(&self.crypto, self.keys.signer(), kem_key, &packet).ok()?;
        Some((frame, packet.nonce))
    }

    /// The parsed gossip key of a node, or `None` if `point` is no valid key.
    pub(crate) fn verifier(&self, node: NodeId, point: &PublicPoint) -> Option<Arc<dyn VerifyingKey>> {
        self.verifiers.get(node, point).or_else(|| self.crypto.ecdsa.verifying_key(point))
    }
}
