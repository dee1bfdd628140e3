//! The fault profile of a run: network faults, disk latency and clock errors. Rates are in thousandths.

use serde::{Deserialize, Serialize};

use super::{ClockShift, Span};

/// Faults of the network and the speed of disks during the fault phase of a run. Latencies stay the same after that
/// phase. Values that are left out default to those of a healthy network and disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct FaultProfile {
    /// The time that an ordinary message takes in one direction.
    #[serde(skip_serializing_if = "is_default_latency")]
    pub latency: DurationRange,
    #[serde(skip_serializing_if = "super::is_default")]
    pub slow: SlowMessages,
    #[serde(skip_serializing_if = "super::is_default")]
    pub lost_requests: u64,
    #[serde(skip_serializing_if = "super::is_default")]
    pub lost_replies: u64,
    /// The rate of losses that the sender gets no error for, as on a half-open link.
    #[serde(skip_serializing_if = "super::is_default")]
    pub silent: u64,
    #[serde(skip_serializing_if = "super::is_default")]
    pub twice: u64,
    /// The rate of messages that arrive with a flipped bit.
    #[serde(skip_serializing_if = "super::is_default")]
    pub corrupt: u64,
    /// The rate of messages that arrive without their end.
    #[serde(skip_serializing_if = "super::is_default")]
    pub truncated: u64,
    /// The bandwidth of each link in KiB per second. 0 means no limit.
    #[serde(skip_serializing_if = "super::is_default")]
    pub bandwidth: u64,
    #[serde(skip_serializing_if = "is_default_commit")]
    pub commit: DurationRange,
}

/// A range of times that includes both ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DurationRange {
    pub min: Span,
    pub max: Span,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SlowMessages {
    /// The rate of slow messages, in thousandths.
    pub permille: u64,
    /// The longest extra delay of a slow message.
    pub up_to: Span,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ClockError {
    #[serde(skip_serializing_if = "super::is_default")]
    pub offset: ClockShift,
    /// The drift in parts per million. It is positive if the clock is too fast.
    #[serde(skip_serializing_if = "super::is_default")]
    pub ppm: i64,
}

/// The latency of a local network.
const DEFAULT_LATENCY: DurationRange = DurationRange { min: Span::from_ms(1), max: Span::from_ms(5) };
/// The time of a commit on a good disk.
const DEFAULT_COMMIT: DurationRange = DurationRange { min: Span::from_ms(1), max: Span::from_ms(2) };

fn is_default_latency(range: &DurationRange) -> bool {
    *range == DEFAULT_LATENCY
}

fn is_default_commit(range: &DurationRange) -> bool {
    *range == DEFAULT_COMMIT
}

impl Default for FaultProfile {
    fn default() -> FaultProfile {
        FaultProfile {
            latency: DEFAULT_LATENCY,
            slow: SlowMessages::default(),
            lost_requests: 0,
            lost_replies: 0,
            silent: 0,
            twice: 0,
            corrupt: 0,
            truncated: 0,
            bandwidth: 0,
            commit: DEFAULT_COMMIT,
        }
    }
}

impl FaultProfile {
    /// Whether the network and the disks have their default speed, and no random faults.
    pub(crate) fn is_healthy(&self) -> bool {
        FaultProfile { silent: 0, ..*self } == FaultProfile::default()
    }

    /// The first mistake in these values, if there is one, after the dotted path of its key.
    pub(crate) fn validation_error(&self) -> Option<(String, String)> {
        let rates = [
            ("slow.permille", self.slow.permille),
            ("lost-requests", self.lost_requests),
            ("lost-replies", self.lost_replies),
            ("silent", self.silent),
            ("twice", self.twice),
            ("corrupt", self.corrupt),
            ("truncated", self.truncated),
        ];
        if let Some((name, rate)) = rates.into_iter().find(|(_, rate)| *rate > 1000) {
            return Some((
                format!("faults.{name}"),
                format!("`{name}` is a rate in thousandths and must be between 0 and 1000, not {rate}"),
            ));
        }
        let ranges = [("latency", self.latency), ("commit", self.commit)];
        let (name, range) = ranges.into_iter().find(|(_, range)| range.min > range.max)?;
        Some((format!("faults.{name}"), format!("`{name}`: min {} is greater than max {}", range.min, range.max)))
    }

    /// A short human-readable description.
    pub fn describe(&self) -> String {
        let mut parts = vec![format!("latency {}–{}", self.latency.min, self.latency.max)];
        let mut rate = |rate: u64, label: &str| {
            if rate > 0 {
                parts.push(format!("{}.{} % {label}", rate / 10, rate % 10));
            }
        };
        rate(self.slow.permille, &format!("delayed by up to {}", self.slow.up_to));
        rate(self.lost_requests, "of requests lost");
        rate(self.lost_replies, "of replies lost");
        rate(self.silent, "of losses not reported to the sender");
        rate(self.twice, "duplicated");
        rate(self.corrupt, "corrupted");
        rate(self.truncated, "truncated");
        if self.bandwidth > 0 {
            parts.push(format!("{} KiB/s per link", self.bandwidth));
        }
        parts.push(format!("commits {}–{}", self.commit.min, self.commit.max));
        parts.join(", ")
    }
}
