//! Requests to the replica that choose or consult an authorization code's arbiter: the party that enforces its single
//! use.
//!
//! A code without PKCE must be redeemed at most once, so its encrypted content names exactly one arbiter: a quorum,
//! or the issuing node alone. Only the replica knows which peers are reachable and which codes are unredeemed.
//!
//! If a redemption could fall back from one arbiter to the other, both could accept the same code. Codes that their
//! issuing node arbitrates have their own encryption label, so no node redeems one through a quorum.

use std::time::Duration;

use crate::state::{ClaimStatus, CodeClaim, GrantId, Sub};

/// A request that the replica carries out itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArbiterRequest {
    /// Choose the arbiter of a new code, and remember the code if this node is chosen.
    Choose {
        /// The user for whom the code is issued.
        user: Sub,
        /// The code's lifetime.
        ttl: Duration,
    },
    /// Claim a code at the node that issued it, which may be this node.
    Claim {
        /// The ID of the issuing node, as it is sealed into the code.
        arbiter: [u8; 16],
        /// The code and the redemption.
        claim: CodeClaim,
    },
}

/// The result of an [`ArbiterRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArbiterReply {
    /// A majority of the nodes arbitrates the new code.
    Majority,
    /// This node arbitrates the new code, and remembers it under this grant ID.
    Issuer(GrantId),
    /// The issuing node answered the claim.
    Claimed(ClaimStatus),
    /// The issuing node did not answer the claim in time. It may have granted it.
    Unreachable,
}
