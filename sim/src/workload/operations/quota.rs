//! The workload operation that exceeds a revocation quota.

use std::time::Duration;

use symbolon_core::config::MAX_VOIDED;
use symbolon_core::request::{self, Change, Context, Question};
use symbolon_core::state::{CellId, EntryId, EntryKind, RevocationMark};

use super::oauth::ACCESS_TTL_S;
use super::*;

/// Only written plans use it: the model expects a revocation to be permanent, which this one is only after a sweep.
pub(super) const OPERATIONS: &[Operation] =
    &[operation("exceed-quota", 0, "APP revokes too many tokens of USER", |cx| Box::pin(exceed_quota(cx)))
        .for_users(USERS)
        .for_apps(&[WIKI])];

/// Revokes more tokens than the quota allows in one write, without issuing them first.
struct RevokeUnissuedTokens {
    owner: CellId,
    serial: u64,
}

impl Question for RevokeUnissuedTokens {
    type Answer = ();

    const NAME: &'static str = "revoke_token";

    fn decide(&self, on: &Context<'_>) -> request::Outcome<()> {
        let expiry = on.now.wall.after(Duration::from_secs(ACCESS_TTL_S));
        let revoke = |number: u32| {
            let id = u128::from(self.serial) << 64 | u128::from(number);
            Change::Invalidate {
                entry: EntryId::new(EntryKind::TOKEN, id.to_be_bytes()),
                expiry,
                owner: Some(self.owner.clone()),
            }
        };
        request::Outcome::Done { answer: (), changes: (0..=MAX_VOIDED).map(revoke).collect() }
    }
}

async fn exceed_quota(cx: &Client) -> Outcome {
    let owner = RevocationMark::Access { user: cx.user, client: cx.app }.cell();
    let revoke = RevokeUnissuedTokens { owner, serial: cx.next_serial() };
    cx.request().revokes([access(cx.user, cx.app)]).send(cx.execute(revoke)).await
}
