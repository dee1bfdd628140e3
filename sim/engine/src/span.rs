//! Time values in plans: durations such as `250ms`, `35s` or `2m`, and clock offsets such as `+1h`.

use std::fmt;
use std::time::Duration;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A length of time, in whole milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span(pub Duration);

/// A shift of a clock in milliseconds. A positive shift moves the clock forward.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockShift(pub i64);

const UNITS: [(&str, u64); 5] = [("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000), ("d", 24 * 3_600_000)];

/// The longest span, 400 days.
const MAX_SPAN_MS: u64 = 400 * 24 * 3_600_000;

impl Span {
    /// A span of this many milliseconds.
    pub const fn from_ms(ms: u64) -> Span {
        Span(Duration::from_millis(ms))
    }

    /// Parses a span of at most 400 days.
    pub fn parse(text: &str) -> Option<Span> {
        let digits = text.bytes().take_while(u8::is_ascii_digit).count();
        let (count, unit) = text.split_at(digits);
        let (_, unit_ms) = UNITS.into_iter().find(|(name, _)| *name == unit.trim_start())?;
        let ms = count.parse::<u64>().ok()?.checked_mul(unit_ms)?;
        (ms <= MAX_SPAN_MS).then(|| Span::from_ms(ms))
    }

    /// This span, or 400 days if it is longer.
    pub(crate) fn clamp_to_max(self) -> Span {
        self.min(Span::from_ms(MAX_SPAN_MS))
    }

    /// The length in milliseconds.
    pub fn ms(self) -> u64 {
        self.0.as_millis() as u64
    }
}

impl ClockShift {
    /// Parses a shift, which begins with `+` or `-`.
    pub fn parse(text: &str) -> Option<ClockShift> {
        match text.split_at_checked(1)? {
            ("+", span) => Some(ClockShift(Span::parse(span)?.ms() as i64)),
            ("-", span) => Some(ClockShift(-(Span::parse(span)?.ms() as i64))),
            _ => None,
        }
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = self.ms();
        let (unit, unit_ms) =
            UNITS.into_iter().rev().find(|(_, unit_ms)| ms != 0 && ms.is_multiple_of(*unit_ms)).unwrap_or(("ms", 1));
        write!(f, "{}{unit}", ms / unit_ms)
    }
}

impl fmt::Display for ClockShift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { '-' } else { '+' };
        write!(f, "{sign}{}", Span::from_ms(self.0.unsigned_abs()))
    }
}

/// Reads a string. The field describes the expected form, for the error about a value of another type.
struct StringVisitor(&'static str);

impl Visitor<'_> for StringVisitor {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }
}

impl Serialize for Span {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Span, D::Error> {
        let text =
            deserializer.deserialize_str(StringVisitor("a duration in quotes, such as \"2s\" or \"250ms\""))?;
        Span::parse(&text).ok_or_else(|| {
            D::Error::custom(format!(
                "`{text}` is not a time span: expected a whole number followed by ms, s, m, h or d, \
                 such as \"2s\" or \"1500ms\" (at most 400d)"
            ))
        })
    }
}

impl Serialize for ClockShift {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for ClockShift {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ClockShift, D::Error> {
        let text =
            deserializer.deserialize_str(StringVisitor("a clock offset in quotes, such as \"+1h\" or \"-2s\""))?;
        ClockShift::parse(&text).ok_or_else(|| {
            D::Error::custom(format!(
                "`{text}` is not a valid clock offset: expected + or -, a number and a unit, such as \"+1h\""
            ))
        })
    }
}
