//! Calendar dates, times and time zones, for pages, commands and messages. Callers pass in the time, and the zone
//! rules are compiled in: this module reads neither the system clock nor any file.

use std::ops::RangeInclusive;

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};
use symbolon_core::time::Wall;
use time::{Date, Month, OffsetDateTime, PrimitiveDateTime};

const DAY_S: i64 = 86_400;
/// The UTC offsets that are in use, in minutes.
const UTC_OFFSET_MINUTES: RangeInclusive<i32> = -12 * 60..=14 * 60;
/// The maximum length of a zone name that is looked up. IANA names are about half as long.
const MAX_ZONE_NAME_BYTES: usize = 64;

/// Why a text is not a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateError {
    /// The text does not have the form `YYYY-MM-DD`.
    Format,
    /// The calendar has no such day, as with February 30.
    NoSuchDay,
}

/// Converts a timestamp. Later times than the calendar supports become its last moment, in the year 9999.
pub fn to_utc(at: Wall) -> OffsetDateTime {
    let time = i64::try_from(at.seconds()).ok().and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok());
    time.unwrap_or(PrimitiveDateTime::MAX.assume_utc())
}

/// Formats the UTC date, such as `2026-11-06`.
pub fn iso_date(at: Wall) -> String {
    let (year, month, day) = to_utc(at).to_calendar_date();
    format!("{year:04}-{:02}-{day:02}", u8::from(month))
}

/// Formats the UTC time with seconds, such as `08:49:37`.
pub fn time_of_day(at: Wall) -> String {
    let (hour, minute, second) = to_utc(at).to_hms();
    format!("{hour:02}:{minute:02}:{second:02}")
}

/// Formats the UTC time without seconds, such as `08:49`.
pub fn hour_and_minute(at: Wall) -> String {
    let time = to_utc(at);
    format!("{:02}:{:02}", time.hour(), time.minute())
}

/// Such as `Fri, 06 Nov 2026 08:49:37 GMT`. This format also appears in `--json` output, so it must not change.
pub fn date_time(at: Wall) -> String {
    let time = to_utc(at);
    let (weekday, month) = (time.weekday().to_string(), time.month().to_string());
    format!("{weekday:.3}, {:02} {month:.3} {:04} {} GMT", time.day(), time.year(), time_of_day(at))
}

/// The start of a day in seconds since 1970, negative for earlier days. `None` if the day does not exist.
pub(crate) fn midnight_s(year: i32, month: u8, day: u8) -> Option<i64> {
    let date = Date::from_calendar_date(year, Month::try_from(month).ok()?, day).ok()?;
    Some(date.midnight().assume_utc().unix_timestamp())
}

