//! Reads the committed sample, whose mutations are labelled as harmful or harmless, and reports its results.

use std::fs;

use anyhow::{Context, Result, bail, ensure};

use crate::rewrite::{Mutation, MutationId};
use crate::trial::Trial;

pub const SAMPLE_FILE: &str = "sim/mutation/sample.tsv";
pub const RESULTS_FILE: &str = "sim/mutation/results.tsv";
/// The quantile of the normal distribution for a two-sided 95% interval.
const Z_95: f64 = 1.96;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Label {
    Harmful,
    Harmless,
}

struct Entry {
    label: Label,
    id: MutationId,
}

/// The entries of the sample, in the order of its file.
pub struct LabelledSample(Vec<Entry>);

impl LabelledSample {
    pub fn read() -> Result<Self> {
        Self::parse(&fs::read_to_string(SAMPLE_FILE).with_context(|| format!("cannot read {SAMPLE_FILE}"))?)
    }

    fn parse(text: &str) -> Result<Self> {
        let mut entries: Vec<Entry> = Vec::new();
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.starts_with('#')) {
            let (label, id) = match Vec::from_iter(line.trim_end().split('\t'))[..] {
                ["harmful", id, _reason] => (Label::Harmful, id),
                ["harmless", id, _reason] => (Label::Harmless, id),
                _ => bail!(
                    "{SAMPLE_FILE}:{number}: expected harmful or harmless, a mutation and a reason, separated by tabs"
                ),
            };
            ensure!(entries.iter().all(|entry| entry.id.0 != id), "{SAMPLE_FILE}:{number}: remove this duplicate");
            entries.push(Entry { label, id: MutationId(id.to_owned()) });
        }
        Ok(Self(entries))
    }

    fn harmful_ids(&self) -> impl Iterator<Item = &MutationId> {
        self.0.iter().filter(|entry| entry.label == Label::Harmful).map(|entry| &entry.id)
    }

    /// The mutations of the source that the sample labels as harmful.
    pub fn harmful<'a>(&self, source: &'a [Mutation]) -> Vec<&'a Mutation> {
        let ids: Vec<_> = self.harmful_ids().collect();
        source.iter().filter(|mutation| ids.contains(&&mutation.id())).collect()
    }

    /// The entries, with either label, that are no longer in the source.
    pub fn missing(&self, source: &[Mutation]) -> Vec<&MutationId> {
        let ids: Vec<_> = source.iter().map(Mutation::id).collect();
        self.0.iter().map(|entry| &entry.id).filter(|id| !ids.contains(id)).collect()
    }

    /// One line for each harmful entry, whether or not it was tried.
    pub fn results(&self, trials: &[Trial<'_>], source: &[Mutation]) -> String {
        let missing = self.missing(source);
        let lines = self.harmful_ids().map(|id| match trials.iter().find(|trial| trial.mutation.id() == *id) {
            Some(trial) => format!("{}\t{id}\t{}\n", trial.outcome.name(), trial.detail),
            None if missing.contains(&id) => format!("not tried\t{id}\tno longer in the source\n"),
            None => format!("not tried\t{id}\tdoes not compile\n"),
        });
        lines.collect()
    }

    /// The share of these trials that was caught. There must be at least one trial.
    pub fn score(&self, trials: &[Trial<'_>]) -> String {
        let caught = trials.iter().filter(|trial| trial.outcome.is_caught()).count();
        let tried = trials.len();
        let interval = wilson_interval(caught, tried);
        let score = format!("Caught {caught} of {tried} harmful mutations (95% Wilson interval: {interval}).");

        match self.harmful_ids().count() - tried {
            0 => score,
            untried => format!("{score} {untried} more could not be tried."),
        }
    }
}

/// The 95% Wilson score interval of a proportion, in whole percent.
fn wilson_interval(successes: usize, total: usize) -> String {
    let successes = successes as f64;
    let total = total as f64;
    let z_squared = Z_95 * Z_95;

    let center = successes + z_squared / 2.0;
    let margin = Z_95 * (successes * (total - successes) / total + z_squared / 4.0).sqrt();
    let scale = 100.0 / (total + z_squared);
    format!("{:.0}–{:.0}%", (center - margin).max(0.0) * scale, (center + margin) * scale)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rewrite::rewrite;
    use crate::trial::Outcome;

    #[test]
    fn wilson_interval_matches_known_answers() {
        assert_eq!(wilson_interval(103, 124), "75–89%");
        assert_eq!(wilson_interval(0, 10), "0–28%");
        assert_eq!(wilson_interval(10, 10), "72–100%");
    }

    #[test]
    fn committed_sample_is_valid() {
        let sample = LabelledSample::parse(include_str!("../sample.tsv")).expect("the sample is valid");
        assert_eq!(sample.0.len(), 100);
    }

    #[test]
    fn unknown_labels_missing_reasons_and_duplicates_are_rejected() {
        for text in ["unsure\ta\tWhy.", "harmful\ta\t", "harmful\ta\tWhy.\nharmless\ta\tWhy."] {
            assert!(LabelledSample::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn results_list_every_harmful_entry_in_the_order_of_the_sample() {
        let (_, source) = rewrite("a.rs", "fn f() { a(); b(); c(); d(); }", &[]).expect("the program is valid");
        let text = "harmful\ta.rs in f: drop `gone()`\tWhy.\n\
                    harmful\ta.rs in f: drop `d()`\tWhy.\n\
                    harmful\ta.rs in f: drop `c()`\tWhy.\n\
                    harmless\ta.rs in f: drop `b()`\tWhy.\n\
                    harmful\ta.rs in f: drop `a()`\tWhy.\n";
        let sample = LabelledSample::parse(text).expect("the sample is valid");
        let harmful = sample.harmful(&source);
        let trials = [
            Trial { mutation: harmful[0], outcome: Outcome::Panicked, detail: "core seed 1".to_owned() },
            Trial { mutation: harmful[1], outcome: Outcome::NeverReached, detail: "0 runs".to_owned() },
        ];

        let expected = "not tried\ta.rs in f: drop `gone()`\tno longer in the source\n\
                        not tried\ta.rs in f: drop `d()`\tdoes not compile\n\
                        never reached\ta.rs in f: drop `c()`\t0 runs\n\
                        panicked\ta.rs in f: drop `a()`\tcore seed 1\n";
        assert_eq!(sample.results(&trials, &source), expected);

        let score = sample.score(&trials);
        assert!(score.contains("1 of 2") && score.contains("2 more"), "{score}");
    }
}
