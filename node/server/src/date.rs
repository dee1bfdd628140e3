//! Calendar dates and times in UTC, for pages, commands and messages. Callers pass in the time: this module reads
//! neither the system clock nor the system's time zone.

use symbolon_core::time::Wall;
use time::{Date, Month, OffsetDateTime, PrimitiveDateTime};

/// Why a text is not a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DateError {
    /// The text does not have the form `YYYY-MM-DD`.
    Format,
    /// The calendar has no such day, as with February 30.
    NoSuchDay,
}

/// Converts a timestamp. Later times than the calendar supports become its last moment, in the year 9999.
pub(crate) fn utc(at: Wall) -> OffsetDateTime {
    let time = i64::try_from(at.seconds()).ok().and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok());
    time.unwrap_or(PrimitiveDateTime::MAX.assume_utc())
}

/// Such as `2026-11-06`.
pub(crate) fn iso_date(at: Wall) -> String {
    let (year, month, day) = utc(at).to_calendar_date();
    format!("{year:04}-{:02}-{day:02}", u8::from(month))
}

/// Such as `08:49:37`.
pub(crate) fn time_of_day(at: Wall) -> String {
    let (hour, minute, second) = utc(at).to_hms();
    format!("{hour:02}:{minute:02}:{second:02}")
}

/// Such as `08:49`.
pub(crate) fn hour_and_minute(at: Wall) -> String {
    let time = utc(at);
    format!("{:02}:{:02}", time.hour(), time.minute())
}

/// Such as `Fri, 06 Nov 2026 08:49:37 GMT`. This format also appears in `--json` output, so it must not change.
pub fn date_time(at: Wall) -> String {
    let time = utc(at);
    let (weekday, month) = (time.weekday().to_string(), time.month().to_string());
    format!("{weekday:.3}, {:02} {month:.3} {:04} {} GMT", time.day(), time.year(), time_of_day(at))
}

/// The start of a day in seconds since 1970, negative for earlier days. `None` if the day does not exist.
pub(crate) fn midnight_s(year: i32, month: u8, day: u8) -> Option<i64> {
    let date = Date::from_calendar_date(year, Month::try_from(month).ok()?, day).ok()?;
    Some(date.midnight().assume_utc().unix_timestamp())
}

/// Parses a date such as `2026-11-06` into the start of that day, in seconds since 1970.
pub(crate) fn parse_midnight_s(text: &str) -> Result<i64, DateError> {
    let parts: Vec<&str> = text.splitn(3, '-').collect();
    let is_numeric = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
    match parts[..] {
        [year, month, day] if is_numeric && year.len() == 4 => match (year.parse(), month.parse(), day.parse()) {
            (Ok(year), Ok(month), Ok(day)) => midnight_s(year, month, day).ok_or(DateError::NoSuchDay),
            _ => Err(DateError::Format),
        },
        _ => Err(DateError::Format),
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    #[test]
    fn timestamps_are_formatted_in_utc() {
        for (at_ms, date, minute, full) in [
            (0, "1970-01-01", "00:00", "Thu, 01 Jan 1970 00:00:00 GMT"),
            (784_111_777_999, "1994-11-06", "08:49", "Sun, 06 Nov 1994 08:49:37 GMT"),
            (951_868_799_000, "2000-02-29", "23:59", "Tue, 29 Feb 2000 23:59:59 GMT"),
            (u64::MAX, "9999-12-31", "23:59", "Fri, 31 Dec 9999 23:59:59 GMT"),
        ] {
            let at = Wall(at_ms);
            assert_eq!([iso_date(at), hour_and_minute(at), date_time(at)], [date, minute, full]);
        }
    }

    #[test]
    fn every_day_of_four_years_round_trips_and_prints_like_an_http_date() {
        for day in 20_000..21_461 {
            let at = Wall(day * 86_400_000 + day * 1000);
            assert_eq!(parse_midnight_s(&iso_date(at)), Ok(day as i64 * 86_400));
            assert_eq!(date_time(at), httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_millis(at.0)));
        }
    }

    #[test]
    fn parsing_distinguishes_malformed_text_from_nonexistent_days() {
        for (text, expected) in [
            ("1969-12-31", Ok(-86_400)),
            ("1970-1-2", Ok(86_400)),
            ("2026-02-29", Err(DateError::NoSuchDay)),
            ("2026-13-01", Err(DateError::NoSuchDay)),
            ("2026-01-00", Err(DateError::NoSuchDay)),
            ("", Err(DateError::Format)),
            ("yesterday", Err(DateError::Format)),
            ("26-01-01", Err(DateError::Format)),
            ("2026-01", Err(DateError::Format)),
            ("2026-+1-01", Err(DateError::Format)),
            ("2026-01-01-01", Err(DateError::Format)),
            ("2026-01-01T00:00", Err(DateError::Format)),
        ] {
            assert_eq!(parse_midnight_s(text), expected, "{text}");
        }
    }
}
