//! Seed ranges, and their division into shards for several machines. The shards of a range are disjoint and together
//! cover it.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A range of seeds, written `A..B`. It includes A but not B, and is never empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Seeds {
    /// The first seed, A.
    pub first: u64,
    /// The end of the range, B, which is not part of it.
    pub end: u64,
}

/// One of N shards, written `I/N` and counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Shard {
    /// The number of this shard, I, from 1 to N.
    pub number: u64,
    /// The number of shards, N.
    pub of: u64,
}

impl Seeds {
    /// The number of seeds.
    pub fn count(self) -> u64 {
        self.end - self.first
    }

    /// Whether the two ranges have a seed in common.
    pub(super) fn overlaps(self, other: Seeds) -> bool {
        self.first < other.end && other.first < self.end
    }

    /// Formats several ranges as a list with commas.
    pub(super) fn format_list(all: &[Seeds]) -> String {
        all.iter().map(Seeds::to_string).collect::<Vec<_>>().join(", ")
    }
}

impl Shard {
    /// The shard `1/1`, which contains all seeds.
    pub const WHOLE: Shard = Shard { number: 1, of: 1 };

    /// The seed at this index of the shard. Shard I contains every N-th seed of the range, starting with the I-th.
    pub fn seed(self, seeds: Seeds, index: u64) -> Option<u64> {
        let offset = index.checked_mul(self.of)?.checked_add(self.number - 1)?;
        seeds.first.checked_add(offset).filter(|seed| *seed < seeds.end)
    }

    /// The number of seeds in the shard.
    pub fn count(self, seeds: Seeds) -> u64 {
        seeds.count().saturating_sub(self.number - 1).div_ceil(self.of)
    }
}

impl FromStr for Seeds {
    type Err = String;

    fn from_str(text: &str) -> Result<Seeds, String> {
        let range = "expected a seed range A..B (excluding B), such as 0..1000";
        let (first, end) = text.split_once("..").ok_or_else(|| format!("{text:?} has no `..`: {range}"))?;
        let seed =
            |part: &str| part.parse().map_err(|_| format!("{part:?} is not an unsigned 64-bit integer: {range}"));
        let (first, end) = (seed(first)?, seed(end)?);
        if first < end { Ok(Seeds { first, end }) } else { Err(format!("{text:?} is empty: {range}")) }
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let shard = text.split_once('/').and_then(|(number, of)| Some((number.parse().ok()?, of.parse().ok()?)));
        match shard {
            Some((number, of)) if (1..=of).contains(&number) => Ok(Shard { number, of }),
            _ => Err(format!("{text:?} is not a valid shard: expected I/N with I between 1 and N, such as 1/4")),
        }
    }
}

impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{}", self.first, self.end)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.of)
    }
}

impl TryFrom<String> for Seeds {
    type Error = String;

    fn try_from(text: String) -> Result<Seeds, String> {
        text.parse()
    }
}

impl TryFrom<String> for Shard {
    type Error = String;

    fn try_from(text: String) -> Result<Shard, String> {
        text.parse()
    }
}

impl From<Seeds> for String {
    fn from(seeds: Seeds) -> String {
        seeds.to_string()
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> String {
        shard.to_string()
    }
}
