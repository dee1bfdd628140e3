//! A histogram of times. The result does not depend on the order in which times are added or histograms merged.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Times below this are kept exactly. Longer ones are rounded up to three digits, so that a histogram stays small.
const EXACT_BELOW_MS: u64 = 1000;

/// How often each time was measured, by milliseconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<(u64, u64)>", into = "Vec<(u64, u64)>")]
pub struct Histogram(BTreeMap<u64, u64>);

impl Histogram {
    /// The histogram of a single time.
    pub fn from_sample(ms: u64) -> Histogram {
        let mut step = 1;
        while ms / step >= EXACT_BELOW_MS {
            step *= 10;
        }
        Histogram([(ms.div_ceil(step).saturating_mul(step), 1)].into())
    }

    /// Adds all times of another histogram.
    pub fn merge(&mut self, other: &Histogram) {
        for (ms, times) in &other.0 {
            *self.0.entry(*ms).or_default() += times;
        }
    }

    /// The times that are greater than 0.
    pub(crate) fn without_zeros(&self) -> Histogram {
        Histogram(self.0.range(1..).map(|(ms, times)| (*ms, *times)).collect())
    }

    /// The number of times that were added.
    pub fn count(&self) -> u64 {
        self.0.values().sum()
    }

    /// A quantile: the shortest time that `share` thousandths of all times do not exceed. `None` if no time was added.
    pub fn quantile(&self, share: u64) -> Option<u64> {
        let rank = (u128::from(self.count()) * u128::from(share)).div_ceil(1000).max(1);
        let mut cumulative = 0;
        self.0.iter().find_map(|(ms, times)| {
            cumulative += u128::from(*times);
            (cumulative >= rank).then_some(*ms)
        })
    }
}

impl From<Vec<(u64, u64)>> for Histogram {
    fn from(pairs: Vec<(u64, u64)>) -> Histogram {
        let mut histogram = Histogram::default();
        pairs.into_iter().for_each(|pair| histogram.merge(&Histogram([pair].into())));
        histogram
    }
}

impl From<Histogram> for Vec<(u64, u64)> {
    fn from(histogram: Histogram) -> Vec<(u64, u64)> {
        histogram.0.into_iter().collect()
    }
}
