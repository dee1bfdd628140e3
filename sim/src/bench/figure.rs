//! Benchmark results: each measured value, the baseline that it is compared with, and the table that shows both.

use std::io::{self, Write as _};

use serde::Serialize;

use crate::report::out;

#[derive(Clone, Debug, Serialize)]
pub struct Figure {
    pub name: String,
    pub value: f64,
    pub unit: &'static str,
    /// A simpler reference, measured in the same run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ceiling: Option<Baseline>,
    /// The value, divided by that of the reference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ratio: Option<f64>,
    /// The bound that the figure should keep.
    #[serde(skip)]
    pub wanted: Option<Goal>,
}

/// A reference for a figure: the same quantity, measured on a simpler system.
#[derive(Clone, Debug, Serialize)]
pub struct Baseline {
    pub name: String,
    pub value: f64,
}

/// A bound on the ratio if there is a reference, otherwise on the value.
#[derive(Clone, Copy, Debug)]
pub enum Goal {
    AtLeast(f64),
    AtMost(f64),
}

impl Figure {
    /// A figure without reference and bound.
    pub fn new(name: impl Into<String>, value: f64, unit: &'static str) -> Figure {
        Figure { name: name.into(), value, unit, ceiling: None, ratio: None, wanted: None }
    }

    /// Adds a reference to compare with.
    pub(crate) fn with_baseline(mut self, name: impl Into<String>, value: f64) -> Figure {
        self.ratio = (value > 0.0).then(|| self.value / value);
        self.ceiling = Some(Baseline { name: name.into(), value });
        self
    }

    pub(crate) fn with_goal(mut self, wanted: Goal) -> Figure {
        self.wanted = Some(wanted);
        self
    }

    fn format_goal(&self) -> String {
        let measured = if self.ceiling.is_some() { self.ratio } else { Some(self.value) };
        match (self.wanted, measured) {
            (Some(Goal::AtLeast(bound)), Some(measured)) => format!("{} ≥ {bound}", pass_symbol(measured >= bound)),
            (Some(Goal::AtMost(bound)), Some(measured)) => format!("{} ≤ {bound}", pass_symbol(measured <= bound)),
            (Some(_) | None, _) => String::new(),
        }
    }
}

fn pass_symbol(good: bool) -> char {
    if good { '✓' } else { '✗' }
}

/// Prints the figures as a table.
///
/// # Errors
/// Standard output cannot be written.
pub fn print(figures: &[Figure]) -> io::Result<()> {
    let width = figures.iter().map(|figure| figure.name.len()).max().unwrap_or_default().max(8);
    let head = format!("{:<width$}  {:>12} {:<6} {:>12}  {:>6}  target", "figure", "value", "unit", "bare", "ratio");
    writeln!(out(), "\n{head}")?;
    for figure in figures {
        let bare = figure.ceiling.as_ref().map(|ceiling| format_number(ceiling.value)).unwrap_or_default();
        let ratio = figure.ratio.map(|ratio| format!("{ratio:.2}")).unwrap_or_default();
        let (value, unit) = (format_number(figure.value), figure.unit);
        let line = format!(
            "{:<width$}  {value:>12} {unit:<6} {bare:>12}  {ratio:>6}  {}",
            figure.name,
            figure.format_goal()
        );
        writeln!(out(), "{}", line.trim_end())?;
    }
    Ok(())
}

/// Formats the figures as a Markdown table, with each target and whether it is met.
pub(super) fn markdown_table(figures: &[Figure]) -> String {
    let mut table = String::from("| Measurement | Result | Baseline | Ratio | Target |\n|---|--:|--:|--:|---|\n");
    for figure in figures {
        let Figure { name, unit, .. } = figure;
        let value = format_number(figure.value);
        let baseline = figure.ceiling.as_ref().map(|baseline| format_number(baseline.value)).unwrap_or_default();
        let ratio = figure.ratio.map(|ratio| format!("{ratio:.2}")).unwrap_or_default();
        table += &format!("| `{name}` | {value} {unit} | {baseline} | {ratio} | {} |\n", figure.format_goal());
    }
    table
}

fn format_number(value: f64) -> String {
    match value.abs() {
        small if small < 10.0 => format!("{value:.2}"),
        medium if medium < 1000.0 => format!("{value:.1}"),
        _ => format!("{value:.0}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_table_compares_a_target_with_the_ratio_or_else_the_value() {
        let table = markdown_table(&[
            Figure::new("rate", 1500.0, "1/s").with_baseline("bare", 2000.0).with_goal(Goal::AtLeast(0.8)),
            Figure::new("p99", 17.0, "ms").with_goal(Goal::AtMost(100.0)),
        ]);

        let rows: Vec<&str> = table.lines().skip(2).collect();
        assert_eq!(rows, ["| `rate` | 1500 1/s | 2000 | 0.75 | ✗ ≥ 0.8 |", "| `p99` | 17.0 ms |  |  | ✓ ≤ 100 |"]);
    }
}
