//! Parses durations and times in command-line arguments, such as `50ms`, `1h30m` or `2026-11-06`.

use std::sync::LazyLock;
use std::time::Duration;

use time::format_description::well_known::Iso8601;
use time::{Date, OffsetDateTime, PrimitiveDateTime};

use super::connection::now;

const HOUR_MS: u64 = 3_600_000;
const WEEK_MS: u64 = 7 * 24 * HOUR_MS;
const UNITS: [(&str, u64); 6] =
    [("ms", 1), ("s", 1000), ("m", 60_000), ("h", HOUR_MS), ("d", 24 * HOUR_MS), ("w", WEEK_MS)];
const DAY_S: u64 = 24 * 3600;

/// The time from which all ages are measured, in Unix seconds. It is read once, so that a date converts to an age and
/// back without loss.
static START_S: LazyLock<u64> = LazyLock::new(|| now().seconds());

/// Parses a timeout or an interval of `symbolon check`: more than zero, and at most one week.
pub(super) fn parse(text: &str) -> Result<Duration, String> {
    let ms = parse_ms(text).filter(|ms| (1..=WEEK_MS).contains(ms));
    ms.map(Duration::from_millis).ok_or_else(|| "expected a duration from 1ms to 7d, such as 60s or 5m".to_owned())
}

/// Parses the lifetime of a credential. The node checks its range.
pub(super) fn parse_lifetime(text: &str) -> Result<Duration, String> {
    let problem = || "expected a duration such as 12h or 7d (units: s, m, h, d, w)".to_owned();
    parse_ms(text).map(Duration::from_millis).ok_or_else(problem)
}

/// Parses the value of `--since` as an age. A date means the start of that day.
pub(super) fn parse_since(text: &str) -> Result<Duration, String> {
    if let Some(age) = parse_age(text) {
        return Ok(age);
    }
    let age_s = START_S.checked_sub(parse_time_s(text, 0)?);
    age_s.map(Duration::from_secs).ok_or_else(|| "this time is in the future; times are in UTC".to_owned())
}

/// Parses the value of `--until` as Unix seconds. A date means the end of that day.
pub(super) fn parse_until_s(text: &str) -> Result<u64, String> {
    parse_age(text).map_or_else(|| parse_time_s(text, DAY_S), |age| Ok(unix_time_ago_s(age)))
}

/// Parses a future time as Unix seconds. A duration starts now, and a date means the end of that day.
pub(super) fn parse_deadline_s(text: &str) -> Result<u64, String> {
    parse_ms(text).map_or_else(|| parse_time_s(text, DAY_S), |ms| Ok(*START_S + ms.div_ceil(1000)))
}

/// The time that has this age, in Unix seconds.
pub(super) fn unix_time_ago_s(age: Duration) -> u64 {
    START_S.saturating_sub(age.as_secs())
}

/// Parses a duration. A number without a unit means hours.
fn parse_age(text: &str) -> Option<Duration> {
    let ms = text.parse::<u32>().ok().map(|hours| u64::from(hours) * HOUR_MS).or_else(|| parse_ms(text));
    ms.map(Duration::from_millis)
}

/// Parses an ISO 8601 date or time as Unix seconds, in UTC unless it has an offset. A date without a time means
/// `time_of_day_s` after its midnight.
fn parse_time_s(text: &str, time_of_day_s: u64) -> Result<u64, String> {
    let (text, format) = (text.replacen(' ', "T", 1), &Iso8601::DEFAULT);
    let seconds = |time: OffsetDateTime| u64::try_from(time.unix_timestamp()).unwrap_or(0);
    let parsed = match text.contains('T') {
        true => OffsetDateTime::parse(&text, format)
            .or_else(|_| PrimitiveDateTime::parse(&text, format).map(PrimitiveDateTime::assume_utc))
            .map(seconds),
        false => Date::parse(&text, format).map(|date| seconds(date.midnight().assume_utc()) + time_of_day_s),
    };
    parsed.map_err(|_| {
        "expected a duration such as 30m, 24h or 7d (units: s, m, h, d, w), a date such as 2026-11-06, or a time such \
         as 2026-11-06T08:30"
            .to_owned()
    })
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
