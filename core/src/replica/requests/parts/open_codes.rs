//! Enforces single use of the authorization codes for which this node, as their issuer, decides alone. They are kept
//! in memory only, so no restart, restored disk or copied identity can make a code available twice. Forgetting a code
//! is always safe: an unknown code is rejected.

use std::collections::{BTreeMap, BTreeSet};

use crate::mutants::mutate;
use crate::state::{ClaimStatus, CodeClaim, GrantId, REDEMPTION_BYTES, Sub};
use crate::time::Tick;

/// The most unexpired authorization codes that a node arbitrates alone. Beyond this limit it issues no further ones.
const MAX_OPEN_CODES: usize = 65_536;
/// The most of these codes for one user. A further code invalidates the user's oldest one.
const MAX_OPEN_CODES_PER_USER: usize = 256;

type Id = [u8; 16];

/// The unexpired codes that this process has issued with itself as their arbiter.
#[derive(Default)]
pub(crate) struct OpenCodes {
    codes: BTreeMap<Id, OpenCode>,
    by_expiry: BTreeSet<(Tick, Id)>,
    /// The codes of each user, oldest first.
    by_user: BTreeMap<Id, Vec<Id>>,
}

struct OpenCode {
    user: Sub,
    expires_at: Tick,
    /// The redemption to which the code was granted.
    redemption: Option<[u8; REDEMPTION_BYTES]>,
}

impl OpenCodes {
    /// Remembers a new code. A user at the per-user limit loses their oldest code, so that one user cannot fill the
    /// table. Returns false if the table is full.
    pub(crate) fn insert(&mut self, grant: GrantId, user: Sub, until: Tick, now: Tick) -> bool {
        self.remove_expired(now);
        let own = self.by_user.get(&user.0).filter(|own| own.len() >= MAX_OPEN_CODES_PER_USER);
        if let Some(oldest) = own.and_then(|own| own.first().copied()) {
            self.remove(oldest);
        }
        if self.codes.len() >= MAX_OPEN_CODES || self.codes.contains_key(&grant.0) {
            return false;
        }
        self.codes.insert(grant.0, OpenCode { user, expires_at: until, redemption: None });
        self.by_expiry.insert((until, grant.0));
        self.by_user.entry(user.0).or_default().push(grant.0);
        true
    }

    /// Grants a code to the first redemption that claims it, and to no other.
    pub(crate) fn claim(&mut self, claim: &CodeClaim, now: Tick) -> ClaimStatus {
        self.remove_expired(now);
        let Some(code) = self.codes.get_mut(&claim.grant.0) else {
            return ClaimStatus::Unknown;
        };
        mutate!(RepeatedClaimRejected, {
            if code.redemption.is_some() {
                return ClaimStatus::Spent;
            }
        });
        // The same redemption is granted again, because a forwarding node retries when a reply is lost.
        let is_first = *code.redemption.get_or_insert(claim.redemption) == claim.redemption;
        if is_first { ClaimStatus::Granted } else { ClaimStatus::Spent }
    }

    fn remove_expired(&mut self, now: Tick) {
        while let Some((_, grant)) = self.by_expiry.first().copied().filter(|(until, _)| *until <= now) {
            self.remove(grant);
        }
    }

    fn remove(&mut self, grant: Id) {
        let code = self.codes.remove(&grant).expect("both indexes list only stored codes");
        self.by_expiry.remove(&(code.expires_at, grant));
        let own = self.by_user.entry(code.user.0).or_default();
        own.retain(|other| *other != grant);
        if own.is_empty() {
            self.by_user.remove(&code.user.0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: usize) -> Id {
        (number as u128).to_be_bytes()
    }

    fn insert(codes: &mut OpenCodes, code: usize, user: usize, now: u64) -> bool {
        codes.insert(GrantId(id(code)), Sub(id(user)), Tick(now + 100), Tick(now))
    }

    fn claim(codes: &mut OpenCodes, code: usize, redemption: u8, now: u64) -> ClaimStatus {
        codes.claim(&CodeClaim { grant: GrantId(id(code)), redemption: [redemption; 8] }, Tick(now))
    }

    #[test]
    fn code_is_granted_to_one_redemption_until_it_expires() {
        let mut codes = OpenCodes::default();
        assert!(insert(&mut codes, 1, 1, 0));
        assert_eq!(claim(&mut codes, 2, 1, 0), ClaimStatus::Unknown);
        assert_eq!(claim(&mut codes, 1, 1, 0), ClaimStatus::Granted);
        assert!(!insert(&mut codes, 1, 1, 0), "a known code is never opened again");
        assert_eq!(claim(&mut codes, 1, 2, 0), ClaimStatus::Spent);
        assert_eq!(claim(&mut codes, 1, 1, 99), ClaimStatus::Granted);
        assert_eq!(claim(&mut codes, 1, 1, 100), ClaimStatus::Unknown);
        assert!(codes.codes.is_empty() && codes.by_expiry.is_empty() && codes.by_user.is_empty());
    }

    #[test]
    fn user_at_the_limit_loses_only_their_own_oldest_code() {
        let mut codes = OpenCodes::default();
        assert!(insert(&mut codes, 0, 1, 0));
        assert!((1..=MAX_OPEN_CODES_PER_USER + 1).all(|code| insert(&mut codes, code, 2, 0)));
        let statuses = [0, 1, 2].map(|code| claim(&mut codes, code, 1, 0));
        assert_eq!(statuses, [ClaimStatus::Granted, ClaimStatus::Unknown, ClaimStatus::Granted]);
    }

    #[test]
    fn full_table_rejects_new_codes_and_keeps_the_old_ones() {
        let mut codes = OpenCodes::default();
        assert!((0..MAX_OPEN_CODES).all(|code| insert(&mut codes, code, code / 64, 0)));
        assert!(!insert(&mut codes, MAX_OPEN_CODES, 0, 0));
        assert_eq!(claim(&mut codes, 0, 1, 0), ClaimStatus::Granted);
        assert!(insert(&mut codes, MAX_OPEN_CODES, 0, 100));
    }
}
