//! Adds up the samples that each invariant judged or exempted in many runs, and compares them with minimums. Runs
//! pass whether or not an invariant was exercised, so only these totals reveal an exemption that is too broad.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::str::FromStr;

use clap::Args;
use serde::{Deserialize, Serialize};

use crate::world::{SampleCounts, Verdict};

/// The samples of one invariant in all runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct InvariantTotals {
    /// The number of runs with at least one verdict.
    runs: u64,
    #[serde(flatten)]
    samples: SampleCounts,
}

impl InvariantTotals {
    fn judged_percent(&self) -> f64 {
        percent(self.samples.judged, self.samples.judged + self.samples.exempt_total())
    }
}

/// The totals of each invariant that has counted a sample, by name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SampleTotals(BTreeMap<String, InvariantTotals>);

impl SampleTotals {
    pub fn from_verdict(verdict: &Verdict) -> SampleTotals {
        let totals = verdict.samples.iter().map(|(name, samples)| {
            (name.clone(), InvariantTotals { runs: u64::from(samples.judged > 0), samples: samples.clone() })
        });
        SampleTotals(totals.collect())
    }

    pub fn add(&mut self, other: &SampleTotals) {
        for (name, other) in &other.0 {
            let own = self.0.entry(name.clone()).or_default();
            own.runs += other.runs;
            own.samples.judged += other.samples.judged;
            for (reason, count) in &other.samples.exempt {
                *own.samples.exempt.entry(reason.clone()).or_default() += count;
            }
        }
    }

    /// Writes a row for each invariant, or nothing if none counts its samples. `runs` is the number of all runs.
    pub(super) fn write_table(&self, text: &mut String, runs: u64) -> fmt::Result {
        const HEADING: &str = "invariant";
        let Some(width) = self.0.keys().map(|name| name.len().max(HEADING.len())).max() else { return Ok(()) };

        writeln!(text, "\n  {HEADING:width$}  runs with a verdict    verdicts  samples judged")?;
        for (name, totals) in &self.0 {
            let runs = percent(totals.runs, runs);
            let verdicts = totals.samples.judged;
            write!(text, "  {name:width$}  {runs:18.1}%  {verdicts:10}  {:13.1}%", totals.judged_percent())?;
            match totals.samples.describe_exemptions() {
                Some(exemptions) => writeln!(text, "  {exemptions}")?,
                None => writeln!(text)?,
            }
        }
        Ok(())
    }
}

/// A share in percent, rounded down to a tenth, so that it is never shown as a minimum that it misses.
fn percent(part: u64, whole: u64) -> f64 {
    (part.saturating_mul(1000) / whole.max(1)) as f64 / 10.0
}

/// A lower limit for a share of one invariant, written `INVARIANT=PERCENT`.
#[derive(Clone, Debug)]
struct Minimum {
    invariant: String,
    percent: u8,
}

impl FromStr for Minimum {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Minimum, &'static str> {
        let minimum = text.split_once('=').and_then(|(invariant, percent)| {
            let percent = percent.parse().ok().filter(|percent| *percent <= 100)?;
            Some(Minimum { invariant: invariant.to_owned(), percent })
        });
        minimum.ok_or("expected an invariant and a whole percentage from 0 to 100, such as serving=90")
    }
}

/// The shares that the invariants must reach over all runs.
#[derive(Args)]
pub struct Minimums {
    /// Fails unless the invariant judged this percentage of its samples, as in `serving=90`. Separate several
    /// invariants with commas.
    #[arg(long, value_name = "INVARIANT=PERCENT", value_delimiter = ',')]
    min_judged: Vec<Minimum>,
    /// Fails unless this percentage of the runs had a verdict of the invariant, as in `revocation=50`. Separate
    /// several invariants with commas.
    #[arg(long, value_name = "INVARIANT=PERCENT", value_delimiter = ',')]
    min_runs: Vec<Minimum>,
}

impl Minimums {
    /// The names of the invariants that have a minimum.
    pub fn invariants(&self) -> impl Iterator<Item = &str> {
        self.min_judged.iter().chain(&self.min_runs).map(|minimum| minimum.invariant.as_str())
    }

    /// Describes each minimum that this many runs have missed. An invariant without samples misses all but 0.
    pub fn shortfalls(&self, totals: &SampleTotals, runs: u64) -> Vec<String> {
        let is_counted = |minimum: &&Minimum| totals.0.contains_key(&minimum.invariant);
        let uncounted = self.min_judged.iter().chain(&self.min_runs).filter(|it| it.percent > 0 && !is_counted(it));
        let mut shortfalls = Vec::from_iter(uncounted.map(|Minimum { invariant, .. }| {
            format!("`{invariant}` has a minimum, but counted no sample; the summary lists the invariants that did")
        }));

        for Minimum { invariant, percent: minimum } in self.min_judged.iter().filter(is_counted) {
            let share = totals.0.get(invariant).map_or(0.0, InvariantTotals::judged_percent);
            if share < f64::from(*minimum) {
                shortfalls.push(format!(
                    "`{invariant}` judged {share:.1}% of its samples, but --min-judged requires {minimum}%"
                ));
            }
        }

        for Minimum { invariant, percent: minimum } in self.min_runs.iter().filter(is_counted) {
            let share = percent(totals.0.get(invariant).map_or(0, |totals| totals.runs), runs);
            if share < f64::from(*minimum) {
                shortfalls.push(format!(
                    "`{invariant}` had a verdict in {share:.1}% of the runs, but --min-runs requires {minimum}%"
                ));
            }
        }
        shortfalls
    }
}
