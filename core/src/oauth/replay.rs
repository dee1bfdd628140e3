//! Replay detection for the `jti` of client assertions and DPoP proofs.

use std::sync::OnceLock;

use sha2::{Digest, Sha256};

use super::OAuthError;
use crate::request::Context;
use crate::state::ReplayStatus;
use crate::time::Wall;

/// How long a `jti` is remembered after its expiry time. Validity is checked in whole seconds, so the last one may count
/// in full. Another second covers a request that reaches the cache after one that read the clock later.
const RETENTION_S: u64 = 2;

/// The cached result of one request's replay check. A request may be decided several times, and would otherwise
/// mistake its own `jti` for a replay.
#[derive(Debug, Default)]
pub(super) struct ReplayCheck(OnceLock<ReplayStatus>);

impl ReplayCheck {
    /// Returns true if this node has not seen the `jti` before, and records it until after `expiry_s`, a
    /// NumericDate. `owner` separates the values of different clients and keys.
    pub(crate) fn is_first_use(
        &self,
        on: &Context<'_>,
        owner: &str,
        name: &str,
        expiry_s: u64,
    ) -> Result<bool, OAuthError> {
        let check = || {
            let hash = Sha256::new().chain_update(owner).chain_update([0]).chain_update(name).finalize();
            let name = std::array::from_fn(|at| hash[at]);
            let until = Wall::from_seconds(expiry_s.saturating_add(RETENTION_S));
            on.state.replay_cache.check_and_insert(name, until, on.now.wall)
        };
        match self.0.get_or_init(check) {
            ReplayStatus::First => Ok(true),
            ReplayStatus::Again => Ok(false),
            // A `jti` that cannot be recorded could be replayed, so the request is rejected.
            ReplayStatus::Full => {
                Err(OAuthError::temporarily_unavailable("this node's replay cache is full: try again later"))
            }
        }
    }
}
