//! Tracks OAuth grants. A grant is a user's authorization of a client, and covers the authorization code and all
//! tokens derived from it. Nodes store only which request redeemed the code. A code that is redeemed twice is
//! presumed stolen, so the grant and all of its tokens are revoked.

use crate::state::{EntryId, EntryKind, EntryValue, Requirements, Revocable, Validity, View};

/// The ID of a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantId(pub [u8; 16]);

/// Length of the random value that identifies a redemption.
pub const REDEMPTION_BYTES: usize = 8;

/// The redemption value that stands for two redemptions or more, and for a grant that was revoked.
const REVOKED_MARKER: [u8; REDEMPTION_BYTES] = [0xff; REDEMPTION_BYTES];

/// A request to assign a code to one redemption, addressed to the node that issued the code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CodeClaim {
    /// The grant that the code starts.
    pub grant: GrantId,
    /// The random ID of the token request. A repeated claim uses the same ID and receives the same answer.
    pub redemption: [u8; REDEMPTION_BYTES],
}

/// The issuing node's answer to a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimStatus {
    /// The code belongs to this redemption.
    Granted,
    /// The code belongs to another redemption.
    Spent,
    /// The node does not remember the code, which has expired or was issued before a restart.
    Unknown,
}

impl GrantId {
    /// The entry that remembers the redemption.
    pub fn entry(self) -> EntryId {
        EntryId::new(EntryKind::REDEMPTION, self.0)
    }

    /// The value of a revoked grant's redemption entry.
    pub fn revoked_value() -> EntryValue {
        EntryValue::new(&REVOKED_MARKER)
    }
}

/// Merges two redemptions. If they differ, the code was reused and the grant is revoked.
pub(in crate::state) fn merge_redemptions(one: &EntryValue, other: &EntryValue) -> EntryValue {
    if one == other { one.clone() } else { GrantId::revoked_value() }
}

impl Revocable for GrantId {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        require.unrevoked_grant(*self)
    }
}

impl View {
    /// Whether the code of a grant was redeemed, as far as is known here.
    pub fn is_redeemed(&self, grant: GrantId) -> bool {
        self.entries.contains(&grant.entry())
    }

    /// Returns true if a grant has ended: it was revoked, its code was redeemed more than once, or two holders used its refresh tokens.
    pub(crate) fn is_grant_revoked(&self, grant: GrantId) -> bool {
        let value = self.entries.get(&grant.entry());
        value.is_some_and(|value| value.bytes() == REVOKED_MARKER) || self.has_refresh_token_fork(grant)
    }
}
