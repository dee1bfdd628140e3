//! Exponential backoff for reconnecting a failed link.

use std::time::Duration;

/// The upper bound of the first delay. It doubles with each further failure.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
/// The longest delay between attempts.
pub const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// Returns the delay after this many consecutive failures. `jitter` selects between half of the bound and all of it,
/// so that nodes that lost a peer together do not reconnect at the same moment.
pub fn reconnect_delay(failures: u32, jitter: u8) -> Duration {
    // Capping the exponent prevents an overflow. The delay has reached its maximum by then.
    let doublings = failures.saturating_sub(1).min(8);
    let bound = (INITIAL_BACKOFF * (1 << doublings)).min(MAX_BACKOFF);
    bound / 2 + bound / 2 * u32::from(jitter) / u32::from(u8::MAX)
}
