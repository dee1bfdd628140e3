//! Tracks the attempts to redeem an authorization code (claims) that this node has forwarded to the code's issuing
//! node, each with the token request that waits for the response.

use std::collections::BTreeMap;

use crate::config::{CLAIM_TIMEOUT, MAX_FORWARDED_CLAIMS};
use crate::crdt::NodeId;
use crate::gossip::ExchangeId;
use crate::replica::CallId;
use crate::replica::requests::decide::UndecidedRequest;
use crate::state::CodeClaim;
use crate::time::Tick;

/// How often a claim is sent. The second attempt starts when the first fails or half of the time has passed.
const MAX_ATTEMPTS: u8 = 2;

/// All unanswered claims, by the call that waits for each.
#[derive(Default)]
pub(crate) struct ForwardedClaims(BTreeMap<CallId, ForwardedClaim>);

/// A claim that waits for the issuing node's answer.
pub(crate) struct ForwardedClaim {
    /// The token request.
    pub request: UndecidedRequest,
    /// The issuing node.
    pub arbiter: NodeId,
    /// The code and the redemption.
    pub claim: CodeClaim,
    /// The attempts that may still be answered.
    exchanges: Vec<ExchangeId>,
    attempts: u8,
    /// When to start the next attempt or, after the last one, to give up.
    next_attempt_at: Tick,
    expires_at: Tick,
}

impl ForwardedClaims {
    /// Returns true if no more claims can wait.
    pub(crate) fn is_full(&self) -> bool {
        self.0.len() >= MAX_FORWARDED_CLAIMS
    }

    /// Adds a claim, whose first attempt is due at once.
    pub(crate) fn insert(
        &mut self,
        call: CallId,
        pending: UndecidedRequest,
        arbiter: NodeId,
        claim: CodeClaim,
        now: Tick,
    ) {
        let (exchanges, until) = (Vec::new(), now.after(CLAIM_TIMEOUT));
        self.0.insert(
            call,
            ForwardedClaim {
                request: pending,
                arbiter,
                claim,
                exchanges,
                attempts: 0,
                next_attempt_at: now,
                expires_at: until,
            },
        );
    }

    /// Removes a claim that was answered or has failed.
    pub(crate) fn remove(&mut self, call: CallId) -> Option<ForwardedClaim> {
        self.0.remove(&call)
    }

    /// When the next claim is due.
    pub(crate) fn deadline(&self) -> Option<Tick> {
        self.0.values().map(|forwarded| forwarded.next_attempt_at).min()
    }

    /// The calls whose claim has to be sent or given up now.
    pub(crate) fn due_calls(&self, now: Tick) -> Vec<CallId> {
        self.0.iter().filter(|(_, forwarded)| forwarded.next_attempt_at <= now).map(|(call, _)| *call).collect()
    }

    /// Starts an attempt under this exchange ID. Returns what to send to which node, or `None` if no attempt is left.
    pub(crate) fn start_attempt(
        &mut self,
        call: CallId,
        exchange: ExchangeId,
        now: Tick,
    ) -> Option<(NodeId, CodeClaim)> {
        let forwarded = self.0.get_mut(&call).filter(|one| one.attempts < MAX_ATTEMPTS && now < one.expires_at)?;
        forwarded.attempts += 1;
        forwarded.exchanges.push(exchange);
        forwarded.next_attempt_at =
            if forwarded.attempts < MAX_ATTEMPTS { now.after(CLAIM_TIMEOUT / 2) } else { forwarded.expires_at };
        Some((forwarded.arbiter, forwarded.claim))
    }

    /// The waiting call, the issuing node and the claim of an attempt.
    pub(crate) fn find_attempt(&self, exchange: ExchangeId) -> Option<(CallId, NodeId, CodeClaim)> {
        let (call, forwarded) = self.0.iter().find(|(_, forwarded)| forwarded.exchanges.contains(&exchange))?;
        Some((*call, forwarded.arbiter, forwarded.claim))
    }

    /// Records that an attempt failed. The claim is due at once unless another attempt may still be answered.
    pub(crate) fn record_failure(&mut self, call: CallId, exchange: ExchangeId, now: Tick) {
        if let Some(forwarded) = self.0.get_mut(&call) {
            forwarded.exchanges.retain(|other| *other != exchange);
            if forwarded.exchanges.is_empty() {
                forwarded.next_attempt_at = now;
            }
        }
    }
}
