//! Ensures that an authorization code without PKCE is redeemed only once in the cluster. Each such code has an
//! arbiter that accepts one redemption: either a majority of the nodes, or the node that issued it. This module
//! chooses the arbiter and handles the second case, in which the redeeming node verifies the client and the code, and
//! sends the issuing node a claim with only the grant and redemption IDs.

use std::time::Duration;

use super::decide::UndecidedRequest;
use crate::config::CLAIM_TIMEOUT;
use crate::crdt::NodeId;
use crate::envelope::{Packet, Purpose};
use crate::fault::Reject;
use crate::replica::replication::parts::{Freshness, OpenedFrame, RejectedFrame};
use crate::replica::{CallId, Effect, Endpoint, ExchangeId, Replica};
use crate::request::{ArbiterReply, ArbiterRequest, Receipt, Unavailable, WorkResult};
use crate::state::{ClaimStatus, CodeClaim, GrantId, Sub};
use crate::wire::claim;

/// The smallest cluster in which a majority survives the loss of a node.
const MIN_MEMBERS_FOR_MAJORITY: usize = 3;

impl Replica {
    /// Performs the arbitration that a request needs, and evaluates the request again as soon as there is a result.
    pub(in crate::replica) fn arbitrate(&mut self, call: CallId, pending: UndecidedRequest, request: ArbiterRequest) {
        let now = self.clock.tick();
        let reply = match request {
            ArbiterRequest::Choose { user, ttl } => self.choose_arbiter(user, ttl),
            ArbiterRequest::Claim { arbiter, claim } if NodeId(arbiter) == self.keys.node() => {
                let status = self.open_codes.claim(&claim, now);
                Some(ArbiterReply::Claimed(status))
            }
            // The table of waiting requests is bounded, so this request fails as busy.
            ArbiterRequest::Claim { .. } if self.forwarded_claims.is_full() => None,
            ArbiterRequest::Claim { arbiter, claim } => {
                self.forwarded_claims.insert(call, pending, NodeId(arbiter), claim, now);
                return self.send_code_claim(call);
            }
        };
        match reply {
            Some(reply) => self.resume_request(call, pending, reply),
            None => self.send_response(call, Err(Unavailable::Busy), Receipt::default()),
        }
    }

    /// Chooses the arbiter of a new code. Returns `None` if this node has no room for another open code.
    fn choose_arbiter(&mut self, user: Sub, ttl: Duration) -> Option<ArbiterReply> {
        if self.can_use_majority() {
            return Some(ArbiterReply::Majority);
        }
        // The redeeming node checks the expiry by its own clock, which may be behind.
        let slack = self.journal.durable().config.gossip.max_clock_drift * 2;
        let (grant, now) = (GrantId(*self.crypto.bytes()), self.clock.tick());
        self.open_codes.insert(grant, user, now.after(ttl + slack), now).then_some(ArbiterReply::Issuer(grant))
    }

    /// Whether the cluster is large enough for a majority, and this node currently reaches one. A wrong estimate can
    /// make one sign-in fail, but never lets a code be redeemed twice.
    fn can_use_majority(&self) -> bool {
        // A node of another version reaches no quorum here, but it can send a claim to the issuing node.
        if self.peers_with_other_version().next().is_some() {
            return false;
        }

        let (peers, now) = (&self.gossip.peers, self.clock.tick());
        let members = peers.len() + 1;
        let reached = peers.values().filter(|peer| peer.is_responsive(CLAIM_TIMEOUT / 2, now)).count() + 1;
        let is_large = members >= MIN_MEMBERS_FOR_MAJORITY;
        is_large && reached * 2 > members
    }

    fn resume_request(&mut self, call: CallId, mut pending: UndecidedRequest, reply: ArbiterReply) {
        pending.work_results.record_result(WorkResult::Arbitrated(reply));
        self.decide_request(call, pending);
    }

    /// Repeats or gives up the claims that are due.
    pub(in crate::replica) fn retry_code_claims(&mut self) {
        for call in self.forwarded_claims.due_calls(self.clock.tick()) {
            self.send_code_claim(call);
        }
    }

