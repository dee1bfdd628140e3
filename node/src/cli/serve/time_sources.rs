//! Compares the system clock with this machine's time sources, which decide a tie between the clocks of two nodes.
//!
//! The kernel's synchronization status is not used, because the service's sandbox forbids `adjtimex`.
#![allow(clippy::disallowed_methods, reason = "only the real system clock can be compared with these sources")]

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use symbolon_core::time::TimeSource;
use symbolon_server::runtime::handle::Handle;

/// The time of the hardware clock, in seconds. Containers can read it too.
const HARDWARE_CLOCK: &str = "/sys/class/rtc/rtc0/since_epoch";
/// systemd-timesyncd touches this file after each synchronization.
const SYNC_MARKER: &str = "/run/systemd/timesync/synchronized";
/// Slightly more than the longest default polling interval of systemd-timesyncd.
const MAX_SYNC_AGE: Duration = Duration::from_secs(40 * 60);
const CHECK_INTERVAL: Duration = Duration::from_secs(20);

pub(super) async fn verify_clock_periodically(handle: Handle) {
    let mut synchronization = Synchronization::default();
    loop {
        let max_drift = handle.view().config.gossip.max_clock_drift;
        let marked_at = tokio::fs::metadata(SYNC_MARKER).await.and_then(|marker| marker.modified());
        if marked_at.is_ok_and(|at| synchronization.is_current(at, SystemTime::now(), Instant::now(), max_drift)) {
            handle.report_verified_clock(TimeSource::Network);
        } else if let Ok(reading) = tokio::fs::read_to_string(HARDWARE_CLOCK).await
            && hardware_clock_agrees(&reading, SystemTime::now(), max_drift)
        {
            handle.report_verified_clock(TimeSource::Hardware);
        }

        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Tracks the last synchronization, which no longer applies once the clock has jumped.
#[derive(Default)]
struct Synchronization {
    first_reading: Option<MarkerReading>,
}

struct MarkerReading {
    marked_at: SystemTime,
    age: Duration,
    read_at: Instant,
}

impl Synchronization {
    fn is_current(&mut self, marked_at: SystemTime, wall: SystemTime, now: Instant, max_drift: Duration) -> bool {
        let Ok(age) = wall.duration_since(marked_at) else { return false };
        self.first_reading.take_if(|reading| reading.marked_at != marked_at);
        let first = self.first_reading.get_or_insert(MarkerReading { marked_at, age, read_at: now });

        let expected_age = first.age + now.duration_since(first.read_at);
        age <= MAX_SYNC_AGE && age.abs_diff(expected_age) <= max_drift
    }
}

fn hardware_clock_agrees(reading: &str, wall: SystemTime, max_drift: Duration) -> bool {
    let Ok(seconds) = reading.trim().parse() else { return false };
    wall.duration_since(UNIX_EPOCH).is_ok_and(|wall| wall.abs_diff(Duration::from_secs(seconds)) <= max_drift)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRIFT: Duration = Duration::from_secs(10);

    fn time(seconds: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(seconds)
    }

    #[test]
    fn hardware_clock_verifies_only_a_time_within_the_drift() {
        for (text, expected) in [("990\n", true), ("1010\n", true), ("989\n", false), ("1011\n", false), ("", false)]
        {
            assert_eq!(hardware_clock_agrees(text, time(1000), DRIFT), expected, "{text:?}");
        }
    }

    #[test]
    fn synchronization_ends_with_a_jump_or_with_age() {
        let start = Instant::now();
        let mut synchronization = Synchronization::default();
        let mut is_current = |marked, wall, elapsed| {
            synchronization.is_current(time(marked), time(wall), start + Duration::from_secs(elapsed), DRIFT)
        };

        assert!(is_current(1000, 1005, 0));
        assert!(is_current(1000, 2205, 1200));
        assert!(!is_current(1000, 1925, 1220), "the clock was set back by five minutes");
        assert!(!is_current(1000, 900, 1230), "the marker is in the future");
        assert!(is_current(2240, 2245, 1240), "it was synchronized again");
        assert!(!is_current(2240, 5245, 4240), "that was 50 minutes ago");
    }
}
