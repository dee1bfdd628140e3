//! Computes when to renew a certificate, and when to retry a failed order.

use std::ops::Range;
use std::time::Duration;

use symbolon_core::time::Wall;

const HOUR: Duration = Duration::from_secs(3600);
/// The pauses after consecutive failures, in seconds. The first ones are short because a validation may only have
/// reached a node that is down.
const BACKOFF_S: [u64; 6] = [5, 30, 120, 600, 1800, 3600];
/// After this many consecutive failures, the pause grows to six hours. CAs suspend accounts that keep failing.
const PERSISTENT_FAILURES: usize = 30;
/// Let's Encrypt allows this many failed validations per hour for one account and name.
pub(super) const MAX_FAILED_VALIDATIONS: usize = 5;
/// A longer `Retry-After` is shortened to this. The longest rate limits last a week.
pub(super) const MAX_RETRY_AFTER: Duration = Duration::from_secs(7 * 24 * 3600);
/// The interval between the first orders of members that start together.
const FIRST_ORDER_STAGGER: Duration = Duration::from_secs(3);

/// The delay before a node's first order. `rank` is the number of members with a lower node ID.
pub(super) fn first_order_delay(rank: usize) -> Duration {
    FIRST_ORDER_STAGGER * rank.min(20) as u32
}

/// When to renew: within the window that the CA suggests (RFC 9773), or else shortly after two thirds of the lifetime.
/// `position` selects the point in the window, and differs between certificates so that nodes do not renew together.
pub(super) fn renewal_time(validity: &Range<Wall>, suggested: Option<&Range<Wall>>, position: u8) -> Wall {
    let lifetime = validity.end.distance(validity.start);
    let usual = validity.end.before(lifetime / 3);
    let window = suggested.filter(|window| !window.is_empty()).cloned().unwrap_or(usual..usual.after(lifetime / 50));
    let chosen = window.start.after(window.end.distance(window.start) / 256 * u32::from(position));
    // Leave a sixth of the lifetime for retries, whatever the CA suggests.
    chosen.min(validity.end.before(lifetime / 6))
}

/// The pause after this many consecutive failures. A short-lived certificate is retried several times before it expires.
pub(super) fn backoff(failures: usize, lifetime: Option<Duration>) -> Duration {
    let pause = match failures {
        PERSISTENT_FAILURES.. => HOUR * 6,
        _ => Duration::from_secs(BACKOFF_S[failures.saturating_sub(1).min(BACKOFF_S.len() - 1)]),
    };
    lifetime.map_or(pause, |lifetime| pause.min(lifetime / 20).max(Duration::from_secs(BACKOFF_S[0])))
}

/// The pause after a successful order, in case the CA suggests renewing each new certificate at once.
pub(super) fn delay_after_success(lifetime: Duration) -> Duration {
    (lifetime / 3).min(HOUR * 6)
}

/// The earliest time for another validation, given the times of the latest failed ones. Unlike the backoff, this limit
/// also applies after a restart or a reload.
pub(super) fn next_validation_time(failed_ms: &[u64]) -> Wall {
    match failed_ms {
        [first, .., last] if failed_ms.len() >= MAX_FAILED_VALIDATIONS => {
            Wall(*first).after(HOUR).min(Wall(*last).after(HOUR / MAX_FAILED_VALIDATIONS as u32))
        }
        _ => Wall(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: u64) -> Wall {
        Wall::from_seconds(number * 86_400)
    }

    #[test]
    fn renewal_follows_a_valid_window_and_otherwise_two_thirds_of_the_lifetime() {
        for (suggested, position, expected) in [
            (None, 0, day(160)),
            (Some(day(120)..day(122)), 0, day(120)),
            (Some(day(120)..day(122)), 128, day(121)),
            (Some(day(1)..day(2)), 0, day(1)),
            (Some(day(122)..day(120)), 0, day(160)),
            (Some(day(300)..day(302)), 0, day(175)),
        ] {
            assert_eq!(renewal_time(&(day(100)..day(190)), suggested.as_ref(), position), expected, "{suggested:?}");
        }
        assert!((day(161)..day(162)).contains(&renewal_time(&(day(100)..day(190)), None, 255)));
    }

    #[test]
    fn backoff_grows_and_is_capped_by_a_short_lifetime() {
        for (failures, lifetime_s, expected_s) in [
            (1, None, 5),
            (4, None, 600),
            (29, None, 3600),
            (30, None, 21_600),
            (6, Some(3600), 180),
            (6, Some(9), 5),
        ] {
            assert_eq!(backoff(failures, lifetime_s.map(Duration::from_secs)).as_secs(), expected_s);
        }
    }

    #[test]
    fn five_failed_validations_within_an_hour_delay_the_next() {
        let minutes = |times: &[u64]| next_validation_time(&times.iter().map(|at| at * 60_000).collect::<Vec<_>>()).0;
        assert_eq!(minutes(&[1, 2, 3, 4]), 0);
        assert_eq!(minutes(&[1, 2, 3, 4, 5]), 17 * 60_000);
        assert_eq!(minutes(&[1, 2, 3, 4, 500]), 61 * 60_000);
    }
}