    /// Starts the next attempt of a claim. Gives the claim up if no attempt is left or the issuer is not a peer.
    fn send_code_claim(&mut self, call: CallId) {
        let exchange = self.gossip.next_exchange_id();
        let attempt = self.forwarded_claims.start_attempt(call, exchange, self.clock.tick());
        let request = attempt.and_then(|(arbiter, claim)| {
            let (frame, _) = self.seal_frame(arbiter, Purpose::Claim, claim::encode(&claim))?;
            Some((self.destination(arbiter)?, frame))
        });
        let Some((to, frame)) = request else {
            return self.finish_code_claim(call, ArbiterReply::Unreachable);
        };
        self.count_sent_frame(to.node, frame.len());
        self.out.push(Effect::Send { exchange, to, endpoint: Endpoint::Sync, frame });
    }

    fn finish_code_claim(&mut self, call: CallId, reply: ArbiterReply) {
        if let Some(forwarded) = self.forwarded_claims.remove(call) {
            self.resume_request(call, forwarded.request, reply);
        }
    }

    /// Answers a peer's claim. The answer depends on no write, so it is sent at once.
    pub(in crate::replica) fn respond_to_claim(&mut self, call: CallId, from: NodeId, packet: &Packet) {
        let Ok(claim) = claim::decode(&packet.body) else {
            return self.refuse_frame(
                call,
                &RejectedFrame { from: Some(from), reason: Reject::Malformed, verified_nonce: None },
            );
        };
        let status = self.open_codes.claim(&claim, self.clock.tick());
        let frame = self.seal_frame(from, Purpose::ClaimAnswer, claim::encode_response(&claim, status));
        if let Some((frame, _)) = &frame {
            self.count_sent_frame(from, frame.len());
        }
        self.out.push(Effect::Reply { call, outcome: frame.map(|(frame, _)| frame).ok_or(Reject::NotAdmitted) });
    }

    /// Handles the end of an exchange, with the reply if there is one. Returns false if the exchange is not a claim.
    pub(in crate::replica) fn end_claim_attempt(&mut self, exchange: ExchangeId, reply: Option<&[u8]>) -> bool {
        let Some((call, arbiter, claim)) = self.forwarded_claims.find_attempt(exchange) else { return false };
        match reply.map_or(Ok(None), |bytes| self.read_claim_response(arbiter, &claim, bytes)) {
            Ok(Some(status)) => self.finish_code_claim(call, ArbiterReply::Claimed(status)),
            Ok(None) => self.forwarded_claims.record_failure(call, exchange, self.clock.tick()),
            Err(rejected) => {
                self.count_rejected_frame(&rejected);
                self.forwarded_claims.record_failure(call, exchange, self.clock.tick());
            }
        }
        true
    }

    /// Opens the issuing node's answer, which is fresh because it repeats the random redemption ID. Returns `None` for
    /// a signed refusal of the frame; gossip rounds receive the same refusal and act on it.
    fn read_claim_response(
        &mut self,
        arbiter: NodeId,
        claim: &CodeClaim,
        bytes: &[u8],
    ) -> Result<Option<ClaimStatus>, RejectedFrame> {
        let purposes = [Purpose::ClaimAnswer, Purpose::SyncReply];
        let OpenedFrame { from, packet } = self.open_frame(bytes, &purposes, Freshness::EchoedNonce)?;
        self.count_received_frame(from, bytes.len());
        if packet.purpose == Purpose::SyncReply {
            return Ok(None);
        }
        let reject = |reason| RejectedFrame { from: Some(from), reason, verified_nonce: None };
        let (answered, status) = claim::decode_response(&packet.body).map_err(reject)?;
        // A response from another node, or a replayed one for another claim, must not grant this code.
        if (from, answered) == (arbiter, *claim) { Ok(Some(status)) } else { Err(reject(Reject::Mismatched)) }
    }
}
