//! The mean costs of a plan, their file format, and the tolerance within which two measurements agree.

use std::collections::BTreeMap;
use std::fmt;

use serde::Deserialize;

use super::meter::{Costs, Figure};
use crate::numbers::format_thousands;

/// A mean may move by this many standard errors, because any change of the protocol also changes the random latencies
/// and timers that a seed draws.
const STANDARD_ERRORS: f64 = 3.0;

/// A figure over several seeds.
#[derive(Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
struct Estimate {
    mean: u64,
    /// The standard error of the mean.
    error: u64,
}

impl Estimate {
    /// Requires at least two samples.
    fn from_samples(samples: &[f64]) -> Estimate {
        let count = samples.len() as f64;
        let mean = samples.iter().sum::<f64>() / count;
        let variance = samples.iter().map(|sample| (sample - mean).powi(2)).sum::<f64>() / (count - 1.0);
        Estimate { mean: mean.round() as u64, error: (variance / count).sqrt().round() as u64 }
    }
}

/// The figures of one plan in one mode.
#[derive(Deserialize)]
pub(super) struct Baseline(BTreeMap<Figure, Estimate>);

impl Baseline {
    pub(super) fn from_runs(runs: &[Costs]) -> Baseline {
        let estimates = Figure::ALL.map(|figure| {
            let samples: Vec<f64> = runs.iter().map(|costs| costs.get(figure) as f64).collect();
            (figure, Estimate::from_samples(&samples))
        });
        Baseline(estimates.into())
    }

    pub(super) fn to_toml(&self) -> String {
        let mut text = String::from("# Written by `make costs UPDATE=1`.\n");
        for (figure, Estimate { mean, error }) in &self.0 {
            text += &format!("{} = {{ mean = {mean}, error = {error} }}\n", figure.name());
        }
        text
    }

    /// Pairs each measured figure with this baseline's. Fails if the baseline lacks one.
    pub(super) fn compare(&self, measured: &Baseline) -> Result<Vec<Comparison>, String> {
        let compare = |(&figure, &measured): (&Figure, &Estimate)| {
            let baseline = *self.0.get(&figure).ok_or_else(|| format!("`{}` is missing", figure.name()))?;
            Ok(Comparison { figure, baseline, measured })
        };
        measured.0.iter().map(compare).collect()
    }
}

pub(super) struct Comparison {
    figure: Figure,
    baseline: Estimate,
    measured: Estimate,
}

impl Comparison {
    /// The largest accepted difference, in either direction. A lower cost fails too: the baseline must follow an
    /// improvement, and fewer rounds or alarms may mean that work is omitted.
    fn tolerance(&self) -> u64 {
        // A further field makes messages somewhat larger, and is no regression. The minimum is for figures near zero.
        let (share, minimum) = match self.figure {
            Figure::Rounds | Figure::Commits => (0.1, 2.0),
            Figure::Bytes => (0.25, 0.0),
            Figure::UnreadyMs | Figure::AlarmMs | Figure::DivergedMs | Figure::ConvergenceMs | Figure::ResponseMs => {
                (0.1, 20.0)
            }
        };
        // The measured error is left out, or a change that makes rare runs very slow would widen its own tolerance.
        let noise = STANDARD_ERRORS * std::f64::consts::SQRT_2 * self.baseline.error as f64;
        (share * self.baseline.mean as f64 + minimum + noise) as u64
    }

    pub(super) fn is_within_tolerance(&self) -> bool {
        self.baseline.mean.abs_diff(self.measured.mean) <= self.tolerance()
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{:<15}{:>12}   baseline {} ± {}{}",
            self.figure.name(),
            format_thousands(self.measured.mean),
            format_thousands(self.baseline.mean),
            format_thousands(self.tolerance()),
            if self.is_within_tolerance() { "" } else { "   OUTSIDE THE TOLERANCE" },
        )
    }
}
