//! Numeric helpers for reports: quantiles, thousands separators and milliseconds.

pub(crate) const MINUTE_S: u64 = 60;
pub(crate) const HOUR_S: u64 = 60 * MINUTE_S;
pub(crate) const DAY_S: u64 = 24 * HOUR_S;

use std::time::Duration;

/// The value that this share of a sorted list does not exceed, by the nearest-rank method; `None` for an empty list.
pub(crate) fn quantile<T: Copy>(sorted: &[T], share: f64) -> Option<T> {
    let rank = (share * sorted.len() as f64).ceil() as usize;
    sorted.get(rank.max(1) - 1).or(sorted.last()).copied()
}

/// A number with commas between its thousands, as in `12,345`.
pub(crate) fn format_thousands(number: u64) -> String {
    indicatif::HumanCount(number).to_string()
}

/// A duration in milliseconds, exact to the microsecond.
pub(crate) fn milliseconds(elapsed: Duration) -> f64 {
    elapsed.as_micros() as f64 / 1000.0
}
