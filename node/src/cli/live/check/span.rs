//! Lengths of time as people type them, such as `60s` or `50ms`.

use std::time::Duration;

const UNITS: [(&str, u64); 4] = [("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000)];
/// The longest accepted duration: one week.
const MOST_MS: u64 = 7 * 24 * 3_600_000;

/// Reads a length of time.
pub(super) fn parse(text: &str) -> Result<Duration, String> {
    let (count, unit) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    let unit_ms = UNITS.into_iter().find(|(name, _)| *name == unit).map(|(_, unit_ms)| unit_ms);
    let ms = count.parse::<u64>().ok().zip(unit_ms).and_then(|(count, unit_ms)| count.checked_mul(unit_ms));
    let ms = ms.filter(|ms| (1..=MOST_MS).contains(ms));
    ms.map(Duration::from_millis).ok_or_else(|| "write a time such as 50ms, 60s or 5m, a week at most".to_owned())
}
