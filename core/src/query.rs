//! Encodes and authenticates queries, with which one member requests data that is not replicated from another.
//! Requests and responses are frames: each is signed by its sender, encrypted to its receiver and accepted only once.
//! This module performs no I/O and is independent of the kinds of queries.
//!
//! Queries bypass the replica, because they need files or the audit log. They use its frames and admission rules, with
//! their own replay window.

use std::time::Duration;

use crate::admission;
use crate::config::FRAME_WINDOW;
use crate::crdt::NodeId;
use crate::crypto::{Crypto, DecapsulationKey, SigningKey};
use crate::envelope::{self, ExpectedPacket, Packet, Purpose, ReplayWindow, Sealed};
use crate::fault::Reject;
use crate::state::View;
use crate::time::Wall;
use crate::wire::message::Nonce;
use crate::wire::query;

/// The maximum size of a request. A section of the settings must fit. Builds without replicated settings accept only
/// 16 KiB.
pub const MAX_QUERY_BYTES: usize = 128 << 10;
/// The maximum size of a response.
pub const MAX_ANSWER_BYTES: usize = 512 << 10;

/// This node, as a party to queries.
#[derive(Clone, Copy)]
pub struct QueryParty<'a> {
    /// The state that provides the membership and this node's identity.
    pub view: &'a View,
    /// Cryptography.
    pub crypto: &'a Crypto,
    /// The gossip key.
    pub signer: &'a dyn SigningKey,
    /// The KEM key.
    pub opener: &'a dyn DecapsulationKey,
    /// The wall clock.
    pub now: Wall,
}

/// An authenticated query from another member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The sender.
    pub from: NodeId,
    /// The name of the query's kind, which this build may not support.
    pub kind: String,
    /// The request body.
    pub question: Vec<u8>,
    /// The nonce of the frame that carried the query.
    nonce: Nonce,
}

impl QueryParty<'_> {
    /// Builds a query frame for `member`. Also returns its nonce, which the response must repeat.
    ///
    /// # Errors
    /// [`Reject::NotAdmitted`] if the node is not a member, or [`Reject::Oversized`] if the request is too long.
    pub fn encode_request(&self, member: NodeId, kind: &str, request: &[u8]) -> Result<(Vec<u8>, Nonce), Reject> {
        if request.len() > MAX_QUERY_BYTES {
            return Err(Reject::Oversized);
        }
        self.seal_frame(member, Purpose::Query, query::encode_request(kind, request))
    }

    /// Opens a query to this node. The caller must keep `replay` between calls, so that no query is accepted twice.
    ///
    /// # Errors
    /// Why the frame is refused.
    pub fn read(&self, frame: &[u8], replay: &mut ReplayWindow) -> Result<Query, Reject> {
        // This node may not know yet who was expelled while it was away.
        if !self.view.is_caught_up {
            return Err(Reject::Unavailable);
        }
        let (from, packet) = self.decrypt_frame(frame, Purpose::Query, FRAME_WINDOW)?;
        let (kind, request) = query::decode_request(&packet.body)?;
        if request.len() > MAX_QUERY_BYTES {
            return Err(Reject::Oversized);
        }
        replay.lower_origin(self.view.booted);
        replay.check_packet(&packet, self.now)?;
        Ok(Query { from, kind, question: request, nonce: packet.nonce })
    }

    /// Builds the response frame for a query, with either a body or an error message.
    ///
    /// # Errors
    /// As for [`QueryParty::encode_request`].
    pub fn encode_response(&self, query: &Query, response: Result<&[u8], &str>) -> Result<Vec<u8>, Reject> {
        if response.map_or_else(str::len, <[u8]>::len) > MAX_ANSWER_BYTES {
            return Err(Reject::Oversized);
        }
        let (frame, _) =
            self.seal_frame(query.from, Purpose::QueryAnswer, query::encode_response(&query.nonce, response))?;
        Ok(frame)
    }

    /// Opens the answer of `member` to the query with the nonce `request_nonce`.
    ///
    /// # Errors
    /// Returns the reason for rejecting the frame. An error reported by the member is the inner `Err`.
    pub fn read_response(
        &self,
        member: NodeId,
        request_nonce: Nonce,
        frame: &[u8],
    ) -> Result<Result<Vec<u8>, String>, Reject> {
        // The response repeats our nonce, which proves freshness regardless of clock skew.
        let (from, packet) = self.decrypt_frame(frame, Purpose::QueryAnswer, Duration::MAX)?;
        let (echoed_nonce, response) = query::decode_response(&packet.body)?;
        if (from, echoed_nonce) == (member, request_nonce) { Ok(response) } else { Err(Reject::Mismatched) }
    }

    fn seal_frame(&self, member: NodeId, purpose: Purpose, body: Vec<u8>) -> Result<(Vec<u8>, Nonce), Reject> {
        let pinned = self.view.pinned.get(&member).filter(|peer| admission::may_speak(self.view, peer));
        let pinned = pinned.ok_or(Reject::NotAdmitted)?;
        let record = self.view.nodes.get(&member);
        let packet = Packet {
            purpose,
            cluster: self.view.config.cluster_id(),
            sender: self.view.identity.node.0,
            receiver: member.0,
            incarnation: self.view.identity.incarnation.0,
            sent: self.now,
            nonce: *self.crypto.bytes::<16>(),
            body,
        };
        let recipient_key = record.map_or(&pinned.kem_key, |record| &record.kem_key);
        let frame =
            envelope::seal(self.crypto, self.signer, recipient_key, &packet).map_err(|_| Reject::Malformed)?;
        Ok((frame, packet.nonce))
    }

    fn decrypt_frame(&self, frame: &[u8], purpose: Purpose, window: Duration) -> Result<(NodeId, Packet), Reject> {
        let sealed = Sealed::parse(frame)?;
        let peer = admission::sender(self.view, &sealed.signer())?;
        let key = self.crypto.ecdsa.verifying_key(&peer.gossip_key).ok_or(Reject::BadSignature)?;
        let verified = sealed.verify(&*key)?;
        if !admission::may_speak(self.view, peer) {
            return Err(Reject::NotAdmitted);
        }
        let packet = verified.open(self.crypto, self.opener)?;
        let expected = ExpectedPacket {
            cluster: self.view.config.cluster_id(),
            sender: peer.node.0,
            receiver: self.view.identity.node.0,
            purposes: &[purpose],
        };
        packet.check(&expected, self.now, window)?;
        let latest = self.view.nodes.get(&peer.node).map_or(0, |record| record.incarnation.0);
        if packet.incarnation < latest { Err(Reject::Superseded) } else { Ok((peer.node, packet)) }
    }
}
