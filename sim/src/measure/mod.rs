//! The `convergence` command: measures how long changes and revocations take to reach every node of a busy, an idle or
//! a partitioned cluster. It runs in core mode, so all times are simulated. The results are not compared with any goal.

mod cases;
mod chart;
mod plan;
mod probe;

use std::io::Write as _;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Args;
use serde::Serialize;
use symbolon_engine::cli::CommandStatus;

use self::cases::{IDLE_CASES, IdleCase};
use crate::numbers::{format_thousands, quantile};
use crate::report::{out, print_note};

const DEFAULT_SIZES: [u64; 5] = [2, 3, 5, 25, 100];
/// Clusters up to this size get several runs by default, and are also measured while idle and after partitions.
const MAX_SMALL_NODES: u64 = 5;
/// Larger clusters get one short run by default, because the cost of a run grows faster than the square of their size.
const MAX_FULL_RUN_NODES: u64 = 25;
/// A simulation of an idle cluster yields only one sample, so each of `--runs` stands for this many.
const IDLE_SAMPLES_PER_RUN: u64 = 10;

/// The options of the measurement.
#[derive(Args)]
pub(crate) struct MeasureOptions {
    /// Cluster sizes to measure. Those up to 5 are also measured while idle and after partitions. Default: 2, 3, 5
    /// and 25, and 100 without loss.
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u64).range(2..=100))]
    nodes: Option<Vec<u64>>,
    /// The number of changes and revocations in each run of a busy cluster. Default: 60, or 10 above 25 nodes.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=1000))]
    changes: Option<u64>,
    /// The number of runs for each row, each with its own seed. Idle and partitioned clusters get ten times as many.
    /// Default: 3, or 1 above 5 nodes.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=1000))]
    runs: Option<u64>,
    /// Writes an SVG chart to this file.
    #[arg(long)]
    svg: Option<PathBuf>,
    /// Prints the results as JSON, and the table to standard error.
    #[arg(long)]
    json: bool,
}

/// The samples of one case at one cluster size.
#[derive(Debug, Serialize)]
struct LatencyRow {
    what: &'static str,
    #[serde(skip)]
    label: String,
    nodes: u64,
    loss_percent: u64,
    /// In ascending order.
    #[serde(skip)]
    samples_ms: Vec<u64>,
    samples: usize,
    p50_ms: u64,
    /// Only in the rows of busy clusters. The table omits it, because the default runs are too short for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    p99_ms: Option<u64>,
    max_ms: u64,
}

impl LatencyRow {
    fn new(what: &'static str, label: String, nodes: u64, mut samples_ms: Vec<u64>) -> LatencyRow {
        samples_ms.sort_unstable();
        LatencyRow {
            what,
            label,
            nodes,
            loss_percent: 0,
            samples: samples_ms.len(),
            p50_ms: quantile(&samples_ms, 0.5).unwrap_or_default(),
            p99_ms: None,
            max_ms: samples_ms.last().copied().unwrap_or_default(),
            samples_ms,
        }
    }

    fn to_markdown(&self) -> String {
        let median = format_thousands(self.p50_ms);
        let max = format_thousands(self.max_ms);
        format!("| {:>5} | {:<25} | {:>7} | {median:>6} ms | {max:>6} ms |", self.nodes, self.label, self.samples)
    }
}

impl MeasureOptions {
    fn runs(&self, nodes: u64) -> u64 {
        self.runs.unwrap_or(if nodes <= MAX_SMALL_NODES { 3 } else { 1 })
    }

    fn loss_percents(&self, nodes: u64) -> &'static [u64] {
        if nodes <= MAX_FULL_RUN_NODES || self.nodes.is_some() { &[0, 1] } else { &[0] }
    }

    fn measure_busy(&self, nodes: u64, loss_percent: u64) -> Result<Vec<LatencyRow>> {
        let changes = self.changes.unwrap_or(if nodes <= MAX_FULL_RUN_NODES { 60 } else { 10 });
        let mut changes_ms = Vec::new();
        let mut revocations_ms = Vec::new();
        for seed in 0..self.runs(nodes) {
            let plan = plan::busy(nodes as usize, loss_percent, changes, seed);
            let (_, probe) = cases::run(&plan).with_context(|| format!("{loss_percent}% loss"))?;
            changes_ms.extend(probe.changes_ms());
            revocations_ms.extend(probe.revocations_ms());
        }

        let rows = [("change", changes_ms), ("revocation", revocations_ms)].map(|(what, samples_ms)| {
            let row = LatencyRow::new(what, format!("Busy, {loss_percent}% loss: {what}"), nodes, samples_ms);
            LatencyRow { loss_percent, p99_ms: quantile(&row.samples_ms, 0.99), ..row }
        });
        Ok(rows.into())
    }

    fn measure_idle(&self, nodes: u64, case: &IdleCase) -> Result<Vec<LatencyRow>> {
        let mut samples_ms = Vec::new();
        for seed in 0..self.runs(nodes) * IDLE_SAMPLES_PER_RUN {
            samples_ms.push(case.disruption.sample_ms(nodes as usize, seed).context(case.label)?);
        }
        Ok(vec![LatencyRow::new(case.key, case.label.into(), nodes, samples_ms)])
    }

    fn print_line(&self, line: &str) -> Result<()> {
        if self.json {
            print_note(line);
        } else {
            writeln!(out(), "{line}")?;
        }
        Ok(())
    }
}

/// Measures each case, and prints its row as soon as it is complete. If a run does not converge, the command fails.
///
/// # Errors
/// If the output or the chart cannot be written.
pub(crate) fn measure(options: &MeasureOptions) -> Result<CommandStatus> {
    options.print_line(
        "Simulated time until every node has a change or a revocation, with default timers and silent loss.\n\
         It counts from the heal of a partition, and otherwise from the response to the client.\n",
    )?;
    options.print_line("| Nodes | Case                      | Samples |    Median |   Maximum |")?;
    options.print_line("|------:|---------------------------|--------:|----------:|----------:|")?;

    let mut rows = Vec::new();
    for &nodes in options.nodes.as_deref().unwrap_or(&DEFAULT_SIZES) {
        let busy = options.loss_percents(nodes).iter().map(|percent| options.measure_busy(nodes, *percent));
        let idle =
            IDLE_CASES.iter().filter(|_| nodes <= MAX_SMALL_NODES).map(|case| options.measure_idle(nodes, case));
        for result in busy.chain(idle) {
            match result {
                Ok(completed) => {
                    completed.iter().try_for_each(|row| options.print_line(&row.to_markdown()))?;
                    rows.extend(completed);
                }
                Err(failure) => {
                    writeln!(out(), "{nodes} nodes, {failure:#}")?;
                    return Ok(CommandStatus::Badly);
                }
            }
        }
    }

    // The rows of busy clusters come first.
    rows.sort_by_key(|row| (IDLE_CASES.iter().position(|case| case.key == row.what), row.what, row.nodes));
    if let Some(file) = &options.svg {
        std::fs::write(file, chart::draw(&rows)).with_context(|| file.display().to_string())?;
    }
    if options.json {
        writeln!(out(), "{}", serde_json::to_string_pretty(&rows)?)?;
    }
    Ok(CommandStatus::Well)
}
