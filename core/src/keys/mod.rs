//! Key IDs and rotation planning for token signing keys. This module does not publish or store keys.

pub mod signing;
mod thumbprint;

pub(crate) use thumbprint::jwk_members;
pub use thumbprint::thumbprint;

use std::time::Duration;

use crate::state::MAX_ACCESS_TTL_S;

/// The upper limit on an access token's lifetime, regardless of client settings and configuration. It bounds how long
/// a retired key must stay published.
pub const MAX_ACCESS_TTL: Duration = Duration::from_secs(MAX_ACCESS_TTL_S as u64);
