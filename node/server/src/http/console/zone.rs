//! The time zone of whoever reads a page. A script of the pages keeps it in a cookie; without one it is UTC.

use hyper::HeaderMap;
use symbolon_core::time::Wall;

use crate::date::{self, DateError};
use crate::http::login::session::cookie;

/// The cookie in which the script stores the reader's offset, in minutes ahead of UTC.
const COOKIE: &str = "symbolon_zone";
const MINUTE_MS: i64 = 60_000;
const DAY_MS: u64 = 86_400_000;
/// The zones that are farthest behind UTC and ahead of it.
const MINUTES: std::ops::RangeInclusive<i64> = -12 * 60..=14 * 60;

/// How many minutes a clock is ahead of UTC.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Zone(i64);

impl Zone {
    pub(super) fn of(headers: &HeaderMap) -> Zone {
        let minutes = cookie(headers, COOKIE).and_then(|value| value.parse().ok());
        Zone(minutes.filter(|minutes| MINUTES.contains(minutes)).unwrap_or_default())
    }

    /// As the cookie has it.
    pub(super) fn minutes(self) -> i64 {
        self.0
    }

    /// Such as `UTC+1` or `UTC−3:30`.
    pub(super) fn name(self) -> String {
        let (sign, minutes) = (if self.0 < 0 { '−' } else { '+' }, self.0.abs());
        match (minutes / 60, minutes % 60) {
            (0, 0) => "UTC".to_owned(),
            (hours, 0) => format!("UTC{sign}{hours}"),
            (hours, minutes) => format!("UTC{sign}{hours}:{minutes:02}"),
        }
    }

    /// Shifts a timestamp so that formatting it as UTC gives the reader's local time.
    pub(super) fn shown(self, at: Wall) -> Wall {
        Wall(at.0.saturating_add_signed(self.0 * MINUTE_MS))
    }

    /// The number of a day.
    pub(super) fn day_of(self, at: Wall) -> u64 {
        self.shown(at).0 / DAY_MS
    }

    /// A day as browsers write it: `2026-12-17`.
    pub(super) fn date(self, at: Wall) -> String {
        date::iso_date(self.shown(at))
    }

    /// The start of the day that a browser's date input names. Days before 1970 start at 0.
    pub(super) fn beginning_of(self, date: &str) -> Result<Wall, DateError> {
        let start_ms = date::parse_midnight_s(date)? * 1000 - self.0 * MINUTE_MS;
        Ok(Wall(start_ms.try_into().unwrap_or(0)))
    }
}