/// Parses a date such as `2026-11-06` into the start of that day, in seconds since 1970.
pub fn parse_midnight_s(text: &str) -> Result<i64, DateError> {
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

/// An IANA time zone or a fixed UTC offset. The default is UTC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone(TimeZone);

impl Default for Zone {
    fn default() -> Zone {
        Zone(TimeZone::UTC)
    }
}

impl Zone {
    /// Looks up an IANA name such as `Europe/Berlin`. `None` if this build does not know it.
    pub fn from_name(name: &str) -> Option<Zone> {
        let zone = (name.len() <= MAX_ZONE_NAME_BYTES).then(|| TimeZoneDatabase::bundled().get(name).ok())??;
        (!zone.is_unknown()).then_some(Zone(zone))
    }

    /// A zone that is always this many minutes ahead of UTC. `None` if no place has such an offset.
    pub fn fixed_offset(minutes: i32) -> Option<Zone> {
        let offset = UTC_OFFSET_MINUTES.contains(&minutes).then(|| Offset::from_seconds(minutes * 60).ok())??;
        Some(Zone(TimeZone::fixed(offset)))
    }

    /// The IANA name, or the offset of a fixed zone.
    pub fn name(&self) -> String {
        self.0.iana_name().map_or_else(|| self.offset_name(Wall(0)), str::to_owned)
    }

    /// The offset at this time, such as `UTC`, `UTC+1` or `UTC−3:30`.
    pub fn offset_name(&self, at: Wall) -> String {
        let minutes = self.offset_s(at) / 60;
        let (sign, minutes) = (if minutes < 0 { '−' } else { '+' }, minutes.abs());
        match (minutes / 60, minutes % 60) {
            (0, 0) => "UTC".to_owned(),
            (hours, 0) => format!("UTC{sign}{hours}"),
            (hours, minutes) => format!("UTC{sign}{hours}:{minutes:02}"),
        }
    }

    /// Shifts a timestamp so that formatting it as UTC gives the local date and time.
    pub fn to_local(&self, at: Wall) -> Wall {
        Wall(at.0.saturating_add_signed(self.offset_s(at) * 1000))
    }

    /// Whether the local time of this timestamp occurs twice, because clocks were set back.
    pub fn is_ambiguous_time(&self, at: Wall) -> bool {
        self.0.to_ambiguous_timestamp(self.0.to_datetime(to_timestamp(at))).is_ambiguous()
    }

    /// The first and last millisecond of a local day such as `2026-12-17`, in Unix time. The day lasts 23 to 25 hours,
    /// and starts after 00:00 where clocks skip midnight.
    pub fn day_ms(&self, date: &str) -> Result<RangeInclusive<i64>, DateError> {
        let start_ms = |midnight_s: i64| {
            let midnight = Timestamp::from_second(midnight_s).map(|midnight| TimeZone::UTC.to_datetime(midnight));
            // Only the last days of the year 9999 are out of range.
            midnight.and_then(|local| self.0.to_timestamp(local)).unwrap_or(Timestamp::MAX).as_millisecond()
        };
        let midnight_s = parse_midnight_s(date)?;
        Ok(start_ms(midnight_s)..=start_ms(midnight_s + DAY_S) - 1)
    }

    /// Parses a local time such as `2026-12-17T17:00`. A repeated time means its first occurrence.
    pub fn parse_local(&self, text: &str) -> Option<Wall> {
        let local = jiff::civil::DateTime::strptime("%Y-%m-%dT%H:%M", text).ok()?;
        u64::try_from(self.0.to_timestamp(local).ok()?.as_millisecond()).ok().map(Wall)
    }

    /// Formats a time as [`Zone::parse_local`] reads it.
    pub fn format_local(&self, at: Wall) -> String {
        format!("{}T{}", iso_date(self.to_local(at)), hour_and_minute(self.to_local(at)))
    }

    fn offset_s(&self, at: Wall) -> i64 {
        self.0.to_offset(to_timestamp(at)).seconds().into()
    }
}

fn to_timestamp(at: Wall) -> Timestamp {
    let seconds = i64::try_from(at.seconds()).ok();
    seconds.and_then(|seconds| Timestamp::from_second(seconds).ok()).unwrap_or(Timestamp::MAX)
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

    fn at(text: &str) -> Wall {
        Wall(text.parse::<Timestamp>().unwrap().as_millisecond() as u64)
    }

    #[test]
    fn local_times_use_the_offset_that_applied_at_the_time() {
        for (zone, utc, local, offset, is_repeated) in [
            ("Europe/Berlin", "2026-03-29T00:59:59Z", "2026-03-29 01:59:59", "UTC+1", false),
            ("Europe/Berlin", "2026-03-29T01:00:00Z", "2026-03-29 03:00:00", "UTC+2", false),
            ("Europe/Berlin", "2026-10-24T23:59:59Z", "2026-10-25 01:59:59", "UTC+2", false),
            ("Europe/Berlin", "2026-10-25T00:30:00Z", "2026-10-25 02:30:00", "UTC+2", true),
            ("Europe/Berlin", "2026-10-25T01:30:00Z", "2026-10-25 02:30:00", "UTC+1", true),
            ("Europe/Berlin", "2026-10-25T02:00:00Z", "2026-10-25 03:00:00", "UTC+1", false),
            ("Europe/Berlin", "2050-07-01T22:00:00Z", "2050-07-02 00:00:00", "UTC+2", false),
            ("America/St_Johns", "2025-01-01T03:00:00Z", "2024-12-31 23:30:00", "UTC−3:30", false),
            ("America/St_Johns", "2025-07-01T03:00:00Z", "2025-07-01 00:30:00", "UTC−2:30", false),
            ("Asia/Kolkata", "2026-06-30T18:30:00Z", "2026-07-01 00:00:00", "UTC+5:30", false),
            // Chromium reports this former name.
            ("Asia/Calcutta", "2026-06-30T18:29:59Z", "2026-06-30 23:59:59", "UTC+5:30", false),
            ("UTC", "2026-10-25T00:30:00Z", "2026-10-25 00:30:00", "UTC", false),
        ] {
            let (zone, at) = (Zone::from_name(zone).unwrap(), at(utc));
            let shown = format!("{} {}", iso_date(zone.to_local(at)), time_of_day(zone.to_local(at)));
            assert_eq!(
                (&*shown, &*zone.offset_name(at), zone.is_ambiguous_time(at)),
                (local, offset, is_repeated),
                "{utc}"
            );
        }
    }

    #[test]
    fn local_days_are_shorter_or_longer_when_clocks_change() {
        for (zone, date, start, minutes) in [
            ("Europe/Berlin", "2026-03-28", "2026-03-27T23:00:00Z", 24 * 60),
            ("Europe/Berlin", "2026-03-29", "2026-03-28T23:00:00Z", 23 * 60),
            ("Europe/Berlin", "2026-10-25", "2026-10-24T22:00:00Z", 25 * 60),
            ("Asia/Kolkata", "2026-03-29", "2026-03-28T18:30:00Z", 24 * 60),
            ("Australia/Lord_Howe", "2025-10-05", "2025-10-04T13:30:00Z", 23 * 60 + 30),
            // Cuba skips midnight in spring, and repeats it in fall.
            ("America/Havana", "2025-03-09", "2025-03-09T05:00:00Z", 23 * 60),
            ("America/Havana", "2025-11-02", "2025-11-02T04:00:00Z", 25 * 60),
        ] {
            let start_ms = at(start).0 as i64;
            let expected = start_ms..=start_ms + minutes * 60_000 - 1;
            assert_eq!(Zone::from_name(zone).unwrap().day_ms(date), Ok(expected), "{zone} {date}");
        }
    }

    #[test]
    fn the_ends_of_the_calendar_are_valid_in_every_zone() {
        for zone in
            [Zone::fixed_offset(-720), Zone::fixed_offset(840), Zone::from_name("Europe/Berlin")].map(Option::unwrap)
        {
            assert!(*zone.day_ms("0000-01-01").unwrap().end() < 0);
            assert!(*zone.day_ms("9999-12-31").unwrap().end() > at("9999-01-01T00:00:00Z").0 as i64);
            assert_eq!(iso_date(zone.to_local(Wall(u64::MAX))), "9999-12-31");
        }
    }

    #[test]
    fn unknown_names_and_unused_offsets_are_rejected() {
        for name in ["", "Mars/Olympus_Mons", "Etc/Unknown", "../etc/localtime", "+01:00", &"a".repeat(65)] {
            assert_eq!(Zone::from_name(name), None, "{name}");
        }
        for minutes in [-721, 841, i32::MAX] {
            assert_eq!(Zone::fixed_offset(minutes), None, "{minutes}");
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
