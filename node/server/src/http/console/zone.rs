//! The time zone of whoever reads a page. A script of the pages keeps it in a cookie; without one it is UTC.

use std::time::{Duration, UNIX_EPOCH};

use hyper::HeaderMap;
use symbolon_core::time::Wall;

use crate::http::login::session::cookie;

/// The cookie in which the script stores the reader's offset, in minutes ahead of UTC.
const COOKIE: &str = "symbolon_zone";
const MINUTE_MS: i64 = 60_000;
const DAY_MS: u64 = 86_400_000;
/// The zones that are farthest behind UTC and ahead of it.
const MINUTES: std::ops::RangeInclusive<i64> = -12 * 60..=14 * 60;
const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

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
        let date = httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_millis(self.shown(at).0));
        let mut parts = date.split(' ').skip(1);
        let mut part = || parts.next().unwrap_or_default();
        let (day, month, year) = (part(), part(), part());
        let month = MONTHS.iter().position(|name| *name == month).unwrap_or_default() + 1;
        format!("{year}-{month:02}-{day}")
    }

    /// The start of the day that a browser's date input names.
    pub(super) fn beginning_of(self, date: &str) -> Option<Wall> {
        let mut parts = date.splitn(3, '-').map(|part| part.parse::<usize>().ok());
        let (year, month, day) = (parts.next()??, parts.next()??, parts.next()??);
        // This form takes any weekday.
        let date = format!("Thu, {day:02} {} {year:04} 00:00:00 GMT", MONTHS.get(month.checked_sub(1)?)?);
        let since = httpdate::parse_http_date(&date).ok()?.duration_since(UNIX_EPOCH).ok()?;
        Some(Wall((since.as_millis() as u64).saturating_add_signed(-self.0 * MINUTE_MS)))
    }
}
