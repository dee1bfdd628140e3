//! Values that may be used only once, such as the `jti` of a client assertion or a DPoP proof.

use std::sync::OnceLock;

use sha2::{Digest, Sha256};

use super::OAuthError;
use crate::ask::Context;
use crate::state::Seen;
use crate::time::Wall;

/// How long a `jti` is remembered after its expiry time. Validity is checked in whole seconds, so the last one may count
/// in full. Another second covers a request that reaches the cache after one that read the clock later.
const RETENTION_S: u64 = 2;

/// Whether a `jti` was used for the first time. The result is kept, because a request may be decided several times, and would take its own `jti` for
/// a replay.
#[derive(Debug, Default)]
pub(super) struct Once(OnceLock<Seen>);

impl Once {
    /// Whether this node sees a `jti` for the first time. `expiry_s` is its expiry time as a NumericDate. `whose` keeps
    /// the values of different clients or keys apart.
    pub fn is_first(&self, on: &Context<'_>, whose: &str, name: &str, expiry_s: u64) -> Result<bool, OAuthError> {
        let show = || {
            let hash = Sha256::new().chain_update(whose).chain_update([0]).chain_update(name).finalize();
            let name = std::array::from_fn(|at| hash[at]);
            let until = Wall::from_seconds(expiry_s.saturating_add(RETENTION_S));
            on.state.replay_cache.check_and_insert(name, until, on.now.wall)
        };
        match self.0.get_or_init(show) {
            Seen::First => Ok(true),
            Seen::Again => Ok(false),
            Seen::Full => {
                Err(OAuthError::temporarily_unavailable("this node's replay cache is full: try again later"))
            }
        }
    }
}
