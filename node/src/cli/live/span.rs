//! Parses durations in command-line arguments, such as `50ms`, `24h` or `1h30m`.

use std::time::Duration;

const HOUR_MS: u64 = 3_600_000;
const WEEK_MS: u64 = 7 * 24 * HOUR_MS;
const UNITS: [(&str, u64); 6] =
    [("ms", 1), ("s", 1000), ("m", 60_000), ("h", HOUR_MS), ("d", 24 * HOUR_MS), ("w", WEEK_MS)];

/// Parses a timeout or an interval of `symbolon check`: more than zero, and at most one week.
pub(super) fn parse(text: &str) -> Result<Duration, String> {
    let ms = parse_ms(text).filter(|ms| (1..=WEEK_MS).contains(ms));
    ms.map(Duration::from_millis).ok_or_else(|| "expected a duration from 1ms to 7d, such as 60s or 5m".to_owned())
}

/// Parses the value of `--since`. A number without a unit means hours.
pub(super) fn parse_since(text: &str) -> Result<Duration, String> {
    let ms = text.parse::<u32>().ok().map(|hours| u64::from(hours) * HOUR_MS).or_else(|| parse_ms(text));
    ms.map(Duration::from_millis)
        .ok_or_else(|| "expected a duration such as 30m, 24h or 7d (units: s, m, h, d, w)".to_owned())
}

/// Sums one or more integers, each followed by a unit. `None` if the text is malformed or the sum overflows.
fn parse_ms(mut text: &str) -> Option<u64> {
    let mut total_ms = 0_u64;
    loop {
        let (count, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
        let (unit, rest) = rest.split_at(rest.bytes().take_while(u8::is_ascii_alphabetic).count());
        let (_, unit_ms) = UNITS.into_iter().find(|(name, _)| *name == unit)?;
        total_ms = total_ms.checked_add(count.parse::<u64>().ok()?.checked_mul(unit_ms)?)?;
        if rest.is_empty() {
            return Some(total_ms);
        }
        text = rest;
    }
}
